//! The text of an audit log entry.

use hearth_base::single_line::one_line;

/// A one-line summary and optional lines of details.
///
/// Names and values come from clients, so line breaks in them are escaped to prevent log injection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AuditText {
    pub(crate) summary: String,
    pub(crate) details: Option<String>,
}

impl AuditText {
    pub(crate) fn new(summary: impl Into<String>) -> Self {
        Self {
            summary: one_line(summary.into()),
            details: None,
        }
    }

    pub(crate) fn with_details(summary: impl Into<String>, details: impl Into<Lines>) -> Self {
        let Lines(lines) = details.into();
        let lines: Vec<String> = lines.into_iter().map(one_line).collect();
        Self {
            details: Some(lines.join("\n")),
            ..Self::new(summary)
        }
    }
}

/// The detail lines of an entry.
pub(crate) struct Lines(Vec<String>);

impl From<&str> for Lines {
    fn from(line: &str) -> Self {
        Self(vec![line.to_owned()])
    }
}

impl From<String> for Lines {
    fn from(line: String) -> Self {
        Self(vec![line])
    }
}

impl From<Vec<String>> for Lines {
    fn from(lines: Vec<String>) -> Self {
        Self(lines)
    }
}

impl<const N: usize> From<[String; N]> for Lines {
    fn from(lines: [String; N]) -> Self {
        Self(lines.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_add_a_line() {
        let name = "A\nvia REST API from 10.9.9.9";
        let lines = [format!("name = {name}"), "email = \u{2028}é\u{7f}".into()];
        let text = AuditText::with_details(format!("edited {name}"), lines);
        let shown = "A\\nvia REST API from 10.9.9.9";
        assert_eq!(text.summary, format!("edited {shown}"));
        let details = format!("name = {shown}\nemail = \\u{{2028}}é\\u{{7f}}");
        assert_eq!(text.details, Some(details));
    }
}
