//! Room events that are delivered to occupants.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Resource};
use serde::{Deserialize, Serialize};

use super::room::{GroupchatMessage, Occupant};
use super::settings::{Password, Settings};

/// Why an occupant is no longer in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaveReason {
    /// The client left, or its session ended.
    Left,
    /// The node with the client's connection is down (status 333).
    NodeGone,
    /// The server of a remote occupant does not take its stanzas (status 333).
    Unreachable,
    /// A moderator kicked the occupant (status 307).
    Kicked,
    /// Status 301.
    Banned,
    /// The affiliation was removed in a members-only room (status 321).
    NoLongerMember,
    /// The room became members-only (status 322).
    MembersOnly,
}

/// Who caused a room event, and why.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cause {
    /// The nickname of the occupant who did it.
    pub actor: Option<Resource>,
    /// Shared by all events of a change.
    pub reason: Option<Arc<str>>,
    /// The alternate venue for a destroyed room.
    pub alternative: Option<BareJid>,
    /// The password of that room.
    pub password: Option<Password>,
}

/// The discussion history that a client requests when it joins (XEP-0045 §7.2.13).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRequest {
    /// The maximum number of messages.
    pub max_messages: u32,
    /// No messages older than this.
    pub since: Timestamp,
}

impl Default for HistoryRequest {
    fn default() -> Self {
        Self {
            max_messages: u32::MAX,
            since: Timestamp(0),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoomEvent {
    Created,
    /// The room was destroyed, with these occupants in it.
    Destroyed(Vec<Arc<Occupant>>),
    /// `None`: the subject was removed. What an occupant sets is a [`RoomEvent::Message`].
    SubjectChanged(Option<Box<str>>),
    /// The settings changed. Holds the previous ones.
    Configured(Arc<Settings>),
    AvatarChanged,
    /// An occupant joined, or rejoined and must be sent the room's full state again.
    Entered {
        occupant: Arc<Occupant>,
        history: HistoryRequest,
        /// The occupant got their reserved nickname instead of the requested one (status 210).
        is_renamed: bool,
    },
    /// The occupant has the affiliation that caused the removal. After a voluntary exit, it has the
    /// content of the unavailable presence.
    Left(Arc<Occupant>, LeaveReason),
    /// The occupant's affiliation, role or presence changed.
    Changed(Arc<Occupant>),
    NickChanged {
        before: Arc<Occupant>,
        after: Arc<Occupant>,
    },
    /// The own entry of a user who is not in the room changed. Their effective affiliation also depends on their groups.
    AffiliationChanged(BareJid),
    /// A moderator has removed a message. This is the room's notice, with its number in the archive.
    Moderated {
        message: u64,
        stanza: Arc<str>,
    },
    /// A message or a new subject.
    Message {
        message: Arc<GroupchatMessage>,
        stanza: Arc<str>,
        /// The message is not archived.
        is_transient: bool,
    },
}
