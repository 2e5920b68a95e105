//! Finds the audit entries of one account, across its renames and without those of earlier holders of its
//! names.

use std::io;

use hearth_base::clock::Timestamp;
use hearth_state::audit::{Audit, Entry};
use hearth_state::undeletions::Name;
use hearth_store::TableReader;

use super::{Recorded, each_entry, mentions, recorded_by};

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
        if let Some(Recorded::Renamed {
            from: Name::User(from),
            to: Name::User(to),
        }) = recorded_by(entry)
            && entry.at >= created
        {
            renames.push((entry.id, from.to_string(), to.to_string()));
        }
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
