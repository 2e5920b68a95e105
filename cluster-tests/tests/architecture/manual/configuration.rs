//! The reference of configuration keys, from the example file. The tests of `hearth_base::config`
//! check that the file has every key, with its real default.

use std::{fs, mem};

use super::markdown::{code, comma_separated, from_plain, link, paragraph};
use super::page;
use crate::source::repository;

const SOURCE: &str = "src/base/config/hearth.example.toml";

/// A comment as Markdown. An array is one literal, although it has spaces.
fn prose(comment: &str) -> String {
    from_plain(&comment.trim().replace("[\"", "`[\"").replace("\"]", "\"]`"))
}

/// The comment has the meaning, then optionally "Default: …", then optionally "Overridden by …".
/// The value of a key that is commented out is only an example.
fn key_section(key: &str, value: &str, is_example: bool, comment: &str) -> String {
    let (comment, overrides) = comment
        .split_once("Overridden by ")
        .unwrap_or((comment, ""));
    let (meaning, default) = comment.split_once("Default: ").unwrap_or((comment, "none"));
    let item = |text: &str| prose(text.trim_end_matches([' ', '.']));
    let mut section = format!("### `{key}`\n\n{}\n\n", prose(meaning));
    if is_example {
        section += &format!("- Default: {}\n- Example: `{value}`\n", item(default));
    } else {
        section += &format!("- Default: `{value}`\n");
    }
    if !overrides.is_empty() {
        section += &format!("- Overridden by {}\n", item(overrides));
    }
    section + "\n"
}

fn render(example: &str) -> String {
    let headers = example.lines().filter(|line| line.starts_with('['));
    let contents = comma_separated(headers.map(|header| link("", &code(header))));
    let mut body = format!("Sections: {contents}.\n\n## Top-level keys\n\n");
    let (mut prefix, mut comment) = (String::new(), String::new());
    for line in example.lines() {
        let text = line.trim_start_matches("# ");
        if line.is_empty() {
            comment.clear();
        } else if line.starts_with('[') {
            prefix = format!("{}.", line.trim_matches(['[', ']']));
            body += &format!("## `{line}`\n\n");
            body += &paragraph(&prose(&mem::take(&mut comment)));
        } else if let Some((name, value)) = text.split_once(" = ") {
            let key = format!("{prefix}{name}");
            body += &key_section(&key, value, line.starts_with('#'), &mem::take(&mut comment));
        } else {
            comment.extend([text, " "]);
        }
    }
    body
}

#[test]
fn the_page_is_current() {
    let example = fs::read_to_string(repository().join(SOURCE)).unwrap();
    page::check("configuration.md", SOURCE, &render(&example));
}

#[test]
fn an_example_value_is_not_shown_as_the_default() {
    let body = render("[a]\n# Port. Default: closed.\n# Overridden by --b.\n# b = 1\n");
    let expected =
        "### `a.b`\n\nPort.\n\n- Default: closed\n- Example: `1`\n- Overridden by `--b`\n\n";
    assert!(body.ends_with(expected), "{body}");
}
