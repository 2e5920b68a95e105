//! A log entry as operators see it, in `hearth log` and in crash reports.

use std::fmt;

use hearth_base::clock::Timestamp;
use hearth_state::{LogEntry, encoding};
use openraft::EntryPayload;

use super::types::Entry;

/// Metadata only: no secrets and no message texts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryInfo {
    pub index: u64,
    pub term: u64,
    /// A command such as `rooms.Invite`, or `blank`, `membership` or `unreadable`.
    pub command: String,
    pub author: Option<String>,
    pub proposed: Option<Timestamp>,
    /// The store format of the command.
    pub format: Option<u8>,
    /// The size of the encoded command.
    pub bytes: usize,
}

impl EntryInfo {
    pub(super) fn of(entry: &Entry) -> Self {
        let named = |command: &str| Self {
            index: entry.log_id.index,
            term: entry.log_id.leader_id.term,
            command: command.to_owned(),
            author: None,
            proposed: None,
            format: None,
            bytes: 0,
        };
        let payload = match &entry.payload {
            EntryPayload::Blank => return named("blank"),
            EntryPayload::Membership(_) => return named("membership"),
            EntryPayload::Normal(payload) => &payload.0,
        };
        let described = match LogEntry::decode(payload) {
            Ok(LogEntry { proposal, .. }) => Self {
                author: proposal.author(),
                proposed: Some(proposal.at),
                ..named(&proposal.command_name())
            },
            Err(_) => named("unreadable"),
        };
        Self {
            format: encoding::format_of(payload),
            bytes: payload.len(),
            ..described
        }
    }

    /// Whether a newer release wrote the entry. Nothing is wrong with such an entry.
    pub(super) fn needs_newer_release(&self) -> bool {
        self.format > Some(hearth_base::formats::NEWEST)
    }
}

impl fmt::Display for EntryInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} ({}", self.index, self.command)?;
        if let Some(author) = &self.author {
            write!(f, " by {}", author.escape_debug())?;
        }
        if let Some(proposed) = self.proposed {
            write!(f, ", proposed {}", proposed.to_stamp())?;
        }
        write!(f, ", {} bytes)", self.bytes)
    }
}
