//! The index keys by which users find their messages in the archive (MAM).
//!
//! The on-disk index identifies each user's archive by a number. An archive therefore survives a
//! rename, and a new account does not see the messages of a deleted account with the same name.

use std::ops::Range;

use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
use sha2::{Digest, Sha256};

use super::Message;
use crate::IndexKey;

/// The second half of the index key for the messages that a user authored. No contact has this
/// hash, and the key for all of a user's messages has zeros there.
const AUTHOR_SUFFIX: [u8; 8] = [0xFF; 8];

/// The archive number of each user. No archive has the number 0.
#[derive(Clone, Debug, Default)]
pub struct Archives(OrdMap<Localpart, u64>);

impl Archives {
    /// `None` until the user's first message.
    pub fn number(&self, username: &str) -> Option<u64> {
        self.0.get(username).copied()
    }

    /// The index key for all messages of a user, or for those with one contact.
    pub fn index_key(&self, username: &str, contact: Option<&BareJid>) -> IndexKey {
        index_key(self.0.get(username).copied().unwrap_or(0), contact)
    }

    /// The index key for messages that a user authored but that are not in their archive: messages
    /// to rooms, and messages with a body that must not be archived.
    pub fn author_key(&self, username: &str) -> IndexKey {
        let number = self.0.get(username).copied().unwrap_or(0);
        compose_key(number, AUTHOR_SUFFIX)
    }

    /// The range of the index keys of a user's conversations.
    pub fn conversation_keys(&self, username: &Localpart) -> Range<IndexKey> {
        let number = self.0.get(username).copied().unwrap_or(0);
        compose_key(number, 1_u64.to_be_bytes())..compose_key(number, AUTHOR_SUFFIX)
    }

    /// Whether the user authored a message in their archive.
    pub fn is_author(&self, username: &str, message: &Message, index_keys: &[IndexKey]) -> bool {
        index_keys.contains(&self.index_key(username, Some(&message.to.bare)))
    }

    /// Whether the user received a message, under this name or an earlier one.
    pub fn is_recipient(
        &self,
        user: &Localpart,
        message: &Message,
        index_keys: &[IndexKey],
    ) -> bool {
        // The first test saves a hash for all other users.
        index_keys.contains(&self.index_key(user, None))
            && index_keys.contains(&self.index_key(user, Some(&message.from.bare)))
    }

    /// See [`Archives::author_key`]. `id` is the number of the message.
    pub(super) fn assign_author_key(&mut self, author: &Localpart, id: u64) -> IndexKey {
        compose_key(self.assign_number(author, 2 * id), AUTHOR_SUFFIX)
    }

    /// The user's archive number, which becomes `new` if there is none. `OrdMap::entry` would copy
    /// the shared nodes of the map even if nothing changes.
    fn assign_number(&mut self, user: &Localpart, new: u64) -> u64 {
        self.0.get(user).copied().unwrap_or_else(|| {
            self.0.insert(user.clone(), new);
            new
        })
    }

    /// The index keys for message `id`, which put it in the archives of its sender and recipient if
    /// they are local users.
    pub(super) fn assign_index_keys(
        &mut self,
        domain: &Domain,
        id: u64,
        message: &Message,
    ) -> Vec<IndexKey> {
        self.assign_index_keys_for(domain, id, message, |_| true)
    }

    /// Like [`Archives::assign_index_keys`], but only for the users that `is_wanted` accepts.
    pub(super) fn assign_index_keys_for(
        &mut self,
        domain: &Domain,
        id: u64,
        message: &Message,
        is_wanted: impl Fn(&Localpart) -> bool,
    ) -> Vec<IndexKey> {
        let from = &message.from.bare;
        let to = &message.to.bare;

        let mut index_keys = Vec::with_capacity(4);
        // New archive numbers are derived from the message number, so they are unique.
        for (owner, contact, new) in [(from, to, 2 * id), (to, from, 2 * id + 1)] {
            if let Some(user) = owner.local_user(domain).filter(&is_wanted) {
                let number = self.assign_number(&user, new);
                index_keys.extend([index_key(number, None), index_key(number, Some(contact))]);
            }
        }

        // For a message to oneself, the second pair of keys repeats the first.
        index_keys.truncate(if from == to { 2 } else { 4 });
        index_keys
    }

    pub(super) fn delete(&mut self, username: &Localpart) {
        self.0.remove(username);
    }

    pub(super) fn rename(&mut self, from: &Localpart, to: &Localpart) {
        if let Some(number) = self.0.remove(from) {
            self.0.insert(to.clone(), number);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Localpart, u64)> {
        self.0.iter().map(|(user, number)| (user, *number))
    }

    /// The user who has the archive with this number now. It searches all users.
    pub fn owner(&self, number: u64) -> Option<&Localpart> {
        self.iter()
            .find(|(_, own)| *own == number)
            .map(|(user, _)| user)
    }

    pub(super) fn restore(&mut self, username: Localpart, number: u64) {
        self.0.insert(username, number);
    }
}

fn index_key(number: u64, contact: Option<&BareJid>) -> IndexKey {
    let mut hash = [0; 8];
    if let Some(contact) = contact {
        hash.copy_from_slice(&Sha256::digest(contact.as_str())[..8]);
    }
    compose_key(number, hash)
}

/// The archive number comes first, so that one user's keys are contiguous in the index.
fn compose_key(number: u64, rest: [u8; 8]) -> IndexKey {
    let mut index_key = [0; 16];
    index_key[..8].copy_from_slice(&number.to_be_bytes());
    index_key[8..].copy_from_slice(&rest);
    IndexKey(index_key)
}

/// Finds the author's key ([`Archives::author_key`]) among a message's index keys.
pub fn find_author_key(index_keys: &[IndexKey]) -> Option<IndexKey> {
    let is_of_author = |IndexKey(index_key): &IndexKey| index_key.ends_with(&AUTHOR_SUFFIX);
    index_keys.iter().copied().find(is_of_author)
}

fn split_key(IndexKey(index_key): IndexKey) -> (u64, [u8; 8]) {
    let number = index_key.first_chunk().copied().unwrap_or_default();
    let rest = index_key.last_chunk().copied().unwrap_or_default();
    (u64::from_be_bytes(number), rest)
}

/// The keys for all messages of a user, among a message's index keys.
pub(super) fn whole_archive_keys(index_keys: &[IndexKey]) -> impl Iterator<Item = IndexKey> {
    let index_keys = index_keys.iter().copied();
    index_keys.filter(|index_key| split_key(*index_key).1 == [0; 8])
}

/// The numbers of the archives that list a message with these index keys.
pub fn archives_with(index_keys: &[IndexKey]) -> impl Iterator<Item = u64> {
    whole_archive_keys(index_keys).map(|index_key| split_key(index_key).0)
}

/// The keys of the conversations that a message is in: one for each archive that lists it.
pub fn conversation_keys_in(index_keys: &[IndexKey]) -> impl Iterator<Item = IndexKey> {
    index_keys.iter().copied().filter(|index_key| {
        let (number, rest) = split_key(*index_key);
        rest != [0; 8]
            && rest != AUTHOR_SUFFIX
            && archives_with(index_keys).any(|one| one == number)
    })
}

/// The archive number of the local user who has written a message.
pub fn author_archive(message: &Message, index_keys: &[IndexKey]) -> Option<u64> {
    let has_sent = |number: &u64| index_keys.contains(&index_key(*number, Some(&message.to.bare)));
    let by_key = find_author_key(index_keys).map(|index_key| split_key(index_key).0);
    by_key.or_else(|| archives_with(index_keys).find(has_sent))
}
