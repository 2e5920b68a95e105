//! What the log can say of sessions.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Move, NewSession, Presence, Seen};
use crate::base::clock::Timestamp;
use crate::base::formats::Since;
use crate::base::jid::{Jid, Localpart, Resource};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session. The answer is its serial ([`crate::state::Reply::Number`]).
    Open(NewSession),
    /// The client has sent presence.
    Presence {
        jid: Jid,
        serial: u64,
        presence: Presence,
    },
    /// The connection is lost, and the client may resume its stream.
    Detach { jid: Jid, serial: u64 },
    /// The client has resumed its stream over a new connection.
    Resume {
        jid: Jid,
        serial: u64,
        address: Option<IpAddr>,
        secure: bool,
    },
    /// The client has left. If the session has ended already, nothing changes.
    Close {
        jid: Jid,
        serial: u64,
        /// See [`Activity::confirmed`].
        confirmed: u64,
    },
    /// Whether the client gets copies of messages (XEP-0280).
    Carbons { jid: Jid, serial: u64, wanted: bool },
    /// Ends the sessions of a user, or the one with this resource. The answer is how many.
    Kick {
        username: Localpart,
        resource: Option<Resource>,
    },
    /// What nodes tell of their clients from time to time.
    Touch(Vec<Activity>),
    /// Sends a text to every session. The answer is how many there are.
    Broadcast(Arc<str>),
    /// Asks the node of a session to end it, for its client begins anew. Only that node knows what
    /// the client has confirmed of late.
    #[serde(serialize_with = "Since::<2>::variant")]
    Replace(Named),
    /// The client of this session has begun anew. This is the last that it has done here.
    #[serde(serialize_with = "Since::<2>::variant")]
    Replaced(Activity),
    /// Like [`Command::Broadcast`], with a subject.
    #[serde(serialize_with = "Since::<2>::variant")]
    Announce(Announcement),
    /// A client whose session others have ended had confirmed these messages. Only its node knew that.
    #[serde(serialize_with = "Since::<2>::variant")]
    Received(Received),
    /// The session goes on at another node.
    #[serde(serialize_with = "Since::<2>::variant")]
    Move(Move),
    /// The node of a session does not answer. The session ends as if the node was gone.
    #[serde(serialize_with = "Since::<2>::variant")]
    Lost(Named),
    /// Another server has seen its users last at these times.
    #[serde(serialize_with = "Since::<2>::variant")]
    TakeOver(Vec<Seen>),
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

/// Names a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Named {
    pub jid: Jid,
    pub serial: u64,
}

/// What a client has done of late.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    pub jid: Jid,
    pub serial: u64,
    /// When it last sent something.
    pub active: Timestamp,
    /// How many messages from the archive it has confirmed since the session began.
    pub confirmed: u64,
}
