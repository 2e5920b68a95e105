//! Tells the components on this node of committed changes: new messages, presence and subscriptions.
//!
//! Presence comes from the log, so a component learns of the end of a session even if the session's
//! node has failed.

use hearth_base::jid::{BareJid, Jid};
use hearth_service::rosters::visibility::is_granted;
use hearth_state::blocks::StanzaKind;
use hearth_state::rosters::Contact;
use hearth_state::sessions::Session;
use hearth_state::{Event, State};
use hearth_xml::{Element, ns};

use super::link::Link;
use crate::delivery::stanzas::unavailable;
use crate::message::{error_reply, refusal_error};
use crate::presence::{self, subscriptions};
use crate::server::Server;

impl Server {
    pub(crate) fn notify_components(&self, before: &State, state: &State, event: &Event) {
        for link in self.links.all() {
            let owns = |jid: &BareJid| jid.domain() == link.domain.as_str();
            match event {
                Event::ComponentChanged(domain) if *domain == link.domain => {
                    link.changed.notify_one()
                }
                Event::ComponentMessageRefused { message, refusal } if owns(&message.from.bare) => {
                    error_reply(message, &refusal_error(refusal)).inspect(|reply| link.send(reply));
                }
                Event::SubscriptionSent {
                    from,
                    to,
                    stanza,
                    children,
                } if owns(to) => {
                    link.push(subscriptions::write(from, to, *stanza, children.as_deref()).stanza);
                }
                Event::RosterChanged {
                    owner,
                    contact,
                    previous,
                } if owns(contact) => {
                    let entry = state.rosters.contact(owner, contact);
                    let is_seen = entry.is_some_and(|entry| entry.subscription.has_from());
                    if is_seen != previous.has_from() {
                        link.send_all_presence(
                            state,
                            &self.service.jid(owner),
                            &contact.clone().into(),
                            is_seen,
                        );
                    }
                }
                Event::PresenceChanged { before, session } => {
                    link.broadcast(
                        state,
                        session,
                        before.presence.available,
                        session.presence.available,
                    );
                }
                Event::PrivacyChanged { owner, .. } => {
                    link.apply_privacy_lists(before, state, owner);
                }
                Event::SessionEnded { session, .. } => {
                    let component = state.components.get(&link.domain);
                    if component.is_some_and(|one| one.directed.of(session.serial).is_some()) {
                        link.add_departed([session.serial]);
                    }
                    link.broadcast(state, session, session.presence.available, false);
                }
                _ => {}
            }
        }
    }
}

impl Link {
    /// Sends a session's new presence to its user's subscribers at this component. Initial presence
    /// also probes the contacts there (RFC 6121 §4.2.2).
    fn broadcast(&self, state: &State, session: &Session, was_available: bool, is_available: bool) {
        for (contact, entry) in self
            .contacts(state, session.username())
            .filter(|_| was_available || is_available)
        {
            let allows = |kind| state.session_allows(session, &contact, kind);
            if !was_available && entry.subscription.has_to() && allows(StanzaKind::PresenceIn) {
                let probe = Element::new("presence", ns::CLIENT)
                    .with_attr("type", "probe")
                    .with_attr("from", session.jid.bare.as_str());
                self.send(&probe.with_attr("to", contact.to_string()));
            }
            if entry.subscription.has_from() && allows(StanzaKind::PresenceOut) {
                self.send_presence(state, session, &contact, is_available);
            }
        }
    }

    /// A user's contacts at this component.
    fn contacts<'s>(
        &'s self,
        state: &'s State,
        user: &'s str,
    ) -> impl Iterator<Item = (Jid, &'s Contact)> {
        let contacts = state
            .rosters
            .of(user)
            .filter(|(jid, _)| jid.domain() == self.domain.as_str());
        contacts.map(|(jid, entry)| (jid.clone().into(), &**entry))
    }

    /// Hides a user from newly blocked subscribers, and shows them to unblocked ones (XEP-0191 §3.3).
    fn apply_privacy_lists(&self, before: &State, after: &State, user: &str) {
        for (contact, _) in self
            .contacts(after, user)
            .filter(|(_, entry)| entry.subscription.has_from())
        {
            for session in after.sessions.of(user).filter(|one| one.presence.available) {
                let earlier = before.sessions.latest(session).unwrap_or(session);
                let is_shown = after.session_allows(session, &contact, StanzaKind::PresenceOut);
                if is_shown != before.session_allows(earlier, &contact, StanzaKind::PresenceOut) {
                    self.send_presence(after, session, &contact, is_shown);
                }
            }
        }
    }

    fn send_presence(&self, state: &State, session: &Session, to: &Jid, is_available: bool) {
        let stanza = match is_available {
            true => presence::write(state, session),
            false => unavailable(&session.jid),
        };
        self.send(&stanza.with_attr("to", to.to_string()));
    }

    /// Sends the presence of each available session of a user, or else that it is unavailable. Returns
    /// the number of sessions.
    fn send_all_presence(
        &self,
        state: &State,
        user: &BareJid,
        to: &Jid,
        is_available: bool,
    ) -> usize {
        let sessions = state
            .sessions
            .of_jid(user)
            .filter(|one| one.presence.available);
        let sessions =
            sessions.filter(|one| state.session_allows(one, to, StanzaKind::PresenceOut));
        sessions
            .map(|session| self.send_presence(state, session, to, is_available))
            .count()
    }

    /// RFC 6121 §4.3.2. A probe without a subscription gets no response.
    pub(super) fn answer_probe(&self, state: &State, user: &BareJid, from: &Jid) {
        if is_granted(state, &user.to_domain(), &from.bare, user)
            && self.send_all_presence(state, user, from, true) == 0
        {
            self.send(&unavailable(&user.clone().into()).with_attr("to", from.to_string()));
        }
    }
}
