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
use hearth_xml::Element;

use super::cache::PresenceCache;
use super::stanza::{add_avatar, write};
use super::subscriptions;
use crate::delivery::outbox::Outgoing;
use crate::delivery::stanzas::unavailable;
use crate::pubsub::notifier::Notifier;
use crate::routing::router::Router;
use crate::session::clients::Client;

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
    pub(crate) fn broadcast_presence(&self, state: &State, about: &Session, presence: Element) {
        let (outgoing, colleagues) = (
            Outgoing::from(presence),
            Colleagues::of(state, &about.jid.bare),
        );
        for (session, client) in self.audience(state, &about.jid.bare) {
            if session.serial == about.serial {
                client.outbox.push(outgoing.clone());
            } else if session.presence.available
                && colleagues.may_see(state, &session.jid.bare, session, about)
            {
                client.outbox.push_presence(outgoing.clone());
            }
        }
    }

    /// Sends the end of a session to the clients that have lost the right to see it in the same batch, as when its user is
    /// deleted. The broadcast goes by the state after the batch, and so misses them.
    pub(crate) fn notify_former_watchers(&self, before: &State, after: &State, ended: &Session) {
        let [then, now] = [before, after].map(|state| Colleagues::of(state, &ended.jid.bare));
        let outgoing = Outgoing::from(unavailable(&ended.jid));
        for (session, client) in self.audience(before, &ended.jid.bare) {
            let watcher = &session.jid.bare;
            if session.presence.available
                && then.may_see(before, watcher, session, ended)
                && !now.may_see(after, watcher, session, ended)
            {
                client.outbox.push_presence(outgoing.clone());
            }
        }
    }

    /// Rebroadcasts the presence of a user's sessions with the new avatar hash.
    pub(crate) fn broadcast_avatar_change(&self, state: &State, user: &Localpart) {
        let sessions = state.sessions.of(user);
        for session in sessions.filter(|session| session.presence.available) {
            let mut presence = write(state, session);
            if state.vcards.photo(user).is_none() {
                add_avatar(&mut presence, "");
            }
            self.broadcast_presence(state, session, presence);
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
            let mut seen = visible_presence(state, &session.jid, user);
            if seen.is_empty() && !is_blocked(state, self.service.domain(), watcher, user) {
                // The user's last session may just have ended, and this client would not be
                // notified otherwise.
                seen.push(unavailable(&user.clone().into()));
            }
            for presence in seen {
                client.outbox.push(presence.into());
            }
            let user = std::iter::once(user.clone());
            self.pubsub
                .send_last_items(&client, watcher, Box::new(user));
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
}

/// The presence of a user's sessions as a client should see it. Sessions that it is not subscribed
/// to are unavailable, and those that a privacy list hides are omitted.
pub(crate) fn visible_presence(state: &State, watcher: &Jid, user: &BareJid) -> Vec<Element> {
    let Some(watcher) = state.sessions.get(watcher) else {
        return Vec::new();
    };
    let available = state
        .sessions
        .of_jid(user)
        .filter(|session| session.presence.available);
    let allowed = available.filter(|session| lists_allow_presence(state, watcher, session));
    let seen = allowed.map(|session| match may_see(state, watcher, session) {
        true => write(state, session),
        false => unavailable(&session.jid),
    });
    seen.collect()
}

/// What a client receives after its initial presence: pending subscription requests, and the
/// presence of its contacts (§3.1.3, §4.2.2).
pub(crate) fn initial_presence_stanzas(
    broadcaster: &Arc<Broadcaster>,
    client: &Jid,
) -> impl Iterator<Item = Outgoing> + use<> {
    let service = &broadcaster.service;
    let state = service.local();
    let name = client.bare.local_user(service.domain());
    let is_allowed = |from: &BareJid| {
        state.privacy_allows(
            service.domain(),
            client,
            &from.clone().into(),
            StanzaKind::Other,
        )
    };
    let requests = name
        .iter()
        .flat_map(|name| state.rosters.requests(name))
        .filter(|(from, _)| is_allowed(from));
    let subscribe = SubscriptionStanza::Subscribe;
    let requests = requests.map(|(from, children)| {
        subscriptions::write(from, &client.bare, subscribe, Some(children))
    });
    let requests: Vec<_> = requests.collect();
    let own: Arc<[BareJid]> = Arc::new([client.bare.clone()]);
    let contacts = watched(&state, service.domain(), &client.bare).with_jids(own);
    let (broadcaster, client) = (Arc::clone(broadcaster), client.clone());
    // The client's session and its user's groups, as of a log index.
    let mut known: Option<(u64, Option<Arc<Session>>, Colleagues)> = None;
    let presences = contacts.flat_map(move |contact| {
        let state = broadcaster.service.local();
        known.take_if(|(index, ..)| *index != state.index);
        let (_, watcher, colleagues) = known.get_or_insert_with(|| {
            (
                state.index,
                state.sessions.get(&client).cloned(),
                Colleagues::of(&state, &client.bare),
            )
        });
        let sessions = state.sessions.of_jid(&contact);
        let others = sessions.filter(|session| session.presence.available && session.jid != client);
        let seen = others.filter(|session| {
            watcher
                .as_ref()
                .is_some_and(|watcher| colleagues.may_see(&state, &contact, watcher, session))
        });
        seen.map(|session| broadcaster.cache.get(&state, session))
            .collect::<Vec<_>>()
    });
    requests.into_iter().chain(presences)
}
