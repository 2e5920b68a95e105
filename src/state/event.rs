//! What happened, as far as clients may have to know.
//!
//! Events are never stored. Each node gets them in log order and tells the clients that are
//! connected there.

use std::sync::Arc;

use uuid::Uuid;

use super::Refusal;
use super::groups::Regrouping;
use super::messages::{Message, Sent};
use super::pubsub::Notice;
use super::rooms::{Address, Cause, Room, RoomEvent};
use super::rosters::{Subscription, SubscriptionStanza};
use super::sessions::{EndReason, Session};
use crate::base::jid::{BareJid, Jid, Localpart};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Keep the state of this index, so that it can be compared with that of other nodes.
    Marked,
    UserCreated(Localpart),
    UserDeleted(Localpart),
    PropertyChanged(String),
    /// A group has changed, and with it who sees whom in contact lists.
    Regrouped(Arc<Regrouping>),
    /// A contact was added, changed or removed.
    RosterChanged {
        owner: Localpart,
        contact: BareJid,
        /// The subscription before that.
        had: Subscription,
    },
    /// A stanza about a subscription is for a user.
    Subscription {
        from: BareJid,
        to: Localpart,
        stanza: SubscriptionStanza,
        /// What is in it, as canonical XML.
        children: Option<Arc<str>>,
    },
    /// Entries of a block list have come or gone.
    BlocksChanged {
        owner: Localpart,
        blocked: Vec<Jid>,
        unblocked: Vec<Jid>,
    },
    /// A user's privacy lists have changed, or which of them apply.
    PrivacyChanged {
        owner: Localpart,
        /// The lists that were created, changed or removed.
        edited: Vec<Arc<str>>,
    },
    VcardChanged(Localpart),
    /// A user has another picture, or none any more.
    AvatarChanged(Localpart),
    SessionOpened(Arc<Session>),
    /// Also when it becomes unavailable.
    PresenceChanged {
        before: Arc<Session>,
        session: Arc<Session>,
    },
    /// The node of a session has to end it, for its client begins anew.
    SessionReplaced(Arc<Session>),
    SessionEnded {
        session: Arc<Session>,
        reason: EndReason,
    },
    /// From now on another node writes to the client.
    SessionMoved {
        before: Arc<Session>,
        session: Arc<Session>,
    },
    /// A message between users. Every node gets it, for copies may go to other clients of the two.
    Message(Arc<Sent>),
    /// Messages have waited until this client is available, or another one has left them behind.
    MessagesWaited {
        session: Arc<Session>,
        /// Their numbers in the archive.
        messages: Vec<u64>,
    },
    /// A message of this session cannot be delivered.
    MessageRefused {
        session: Arc<Session>,
        message: Arc<Message>,
        refusal: Refusal,
    },
    /// Something has happened to a node of PubSub.
    PubSub(Arc<Notice>),
    /// A text for every session, available or not.
    Broadcast {
        subject: Option<Arc<str>>,
        text: Arc<str>,
    },
    NodeUp {
        node: Uuid,
        incarnation: u64,
    },
    NodeDown {
        node: Uuid,
        incarnation: u64,
    },
    Room {
        address: Address,
        /// The room as it is after the event.
        room: Arc<Room>,
        event: RoomEvent,
        cause: Cause,
    },
}
