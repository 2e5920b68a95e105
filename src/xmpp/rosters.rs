//! Rosters as clients get them (RFC 6121 §2): a whole list, and a push for each contact that
//! changes.

use std::sync::atomic::Ordering;

use super::ns;
use super::outbox::Outgoing;
use super::server::Server;
use super::stream::Element;
use crate::actions::rosters::{self, Seen};
use crate::base::jid::{BareJid, Localpart};
use crate::state::{Event, State};

/// Up to how many contacts a push names the version of the whole list. To compute it takes time in
/// which nobody else is told anything.
const VERSIONED_MAX: usize = 1000;

/// The id of a request that tells clients of an event, unlike that of any other.
#[derive(Clone, Copy, Debug)]
pub struct PushId {
    /// The log index of the event.
    pub index: u64,
    /// Its place among the events that came together.
    pub at: usize,
}

impl std::fmt::Display for PushId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.index, self.at)
    }
}

/// All contacts of a user.
pub fn list(state: &State, owner: &BareJid) -> Element {
    let contacts = rosters::contacts(state, owner);
    let items = contacts.map(|(jid, seen)| item(&jid, &seen));
    Element::new("query", ns::ROSTER).with_children(items)
}

/// Tells a client how a contact is now. The id must be new. It also serves as the version, unless
/// that is known: a client that stores it gets the whole list at its next login.
pub fn push(
    state: &State,
    owner: &BareJid,
    contact: &BareJid,
    id: String,
    version: Option<String>,
) -> Element {
    let removed = || {
        Element::new("item", ns::ROSTER)
            .with_attr("jid", contact.as_str())
            .with_attr("subscription", "remove")
    };
    let seen = rosters::contact(state, owner, contact);
    let query = Element::new("query", ns::ROSTER)
        .with_attr("ver", version.unwrap_or_else(|| id.clone()))
        .with_child(seen.map_or_else(removed, |seen| item(contact, &seen)));
    Element::new("iq", ns::CLIENT)
        .with_attr("type", "set")
        .with_attr("id", id)
        .with_child(query)
}

fn item(jid: &BareJid, seen: &Seen) -> Element {
    let contact = &seen.contact;
    let shared = seen.through.iter().map(|group| &**group);
    // A shared group can have got the name of one that the user had before.
    let is_own = |name: &&str| shared.clone().all(|group| group != *name);
    let own = contact.groups.iter().map(|group| &**group).filter(is_own);
    let group = |name: &str| Element::new("group", ns::ROSTER).with_text(name);
    Element::new("item", ns::ROSTER)
        .with_attr("jid", jid.as_str())
        .with_optional_attr("name", contact.nickname.as_deref())
        .with_attr("subscription", contact.subscription.as_str())
        .with_optional_attr("ask", contact.asked.then_some("subscribe"))
        .with_optional_attr("approved", contact.approved.then_some("true"))
        .with_children(own.chain(shared.clone()).map(group))
}

/// Which contact of a user an event is about.
fn changed<'e>(event: &'e Event, of: &Localpart) -> Option<&'e BareJid> {
    match event {
        Event::RosterChanged { owner, contact, .. } if owner == of => Some(contact),
        _ => None,
    }
}

impl Server {
    /// Tells the clients of a user that have asked for the roster how a contact is now. `later` is
    /// what happened after that, and before `state`.
    pub fn push_contact(
        &self,
        state: &State,
        name: &Localpart,
        contact: &BareJid,
        id: PushId,
        later: &[(u64, Event)],
    ) {
        let owner = self.service.jid(name);
        let clients = self.clients_of(state, &owner);
        let clients: Vec<_> = clients
            .filter(|(_, client)| client.has_roster.load(Ordering::SeqCst))
            .collect();
        if clients.is_empty() {
            return;
        }
        let mut later = later.iter().filter_map(|(_, event)| changed(event, name));
        if later.clone().any(|other| other == contact) {
            return; // the last push is enough
        }
        let version = || rosters::version(state, &owner, VERSIONED_MAX);
        let version = later.next().is_none().then(version).flatten();
        let outgoing = Outgoing::from(push(state, &owner, contact, id.to_string(), version));
        for (_, client) in clients {
            client.outbox.push(outgoing.clone());
        }
    }
}
