//! Presence broadcast to subscribers (RFC 6121 §4).
//!
//! Every node has all sessions and rosters, so each one notifies its own clients, and broadcast
//! presence is never sent between nodes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_service::Service;
use hearth_service::rosters::visibility::{
    Colleagues, is_blocked, lists_allow_presence, may_see, watched, watchers,
};
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::groups::Viewer;
use hearth_state::rosters::{Subscription, SubscriptionStanza};
use hearth_state::sessions::Session;
use hearth_xml::{Element, ns};

use super::cache::PresenceCache;
use super::stanza::{add_avatar, write};
use super::subscriptions;
use crate::foundations::catch_up::{Change, Topic, Update};
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::routing::router::Router;
use crate::foundations::session::clients::Client;
use crate::protocols::pubsub::notifications::ContactIter;
use crate::protocols::pubsub::notifier::Notifier;

pub(crate) struct Broadcaster {
    pub(super) service: Arc<Service>,
    pub(super) router: Arc<Router>,
    pub(super) pubsub: Arc<Notifier>,
    pub cache: PresenceCache,
}

impl Broadcaster {
    pub(crate) fn new(router: &Arc<Router>, pubsub: &Arc<Notifier>) -> Self {
        Self {
            service: Arc::clone(&router.service),
            router: Arc::clone(router),
            pubsub: Arc::clone(pubsub),
            cache: PresenceCache::default(),
        }
    }

    /// Broadcasts a session's presence to the local clients that may see it, including itself and
    /// its user's other sessions (§4.4.2, §4.5.2).
    pub(crate) fn broadcast_presence(
        &self,
        state: &State,
        about: &Session,
        presence: Element,
        change: Change,
    ) {
        let has_farewell =
            change == Change::Removed && presence.child("status", ns::CLIENT).is_some();
        let update = self
            .update(state, &about.jid, change)
            .with_details(has_farewell);
        self.broadcast(state, about, presence, &update);
    }

    fn update(&self, state: &State, jid: &Jid, change: Change) -> Update {
        self.router
            .journal
            .update(state, Topic::Presence(jid.clone()), change)
    }

    /// Sends one client the presence of a session that it has come to see.
    pub(super) fn show(&self, state: &State, client: &Client, session: &Session) {
        let update = self.update(state, &session.jid, Change::Modified);
        client
            .outbox
            .push_update(&update, self.cache.get(state, session));
    }

    /// Sends one client unavailable presence.
    pub(super) fn hide(&self, state: &State, client: &Client, jid: &Jid) {
        let update = self.update(state, jid, Change::Removed);
        client
            .outbox
            .push_update(&update, Outgoing::from(unavailable(jid)));
    }

    fn broadcast(&self, state: &State, about: &Session, presence: Element, update: &Update) {
        let (outgoing, colleagues) = (
            Outgoing::from(presence),
            Colleagues::of(state, &about.jid.bare),
        );
        for (session, client) in self.audience(state, &about.jid.bare) {
            if session.serial == about.serial {
                client.outbox.push_own(outgoing.clone());
            } else if session.presence.available
                && colleagues.may_see(state, &session.jid.bare, session, about)
            {
                client.outbox.push_update(update, outgoing.clone());
            }
        }
    }

    /// Sends the end of a session to the clients that have lost the right to see it in the same batch, as when its user is
    /// deleted. The broadcast goes by the state after the batch, and so misses them.
    pub(crate) fn notify_former_watchers(&self, before: &State, after: &State, ended: &Session) {
        let [then, now] = [before, after].map(|state| Colleagues::of(state, &ended.jid.bare));
        let outgoing = Outgoing::from(unavailable(&ended.jid));
        let update = self.update(after, &ended.jid, Change::Removed);
        for (session, client) in self.audience(before, &ended.jid.bare) {
            let watcher = &session.jid.bare;
            if session.presence.available
                && then.may_see(before, watcher, session, ended)
                && !now.may_see(after, watcher, session, ended)
            {
                client.outbox.push_update(&update, outgoing.clone());
            }
        }
    }

    /// Rebroadcasts the presence of a user's sessions with the new avatar hash.
    pub(crate) fn broadcast_avatar_change(&self, state: &State, user: &Localpart) {
        let sessions = state.sessions.of(user);
        for session in sessions.filter(|session| session.presence.available) {
            let mut presence = write(state, session);
            let is_removed = state.vcards.photo(user).is_none();
            if is_removed {
                add_avatar(&mut presence, "");
            }
            let update = self.update(state, &session.jid, Change::Modified);
            self.broadcast(state, session, presence, &update.with_details(is_removed));
        }
    }

