//! What clients are told about the presence of others (RFC 6121 §4).
//!
//! Every node knows all sessions and rosters. So each tells its own clients, and no presence goes
//! from node to node.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::stanza::{unavailable, write};
use super::subscriptions;
use crate::actions::Service;
use crate::actions::visibility::{is_blocked, lists_allow_presence, may_see, watched, watchers};
use crate::base::jid::{BareJid, Jid, Localpart};
use crate::state::State;
use crate::state::blocks::StanzaKind;
use crate::state::groups::Viewer;
use crate::state::rosters::{Subscription, SubscriptionStanza};
use crate::state::sessions::Session;
use crate::xmpp::clients::Client;
use crate::xmpp::outbox::Outgoing;
use crate::xmpp::server::Server;
use crate::xmpp::stream::Element;

impl Server {
    /// The clients of a user that are connected here.
    pub fn clients_of<'s>(
        &'s self,
        state: &'s State,
        user: &'s BareJid,
    ) -> impl Iterator<Item = (&'s Arc<Session>, Arc<Client>)> {
        let sessions = sessions_of(state, &self.service, user);
        sessions.filter_map(|session| Some((session, self.client_here(session)?)))
    }

    /// Tells everybody here who may see a client about its presence, its user and itself included
    /// (§4.4.2, §4.5.2).
    pub fn tell_presence(&self, state: &State, about: &Session, presence: Element) {
        let outgoing = Outgoing::from(presence);
        for (session, client) in self.audience(state, &about.jid.bare) {
            let is_same = session.serial == about.serial;
            if (is_same || session.presence.available) && may_see(state, session, about) {
                client.outbox.push(outgoing.clone());
            }
        }
    }

    /// Tells those to whom a client has shown itself that it has gone (§4.6.3).
    pub fn hide(&self, sender: &Jid, unavailable: &Element) {
        let recipients = self.directed.take(sender).into_iter();
        for client in recipients.filter_map(|stream| self.clients.get(stream)) {
            client.outbox.push(unavailable.clone().into());
        }
    }

    /// All clients here that might see a user. If that could be more than there are, it is all
    /// clients.
    pub(super) fn audience<'s>(
        &'s self,
        state: &'s State,
        user: &'s BareJid,
    ) -> Vec<(&'s Arc<Session>, Arc<Client>)> {
        let Some(mut people) = watchers(state, user, self.clients.len()) else {
            return self.all_clients(state).collect();
        };
        people.insert(user);
        let clients = people.into_iter().map(|jid| self.clients_of(state, jid));
        clients.flatten().collect()
    }

    pub fn all_clients<'s>(
        &'s self,
        state: &'s State,
    ) -> impl Iterator<Item = (&'s Arc<Session>, Arc<Client>)> {
        self.clients.all().into_iter().filter_map(|client| {
            let (jid, serial) = client.session.get()?;
            let session = state.sessions.get(jid)?;
            let is_told = *serial == session.serial && client.is_here.load(Ordering::Relaxed);
            is_told.then_some((session, client))
        })
    }

    /// Tells a contact whether it sees the owner of a roster, if that has changed (§3.1.5, §3.2.3).
    pub fn tell_contact(
        &self,
        state: &State,
        owner: &Localpart,
        contact: &BareJid,
        had: Subscription,
    ) {
        let entry = state.rosters.contact(owner, contact);
        let is_seen = entry.is_some_and(|entry| entry.subscription.is_seen());
        let owner = self.service.jid(owner);
        let is_same = is_seen == had.is_seen() || state.groups.sees(Viewer::user(contact), &owner);
        if !is_same {
            self.show(state, contact, &owner);
        }
    }

    /// Shows a user to the clients of another one here, after it has changed whether these may see
    /// him.
    pub fn show(&self, state: &State, watcher: &BareJid, user: &BareJid) {
        let clients = self.clients_of(state, watcher);
        for (session, client) in clients.filter(|(session, _)| session.presence.available) {
            let mut seen = appearance(state, &self.service, &session.jid, user);
            if seen.is_empty() && !is_blocked(state, watcher, user) {
                // The last session may just have ended, and nobody else tells this client.
                seen.push(unavailable(&user.clone().into()));
            }
            for presence in seen {
                client.outbox.push(presence.into());
            }
            let user = std::iter::once(user.clone());
            self.introduce(&client, watcher, Box::new(user));
        }
    }

    /// Hands a stanza about a subscription to its recipient (§3.1.3, §3.1.6).
    pub fn tell_subscription(
        &self,
        state: &State,
        (from, to): (&BareJid, &Localpart),
        stanza: SubscriptionStanza,
        children: Option<&str>,
    ) {
        let to = self.service.jid(to);
        let filter = state.privacy_filter(&to, &from.clone().into());
        let outgoing = subscriptions::write(from, &to, stanza, children);
        for (session, client) in self.clients_of(state, &to) {
            let is_meant = match stanza {
                SubscriptionStanza::Subscribe => session.presence.available,
                _ => client.has_roster.load(Ordering::SeqCst),
            };
            if is_meant && filter.allows(Some(session), StanzaKind::Other) {
                client.outbox.push(outgoing.clone());
            }
        }
    }
}

