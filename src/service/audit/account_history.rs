//! Finds the audit entries of one account, across its renames and without those of earlier holders of its
//! names.

use std::io;

use hearth_base::clock::Timestamp;
use hearth_state::audit::{Audit, Entry};
use hearth_store::TableReader;

use super::{each_entry, mentions};
use crate::AuditText;

const EDITED: &str = "edited user ";
const RENAMED: &str = "renamed to ";

/// The entry for a rename. `origin` is empty, or begins with a space.
pub(crate) fn rename_text(from: &str, to: &str, origin: &str) -> AuditText {
    AuditText::with_details([EDITED, from].concat(), [RENAMED, to, origin].concat())
}

/// The old and the new name in an entry of [`rename_text`].
fn renamed(entry: &Entry) -> Option<(&str, &str)> {
    let from = entry.text.summary.strip_prefix(EDITED)?;
    let mut lines = entry.text.details.as_deref()?.lines();
    let rest = lines.find_map(|line| line.strip_prefix(RENAMED))?;
    Some((from, rest.split(' ').next()?))
}

/// Visits the entries by or about the account that has this name now, oldest first.
///
/// # Errors
/// The log cannot be read, or `visit` fails.
pub(crate) fn each_about(
    table: &dyn TableReader,
    audit: &Audit,
    (username, created): (&str, Timestamp),
    mut visit: impl FnMut(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    let (ids, mut renames) = (audit.first()..audit.last() + 1, Vec::new());
    each_entry(table, ids.clone(), |entry| {
        let names = renamed(entry).filter(|_| entry.at >= created);
        renames.extend(names.map(|(from, to)| (entry.id, from.to_owned(), to.to_owned())));
        Ok(())
    })?;
    // Each name with the last entry in which the account had it, newest first.
    let mut names = vec![(u64::MAX, username.to_owned())];
    for (id, from, to) in renames.into_iter().rev() {
        if names.last().is_some_and(|(_, name)| *name == to) {
            names.push((id, from));
        }
    }
    each_entry(table, ids, |entry| {
        let text = &entry.text;
        let is_about = |name: &str| {
            let mut texts = std::iter::once(&text.summary).chain(&text.details);
            text.username == name || texts.any(|text| mentions(text, name))
        };
        let name = names.iter().rfind(|(last, _)| entry.id <= *last);
        if entry.at < created || !name.is_some_and(|(_, name)| is_about(name)) {
            return Ok(());
        }
        let mut entry = entry.clone();
        audit.reveal(&mut entry);
        visit(&entry)
    })
}
