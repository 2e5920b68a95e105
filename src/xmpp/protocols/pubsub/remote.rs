//! Notifications for contacts and subscribers at other servers.
//!
//! The owner of the links remembers the capabilities of remote contacts. A new owner learns them from
//! the responses to its presence probes.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::panics::{Protocol, contain};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_service::pubsub::access::admit;
use hearth_service::rosters::visibility::is_granted;
use hearth_state::State;
use hearth_state::pubsub::{NodeEvent, Subscription};
use hearth_xml::{Element, ns};

use super::capabilities::{advertised, is_verified, notify_nodes};
use super::interest::NodeNames;
use super::interests::{CAPS_CACHE_MAX, has};
use super::notifications::due;
use super::notifier::Notifier;
use crate::foundations::caps::hash_input;
use crate::foundations::delivery::PushId;
use crate::foundations::delivery::outbox::Item;

/// The limits on remembered clients. Those beyond them get no notifications.
const MAX_PER_USER: usize = 2_000;
const MAX_CLIENTS: usize = 200_000;
/// The maximum length of a hash algorithm with its verification string, in bytes.
const MAX_KEY_BYTES: usize = 128;

struct RemoteClient {
    caps_key: Arc<str>,
    /// Empty until the capabilities are known.
    wants: NodeNames,
    /// Whether it has sent presence since its server may have restarted.
    is_confirmed: bool,
}

#[derive(Default)]
struct Table {
    /// The available clients of each user's remote contacts.
    by_user: HashMap<BareJid, HashMap<Jid, RemoteClient>>,
    count: usize,
    /// The interest for each verified capability set.
    caps_cache: HashMap<Arc<str>, NodeNames>,
}

#[derive(Default)]
pub(crate) struct RemoteInterests(Mutex<Table>);

impl RemoteInterests {
    fn lock(&self) -> MutexGuard<'_, Table> {
        self.0.lock()
    }

    pub(crate) fn clear(&self) {
        *self.lock() = Table::default();
    }

    /// Marks the clients at a server that may have restarted.
    pub(crate) fn mark_unconfirmed(&self, domain: &str) {
        let mut table = self.lock();
        let clients = table.by_user.values_mut().flatten();
        for (_, client) in clients.filter(|(jid, _)| jid.domain() == domain) {
            client.is_confirmed = false;
        }
    }

    /// Forgets those that have sent no presence since, and returns each with the user who knew it.
    pub(crate) fn take_unconfirmed(&self, domain: &str) -> Vec<(BareJid, Jid)> {
        let (mut table, mut taken) = (self.lock(), Vec::new());
        table.by_user.retain(|user, clients| {
            let gone = clients.extract_if(|jid, one| !one.is_confirmed && jid.domain() == domain);
            taken.extend(gone.map(|(jid, _)| (user.clone(), jid)));
            !clients.is_empty()
        });
        table.count -= taken.len();
        taken
    }
}

impl Table {
    /// Records a client's capabilities. Returns false if they are unchanged, or there is no room.
    fn advertise(&mut self, user: &BareJid, client: &Jid, caps_key: &Arc<str>) -> bool {
        let clients = self.by_user.entry(user.clone()).or_default();
        if let Some(known) = clients.get_mut(client) {
            known.is_confirmed = true;
            return std::mem::replace(&mut known.caps_key, Arc::clone(caps_key)) != *caps_key;
        }
        let has_room = clients.len() < MAX_PER_USER && self.count < MAX_CLIENTS;
        if has_room {
            let (caps_key, wants) = (Arc::clone(caps_key), NodeNames::default());
            clients.insert(
                client.clone(),
                RemoteClient {
                    caps_key,
                    wants,
                    is_confirmed: true,
                },
            );
            self.count += 1;
        }
        has_room
    }

    /// Records what a client wants, and returns what is new about that.
    fn resolve(
        &mut self,
        user: &BareJid,
        client: &Jid,
        key: &str,
        names: NodeNames,
    ) -> Option<NodeNames> {
        let known = self.by_user.get_mut(user)?.get_mut(client);
        let known = known.filter(|one| *one.caps_key == *key)?;
        let before = std::mem::replace(&mut known.wants, Arc::clone(&names));
        Some(
            names
                .iter()
                .filter(|name| !has(&before, name))
                .cloned()
                .collect(),
        )
    }

