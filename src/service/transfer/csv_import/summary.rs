//! The human-readable summary of a CSV user import.

use std::fmt;

use super::{CsvImportSummary, Notices};

/// The maximum number of names shown per section.
const SHOWN_MAX: usize = 20;

impl CsvImportSummary {
    /// Whether the import creates, updates and removes no user.
    pub fn changes_nothing(&self) -> bool {
        self.created.is_empty() && self.changed.is_empty() && self.left.is_empty()
    }
}

impl Notices {
    /// The lists that are only shown when they are not empty, each with its label.
    pub fn lists(&self) -> impl Iterator<Item = (&'static str, &[String])> {
        let all = [
            ("new groups", self.new_groups.as_slice()),
            ("listed as active, but still locked", self.locked.as_slice()),
            ("inactive, so not created", self.skipped.as_slice()),
        ];
        all.into_iter().filter(|(_, names)| !names.is_empty())
    }
}

impl fmt::Display for Notices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (label, names) in self.lists() {
            section(f, label, names.iter().cloned())?;
        }
        Ok(())
    }
}

impl fmt::Display for CsvImportSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changed = self.changed.iter();
        let changed = changed.map(|one| format!("{}: {}", one.username, one.changes.join(", ")));
        let refused = self.refused.iter().map(|one| match one.line {
            0 => format!("{}: {}", one.username, one.why),
            line => format!("line {line}, {}: {}", one.username, one.why),
        });
        section(f, "new", self.created.iter().cloned())?;
        section(f, "changed", changed)?;
        section(f, "locked or deleted", self.left.iter().cloned())?;
        section(f, "refused", refused)?;
        write!(f, "{}", self.notices)?;
        writeln!(f, "{:>8} unchanged", self.same)?;
        if self.absent > 0 {
            writeln!(f, "{:>8} not in the list, kept", self.absent)?;
        }
        Ok(())
    }
}

fn section(
    f: &mut fmt::Formatter<'_>,
    what: &str,
    lines: impl ExactSizeIterator<Item = String>,
) -> fmt::Result {
    let count = lines.len();
    writeln!(f, "{count:>8} {what}")?;
    for line in lines.take(SHOWN_MAX) {
        // User-supplied names must not inject terminal control characters.
        let line = line.chars().map(|c| if c.is_control() { ' ' } else { c });
        writeln!(f, "         {}", line.collect::<String>())?;
    }
    match count.saturating_sub(SHOWN_MAX) {
        0 => Ok(()),
        more => writeln!(f, "         and {more} more"),
    }
}
