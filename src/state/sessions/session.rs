//! One session of a client.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Deliveries;
use crate::base::clock::Timestamp;
use crate::base::formats::Since;
use crate::base::jid::Jid;

/// The longest status text, in characters. A longer one is cut.
pub const STATUS_MAX: usize = 1024;
/// The most text of other children of a presence, in bytes. More is refused.
pub const CHILDREN_MAX: usize = 4096;

/// RFC 6121 §4.7.2.1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Show {
    /// There is no `<show/>`.
    #[default]
    Online,
    Away,
    Chat,
    /// Do not disturb.
    Dnd,
    /// Extended away.
    Xa,
    /// A text that the RFC does not know.
    Unknown,
}

/// What a client last said about its availability.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// Whether the client has sent initial presence, and no unavailable presence since.
    pub available: bool,
    pub show: Show,
    pub status: Option<Box<str>>,
    /// RFC 6121 §4.7.2.3.
    pub priority: i8,
    /// All other children as canonical XML: capabilities, the hash of an avatar and the like. At
    /// most [`CHILDREN_MAX`].
    pub children: Option<Arc<str>>,
}

impl Presence {
    /// With a status that is not too long.
    pub(super) fn bounded(mut self) -> Self {
        if let Some(status) = &self.status
            && let Some((cut, _)) = status.char_indices().nth(STATUS_MAX)
        {
            self.status = Some(status[..cut].into());
        }
        self
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The full JID.
    pub jid: Jid,
    /// The log index at which the session was opened. A later session of the same JID has another
    /// one.
    pub serial: u64,
    /// The node that has the connection.
    pub node: Uuid,
    /// The incarnation of that node.
    pub incarnation: u64,
    /// The number by which that node knows the stream. It stays the same when the stream is
    /// resumed.
    pub stream: u64,
    /// The client's address, if it is known.
    pub address: Option<IpAddr>,
    /// Whether the connection is encrypted.
    pub secure: bool,
    /// Whether the user has no account.
    pub anonymous: bool,
    pub opened: Timestamp,
    /// When the client last sent something. Nodes tell this from time to time.
    pub active: Timestamp,
    /// Since when the connection is lost, if the client may still resume the stream (XEP-0198).
    pub detached: Option<Timestamp>,
    pub presence: Presence,
    /// Whether the client wants copies of messages from and to other clients of its user
    /// (XEP-0280).
    pub carbons: bool,
    /// The number of the last message that the client has sent through the log, or 0. See
    /// [`NewMessage::number`](crate::state::messages::NewMessage::number).
    pub last_message: u64,
    pub deliveries: Deliveries,
    /// The name of the active privacy list (XEP-0016).
    #[serde(with = "Since::<3>")]
    pub privacy_list: Option<Arc<str>>,
}

impl Session {
    /// Whether messages to the bare JID reach this client (RFC 6121 §8.5.2).
    pub fn accepts_messages(&self) -> bool {
        self.presence.available && self.presence.priority >= 0
    }
}

/// Why a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndReason {
    /// The client has left.
    Closed,
    /// An administrator ended it, or the account is deleted, renamed or locked (stream error
    /// `not-authorized`).
    NotAuthorized,
    /// A newer session has taken the JID (stream error `conflict`).
    Conflict,
    /// The node that had the connection is gone, or has started again.
    NodeGone,
}
