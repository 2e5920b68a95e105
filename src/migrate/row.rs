//! A table row, independent of the dump format.
//!
//! Columns are looked up by name, because old databases order them differently from new ones.

use std::rc::Rc;

use hearth_base::clock::Timestamp;
use hearth_base::xml::is_allowed;

/// Column names, in lowercase.
pub(crate) type Columns = Rc<[String]>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub columns: Columns,
    /// In the order of the columns. `None` is NULL.
    pub values: Vec<Option<String>>,
}

impl Row {
    /// The text of a column, unless it is NULL or missing.
    pub(crate) fn text(&self, column: &str) -> Option<&str> {
        let at = self.columns.iter().position(|name| name == column)?;
        self.values.get(at)?.as_deref()
    }

    /// Like [`Row::text`], but moves the value out of the row.
    pub(crate) fn take(&mut self, column: &str) -> Option<String> {
        let at = self.columns.iter().position(|name| name == column)?;
        self.values.get_mut(at)?.take()
    }

    pub(crate) fn text_mut(&mut self, column: &str) -> Option<&mut String> {
        let at = self.columns.iter().position(|name| name == column)?;
        self.values.get_mut(at)?.as_mut()
    }

    /// The text of a required column, or the empty string.
    pub(crate) fn name(&self, column: &str) -> &str {
        self.text(column).unwrap_or_default()
    }

    pub(crate) fn number(&self, column: &str) -> Option<i64> {
        self.text(column)?.trim().parse().ok()
    }

    /// Whether a flag is set: a non-zero number, or a database's literal for true.
    pub(crate) fn is_set(&self, column: &str) -> bool {
        let text = self.name(column).trim();
        matches!(text, "t" | "true" | "TRUE" | "\u{1}") || text.parse().is_ok_and(|n: i64| n != 0)
    }

    /// A timestamp in milliseconds. Zero means none.
    pub(crate) fn time(&self, column: &str) -> Option<Timestamp> {
        self.number(column).filter(|time| *time > 0).map(Timestamp)
    }
}

/// Removes characters that XML cannot contain, and truncates to `max_chars` characters.
pub(crate) fn sanitized(text: &str, max_chars: usize) -> String {
    let chars = text.chars().filter(|c| is_allowed(*c));
    chars.take(max_chars).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_is_ignored_and_zero_means_unset() {
        let columns = ["a", "b", "c", "d"].map(str::to_owned);
        let values = ["001797867337969", "0              ", "1"].map(|text| Some(text.to_owned()));
        let row = Row {
            columns: Rc::from(columns),
            values: values.into_iter().chain([None]).collect(),
        };
        assert_eq!(row.time("a"), Some(Timestamp(1_797_867_337_969)));
        assert_eq!(
            (row.time("b"), row.time("d"), row.time("e")),
            (None, None, None)
        );
        assert!(row.is_set("c") && !row.is_set("b") && !row.is_set("d"));
    }
}
