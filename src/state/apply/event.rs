//! Events: state changes that clients may need to be notified of.
//!
//! Events are never stored. Each node receives them in log order and notifies the clients that are
//! connected to it.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use uuid::Uuid;

use crate::Refusal;
use crate::federation::{LinkId, Outbound};
use crate::groups::SharedGroupChange;
use crate::messages::{Message, Sent};
use crate::pubsub::NodeEvent;
use crate::rooms::{Address, Cause, Room, RoomEvent};
use crate::rosters::{Subscription, SubscriptionStanza};
use crate::sessions::{EndReason, Session};
use crate::shared_bookmarks::BookmarkChange;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Pin the state at this index, for the pages of a list or for a comparison with other nodes.
    Marked,
    UserCreated(Localpart),
    UserDeleted(Localpart),
    PropertyChanged(String),
    /// A group has changed, and with it the rosters that it is shared with.
    Regrouped(Arc<SharedGroupChange>),
    /// A contact was added, changed or removed.
    RosterChanged {
        owner: Localpart,
        contact: BareJid,
        /// The subscription before the change.
        previous: Subscription,
    },
    /// A presence subscription stanza is addressed to a user.
    Subscription {
        from: BareJid,
        to: Localpart,
        stanza: SubscriptionStanza,
        /// Its child elements, as canonical XML.
        children: Option<Arc<str>>,
    },
    /// A user has sent a presence subscription stanza to another domain.
    SubscriptionSent {
        from: BareJid,
        to: BareJid,
        stanza: SubscriptionStanza,
        children: Option<Arc<str>>,
    },
    /// Entries were added to or removed from a block list.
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
    /// A user's avatar has been changed or removed.
    AvatarChanged(Localpart),
    SessionOpened(Arc<Session>),
    /// A session's presence has changed, including to unavailable.
    PresenceChanged {
        before: Arc<Session>,
        session: Arc<Session>,
    },
    /// The session's node must close it, because its client has started a new one.
    SessionReplaced(Arc<Session>),
    SessionEnded {
        session: Arc<Session>,
        reason: EndReason,
    },
    /// The session has moved to another node.
    SessionMoved {
        before: Arc<Session>,
        session: Arc<Session>,
    },
    /// A message between users. Every node gets it, because carbon copies may go to other clients
    /// of either user.
    Message(Arc<Sent>),
    /// Offline messages for a client that has become available, or messages that another session
    /// left undelivered.
    OfflineMessagesReady {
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
    /// A component has a new message or a new connection, or has lost its connection.
    ComponentChanged(Domain),
    /// A message from a component cannot be delivered.
    ComponentMessageRefused {
        message: Arc<Message>,
        refusal: Refusal,
    },
    /// The rules for other servers or the gateways have changed.
    FederationChanged,
    /// A stanza waits for another server.
    LinkQueued(LinkId),
    /// A stanza for another domain was dropped, because its queue is full.
    LinkOverflowed(Arc<Outbound>),
    /// A push notification has become due.
    PushDue,
    /// Something has happened to a PubSub node.
    PubSub(Arc<NodeEvent>),
    SharedBookmarksChanged(Arc<BookmarkChange>),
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
