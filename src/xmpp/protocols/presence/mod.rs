//! Presence and presence subscriptions (RFC 6121 §3, §4).
//!
//! The presence of every session is part of the replicated state, and is also exposed by the REST
//! API.

mod avatar;
pub(crate) mod broadcaster;
mod cache;
mod privacy;
mod stanza;
pub(crate) mod subscriptions;

use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_service::rosters::visibility::{is_blocked, is_granted, lists_allow_presence, may_see};
use hearth_service::sessions::greetings::{self, Greeting};
use hearth_state::blocks::StanzaKind;
use hearth_state::rosters::SubscriptionStanza;
use hearth_state::sessions;
use hearth_xml::{Element, StanzaText};
pub(crate) use privacy::Transition;
pub(crate) use stanza::{serialize_children, write};

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::stanzas::{announcement, unavailable};
use crate::foundations::routing::stanzas::DirectedSender;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::{blocking, muc};

/// Handles a presence stanza. Returns the response to the client, if any.
pub(crate) async fn handle_presence(session: &Session, stanza: &Element) -> Option<Element> {
    let result = match stanza.attr("to").map(Jid::parse) {
        None => set(session, stanza).await,
        Some(Ok(to)) => send(session, to, stanza).await,
        Some(Err(_)) => Err(StanzaCondition::JidMalformed.into()),
    };
    session.server.node.wait_until_dispatched().await;
    if stanza.attr("to").is_none() && result.is_ok() {
        session.handle_caps(stanza);
    }
    result.err().and_then(|error| error.reply_to(stanza))
}

/// Handles broadcast presence, which has no `to`.
async fn set(session: &Session, stanza: &Element) -> Result<(), StanzaError> {
    let Some(presence) = stanza::read(stanza)? else {
        return Ok(());
    };
    let (service, jid) = (session.service(), &session.jid);
    let old = service.local().sessions.get(jid).cloned();
    let was_available = old.is_some_and(|old| old.presence.available);
    let is_initial = presence.available && !was_available;
    let is_unavailable = !presence.available;
    let set = service
        .sessions
        .set_presence(jid.clone(), session.serial, presence);
    set.await?;
    if is_unavailable {
        muc::leave_all(session, stanza).await?;
        session.end_directed_to_other_domains().await;
    }
    if is_initial {
        // The dispatcher queues the offline messages, which come first.
        session.server.node.wait_until_dispatched().await;
        session
            .server
            .presence
            .answer_initial_presence(&session.client, jid);
        let state = service.local();
        if let Some(text) = Greeting::Motd.text(&state) {
            let title = greetings::motd_subject(&state);
            let message = announcement(service.domain(), title.as_deref(), &text);
            session
                .client
                .outbox
                .push(Outgoing::new(StanzaText::new(message).into()));
        }
    }
    Ok(())
}

/// Handles presence that is addressed to another entity.
async fn send(session: &Session, to: Jid, stanza: &Element) -> Result<(), StanzaError> {
    let kind = stanza.attr("type");
    if let Some(kind) = kind.and_then(subscriptions::stanza) {
        return subscriptions::send(session, to, kind, stanza).await;
    }
    match kind {
        Some("probe") => probe(session, &to, stanza),
        None => send_directed(session, &to, stanza, true).await,
        Some("unavailable") => send_directed(session, &to, stanza, false).await,
        Some("error") => Ok(()),
        Some(_) => Err(StanzaCondition::BadRequest.into()),
    }
}

/// Sends available or unavailable directed presence (§4.6). The sender cannot tell whether the
/// recipient exists (§8.5).
async fn send_directed(
    session: &Session,
    to: &Jid,
    stanza: &Element,
    is_available: bool,
) -> Result<(), StanzaError> {
    let service = session.service();
    let owner = session.owner_of(to);
    if owner == DomainOwner::PubSub {
        return Ok(()); // it already knows all presence
    }
    let state = service.local();
    let own = &session.jid;
    // COMPAT(openfire): an item for <presence-out/> drops the stanza without an error. Spark sends
    // directed presence to everybody whom it hides from, and would show them as offline after an error.
    if !state.privacy_allows(service.domain(), own, to, StanzaKind::PresenceOut) {
        return blocking::check_recipient(session, to);
    }
    let Some(sender) = state.sessions.get(own) else {
        return Ok(());
    };
    let stanza = session.with_avatar(stanza, &to.bare);
    let stanza = stanza.with_attr("from", own.to_string());
    let directed = DirectedSender {
        sender: own.clone(),
        is_available,
    };
    match owner {
        DomainOwner::Accounts => {}
        DomainOwner::Component | DomainOwner::Remote => {
            return session
                .direct_to_other_domain(to, &stanza, is_available)
                .await;
        }
        _ => return session.server.router.route(&state, to, &stanza),
    }
    let recipients = recipients(&state, to).filter(|one| lists_allow_presence(&state, one, sender));
    let recipients: Vec<_> = recipients.cloned().collect();
    let outgoing = Outgoing::new(StanzaText::addressed(&stanza).into());
    session
        .server
        .router
        .deliver_directed(&recipients, &outgoing, Some(&directed));
    Ok(())
}

/// The sessions that presence to a local JID is for.
pub(crate) fn recipients<'s>(
    state: &'s hearth_state::State,
    to: &'s Jid,
) -> impl Iterator<Item = &'s Arc<sessions::Session>> {
    state
        .sessions
        .of_jid(&to.bare)
        .filter(move |one| match &to.resource {
            Some(_) => one.jid == *to,
            None => one.presence.available,
        })
}

/// Responds to a presence probe (§4.3.2). An unauthorized client cannot tell whether the user
/// exists.
fn probe(session: &Session, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
    let (service, own) = (session.service(), &session.jid);
    let state = session.client.outbox.read_state(|| service.local());
    if session.owner_of(to) != DomainOwner::Accounts {
        blocking::check_recipient(session, to)?;
        return session.server.router.route(
            &state,
            to,
            &stanza.clone().with_attr("from", own.to_string()),
        );
    }
    let is_known = to.bare == own.bare || is_granted(&state, service.domain(), &own.bare, &to.bare);
    if !is_known || is_blocked(&state, service.domain(), &own.bare, &to.bare) {
        let no = SubscriptionStanza::Unsubscribed;
        let handle_presence = subscriptions::write(&to.bare, &own.bare, no, None);
        session.client.outbox.push(handle_presence);
        return Ok(());
    }
    let watcher = state.sessions.get(own);
    let of_user = state.sessions.of_jid(&to.bare);
    let is_target = |one: &&Arc<sessions::Session>| {
        let is_match = to.resource.is_none() || one.jid == *to;
        is_match
            && one.presence.available
            && watcher.is_some_and(|watcher| may_see(&state, watcher, one))
    };
    let mut seen: Vec<_> = of_user
        .filter(is_target)
        .map(|one| write(&state, one))
        .collect();
    if seen.is_empty() {
        seen.push(unavailable(to));
    }
    for presence in seen {
        session.client.outbox.push(presence.into());
    }
    Ok(())
}
