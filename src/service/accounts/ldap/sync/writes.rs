//! The commands with which a sync creates, updates and locks accounts. Each leaves out what the state already has.

use hearth_base::jid::Localpart;
use hearth_state::users::{Command as User, DirectoryUser, SyncBatch};
use hearth_state::{Command, Item, State};

use crate::AuditText;
use crate::accounts::ldap::conditional::ConditionalWrite;

/// Whether the account already matches the user's directory entry.
pub(super) fn is_up_to_date(state: &State, user: &DirectoryUser) -> bool {
    let (name, new) = (&user.username, &user.entry);
    let former = state.users.get(name).and_then(|old| old.entry.as_ref());
    former.is_some_and(|former| {
        // A different photo was set while no directory was configured.
        let shows_photo =
            former.photo.is_none() || former.photo.as_ref() == state.vcards.photo(name);
        former.digest == new.digest
            && former.id == new.id
            && former.password_fingerprint == new.password_fingerprint
            && former.missing_since.is_none()
            && shows_photo
    })
}

/// Creates or updates the accounts that are not up to date.
pub(super) fn update_users(
    state: &State,
    batch: &[DirectoryUser],
    adopts_local: bool,
) -> Option<ConditionalWrite> {
    let outdated = batch.iter().filter(|user| !is_up_to_date(state, user));
    let users: Vec<DirectoryUser> = outdated.cloned().collect();
    let item = Item::User(users.first()?.username.clone());
    let (mut new, mut changed) = (Vec::new(), Vec::new());
    for user in &users {
        match state.users.contains(&user.username) {
            true => changed.push(user.username.as_str()),
            false => new.push(user.username.as_str()),
        }
    }
    let lines = [
        format!("new = {}", new.join(", ")),
        format!("changed = {}", changed.join(", ")),
    ];
    let summary = format!(
        "{} people came from the directory, and {} changed",
        new.len(),
        changed.len()
    );
    Some(ConditionalWrite {
        item,
        text: AuditText::with_details(summary, lines),
        command: Command::Users(User::SyncFromDirectory(SyncBatch {
            users,
            adopts_local,
        })),
    })
}

/// Locks the missing users who are not yet marked as such.
pub(super) fn lock_users(state: &State, missing: &[Localpart]) -> Option<ConditionalWrite> {
    let is_unmarked = |name: &&Localpart| {
        let entry = state.users.get(name).and_then(|user| user.entry.as_ref());
        entry.is_some_and(|entry| entry.missing_since.is_none())
    };
    let users: Vec<Localpart> = missing.iter().filter(is_unmarked).cloned().collect();
    let item = Item::User(users.first()?.clone());
    let names: Vec<&str> = users.iter().map(Localpart::as_str).collect();
    let summary = format!(
        "{} people have left the directory, and are locked",
        users.len()
    );
    let text = AuditText::with_details(summary, names.join(", "));
    let command = Command::Users(User::MarkMissing(users));
    Some(ConditionalWrite {
        item,
        text,
        command,
    })
}
