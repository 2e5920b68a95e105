//! Dispatches PubSub events to the local clients, in log order.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_service::profiles::vcard4;
use hearth_service::pubsub::access::admit;
use hearth_service::rosters::visibility::{is_granted, watchers};
use hearth_state::blocks::StanzaKind;
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::pubsub::{Address, Host, Item, NodeChange, NodeEvent, SendLast, Subscription};
use hearth_state::sessions::Session;
use hearth_state::{Event, State};
use hearth_xml::Element;
use hearth_xml::ns;

use super::forms::form;
use super::interests::{InterestTable, InterestedClient};
use super::notifications::{ItemNotification, Notification, message, publishes};
use super::notifier::Notifier;
use super::subscribers::subscription;
use crate::foundations::catch_up::{Change, Topic, Update};
use crate::foundations::delivery::PushId;
use crate::foundations::delivery::outbox::{self, Outgoing};
use crate::foundations::session::clients::Client;

/// Payloads up to this size are serialized once and shared by all recipients' queues. Larger ones
/// are loaded by each connection when they reach the front of its queue.
const SHARED_PAYLOAD_MAX: u32 = 16 * 1024;
/// The maximum number of subscribed nodes that send their last item when a client becomes
/// available.
const NODES_MAX: usize = 1000;

/// The recipients of a notification by stream id, and whether each may see the presence of the
/// node's account.
type Audience = BTreeMap<u64, (Arc<Client>, bool)>;

impl Notifier {
    /// Notifies clients of a change to a node. `later` holds the subsequent events of the batch.
    pub(crate) fn dispatch_pubsub_event(
        &self,
        state: &State,
        notice: &NodeEvent,
        id: PushId,
        later: &[(u64, Event)],
    ) {
        let NodeEvent {
            address,
            node,
            change: news,
        } = notice;
        let Some(from) = address.host.jid(self.service.domain()) else {
            return;
        };
        let name = &*address.node;
        let about = |what| Element::new(what, ns::PUBSUB_EVENT).with_attr("node", name);
        let event = match news {
            NodeChange::Published(Some((item, payload))) => {
                self.notify_item(state, notice, (item, payload), id);
                None
            }
            NodeChange::Published(None) => Some(about("items")),
            NodeChange::Retracted(ids) => {
                let gone = |id: &Arc<str>| {
                    Element::new("retract", ns::PUBSUB_EVENT).with_attr("id", &**id)
                };
                Some(about("items").with_children(ids.iter().map(gone)))
            }
            NodeChange::Purged => Some(about("purge")),
            NodeChange::Deleted => Some(about("delete")),
            NodeChange::Configured => {
                let config = node.config.includes_payloads;
                let config = config.then(|| form(&node.config, "result"));
                Some(about("configuration").with_children(config))
            }
            NodeChange::Subscription {
                jid,
                subscription,
                by_subscriber: is_own,
            } => return self.notify_subscriber(state, notice, (jid, *subscription, *is_own), id),
        };
        if let Some(event) = event {
            let message = message(&from, node.config.is_headline, event);
            let outgoing = Outgoing::from(message.with_attr("id", id.to_string()));
            self.notify_remote(state, notice, id, || outbox::Item::Stanza(outgoing.clone()));
            for (client, _) in self.audience_of(state, notice).into_values() {
                deliver(&client, &from, None, outgoing.clone().into());
            }
        }
        if *address.node == *BOOKMARKS {
            self.notify_bookmark_list(address, &from, later);
        }
    }

    fn notify_item(
        &self,
        state: &State,
        notice: &NodeEvent,
        (item, payload): (&Arc<Item>, &Arc<str>),
        id: PushId,
    ) {
        let NodeEvent { address, node, .. } = notice;
        let domain = self.service.domain();
        let audience = self.audience_of(state, notice);
        let Some(from) = address.host.jid(domain) else {
            return;
        };
        let notification = |publisher| ItemNotification {
            address: address.clone(),
            node: Arc::clone(node),
            item: Arc::clone(item),
            id: id.to_string(),
            publisher,
            is_delayed: false,
        };
        let is_view = vcard4::owner(address).is_some();
        let is_loaded_later = is_view || item.size > SHARED_PAYLOAD_MAX && node.config.persists;
        let written =
            std::cell::LazyCell::new(|| Arc::new(notification(None).write(&from, payload)));
        self.notify_remote(state, notice, id, || match is_loaded_later {
            true => outbox::Item::Notification(Notification::Item(notification(None).into())),
            false => outbox::Item::Stanza(Outgoing::to_client(Arc::clone(&written))),
        });
        let by = item.publisher.as_ref().unwrap_or(&from);
        let mut sessions = state.sessions.of_jid(by);
        let publisher = sessions.find(|one| one.serial == item.session);
        let publisher = publisher.map(|session| session.jid.clone());
        let (with_presence, without_presence): (Vec<_>, Vec<_>) =
            audience.into_values().partition(|(_, sees)| *sees);
        let is_kept = matches!(address.host, Host::Account(_)) && node.config.persists;
        let update = is_kept.then(|| {
            self.router.journal.update(
                state,
                Topic::Items(address.clone()),
                Change::Published(item.number),
            )
        });
        for (clients, publisher) in [(with_presence, publisher), (without_presence, None)] {
            if clients.is_empty() {
                continue;
            }
            let notification = notification(publisher);
            if is_loaded_later {
                let notification = Notification::Item(notification.into());
                for (client, _) in clients {
                    deliver(
                        &client,
                        &from,
                        update.as_ref(),
                        outbox::Item::Notification(notification.clone()),
                    );
                }
                continue;
            }
            let outgoing = Outgoing::to_client(notification.write(&from, payload).into());
            for (client, _) in clients {
                deliver(&client, &from, update.as_ref(), outgoing.clone().into());
            }
        }
    }

