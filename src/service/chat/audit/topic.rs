//! What a search in the audit log is about.
//!
//! From format 7 on, an entry names its [subjects](hearth_state::audit::Subject). An older one is found by its text.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::State;
use hearth_state::audit::{AccountKey, Entry};
use hearth_state::rooms::Address;
use hearth_state::undeletions::Name;

use super::{Recorded, recorded_by};
use crate::common::login_gate::is_failed_login;

#[derive(Clone, Debug)]
pub enum Topic {
    /// A word of the entry's text, in any letter case.
    Text(String),
    Account(AccountTopic),
    Room(RoomTopic),
}

/// One account across its renames, without earlier holders of its names.
#[derive(Clone, Debug)]
pub struct AccountTopic {
    key: Option<AccountKey>,
    created: Timestamp,
    /// The name that it had at the entry that the search has reached.
    pub(super) name: String,
}

#[derive(Clone, Debug)]
pub struct RoomTopic {
    address: Address,
    /// The log index and the time of its creation. `None` for a room that no longer exists.
    creation: Option<(u64, Timestamp)>,
}

impl Topic {
    /// `None` if there is no such account.
    pub fn account(state: &State, name: &Localpart) -> Option<Self> {
        AccountTopic::new(state, name).map(Self::Account)
    }

    /// The room at this address or, if there is none, all rooms that had it.
    pub fn room(state: &State, address: Address) -> Self {
        let room = state.rooms.get(&address.service, &address.room);
        Self::Room(RoomTopic {
            creation: room.map(|room| (room.since, room.created)),
            address,
        })
    }

    pub(super) fn matches(&self, entry: &Entry) -> bool {
        match self {
            Self::Text(word) => {
                let word = word.to_lowercase();
                texts(entry).any(|text| mentions(&text.to_lowercase(), &word))
            }
            Self::Account(account) => account.matches(entry),
            Self::Room(room) => room.matches(entry),
        }
    }
}

impl AccountTopic {
    pub(crate) fn new(state: &State, name: &Localpart) -> Option<Self> {
        Some(Self {
            key: state.audit.key_of(name),
            created: state.users.get(name)?.created,
            name: name.to_string(),
        })
    }

    /// The old and the new name, if the entry records a rename since the account's creation.
    pub(super) fn rename_in(&self, entry: &Entry) -> Option<(String, String)> {
        match recorded_by(entry)? {
            Recorded::Renamed {
                from: Name::User(from),
                to: Name::User(to),
            } if entry.at >= self.created => Some((from.to_string(), to.to_string())),
            _ => None,
        }
    }

    /// Goes back to before a rename.
    pub(super) fn undo_rename(&mut self, (from, to): (String, String)) {
        if self.name == to {
            self.name = from;
        }
    }

    pub(super) fn is_actor_of(&self, entry: &Entry) -> bool {
        entry.at >= self.created && entry.text.username == self.name
    }

    pub(super) fn matches(&self, entry: &Entry) -> bool {
        entry.is_about_account(self.key).unwrap_or_else(|| {
            let is_mentioned =
                entry.at >= self.created && texts(entry).any(|text| mentions(text, &self.name));
            is_mentioned || is_failed_login(entry) && self.is_actor_of(entry)
        })
    }
}

impl RoomTopic {
    fn matches(&self, entry: &Entry) -> bool {
        let (since, created) = self.creation.unzip();

        entry
            .is_about_room(&self.address, since)
            .unwrap_or_else(|| {
                // Only these summaries name a room without its service.
                let name = match entry.text.summary.contains("MUC") {
                    true => self.address.room.to_string(),
                    false => self.address.jid().to_string(),
                };
                created.is_none_or(|created| entry.at >= created)
                    && texts(entry).any(|text| mentions(text, &name))
            })
    }
}

fn texts(entry: &Entry) -> impl Iterator<Item = &String> {
    std::iter::once(&entry.text.summary).chain(&entry.text.details)
}

/// Whether the text contains this name as a whole word.
pub(super) fn mentions(text: &str, name: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    text.match_indices(name).any(|(at, _)| {
        let before = &text[..at];
        let after = &text[at + name.len()..];
        !before.ends_with(is_part) && !after.starts_with(is_part)
    })
}