/// How a client sees the sessions of a user from now on. Those that it is not subscribed to are
/// unavailable. Those that a privacy list hides are left out.
pub fn appearance(state: &State, service: &Service, watcher: &Jid, user: &BareJid) -> Vec<Element> {
    let Some(watcher) = state.sessions.get(watcher) else {
        return Vec::new();
    };
    let available = sessions_of(state, service, user).filter(|session| session.presence.available);
    let allowed = available.filter(|session| lists_allow_presence(state, watcher, session));
    let seen = allowed.map(|session| match may_see(state, watcher, session) {
        true => write(state, session),
        false => unavailable(&session.jid),
    });
    seen.collect()
}

/// What a client gets when it becomes available: who wants to see its user, and how its contacts
/// are (§3.1.3, §4.2.2).
pub fn greeting(service: &Arc<Service>, client: &Jid) -> impl Iterator<Item = Outgoing> + use<> {
    let state = service.local();
    let name = client.node().unwrap_or_default();
    let is_allowed =
        |from: &BareJid| state.privacy_allows(client, &from.clone().into(), StanzaKind::Other);
    let requests = state
        .rosters
        .requests(name)
        .filter(|(from, _)| is_allowed(from));
    let asked = SubscriptionStanza::Subscribe;
    let requests = requests
        .map(|(from, children)| subscriptions::write(from, &client.bare, asked, Some(children)));
    let requests: Vec<_> = requests.collect();
    let own: Arc<[BareJid]> = Arc::new([client.bare.clone()]);
    let contacts = watched(&state, &client.bare).with_people(own);
    let (service, client) = (Arc::clone(service), client.clone());
    let presences = contacts.flat_map(move |contact| {
        let state = service.local();
        let sessions = sessions_of(&state, &service, &contact);
        let available = sessions.filter(|session| session.presence.available);
        let others = available.filter(|session| session.jid != client);
        let watcher = state.sessions.get(&client);
        let seen = others
            .filter(|session| watcher.is_some_and(|watcher| may_see(&state, watcher, session)));
        seen.map(|session| write(&state, session))
            .collect::<Vec<_>>()
    });
    let presences = presences.map(Outgoing::from);
    requests.into_iter().chain(presences)
}

/// The sessions of a user, who may be of another server and has none then.
fn sessions_of<'s>(
    state: &'s State,
    service: &Service,
    user: &'s BareJid,
) -> impl Iterator<Item = &'s Arc<Session>> + use<'s> {
    let name = user
        .node()
        .filter(|_| user.domain() == service.domain().as_str());
    name.into_iter().flat_map(|name| state.sessions.of(name))
}
