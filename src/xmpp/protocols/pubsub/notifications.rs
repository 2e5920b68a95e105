//! Item notifications (XEP-0060 §7.1.2), and the items that clients receive automatically.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_service::Service;
use hearth_service::profiles::vcard4;
use hearth_service::pubsub::access::admit;
use hearth_service::rosters::visibility::is_granted;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::pubsub::{Address, Host, Item, Node, SendLast};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText, StreamCondition, StreamError};

use super::interests::GainedInterest;
use super::items;
use crate::foundations::delivery::outbox::Outgoing;

/// A notification that is serialized when it reaches the front of the queue. Its payload is not
/// loaded until then.
#[derive(Clone, Debug)]
pub(crate) enum Notification {
    Item(Arc<ItemNotification>),
    /// The user's bookmarks, as the legacy list.
    BookmarkList,
    /// The shared bookmark for this room, or its removal.
    SharedBookmark(BareJid),
}

/// The notification for one item.
#[derive(Debug)]
pub(crate) struct ItemNotification {
    pub address: Address,
    pub node: Arc<Node>,
    pub item: Arc<Item>,
    /// The id of the message.
    pub id: String,
    /// The publishing client, for recipients that may see it.
    pub publisher: Option<Jid>,
    /// Whether the item was published before the recipient was available or interested.
    pub is_delayed: bool,
}

impl ItemNotification {
    /// A notification for the last item of a node, or another earlier one.
    pub(crate) fn delayed(address: &Address, node: &Arc<Node>, item: &Arc<Item>) -> Arc<Self> {
        Arc::new(Self {
            address: address.clone(),
            node: Arc::clone(node),
            item: Arc::clone(item),
            id: format!("item-{}", item.number),
            publisher: None,
            // The placeholder of a vCard4 node has no timestamp.
            is_delayed: item.number > 0,
        })
    }

    pub(crate) fn write(&self, from: &BareJid, payload: &str) -> StanzaText {
        let payload = match self.node.config.includes_payloads {
            true => payload,
            false => "",
        };
        let item = items::write(ns::PUBSUB_EVENT, &self.node, &self.item, payload);
        let items = Element::new("items", ns::PUBSUB_EVENT)
            .with_attr("node", &*self.address.node)
            .with_child(item);
        let addresses = self.publisher.as_ref().map(|publisher| {
            let address = Element::new("address", ns::ADDRESSES)
                .with_attr("type", "replyto")
                .with_attr("jid", publisher.to_string());
            Element::new("addresses", ns::ADDRESSES).with_child(address)
        });
        let delay = self.is_delayed.then(|| {
            let stamp = self.item.at.to_stamp();
            Element::new("delay", ns::DELAY).with_attr("stamp", stamp)
        });
        let message = message(from, self.node.config.is_headline, items);
        let message = message.with_attr("id", &*self.id);
        StanzaText::new(message.with_children(addresses).with_children(delay))
    }
}

/// An event message from a PubSub host.
pub(crate) fn message(from: &BareJid, is_headline: bool, payload: Element) -> Element {
    Element::new("message", ns::CLIENT)
        .with_attr("from", from.as_str())
        .with_optional_attr("type", is_headline.then_some("headline"))
        .with_child(Element::new("event", ns::PUBSUB_EVENT).with_child(payload))
}

impl ItemNotification {
    /// Reads the item and serializes the notification. `None` if the item is gone, which has its own notification.
    pub(crate) async fn load(
        &self,
        service: &Service,
        to: &Jid,
    ) -> Result<Option<Outgoing>, StreamError> {
        let (state, address, domain) = (service.local(), &self.address, service.domain());
        // A profile is sent in its current form, so access must be checked against the current state.
        let is_readable =
            |node: Arc<Node>| admit(&state, domain, (address, &node), &to.bare).is_ok();
        if vcard4::owner(address).is_some()
            && !vcard4::shown_node(&state, address).is_some_and(is_readable)
        {
            return Ok(None);
        }
        let read = service
            .profiles
            .shown_items(&state, address, vec![Arc::clone(&self.item)]);
        let read = read.await.map_err(read_failed)?;
        let from = address.host.jid(domain);
        let from = from.filter(|from| {
            state.privacy_allows(domain, to, &from.clone().into(), StanzaKind::Message)
        });
        let written = read.first().zip(from);
        let written = written.map(|((_, payload), from)| self.write(&from, payload));
        Ok(written.map(|written| Outgoing::to_client(written.into())))
    }
}

