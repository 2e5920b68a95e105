//! The index keys by which users find their messages in the archive (MAM).
//!
//! The on-disk index identifies each user's archive by a number. An archive therefore survives a
//! rename, and a new account does not see the messages of a deleted account with the same name.

use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
use sha2::{Digest, Sha256};

use super::Message;
use crate::Mark;

/// The second half of the index key for the messages that a user authored. No contact has this
/// hash, and the key for all of a user's messages has zeros there.
const WRITTEN: [u8; 8] = [0xFF; 8];

/// The archive number of each user. No archive has the number 0.
#[derive(Clone, Debug, Default)]
pub struct Archives(OrdMap<Localpart, u64>);

impl Archives {
    /// The index key for all messages of a user, or for those with one contact.
    pub fn mark(&self, username: &str, contact: Option<&BareJid>) -> Mark {
        mark(self.0.get(username).copied().unwrap_or(0), contact)
    }

    /// The index key for messages that a user authored but that are not in their archive: messages
    /// to rooms, and messages with a body that must not be archived.
    pub fn written(&self, username: &str) -> Mark {
        let number = self.0.get(username).copied().unwrap_or(0);
        join(number, WRITTEN)
    }

    /// Whether the user authored a message in their archive.
    pub fn has_written(&self, username: &str, message: &Message, marks: &[Mark]) -> bool {
        marks.contains(&self.mark(username, Some(&message.to.bare)))
    }

    /// See [`Archives::written`]. `id` is the number of the message.
    pub(super) fn sign(&mut self, author: &Localpart, id: u64) -> Mark {
        let number = *self.0.entry(author.clone()).or_insert(2 * id);
        join(number, WRITTEN)
    }

    /// The index keys for message `id`, which put it in the archives of its sender and recipient if
    /// they are local users.
    pub(super) fn marks_of(&mut self, domain: &Domain, id: u64, message: &Message) -> Vec<Mark> {
        self.marks_for(domain, id, message, |_| true)
    }

    /// Like [`Archives::marks_of`], but only for the users that `is_wanted` accepts.
    pub(super) fn marks_for(
        &mut self,
        domain: &Domain,
        id: u64,
        message: &Message,
        is_wanted: impl Fn(&Localpart) -> bool,
    ) -> Vec<Mark> {
        let (from, to) = (&message.from.bare, &message.to.bare);
        let mut marks = Vec::new();
        // New archive numbers are derived from the message number, so they are unique.
        for (owner, contact, new) in [(from, to, 2 * id), (to, from, 2 * id + 1)] {
            if let Some(user) = owner.local_user(domain).filter(&is_wanted) {
                let number = *self.0.entry(user).or_insert(new);
                marks.extend([mark(number, None), mark(number, Some(contact))]);
            }
        }
        marks.truncate(if from == to { 2 } else { 4 });
        marks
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

    pub(super) fn restore(&mut self, username: Localpart, number: u64) {
        self.0.insert(username, number);
    }
}

fn mark(number: u64, contact: Option<&BareJid>) -> Mark {
    let mut hash = [0; 8];
    if let Some(contact) = contact {
        hash.copy_from_slice(&Sha256::digest(contact.as_str())[..8]);
    }
    join(number, hash)
}

/// The archive number comes first, so that one user's keys are contiguous in the index.
fn join(number: u64, rest: [u8; 8]) -> Mark {
    let mut mark = [0; 16];
    mark[..8].copy_from_slice(&number.to_be_bytes());
    mark[8..].copy_from_slice(&rest);
    Mark(mark)
}

/// Finds the author's key ([`Archives::written`]) among a message's index keys.
pub fn author_mark(marks: &[Mark]) -> Option<Mark> {
    let is_of_author = |Mark(mark): &Mark| mark.ends_with(&WRITTEN);
    marks.iter().copied().find(is_of_author)
}

/// The numbers of the archives that list a message with these index keys.
pub fn archives_with(marks: &[Mark]) -> impl Iterator<Item = u64> {
    marks.iter().filter_map(|Mark(mark)| {
        let (number, rest) = mark.split_first_chunk()?;
        (rest == [0; 8]).then(|| u64::from_be_bytes(*number))
    })
}