    /// The recipients: the interested clients of the account and of its contacts, and the explicit
    /// subscribers.
    fn audience_of(&self, state: &State, notice: &NodeEvent) -> Audience {
        self.audience_with(state, notice, InterestedClient::wants_own)
    }

    /// `wants_own` selects among the clients of the account itself.
    pub(super) fn audience_with(
        &self,
        state: &State,
        notice: &NodeEvent,
        wants_own: fn(&InterestedClient, &str) -> bool,
    ) -> Audience {
        let NodeEvent {
            address,
            node,
            change: news,
        } = notice;
        let domain = self.service.domain();
        let mut table = self.interests.lock();
        if let NodeChange::Published(Some((item, _))) = news {
            table.set_next(item.number + 1);
        }
        let mut audience = Audience::new();
        let mut add = |client: &Arc<Client>, sees| {
            let new = || (Arc::clone(client), sees);
            audience.entry(client.stream).or_insert_with(new);
        };
        let Some(host) = address.host.jid(domain) else {
            return audience;
        };
        let from = Jid::from(host.clone());
        let is_admitted = |user: &BareJid| admit(state, domain, (address, node), user).is_ok();
        if address.host != Host::Service {
            let owner = &host;
            let own = table.of(owner).iter();
            let own = own.filter(|one| wants_own(one, &address.node));
            own.for_each(|one| add(&one.client, true));
            for user in contacts(&table, state, domain, owner) {
                let all = table.of(user).iter();
                let mut all = all.filter(|one| one.wants(&address.node)).peekable();
                if all.peek().is_some() && is_admitted(user) {
                    all.for_each(|one| add(&one.client, true));
                }
            }
        }
        for (jid, how) in node.subscriptions() {
            let clients = match how {
                Subscription::Subscribed => self.clients_for(&table, state, &jid),
                Subscription::Pending => continue,
            };
            if !clients.is_empty() && is_admitted(&jid.bare) {
                clients.iter().for_each(|client| add(client, false));
            }
        }
        audience.retain(|_, (client, _)| accepts_messages(state, domain, client, &from));
        audience
    }

    /// A subscriber's clients on this cluster node.
    fn clients_for(&self, table: &InterestTable, state: &State, jid: &Jid) -> Vec<Arc<Client>> {
        if jid.resource.is_some() {
            let session = state.sessions.get(jid);
            return session
                .and_then(|one| self.router.local_client(one))
                .into_iter()
                .collect();
        }
        let clients = table.of(&jid.bare).iter();
        clients.map(|one| Arc::clone(&one.client)).collect()
    }

    /// Notifies a subscriber of an owner's decision on their subscription. A new subscriber
    /// receives the last item.
    fn notify_subscriber(
        &self,
        state: &State,
        notice: &NodeEvent,
        (jid, how, is_own): (&Jid, Option<Subscription>, bool),
        id: PushId,
    ) {
        let NodeEvent { address, node, .. } = notice;
        let clients = self.clients_for(&self.interests.lock(), state, jid);
        let Some(from) = address.host.jid(self.service.domain()) else {
            return;
        };
        let to_remote = |item| {
            self.router
                .send_from_event(state, id.index, &from, jid, item)
        };
        if !is_own {
            let event = subscription(ns::PUBSUB_EVENT, &address.node, jid, how);
            let outgoing = Outgoing::from(message(&from, false, event));
            to_remote(outbox::Item::Stanza(outgoing.clone()));
            let from = Jid::from(from.clone());
            for client in clients
                .iter()
                .filter(|one| accepts_messages(state, self.service.domain(), one, &from))
            {
                client.outbox.push(outgoing.clone());
            }
        }
        let profile = vcard4::owner(address).and_then(|_| vcard4::shown_node(state, address));
        let newest = profile.as_ref().unwrap_or(node).items().last();
        let sends = how == Some(Subscription::Subscribed)
            && node.config.notifies
            && node.config.send_last != SendLast::Never;
        if let Some(item) = newest.filter(|_| sends) {
            let notification = Notification::Item(ItemNotification::delayed(address, node, item));
            to_remote(outbox::Item::Notification(notification.clone()));
            for client in &clients {
                client.outbox.push_notification(notification.clone());
            }
        }
    }