pub(super) fn read_failed(error: impl std::fmt::Debug) -> StreamError {
    tracing::error!(?error, "cannot read a published item");
    StreamError::new(StreamCondition::InternalServerError)
}

/// The notifications that a client is due from its own user's nodes.
pub(crate) fn own_catch_up_notifications(
    state: &State,
    domain: &Domain,
    user: &Localpart,
    gained: &GainedInterest,
) -> Vec<Notification> {
    let own = BareJid::new(Some(user), domain);
    let mut due = of_account(state, domain, (user, &own), gained, gained.was_notified);
    let bookmarks = state.pubsub.get(&Address::of_account(user, BOOKMARKS));
    let has_some = bookmarks.is_some_and(|node| !node.items().is_empty())
        || state
            .shared_bookmarks
            .iter()
            .any(|(_, one)| one.is_for(&own, domain, &state.groups));
    let wants_list = gained.names.iter().any(|name| **name == *ns::BOOKMARK_LIST);
    due.extend((has_some && wants_list).then_some(Notification::BookmarkList));
    due
}

/// Other users, enumerated lazily while their items are written.
pub(crate) type ContactIter = Box<dyn Iterator<Item = BareJid> + Send>;

/// The notifications that a client is due from other users' nodes, generated as it reads.
pub(crate) fn due(
    service: &Arc<Service>,
    client: &BareJid,
    gained: GainedInterest,
    contacts: ContactIter,
) -> impl Iterator<Item = Notification> + use<> {
    let (service, client) = (Arc::clone(service), client.clone());
    contacts.flat_map(move |contact| {
        let (state, domain) = (service.local(), service.domain());
        let name = contact.local_user(domain).filter(|_| contact != client);
        let name = name.filter(|name| {
            has_nodes(&state, name) && is_granted(&state, domain, &client, &contact)
        });
        let of_contact = |name| of_account(&state, domain, (&name, &client), &gained, false);
        name.map(of_contact).unwrap_or_default()
    })
}

/// The notifications for the items of a node from this payload number on. A vCard4 node has one current item.
pub(crate) fn items_since(
    state: &State,
    domain: &Domain,
    address: &Address,
    client: &BareJid,
    first: u64,
) -> Vec<Notification> {
    let Some(node) = notifying_node(state, domain, address, client) else {
        return Vec::new();
    };
    let is_profile = vcard4::owner(address).is_some();
    let items = node
        .items()
        .iter()
        .filter(|item| is_profile || item.number >= first);
    items
        .map(|item| Notification::Item(ItemNotification::delayed(address, &node, item)))
        .collect()
}

/// The node, if it sends notifications to this user.
fn notifying_node(
    state: &State,
    domain: &Domain,
    address: &Address,
    user: &BareJid,
) -> Option<Arc<Node>> {
    let node = vcard4::shown_node(state, address)?;
    (node.config.notifies && admit(state, domain, (address, &node), user).is_ok()).then_some(node)
}

/// Whether this is a local user with PEP nodes.
pub(crate) fn publishes(state: &State, domain: &Domain, user: &BareJid) -> bool {
    user.local_user(domain)
        .is_some_and(|name| has_nodes(state, &name))
}

fn has_nodes(state: &State, owner: &Localpart) -> bool {
    state.pubsub.usage(&Host::Account(owner.clone())).nodes > 0 || state.vcards.get(owner).is_some()
}

fn of_account(
    state: &State,
    domain: &Domain,
    (owner, client): (&Localpart, &BareJid),
    gained: &GainedInterest,
    was_notified: bool,
) -> Vec<Notification> {
    let host = Host::Account(owner.clone());
    if !has_nodes(state, owner) {
        return Vec::new();
    }
    let mut due = Vec::new();
    for name in gained.names.iter() {
        let address = Address {
            host: host.clone(),
            node: Arc::clone(name),
        };
        let Some(node) = &notifying_node(state, domain, &address, client) else {
            continue;
        };
        let sends_last = node.config.send_last == SendLast::OnPresence;
        let items = gained.items(node.items(), sends_last, was_notified);
        due.extend(
            items.map(|item| Notification::Item(ItemNotification::delayed(&address, node, item))),
        );
    }
    due
}
