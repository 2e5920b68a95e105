//! Finds the audit entries of one account, across its renames and without those of earlier holders of its
//! names.

use std::io;
use std::ops::Range;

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
    let ids = audit.first()..audit.last() + 1;
    let names = names_of_account(table, ids.clone(), username, created)?;

    each_entry(table, ids, |entry| {
        let text = &entry.text;
        let is_about = |name: &str| {
            let mut texts = std::iter::once(&text.summary).chain(&text.details);
            text.username == name || texts.any(|text| mentions(text, name))
        };
        let held = names.iter().rfind(|held| entry.id <= held.last_entry);
        if entry.at < created || !held.is_some_and(|held| is_about(&held.name)) {
            return Ok(());
        }

        let mut entry = entry.clone();
        audit.reveal(&mut entry);
        visit(&entry)
    })
}

/// A name that an account has had.
struct HeldName {
    name: String,
    /// The id of the last entry in which the account had it.
    last_entry: u64,
}

/// The names of the account, newest first, found by following its renames backwards.
fn names_of_account(
    table: &dyn TableReader,
    ids: Range<u64>,
    username: &str,
    created: Timestamp,
) -> io::Result<Vec<HeldName>> {
    let mut renames = Vec::new();
    each_entry(table, ids, |entry| {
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

    let mut names = vec![HeldName {
        name: username.to_owned(),
        last_entry: u64::MAX,
    }];
    for (id, from, to) in renames.into_iter().rev() {
        if names.last().is_some_and(|held| held.name == to) {
            names.push(HeldName {
                name: from,
                last_entry: id,
            });
        }
    }
    Ok(names)
}
