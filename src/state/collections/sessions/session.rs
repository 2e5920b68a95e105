//! The replicated record of a client session and its presence.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{Jid, Localpart};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Deliveries;
use crate::issuer::KeyId;

/// Maximum length of a status text, in characters. Longer texts are truncated.
pub(crate) const STATUS_MAX: usize = 1024;
/// Maximum size of a presence's other child elements, in bytes. A larger presence is refused.
pub(crate) const CHILDREN_MAX: usize = 4096;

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
    /// A value that the RFC does not define.
    Unknown,
}

/// The last presence that a client sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// Whether the client has sent initial presence, and no unavailable presence since.
    pub available: bool,
    pub show: Show,
    pub status: Option<Box<str>>,
    /// RFC 6121 §4.7.2.3.
    pub priority: i8,
    /// All other child elements as canonical XML, such as entity capabilities and the avatar hash.
    /// At most [`CHILDREN_MAX`] bytes.
    pub children: Option<Arc<str>>,
}

impl Presence {
    /// Truncates the status to [`STATUS_MAX`] characters.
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
    /// The log index at which the session was opened. Distinguishes sessions with the same JID.
    pub serial: u64,
    /// The node that holds the connection.
    pub node: Uuid,
    /// The incarnation of that node.
    pub incarnation: u64,
    /// The stream's id on that node. Unchanged by stream resumption.
    pub stream: u64,
    /// The client's address, if it is known.
    pub address: Option<IpAddr>,
    /// Whether the connection is encrypted.
    pub secure: bool,
    /// Whether the user has no account.
    pub anonymous: bool,
    pub opened: Timestamp,
    /// When the client last sent something. Nodes report this periodically.
    pub active: Timestamp,
    /// When the connection was lost, if the client may still resume the stream (XEP-0198).
    pub detached: Option<Timestamp>,
    pub presence: Presence,
    /// Whether the client has enabled message carbons (XEP-0280).
    pub carbons: bool,
    /// The number of the last message that the client has sent through the log, or 0. See
    /// [`NewMessage::number`](crate::messages::NewMessage::number).
    pub last_message: u64,
    pub deliveries: Deliveries,
    /// The name of the active privacy list (XEP-0016).
    #[serde(with = "Since::<3>")]
    pub privacy_list: Option<Arc<str>>,
    /// The id of the login token that the client used instead of the account's password.
    #[serde(with = "Since::<3>")]
    pub login_token: Option<u64>,
    /// The API keys that issued that token. A session outlives its token, but not their revocation.
    #[serde(with = "Since::<4>")]
    pub issuing_keys: Arc<[KeyId]>,
}

impl Session {
    /// The name of the user. Only local users have sessions.
    pub fn username(&self) -> &str {
        super::key(&self.jid.bare)
    }

    /// [`Session::username`] as a [`Localpart`].
    pub fn to_username(&self) -> Option<Localpart> {
        self.jid.bare.local_user(&self.jid.bare.to_domain())
    }

    /// Whether messages to the bare JID reach this client (RFC 6121 §8.5.2).
    pub fn accepts_messages(&self) -> bool {
        self.presence.available && self.presence.priority >= 0
    }
}

/// Why a session has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndReason {
    /// The client disconnected.
    Closed,
    /// An administrator ended it, or the account is deleted, renamed or locked (stream error
    /// `not-authorized`).
    NotAuthorized,
    /// A newer session bound the same JID (stream error `conflict`).
    Conflict,
    /// The node that held the connection went down or restarted.
    NodeGone,
}

/// Identifies a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRef {
    pub jid: Jid,
    pub serial: u64,
}
