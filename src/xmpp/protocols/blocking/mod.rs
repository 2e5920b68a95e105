//! Blocklists (XEP-0191) and privacy lists (XEP-0016): pushes, and the check of outgoing stanzas.
//!
//! ```text
//! iq   the blocking command (XEP-0191)
//! ```
//!
//! The requests for privacy lists are in [`crate::protocols::privacy`].

mod iq;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::{Jid, Localpart};
use hearth_service::privacy::xml;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::delivery::PushId;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::routing::router::Router;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError, StanzaErrorType};

/// An element that lists the JIDs added to or removed from a blocklist.
pub(crate) fn list<'j>(name: &'static str, jids: impl IntoIterator<Item = &'j Jid>) -> Element {
    let item = |jid: &Jid| Element::new("item", ns::BLOCKING).with_attr("jid", jid.to_string());
    Element::new(name, ns::BLOCKING).with_children(jids.into_iter().map(item))
}

/// Rejects a stanza to a recipient that the sender has blocked (XEP-0191 §3.5).
pub(crate) fn check_recipient(sender: &Sender, to: &Jid) -> Result<(), StanzaError> {
    let state = sender.service().local();
    if state.privacy_allows(
        sender.service().domain(),
        &sender.jid,
        to,
        StanzaKind::Other,
    ) {
        return Ok(());
    }
    let error = StanzaError::new(StanzaCondition::NotAcceptable).with_type(StanzaErrorType::Cancel);
    Err(error.with_detail(Element::new("blocked", ns::BLOCKING_ERRORS)))
}

/// Pushes a change of the blocklist to the user's clients that have requested it.
pub(crate) fn push_blocklist_changes(
    router: &Router,
    state: &State,
    owner: &Localpart,
    (blocked, unblocked): (&[Jid], &[Jid]),
    id: PushId,
) {
    let owner = router.service.jid(owner);
    let pushes = [("block", blocked), ("unblock", unblocked)];
    for (name, jids) in pushes.into_iter().filter(|(_, jids)| !jids.is_empty()) {
        let push = push(format!("{id}-{name}"), list(name, jids));
        for (_, client) in router.clients_of(state, &owner) {
            if client.has_blocklist.load(Ordering::SeqCst) {
                client.outbox.push(push.clone());
            }
        }
    }
}

/// Pushes the names of edited privacy lists to all of the user's clients (XEP-0016 §2.6).
pub(crate) fn push_privacy_lists(
    router: &Router,
    state: &State,
    owner: &Localpart,
    edited: &[Arc<str>],
    id: PushId,
) {
    let owner = router.service.jid(owner);
    for (at, name) in edited.iter().enumerate() {
        let query = xml::query([xml::reference("list", name)]);
        let push = push(format!("{id}-privacy-{at}"), query);
        for (_, client) in router.clients_of(state, &owner) {
            client.outbox.push(push.clone());
        }
    }
}

fn push(id: String, payload: Element) -> Outgoing {
    let iq = Element::new("iq", ns::CLIENT).with_attr("type", "set");
    iq.with_attr("id", id).with_child(payload).into()
}
