//! The balance of a table: every row that is read must have exactly one outcome.
//!
//! The reader counts the rows, and the conversion counts each outcome where it decides it. No number is
//! derived from the others, so a row that is dropped silently, or used twice, shows as a difference.

use std::fmt;

use serde::Serialize;

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(crate) struct Balance {
    pub read: usize,
    pub imported: usize,
    /// Rows that were matched with another row that has the same content.
    pub duplicates: usize,
    /// Rows that are not imported, for a reason that the report gives.
    pub lost: usize,
    /// Rows of the parts that are not selected.
    pub excluded: usize,
}

impl Balance {
    pub(crate) fn adds_up(&self) -> bool {
        self.read == self.imported + self.duplicates + self.lost + self.excluded
    }
}

impl fmt::Display for Balance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} imported", self.imported)?;
        let others = [
            (self.duplicates, "duplicate"),
            (self.lost, "skipped"),
            (self.excluded, "excluded"),
        ];
        let mut others = others.into_iter().filter(|(rows, _)| *rows > 0);
        others.try_for_each(|(rows, label)| write!(f, ", {rows} {label}"))
    }
}
