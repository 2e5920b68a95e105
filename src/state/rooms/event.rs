//! What happens in a room, for its occupants.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::room::{GroupchatMessage, Occupant};
use super::settings::{Password, Settings};
use crate::base::clock::Timestamp;
use crate::base::jid::{BareJid, Resource};
use crate::state::affiliations::Affiliation;

/// Why an occupant is no longer in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaveReason {
    /// The client left, or its session ended.
    Left,
    /// The node with the client's connection is gone (status 333).
    NodeGone,
    /// A moderator removed the occupant (status 307).
    Kicked,
    /// Status 301.
    Banned,
    /// The affiliation was removed, and the room is for members only (status 321).
    NoLongerMember,
    /// The room is now for members only (status 322).
    MembersOnly,
}

/// Who brought something about in a room, and why.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cause {
    /// The nickname of the occupant who did it.
    pub actor: Option<Resource>,
    /// Shared by all events of a change.
    pub reason: Option<Arc<str>>,
    /// The room that takes the place of a destroyed one.
    pub alternative: Option<BareJid>,
    /// The password of that room.
    pub password: Option<Password>,
}

/// How much of what was said a client wants to get when it enters (XEP-0045 §7.2.13).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRequest {
    /// The most messages.
    pub most: u32,
    /// Nothing before that.
    pub since: Timestamp,
}

impl Default for HistoryRequest {
    fn default() -> Self {
        Self {
            most: u32::MAX,
            since: Timestamp(0),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoomEvent {
    Created,
    /// The room is gone. These were inside.
    Destroyed(Vec<Arc<Occupant>>),
    /// `None`: the subject was removed. What an occupant sets is a [`RoomEvent::Message`].
    SubjectChanged(Option<Box<str>>),
    /// The room has other settings than these.
    Configured(Arc<Settings>),
    PictureChanged,
    /// Who was inside already has joined again, and has to be told everything anew.
    Entered {
        occupant: Arc<Occupant>,
        history: HistoryRequest,
        /// It got the nickname that is reserved for it, not the one that it wanted (status 210).
        is_renamed: bool,
    },
    /// The occupant has the affiliation that led to this. The presence of one that has left by itself
    /// is what it said last.
    Left(Arc<Occupant>, LeaveReason),
    /// The occupant has another affiliation, role or presence.
    Changed(Arc<Occupant>),
    NickChanged {
        before: Arc<Occupant>,
        after: Arc<Occupant>,
    },
    /// Users who are not inside have another affiliation.
    AffiliationChanged(BareJid, Option<Affiliation>),
    /// A moderator has removed a message. This is the room's notice, with its number in the archive.
    Moderated {
        message: u64,
        stanza: Arc<str>,
    },
    /// A message or a new subject.
    Message {
        message: Arc<GroupchatMessage>,
        stanza: Arc<str>,
        /// No archive has it.
        is_transient: bool,
    },
}