    /// Sends unavailable presence to the recipients of a session's directed presence (§4.6.3).
    pub(crate) fn end_directed_presence(&self, sender: &Jid, unavailable: &Element) {
        let recipients = self.router.directed.take(sender).into_iter();
        for client in recipients.filter_map(|stream| self.router.clients.get(stream)) {
            client.outbox.push(unavailable.clone().into());
        }
    }

    /// The local clients that might see a user. If the user has more watchers than this node has
    /// clients, returns all clients.
    pub(super) fn audience<'s>(
        &'s self,
        state: &'s State,
        user: &'s BareJid,
    ) -> Vec<(&'s Arc<Session>, Arc<Client>)> {
        let Some(mut subscribers) = watchers(
            state,
            self.service.domain(),
            user,
            self.router.clients.len(),
        ) else {
            return self.router.all_clients(state).collect();
        };
        subscribers.insert(user);
        let clients = subscribers
            .into_iter()
            .map(|jid| self.router.clients_of(state, jid));
        clients.flatten().collect()
    }

    /// Updates the presence that a contact sees of the roster's owner, if the subscription has
    /// changed (§3.1.5, §3.2.3).
    pub(crate) fn notify_subscription_change(
        &self,
        state: &State,
        owner: &Localpart,
        contact: &BareJid,
        had: Subscription,
    ) {
        let entry = state.rosters.contact(owner, contact);
        let is_seen = entry.is_some_and(|entry| entry.subscription.has_from());
        let owner = self.service.jid(owner);
        let is_same = is_seen == had.has_from() || state.groups.sees(Viewer::user(contact), &owner);
        if !is_same {
            self.resend_presence(state, contact, &owner);
        }
    }

    /// Sends a user's presence to the watcher's local clients, after the watcher's permission to
    /// see it has changed.
    pub(crate) fn resend_presence(&self, state: &State, watcher: &BareJid, user: &BareJid) {
        let clients = self.router.clients_of(state, watcher);
        for (session, client) in clients.filter(|(session, _)| session.presence.available) {
            let available = state
                .sessions
                .of_jid(user)
                .filter(|one| one.presence.available);
            let mut allowed = available
                .filter(|one| lists_allow_presence(state, session, one))
                .peekable();
            if allowed.peek().is_none() && !is_blocked(state, self.service.domain(), watcher, user)
            {
                // The user's last session may just have ended, and this client would not be
                // notified otherwise.
                self.hide(state, &client, &user.clone().into());
            }
            for one in allowed {
                match may_see(state, session, one) {
                    true => self.show(state, &client, one),
                    false => self.hide(state, &client, &one.jid),
                }
            }
            self.pubsub.send_last_items(state, &client, user);
        }
    }

    /// Delivers a subscription stanza to its recipient (§3.1.3, §3.1.6).
    pub(crate) fn deliver_subscription(
        &self,
        state: &State,
        (from, to): (&BareJid, &Localpart),
        stanza: SubscriptionStanza,
        children: Option<&str>,
    ) {
        let to = self.service.jid(to);
        let filter = state.privacy_filter(self.service.domain(), &to, &from.clone().into());
        let outgoing = subscriptions::write(from, &to, stanza, children);
        for (session, client) in self.router.clients_of(state, &to) {
            let is_target = match stanza {
                SubscriptionStanza::Subscribe => session.presence.available,
                _ => client.has_roster.load(Ordering::SeqCst),
            };
            if is_target && filter.allows(Some(session), StanzaKind::Other) {
                client.outbox.push(outgoing.clone());
            }
        }
    }

    /// Sends what a client receives after its initial presence: pending subscription requests, and the
    /// presence of its contacts (§3.1.3, §4.2.2).
    pub(super) fn answer_initial_presence(&self, client: &Client, own: &Jid) {
        let (state, domain) = (self.service.local(), self.service.domain());
        let name = own.bare.local_user(domain);
        let requests = name.iter().flat_map(|name| state.rosters.requests(name));
        let requests = requests.filter(|(from, _)| {
            state.privacy_allows(domain, own, &(*from).clone().into(), StanzaKind::Other)
        });
        let requests = Vec::from_iter(requests.map(|(from, children)| {
            subscriptions::write(
                from,
                &own.bare,
                SubscriptionStanza::Subscribe,
                Some(children),
            )
        }));
        if !requests.is_empty() {
            client
                .outbox
                .push_item(Item::List(Box::new(requests.into_iter())));
        }
        client
            .outbox
            .send_presence_of(self.contacts(&state, &own.bare));
    }

    /// The users whose presence a client may see, by JID.
    pub(crate) fn contacts(&self, state: &State, own: &BareJid) -> ContactIter {
        Box::new(watched(state, self.service.domain(), own).with_jids(Arc::new([own.clone()])))
    }
}
