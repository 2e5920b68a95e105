//! Who finds which message in the archive.
//!
//! Every user with messages has a number, by which the index on disk knows the archive. So an
//! archive survives a new name, and a new account does not see the messages of a deleted one of the
//! same name.

use imbl::OrdMap;
use sha2::{Digest, Sha256};

use super::Message;
use crate::base::jid::{BareJid, Domain, Localpart};
use crate::state::Mark;

/// The second half of the mark for what a user has written. No contact has this hash, and a list of
/// all messages has zeros there.
const WRITTEN: [u8; 8] = [0xFF; 8];

/// The numbers of the archives, by user. No archive has the number 0.
#[derive(Clone, Debug, Default)]
pub struct Archives(OrdMap<Localpart, u64>);

impl Archives {
    /// The mark of all messages of a user, or of those with one contact.
    pub fn mark(&self, username: &str, contact: Option<&BareJid>) -> Mark {
        mark(self.0.get(username).copied().unwrap_or(0), contact)
    }

    /// The mark of what a user has written that is not in the own archive: messages to rooms, and
    /// text that no archive may list.
    pub fn written(&self, username: &str) -> Mark {
        let number = self.0.get(username).copied().unwrap_or(0);
        join(number, WRITTEN)
    }

    /// Whether a user, in whose archive a message is, has written it.
    pub fn has_written(&self, username: &str, message: &Message, marks: &[Mark]) -> bool {
        marks.contains(&self.mark(username, Some(&message.to.bare)))
    }

    /// See [`Archives::written`]. `id` is the number of the message.
    pub(super) fn sign(&mut self, author: &Localpart, id: u64) -> Mark {
        let number = *self.0.entry(author.clone()).or_insert(2 * id);
        join(number, WRITTEN)
    }

    /// The marks of the message with this number: its sender and its recipient find it, if they are
    /// users of this server.
    pub(super) fn marks_of(&mut self, domain: &Domain, id: u64, message: &Message) -> Vec<Mark> {
        self.marks_for(domain, id, message, |_| true)
    }

    /// The same for only some users.
    pub(super) fn marks_for(
        &mut self,
        domain: &Domain,
        id: u64,
        message: &Message,
        is_wanted: impl Fn(&Localpart) -> bool,
    ) -> Vec<Mark> {
        let (from, to) = (&message.from.bare, &message.to.bare);
        let mut marks = Vec::new();
        // No other message has these two numbers.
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

/// The number of the archive comes first, so that the index has all of one user in one place.
fn join(number: u64, rest: [u8; 8]) -> Mark {
    let mut mark = [0; 16];
    mark[..8].copy_from_slice(&number.to_be_bytes());
    mark[8..].copy_from_slice(&rest);
    Mark(mark)
}

/// The one of these marks that [`Archives::written`] gives for the author.
pub fn author_mark(marks: &[Mark]) -> Option<Mark> {
    let is_of_author = |Mark(mark): &Mark| mark.ends_with(&WRITTEN);
    marks.iter().copied().find(is_of_author)
}

/// The numbers of the archives that list a message with these marks.
pub fn archives_with(marks: &[Mark]) -> impl Iterator<Item = u64> {
    marks.iter().filter_map(|Mark(mark)| {
        let (number, rest) = mark.split_first_chunk()?;
        (rest == [0; 8]).then(|| u64::from_be_bytes(*number))
    })
}
