//! Rosters (RFC 6121 §2). This file builds roster results and roster pushes.
//!
//! ```text
//! iq              roster get and roster set
//! shared_groups   Openfire's request for the shared groups in a user's roster
//! ```

mod iq;
mod shared_groups;

use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::rosters::{self, EffectiveContact};
use hearth_state::{Event, State};
use hearth_xml::Element;
use hearth_xml::ns;

use super::delivery::PushId;
use super::delivery::outbox::Outgoing;
use crate::routing::router::Router;

/// The largest roster whose version is included in a push. Computing the version blocks the
/// dispatcher.
const VERSIONED_MAX: usize = 1000;

/// The user's whole roster.
pub(crate) fn list(state: &State, domain: &Domain, owner: &BareJid) -> Element {
    let contacts = rosters::contacts(state, domain, owner);
    let items = contacts.map(|(jid, seen)| item(&jid, &seen));
    Element::new("query", ns::ROSTER).with_children(items)
}

/// A roster push with the item's current state. The id must be unique. It also serves as the
/// version if none is given, so a client that stores it receives the whole roster at its next
/// login.
pub(crate) fn push(
    state: &State,
    domain: &Domain,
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
    let seen = rosters::contact(state, domain, owner, contact);
    let query = Element::new("query", ns::ROSTER)
        .with_attr("ver", version.unwrap_or_else(|| id.clone()))
        .with_child(seen.map_or_else(removed, |seen| item(contact, &seen)));
    Element::new("iq", ns::CLIENT)
        .with_attr("type", "set")
        .with_attr("id", id)
        .with_child(query)
}

fn item(jid: &BareJid, seen: &EffectiveContact) -> Element {
    let contact = &seen.contact;
    let shared = seen.shared_groups.iter().map(|group| &**group);
    // A shared group may have the same name as one of the user's own groups.
    let is_own = |name: &&str| shared.clone().all(|group| group != *name);
    let own = contact.groups.iter().map(|group| &**group).filter(is_own);
    let group = |name: &str| Element::new("group", ns::ROSTER).with_text(name);
    Element::new("item", ns::ROSTER)
        .with_attr("jid", jid.as_str())
        .with_optional_attr("name", contact.nickname.as_deref())
        .with_attr("subscription", contact.subscription.as_str())
        .with_optional_attr("ask", contact.pending_out.then_some("subscribe"))
        .with_optional_attr("approved", contact.pre_approved.then_some("true"))
        .with_children(own.chain(shared.clone()).map(group))
}

/// The contact that the event changes in this user's roster, if any.
fn changed_contact<'e>(event: &'e Event, of: &Localpart) -> Option<&'e BareJid> {
    match event {
        Event::RosterChanged { owner, contact, .. } if owner == of => Some(contact),
        _ => None,
    }
}

/// Pushes the current state of a roster item to the user's clients that have requested the
/// roster. `later` holds the events between this one and `state`.
pub(crate) fn push_roster_item(
    router: &Router,
    state: &State,
    name: &Localpart,
    contact: &BareJid,
    id: PushId,
    later: &[(u64, Event)],
) {
    let owner = router.service.jid(name);
    let clients = router.clients_of(state, &owner);
    let clients: Vec<_> = clients
        .filter(|(_, client)| client.has_roster.load(Ordering::SeqCst))
        .collect();
    if clients.is_empty() {
        return;
    }
    let mut later = later
        .iter()
        .filter_map(|(_, event)| changed_contact(event, name));
    if later.clone().any(|other| other == contact) {
        return; // the last push is enough
    }
    let version = || rosters::version(state, router.service.domain(), &owner, VERSIONED_MAX);
    let version = later.next().is_none().then(version).flatten();
    let outgoing = Outgoing::from(push(
        state,
        router.service.domain(),
        &owner,
        contact,
        id.to_string(),
        version,
    ));
    for (_, client) in clients {
        client.outbox.push(outgoing.clone());
    }
}