    /// Notifies legacy clients of changed bookmarks, once per batch of events.
    fn notify_bookmark_list(&self, address: &Address, owner: &BareJid, later: &[(u64, Event)]) {
        let is_same_node = |event: &Event| match event {
            Event::PubSub(other) => other.address == *address,
            _ => false,
        };
        if later.iter().any(|(_, event)| is_same_node(event)) {
            return;
        }
        let table = self.interests.lock();
        let clients = table.of(owner).iter();
        for one in clients.filter(|one| one.wants(ns::BOOKMARK_LIST)) {
            let list = Notification::BookmarkList;
            one.client.outbox.push_notification(list);
        }
    }

    /// Unregisters a client that has become unavailable.
    pub(crate) fn unregister_interest(&self, session: &Session) {
        if session.node == self.service.own_node() {
            let mut table = self.interests.lock();
            table.remove(&session.jid.bare, session.stream);
        }
    }

    /// Registers a client that has become available, and sends it the last items of its
    /// subscriptions.
    pub(crate) fn register_interest(&self, state: &State, session: &Session) {
        let Some(client) = self.router.local_client(session) else {
            return;
        };
        let own = &session.jid.bare;
        let mut table = self.interests.lock();
        table.add(own, Arc::clone(&client));
        let next = table.next();
        drop(table);
        let domain = self.service.domain();
        // Items from contacts' nodes are sent once the client's interest is known.
        let needs_subscription = |address: &Address| match address.host {
            Host::Service | Host::Room(_) => true,
            Host::Account(_) => {
                let owner = address.host.jid(domain);
                owner.is_some_and(|owner| owner != *own && !is_granted(state, domain, own, &owner))
            }
        };
        let own_jids = [Jid::from(own.clone()), session.jid.clone()];
        let nodes = state.pubsub.referring_to(own).filter(|(address, node)| {
            let is_subscribed = |jid| node.subscription(jid) == Some(Subscription::Subscribed);
            node.config.send_last == SendLast::OnPresence
                && node.config.notifies
                && own_jids.iter().any(is_subscribed)
                && needs_subscription(address)
                && admit(state, domain, (address, node), own).is_ok()
        });
        for (address, node) in nodes.take(NODES_MAX) {
            let node = &vcard4::shown_node(state, address).unwrap_or_else(|| Arc::clone(node));
            if let Some(item) = node.items().last().filter(|item| item.number < next) {
                let notification = ItemNotification::delayed(address, node, item);
                client
                    .outbox
                    .push_notification(Notification::Item(notification));
            }
        }
    }

    /// Sends a client the last items of a contact who has become visible to it.
    pub(crate) fn send_last_items(&self, state: &State, client: &Client, contact: &BareJid) {
        if publishes(state, self.service.domain(), contact) {
            let topic = Topic::LastItems(contact.clone());
            client
                .outbox
                .miss(&self.router.journal.update(state, topic, Change::Modified));
        }
    }
}

/// Queues an event from `host`. It has an update if the state can reproduce it.
pub(super) fn deliver(
    client: &Client,
    host: &BareJid,
    update: Option<&Update>,
    event: outbox::Item,
) {
    let is_own = client
        .session
        .get()
        .is_some_and(|(jid, _)| jid.bare == *host);
    match (event, update.filter(|_| !is_own)) {
        (event, Some(update)) => client.outbox.push_update(update, event),
        (outbox::Item::Stanza(one), None) if is_own => client.outbox.push_own(one),
        (outbox::Item::Stanza(one), None) => client.outbox.push_event(one),
        (event, None) => client.outbox.push_item(event),
    }
}

/// Whether the privacy list of a client allows notifications from a service or an account.
fn accepts_messages(state: &State, domain: &Domain, client: &Client, from: &Jid) -> bool {
    let session = client.session.get();
    session.is_none_or(|(jid, _)| state.privacy_allows(domain, jid, from, StanzaKind::Message))
}

/// The account's presence subscribers that may have clients here.
fn contacts<'s>(
    table: &'s InterestTable,
    state: &'s State,
    domain: &Domain,
    owner: &'s BareJid,
) -> Vec<&'s BareJid> {
    let here = table.users();
    match watchers(state, domain, owner, here.len()) {
        Some(all) => all.into_iter().collect(),
        None => here
            .filter(|user| is_granted(state, domain, user, owner))
            .collect(),
    }
}
