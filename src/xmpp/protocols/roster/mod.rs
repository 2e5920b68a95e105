//! Rosters (RFC 6121 §2). This file builds roster results and roster pushes.
//!
//! ```text
//! cache           the serialised items of large shared groups
//! iq              roster get and roster set
//! shared_groups   Openfire's request for the shared groups in a user's roster
//! ```

pub(crate) mod cache;
mod iq;
mod shared_groups;

use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::xml::{EscapeContext, escape};
use hearth_service::rosters::{self, EffectiveContact};
use hearth_state::{Event, State};
use hearth_xml::{Element, ns};

use self::cache::RosterCache;
use crate::foundations::catch_up::{Change, Topic};
use crate::foundations::delivery::PushId;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::routing::router::Router;

/// The largest roster whose version is included in a push. Computing the version blocks the
/// dispatcher.
const VERSIONED_MAX: usize = 1000;

/// The user's whole roster.
pub(crate) fn list(
    cache: &RosterCache,
    state: &State,
    domain: &Domain,
    owner: &BareJid,
) -> Element {
    let items = cache.items(state, domain, owner);
    let query = Element::new("query", ns::ROSTER);
    if items.is_empty() {
        query
    } else {
        query.with_serialized(items)
    }
}

/// A roster push with an item, or its removal. The id must be unique. It also serves as the
/// version if none is given, so a client that stores it receives the whole roster at its next
/// login.
pub(crate) fn push(
    contact: &BareJid,
    item: Option<&EffectiveContact>,
    id: String,
    version: Option<String>,
) -> Element {
    let query =
        Element::new("query", ns::ROSTER).with_attr("ver", version.unwrap_or_else(|| id.clone()));
    let query = match item {
        Some(seen) => {
            let mut item = String::new();
            write_item(&mut item, contact, seen);
            query.with_serialized(item)
        }
        None => {
            let removed = Element::new("item", ns::ROSTER).with_attr("jid", contact.as_str());
            query.with_child(removed.with_attr("subscription", "remove"))
        }
    };
    Element::new("iq", ns::CLIENT)
        .with_attr("type", "set")
        .with_attr("id", id)
        .with_child(query)
}

/// Writes text instead of building an element, because a wave of logins needs millions of items.
fn write_item(out: &mut String, jid: &BareJid, seen: &EffectiveContact) {
    let contact = &seen.contact;
    let shared = seen.shared_groups.iter().map(|group| &**group);
    // A shared group may have the same name as one of the user's own groups.
    let is_own = |name: &&str| shared.clone().all(|group| group != *name);
    let own = contact.groups.iter().map(|group| &**group).filter(is_own);
    let attributes = [
        ("jid", Some(jid.as_str())),
        ("name", contact.nickname.as_deref()),
        ("subscription", Some(contact.subscription.as_str())),
        ("ask", contact.pending_out.then_some("subscribe")),
        ("approved", contact.pre_approved.then_some("true")),
    ];
    out.push_str("<item");
    for (name, value) in attributes {
        if let Some(value) = value {
            out.extend([" ", name, "='"]);
            escape(out, value, EscapeContext::Attribute);
            out.push('\'');
        }
    }
    let mut groups = own.chain(shared.clone()).peekable();
    if groups.peek().is_none() {
        return out.push_str("/>");
    }
    out.push('>');
    for name in groups {
        out.push_str("<group>");
        escape(out, name, EscapeContext::Text);
        out.push_str("</group>");
    }
    out.push_str("</item>");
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
    [before, state]: [&State; 2],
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
    let [old, item] = [before, state]
        .map(|state| rosters::contact(state, router.service.domain(), &owner, contact));
    let change = match (old, &item) {
        (_, None) => Change::Removed,
        (None, _) => Change::Added,
        _ => Change::Modified,
    };
    let update = router
        .journal
        .update(state, Topic::RosterItem(contact.clone()), change);
    let outgoing = Outgoing::from(push(contact, item.as_ref(), id.to_string(), version));
    for (_, client) in clients {
        client.outbox.push_update(&update, outgoing.clone());
    }
}
