//! Session commands.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{Jid, Localpart, Resource};
use serde::{Deserialize, Serialize};

use super::{LastSeen, Move, NewGuest, NewSession, Presence, SessionRef};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session. Replies with its serial ([`crate::Reply::Number`]).
    Open(NewSession),
    /// The client has sent presence.
    Presence {
        jid: Jid,
        serial: u64,
        presence: Presence,
    },
    /// The connection was lost, and the client may resume its stream (XEP-0198).
    Detach { jid: Jid, serial: u64 },
    /// The client has resumed its stream over a new connection.
    Resume {
        jid: Jid,
        serial: u64,
        address: Option<IpAddr>,
        secure: bool,
    },
    /// The client disconnected. A no-op if the session has already ended.
    Close {
        jid: Jid,
        serial: u64,
        /// See [`Activity::confirmed`].
        confirmed: u64,
    },
    /// Enables or disables message carbons (XEP-0280).
    SetCarbons { jid: Jid, serial: u64, wanted: bool },
    /// Closes all sessions of a user, or the one with this resource. Replies with their number.
    Kick {
        username: Localpart,
        resource: Option<Resource>,
    },
    /// A node's periodic report of its clients' activity.
    Touch(Vec<Activity>),
    /// Sends a message to every session. Replies with the number of sessions.
    Broadcast(Arc<str>),
    /// Asks a session's node to close it, because its client is starting a new session. Only that
    /// node knows the client's latest acknowledgements.
    #[serde(serialize_with = "Since::<2>::variant")]
    Replace(SessionRef),
    /// Closes a session that is replaced by a new one, and records its final activity.
    #[serde(serialize_with = "Since::<2>::variant")]
    CloseReplaced(Activity),
    /// Like [`Command::Broadcast`], with a subject.
    #[serde(serialize_with = "Since::<2>::variant")]
    Announce(Announcement),
    /// Records acknowledgements from a client whose session was closed from elsewhere. Only its
    /// node knew about them.
    #[serde(serialize_with = "Since::<2>::variant")]
    RecordAcks(Received),
    /// Moves the session to another node.
    #[serde(serialize_with = "Since::<2>::variant")]
    Move(Move),
    /// The session's node does not respond. The session ends as if the node were down.
    #[serde(serialize_with = "Since::<2>::variant")]
    CloseUnreachable(SessionRef),
    /// Imports last-seen times from another server.
    #[serde(serialize_with = "Since::<2>::variant")]
    ImportLastSeen(Vec<LastSeen>),
    /// Like [`Command::Open`], within the limits on guests.
    #[serde(serialize_with = "Since::<3>::variant")]
    OpenGuest(Box<NewGuest>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Received {
    pub user: Localpart,
    pub messages: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub subject: Arc<str>,
    pub text: Arc<str>,
}

/// A client's recent activity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    pub jid: Jid,
    pub serial: u64,
    /// When it last sent something.
    pub active: Timestamp,
    /// The number of archived messages that it has acknowledged since the session began.
    pub confirmed: u64,
}
