//! Tracks the messages that were sent to a client and not yet acknowledged.
//!
//! If the session ends first, they are redelivered to another session of the same user. The state
//! and the session's node both count messages: the node reports how many the client has
//! acknowledged since the session began.

use serde::{Deserialize, Serialize};

use crate::FormatRules;
use crate::limit::Limit;

/// A session with this many unacknowledged messages gets no new ones from the next entry on.
pub(crate) const MAX_UNACKNOWLEDGED: Limit = Limit {
    real: 5_000,
    reduced: 4,
};
/// Before format 4, the oldest messages beyond this number are forgotten instead.
const UNCONFIRMED_MAX: usize = 2_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deliveries {
    /// The total number of messages sent.
    sent: u64,
    /// Each message's sequence number in this session, and its number in the archive.
    unconfirmed: Vec<(u64, u64)>,
}

impl Deliveries {
    pub(crate) fn is_full(&self) -> bool {
        self.unconfirmed.len() >= MAX_UNACKNOWLEDGED.get()
    }

    pub(super) fn send(&mut self, rules: FormatRules, messages: &[u64]) {
        for message in messages {
            self.sent += 1;
            self.unconfirmed.push((self.sent, *message));
        }
        if !rules.keeps_unacknowledged_messages() {
            let too_many = self.unconfirmed.len().saturating_sub(UNCONFIRMED_MAX);
            self.unconfirmed.drain(..too_many);
        }
    }

    /// Records that the client has acknowledged `count` messages in total. Returns the newly
    /// acknowledged ones.
    pub(super) fn confirm(&mut self, count: u64) -> Vec<u64> {
        let confirmed = self.unconfirmed.partition_point(|(nth, _)| *nth <= count);
        let confirmed = self.unconfirmed.drain(..confirmed);
        confirmed.map(|(_, message)| message).collect()
    }

    /// The messages that [`Deliveries::confirm`] would return, without recording anything.
    pub fn confirmed(&self, count: u64) -> Vec<u64> {
        self.clone().confirm(count)
    }

    /// Stops tracking messages that another client of the user has acknowledged.
    pub(super) fn forget(&mut self, messages: &[u64]) {
        self.unconfirmed
            .retain(|(_, message)| !messages.contains(message));
    }

    pub(crate) fn unconfirmed(&self) -> impl Iterator<Item = u64> {
        self.unconfirmed.iter().map(|(_, message)| *message)
    }
}
