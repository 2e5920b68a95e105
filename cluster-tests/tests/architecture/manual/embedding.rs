//! Editing the manual rebuilds no crate.

use std::fs;

use crate::source::{self, repository};

/// The Markdown files in this folder are the source of the OpenAPI documents that a node serves.
const OPENAPI_SOURCES: &str = "rest/openapi/reference/";
/// Documents every configuration key. Only the binary's crate embeds it, to print it.
const EXAMPLE_CONFIG: &str = "hearth.example.toml";

/// The arguments of the macros that embed a page, in the source at `path` below `src/`.
fn embedded_pages<'t>(path: &str, text: &'t str) -> Vec<&'t str> {
    let is_page = |argument: &&str| {
        let is_openapi_source = path.starts_with(OPENAPI_SOURCES) && !argument.contains('/');
        argument.contains("docs/")
            || (argument.contains(".md\"") && !is_openapi_source)
            || (argument.contains(EXAMPLE_CONFIG) && !path.starts_with("hearth/"))
    };
    ["include_str!", "include_bytes!"]
        .into_iter()
        .flat_map(|name| text.split(name).skip(1))
        .map(macro_argument)
        .filter(is_page)
        .collect()
}

/// The text up to the bracket that closes the first one.
fn macro_argument(text: &str) -> &str {
    let mut depth = 0;
    let end = text.find(|c| {
        depth += i32::from("([{".contains(c)) - i32::from(")]}".contains(c));
        depth == 0 && ")]}".contains(c)
    });
    end.map_or(text, |end| &text[..=end])
}

#[test]
fn an_embedded_page_is_found() {
    for (path, argument, is_page) in [
        ("base/lib.rs", r#"("../../docs/console/users.png")"#, true),
        ("hearth/lib.rs", r#"("../../README.md")"#, true),
        (
            "base/lib.rs",
            r#"(concat!(env!("ROOT"), "/docs/", $page))"#,
            true,
        ),
        ("base/config/mod.rs", r#"("hearth.example.toml")"#, true),
        (
            "rest/openapi/reference/mod.rs",
            r#"("../../../../README.md")"#,
            true,
        ),
        ("rest/openapi/reference/mod.rs", r#"("users.md")"#, false),
        ("console/assets.rs", r#"("assets/console.css")"#, false),
    ] {
        for name in ["include_str", "include_bytes"] {
            let text = format!("f({name}!{argument}); // See docs/guides/api.md.");
            let expected = Vec::from_iter(is_page.then_some(argument));
            assert_eq!(embedded_pages(path, &text), expected, "{path}");
        }
    }
}

#[test]
fn no_crate_embeds_a_page_of_the_manual() {
    for source in source::all() {
        let text = fs::read_to_string(repository().join("src").join(&source.path)).unwrap();
        assert_eq!(
            embedded_pages(&source.path, &text),
            [""; 0],
            "editing the page would rebuild src/{}; read it at run time, in a test",
            source.path
        );
    }
}
