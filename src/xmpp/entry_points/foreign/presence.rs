//! Tells components and other servers of the presence of local users.
//!
//! It comes from the log, so they learn of the end of a session even if the session's node has failed.

use hearth_base::jid::{BareJid, Jid};
use hearth_service::rosters::visibility::is_granted;
use hearth_state::blocks::StanzaKind;
use hearth_state::rosters::Contact;
use hearth_state::sessions::Session;
use hearth_state::{Event, State};
use hearth_xml::{Element, ns};

use crate::foundations::delivery::stanzas::unavailable;
use crate::protocols::presence;

/// The contacts at some domains, and the way to them.
pub(crate) trait Audience {
    fn includes(&self, domain: &str) -> bool;

    /// Sends a fully addressed stanza of a user.
    fn send(&self, user: &BareJid, to: &Jid, stanza: &Element);
}

/// Sends the presence that an event causes. `before` is the state before its batch.
pub(crate) fn on_event(audience: &impl Audience, before: &State, state: &State, event: &Event) {
    match event {
        Event::RosterChanged {
            owner,
            contact,
            previous,
        } if audience.includes(contact.domain()) => {
            let entry = state.rosters.contact(owner, contact);
            let is_seen = entry.is_some_and(|entry| entry.subscription.has_from());
            if is_seen != previous.has_from() {
                send_all(audience, state, owner, &contact.clone().into(), is_seen);
            }
        }
        Event::PresenceChanged { before, session } => {
            broadcast(
                audience,
                state,
                session,
                before.presence.available,
                session.presence.available,
            );
        }
        Event::SessionEnded { session, .. } => {
            // The roster of a deleted or renamed account is only in the earlier state.
            let account =
                |state: &State| state.users.get(session.username()).map(|user| user.created);
            let is_account_gone = account(before).is_some() && account(before) != account(state);
            let state = if is_account_gone { before } else { state };
            broadcast(audience, state, session, session.presence.available, false);
        }
        Event::AvatarChanged(user) => {
            for session in state.sessions.of(user).filter(|one| one.presence.available) {
                broadcast(audience, state, session, true, true);
            }
        }
        Event::PrivacyChanged { owner, .. } => apply_privacy_lists(audience, before, state, owner),
        _ => {}
    }
}

/// Sends a session's new presence to its user's subscribers. Initial presence also probes the
/// contacts (RFC 6121 §4.2.2).
pub(crate) fn broadcast(
    audience: &impl Audience,
    state: &State,
    session: &Session,
    was_available: bool,
    is_available: bool,
) {
    if !was_available && !is_available {
        return;
    }
    for (contact, entry) in contacts(audience, state, session.username()) {
        let allows = |kind| state.session_allows(session, &contact, kind);
        if !was_available && entry.subscription.has_to() && allows(StanzaKind::PresenceIn) {
            let probe = Element::new("presence", ns::CLIENT)
                .with_attr("type", "probe")
                .with_attr("from", session.jid.bare.as_str())
                .with_attr("to", contact.to_string());
            audience.send(&session.jid.bare, &contact, &probe);
        }
        if entry.subscription.has_from() && allows(StanzaKind::PresenceOut) {
            send(audience, state, session, &contact, is_available);
        }
    }
}

fn contacts<'s>(
    audience: &'s impl Audience,
    state: &'s State,
    user: &'s str,
) -> impl Iterator<Item = (Jid, &'s Contact)> {
    let contacts = state.rosters.of(user);
    let contacts = contacts.filter(|(jid, _)| audience.includes(jid.domain()));
    contacts.map(|(jid, entry)| (jid.clone().into(), &**entry))
}

/// Hides a user from newly blocked subscribers, and shows them to unblocked ones (XEP-0191 §3.3).
fn apply_privacy_lists(audience: &impl Audience, before: &State, after: &State, user: &str) {
    let subscribers =
        contacts(audience, after, user).filter(|(_, one)| one.subscription.has_from());
    for (contact, _) in subscribers {
        for session in after.sessions.of(user).filter(|one| one.presence.available) {
            let earlier = before.sessions.latest(session).unwrap_or(session);
            let is_shown = after.session_allows(session, &contact, StanzaKind::PresenceOut);
            if is_shown != before.session_allows(earlier, &contact, StanzaKind::PresenceOut) {
                send(audience, after, session, &contact, is_shown);
            }
        }
    }
}

fn send(audience: &impl Audience, state: &State, session: &Session, to: &Jid, is_available: bool) {
    let stanza = match is_available {
        true => presence::write(state, session),
        false => unavailable(&session.jid),
    };
    audience.send(
        &session.jid.bare,
        to,
        &stanza.with_attr("to", to.to_string()),
    );
}

/// Sends the presence of each available session of a user, or else that it is unavailable. Returns
/// the number of sessions.
fn send_all(
    audience: &impl Audience,
    state: &State,
    user: &str,
    to: &Jid,
    is_available: bool,
) -> usize {
    let sessions = state.sessions.of(user).filter(|one| one.presence.available);
    let sessions = sessions.filter(|one| state.session_allows(one, to, StanzaKind::PresenceOut));
    sessions
        .map(|session| send(audience, state, session, to, is_available))
        .count()
}

/// Answers a probe (RFC 6121 §4.3.2).
pub(crate) fn answer_probe(audience: &impl Audience, state: &State, user: &BareJid, from: &Jid) {
    let domain = user.to_domain();
    let Some(name) = user.local_user(&domain) else {
        return;
    };
    if !is_granted(state, &domain, &from.bare, user) {
        return correct_subscriptions(audience, state, (&name, user), from);
    }
    if !state.privacy_allows(&domain, &user.clone().into(), from, StanzaKind::Other) {
        return;
    }

    let sessions = send_all(audience, state, &name, from, true);
    if sessions == 0 {
        let stanza = unavailable(&user.clone().into()).with_attr("to", from.to_string());
        audience.send(user, from, &stanza);
    }
}

/// A probe without a subscription comes from a server that has missed a cancellation, perhaps that of an
/// earlier holder of the name. The answer is the same whether or not the account exists.
fn correct_subscriptions(
    audience: &impl Audience,
    state: &State,
    (name, user): (&str, &BareJid),
    from: &Jid,
) {
    let contact = state.rosters.contact(name, &from.bare);
    let is_pending = state.rosters.request(name, &from.bare).is_some();
    if is_pending || contact.is_some_and(|one| one.subscription.has_from()) {
        return;
    }

    let is_subscribed = contact.is_some_and(|one| one.subscription.has_to() || one.pending_out);
    let kinds: &[&str] = match is_subscribed {
        true => &["unsubscribed"],
        false => &["unsubscribed", "unsubscribe"],
    };
    for &kind in kinds {
        let stanza = Element::new("presence", ns::CLIENT)
            .with_attr("type", kind)
            .with_attr("from", user.as_str())
            .with_attr("to", from.bare.as_str());
        audience.send(user, from, &stanza);
    }
}
