//! The hand-written parts of the OpenAPI documents: rules, errors and examples.
//!
//! They are in the Markdown files of this directory. A first-level heading is a section of the
//! document, and a second-level heading an endpoint or an entity. A list item such as `- 404 …` is
//! an error. A JSON block is an example of an entity's fields or of an endpoint's request body.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use crate::routes::Base;

/// The content under one heading.
#[derive(Debug, Default)]
pub(crate) struct Text {
    /// In Markdown.
    pub about: String,
    /// In Markdown: a list of the errors with this status.
    pub errors: BTreeMap<u16, String>,
    pub example: Option<Value>,
}

/// All texts about the API at `base`, by their literal headings.
pub(crate) fn texts(base: Base) -> HashMap<&'static str, Text> {
    blocks(base).collect()
}

/// The texts with their headings, in file order.
pub(crate) fn blocks(base: Base) -> impl Iterator<Item = (&'static str, Text)> {
    let files = match base {
        Base::Openfire => &[
            include_str!("users.md"),
            include_str!("rooms.md"),
            include_str!("system.md"),
            include_str!("userservice.md"),
        ][..],
        Base::Hearth => &[
            include_str!("hearth.md"),
            include_str!("chat.md"),
            include_str!("archive_search.md"),
            include_str!("communication_rules.md"),
            include_str!("shared_bookmarks.md"),
            include_str!("quotas.md"),
            include_str!("diagnostics.md"),
            include_str!("certificate.md"),
            include_str!("oidc.md"),
            include_str!("components.md"),
            include_str!("federation.md"),
        ],
    };
    files.iter().copied().flat_map(read)
}

/// Parses a file, whose blocks are separated by blank lines.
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

/// The JSON in a fenced code block.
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
