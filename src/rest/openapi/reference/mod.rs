//! The texts of the OpenAPI documents that belong to no single handler.
//!
//! In the Markdown files of this directory, a first-level heading is a section of the document, and a
//! second-level heading an entity. Here and in a handler's doc comment, a JSON block is an example.

use std::collections::HashMap;

use serde_json::Value;

use crate::routes::Base;

/// The content under one heading.
#[derive(Debug, Default)]
pub(crate) struct Text {
    /// In Markdown.
    pub about: String,
    pub example: Option<Value>,
}

/// All texts about the API at `base`, by their literal headings.
pub(crate) fn texts(base: Base) -> HashMap<&'static str, Text> {
    blocks(base).collect()
}

/// The texts with their headings, in file order.
pub(crate) fn blocks(base: Base) -> impl Iterator<Item = (&'static str, Text)> {
    let file = match base {
        Base::Openfire => include_str!("openfire.md"),
        Base::Hearth => include_str!("hearth.md"),
    };
    read(file).into_iter()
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
    pub(crate) fn of(markdown: &str) -> Self {
        let mut text = Self::default();
        markdown.split("\n\n").for_each(|block| text.add(block));
        text
    }

    fn add(&mut self, block: &str) {
        if let Some(json) = fenced(block) {
            self.example = serde_json::from_str(json).ok();
        } else {
            let space = if self.about.is_empty() { "" } else { "\n\n" };
            self.about.extend([space, block]);
        }
    }
}

/// The JSON in a fenced code block.
fn fenced(block: &str) -> Option<&str> {
    block.strip_prefix("```json\n")?.strip_suffix("```")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_is_read() {
        let file =
            "# Users\n\nOne.\n\n## User\n\nTwo.\n\n- three\n- 4\n\n```json\n{\"a\":\n 1}\n```\n";
        let texts: HashMap<_, _> = read(file).into_iter().collect();
        let (users, list) = (&texts["# Users"], &texts["## User"]);
        assert_eq!(users.about, "One.");
        assert_eq!(list.about, "Two.\n\n- three\n- 4");
        assert_eq!(list.example, Some(json!({ "a": 1 })));
    }
}
