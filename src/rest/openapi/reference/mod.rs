//! What the documents say beyond the tables of routes and the fields of entities: rules, errors and
//! examples.
//!
//! They are texts for people, so they are in the Markdown files of this folder. A heading of the first
//! level is a section of the document, one of the second an endpoint or an entity. A line such as
//! `- 404 …` is an error. JSON is an example: of the fields of an entity, or of what an endpoint takes.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use crate::rest::routes::Base;

/// What is said under one heading.
#[derive(Debug, Default)]
pub struct Text {
    /// In Markdown.
    pub about: String,
    /// In Markdown: a list of the errors with this status.
    pub errors: BTreeMap<u16, String>,
    pub example: Option<Value>,
}

/// All texts about the API below `base`, by their headings as they are written.
pub fn texts(base: Base) -> HashMap<&'static str, Text> {
    blocks(base).collect()
}

/// The same in the order of the files.
pub fn blocks(base: Base) -> impl Iterator<Item = (&'static str, Text)> {
    let files = match base {
        Base::Openfire => &[
            include_str!("users.md"),
            include_str!("rooms.md"),
            include_str!("system.md"),
            include_str!("userservice.md"),
        ][..],
        Base::Hearth => &[include_str!("hearth.md"), include_str!("quotas.md")],
    };
    files.iter().copied().flat_map(read)
}

/// A file consists of blocks with a blank line between them.
fn read(file: &'static str) -> Vec<(&'static str, Text)> {
    let mut texts: Vec<(&str, Text)> = Vec::new();
    for block in file.split("\n\n") {
        if block.starts_with('#') {
            texts.push((block.trim(), Text::default()));
        } else if let Some((_, text)) = texts.last_mut() {
            text.add(block.trim());
        }
    }
    texts
}

impl Text {
    fn add(&mut self, block: &str) {
        if let Some(json) = fenced(block) {
            self.example = serde_json::from_str(json).ok();
        } else if status(block).is_some() {
            self.add_errors(block);
        } else {
            let space = if self.about.is_empty() { "" } else { "\n\n" };
            self.about.extend([space, block]);
        }
    }

    fn add_errors(&mut self, list: &str) {
        for item in list.split("\n- ") {
            let item = item.trim_start_matches("- ");
            if let Some((status, error)) = status(item).zip(item.get(4..)) {
                let errors = self.errors.entry(status).or_default();
                errors.extend(["\n- ", error]);
            }
        }
    }
}

/// The JSON in a block of code.
fn fenced(block: &str) -> Option<&str> {
    block.strip_prefix("```json\n")?.strip_suffix("```")
}

/// The status that a line of a list begins with.
fn status(line: &str) -> Option<u16> {
    let (status, _) = line.trim_start_matches("- ").split_once(' ')?;
    status.parse().ok().filter(|status| *status >= 400)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_is_read() {
        let file = "# Users\n\nOne.\n\n- 404 `A`: no\n  such\n- 404 `B`\n- 409 `C`\n\n## GET /users\n\nTwo.\n\n- three\n- 4\n\n```json\n{\"a\":\n 1}\n```\n";
        let texts: HashMap<_, _> = read(file).into_iter().collect();
        let (users, list) = (&texts["# Users"], &texts["## GET /users"]);
        assert_eq!(users.about, "One.");
        assert_eq!(users.errors[&404], "\n- `A`: no\n  such\n- `B`");
        assert_eq!(users.errors[&409], "\n- `C`");
        assert_eq!(list.about, "Two.\n\n- three\n- 4");
        assert_eq!(
            (list.example.as_ref(), list.errors.len()),
            (Some(&json!({ "a": 1 })), 0)
        );
    }
}
