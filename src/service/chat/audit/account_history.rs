//! Reads all audit entries of one account, for its export.

use std::io;
use std::ops::Range;

use hearth_state::audit::{Audit, Entry};
use hearth_store::TableReader;

use super::each_entry;
use super::topic::AccountTopic;

/// Visits the entries by or about an account, oldest first.
///
/// # Errors
/// The log cannot be read, or `visit` fails.
pub(crate) fn each_about(
    table: &dyn TableReader,
    audit: &Audit,
    mut account: AccountTopic,
    mut visit: impl FnMut(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    let ids = audit.first()..audit.last() + 1;
    let mut later_names = rewind(table, ids.clone(), &mut account)?;

    each_entry(table, ids, |entry| {
        if account.is_actor_of(entry) || account.matches(entry) {
            let mut entry = entry.clone();
            audit.reveal(&mut entry);
            visit(&entry)?;
        }

        if let Some((_, name)) = later_names.pop_if(|(rename, _)| *rename <= entry.id) {
            account.name = name;
        }
        Ok(())
    })
}

/// Gives the account the name that it had before these entries. Returns its later names, newest first, each with the id
/// of the entry that has set it.
pub(super) fn rewind(
    table: &dyn TableReader,
    ids: Range<u64>,
    account: &mut AccountTopic,
) -> io::Result<Vec<(u64, String)>> {
    let mut renames = Vec::new();
    each_entry(table, ids, |entry| {
        renames.extend(account.rename_in(entry).map(|names| (entry.id, names)));
        Ok(())
    })?;

    let mut later_names = Vec::new();
    for (id, (from, to)) in renames.into_iter().rev() {
        if account.name == to {
            later_names.push((id, to));
            account.name = from;
        }
    }
    Ok(later_names)
}