    /// Removes one client, or all those of a bare JID.
    fn remove(&mut self, user: &BareJid, gone: &Jid) {
        let Some(clients) = self.by_user.get_mut(user) else {
            return;
        };
        let before = clients.len();
        clients.retain(|jid, _| jid != gone && (gone.resource.is_some() || jid.bare != gone.bare));
        self.count -= before - clients.len();
        if clients.is_empty() {
            self.by_user.remove(user);
        }
    }
}

impl Notifier {
    /// Follows the presence that a remote contact sends to a user.
    pub(crate) fn track_remote_interest(
        self: &Arc<Self>,
        user: BareJid,
        from: Jid,
        presence: &Element,
    ) {
        let mut table = self.remote.lock();
        if presence.attr("type").is_some() {
            return table.remove(&user, &from);
        }
        let advertised = advertised(presence).filter(|(key, _)| key.len() <= MAX_KEY_BYTES);
        let (key, query) = advertised.unzip();
        let key = key.unwrap_or_default();
        let is_new = table.advertise(&user, &from, &key);
        let Some(query) = query.filter(|_| is_new) else {
            return;
        };
        let cached = table.caps_cache.get(&key).cloned();
        drop(table);
        let notifier = Arc::clone(self);
        let resolve = async move {
            let names = match cached {
                Some(names) => names,
                None => notifier.query_interest(&user, &from, &key, query).await?,
            };
            let gained = notifier.remote.lock().resolve(&user, &from, &key, names)?;
            notifier.send_last_items_to_remote(&user, &from, gained);
            Some(())
        };
        self.router
            .node
            .runtime
            .spawn(contain(Protocol::Server, resolve));
    }

    async fn query_interest(
        &self,
        user: &BareJid,
        client: &Jid,
        key: &Arc<str>,
        query: Element,
    ) -> Option<NodeNames> {
        let response = self
            .router
            .request(&user.clone().into(), client, "get", query)
            .await;
        let text = hash_input(response.ok()?.child("query", ns::DISCO_INFO)?);
        let names = notify_nodes(&text);
        if is_verified(key, &text) {
            let cache = &mut self.remote.lock().caps_cache;
            if cache.len() >= CAPS_CACHE_MAX {
                cache.clear();
            }
            cache.insert(Arc::clone(key), Arc::clone(&names));
        }
        Some(names)
    }

    /// Sends a user's last items to the clients of a contact who has just been granted a subscription.
    pub(crate) fn catch_up_remote_contact(&self, user: &BareJid, contact: &BareJid) {
        let table = self.remote.lock();
        let clients = table.by_user.get(user).into_iter().flatten();
        let clients = clients.filter(|(jid, _)| jid.bare == *contact);
        let clients: Vec<_> = clients
            .map(|(jid, one)| (jid.clone(), Arc::clone(&one.wants)))
            .collect();
        drop(table);
        for (client, wants) in clients {
            self.send_last_items_to_remote(user, &client, wants);
        }
    }

    fn send_last_items_to_remote(&self, user: &BareJid, client: &Jid, names: NodeNames) {
        let (state, gained) = (
            self.service.local(),
            self.interests.lock().last_items(names),
        );
        let owner = Box::new(std::iter::once(user.clone()));
        for notification in due(&self.service, &client.bare, gained, owner) {
            let item = Item::Notification(notification);
            self.router
                .send_from_event(&state, self.router.node.dispatched(), user, client, item);
        }
    }

    /// Sends a notification to the remote contacts who want it, and to the node's remote subscribers.
    pub(super) fn notify_remote(
        &self,
        state: &State,
        notice: &NodeEvent,
        id: PushId,
        item: impl Fn() -> Item,
    ) {
        let (NodeEvent { address, node, .. }, domain) = (notice, self.service.domain());
        let Some(host) = address.host.jid(domain).filter(|_| self.router.is_gateway) else {
            return;
        };
        let table = self.remote.lock();
        let contacts = table.by_user.get(&host).into_iter().flatten();
        let contacts = contacts.filter(|(jid, one)| {
            has(&one.wants, &address.node) && is_granted(state, domain, &jid.bare, &host)
        });
        let mut recipients: BTreeSet<Jid> = contacts.map(|(jid, _)| jid.clone()).collect();
        drop(table);
        let subscribers = node.subscriptions().filter(|(jid, how)| {
            *how == Subscription::Subscribed && jid.domain() != domain.as_str()
        });
        recipients.extend(subscribers.map(|(jid, _)| jid));
        for to in recipients {
            if admit(state, domain, (address, node), &to.bare).is_ok() {
                self.router
                    .send_from_event(state, id.index, &host, &to, item());
            }
        }
    }
}
