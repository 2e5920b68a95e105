//! Erases individual messages from the archive, offline queues and room histories.
//!
//! The proposer has read the messages and states where the state holds them, so no search is needed
//! here.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};

use super::Messages;
use crate::rooms::Address;
use crate::{Effect, Exceeded, Output, Refusal};

/// The maximum number of messages that one command can erase.
pub const MAX_ERASURES_PER_COMMAND: usize = 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// The number in the archive. The message may already be purged from it.
    pub message: u64,
    /// Where else the message is held.
    pub location: Option<MessageLocation>,
}

/// Where the state holds a message or its number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageLocation {
    /// This user's offline queue.
    Offline {
        user: Localpart,
        /// Whether it counts as unread.
        has_body: bool,
    },
    /// The history of a room.
    History(Address),
    /// The subject of a room, set at that time.
    Subject(Address, Timestamp),
}

impl Messages {
    /// Whether a message is in this user's offline queue.
    pub fn is_queued_offline(&self, username: &str, message: u64) -> bool {
        let offline = self.offline.get(username);
        offline.is_some_and(|all| all.binary_search(&message).is_ok())
    }

    /// This user's offline messages, oldest first.
    pub fn offline_messages(&self, username: &str) -> impl Iterator<Item = u64> {
        self.offline.get(username).into_iter().flatten().copied()
    }

    pub(super) fn erase(
        &mut self,
        erasures: Vec<Erasure>,
        remove: fn(&mut Self, u64),
    ) -> Result<Output, Refusal> {
        if erasures.len() > MAX_ERASURES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }
        let mut output = Output::default();
        for Erasure { message, location } in erasures {
            if self.archived().contains(&message) {
                remove(self, message);
            }
            match location {
                Some(MessageLocation::Offline { user, has_body }) => {
                    self.remove_offline(&user, message, has_body)
                }
                Some(location) => output
                    .effects
                    .push(Effect::RoomMessageErased { message, location }),
                None => {}
            }
        }
        Ok(output)
    }

    /// Removes a message from the offline queue.
    fn remove_offline(&mut self, user: &Localpart, message: u64, has_body: bool) {
        let Some(offline) = self.offline.get_mut(user) else {
            return;
        };
        let Ok(at) = offline.binary_search(&message) else {
            return;
        };
        offline.remove(at);
        if offline.is_empty() {
            self.offline.remove(user);
        }
        if let Some(unread) = self.unread.get_mut(user)
            && has_body
        {
            *unread = unread.saturating_sub(1);
        }
    }
}
