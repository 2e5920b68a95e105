//! Selects the sessions that receive a message (RFC 6121 §8.5) and those that get a carbon copy
//! (XEP-0280).

use std::sync::Arc;

use hearth_base::jid::Jid;

use super::{Session, Sessions};
use crate::blocks::{Filter, StanzaKind};
use crate::messages::Message;
use crate::{Context, Effect, IndexKey, Output};

/// The user's `sessions` that receive a message addressed to `to`. If there are none, it becomes an
/// offline message. `None` if it was only for one resource, which is not connected.
pub fn recipients(sessions: &[Arc<Session>], to: &Jid, is_chat: bool) -> Option<Vec<Arc<Session>>> {
    if to.resource.is_some() {
        let named = sessions.iter().find(|session| session.jid == *to);
        if let Some(session) = named {
            return Some(vec![Arc::clone(session)]);
        }
        if !is_chat {
            return None;
        }
    }
    let available = sessions.iter().filter(|one| one.accepts_messages());
    Some(available.cloned().collect())
}

/// The user's `sessions` that get a carbon copy of a message to `recipients`. An offline message is
/// not copied to sessions that are not available yet, because they will receive the message itself.
pub fn carbon_recipients(
    sessions: &[Arc<Session>],
    from: &Jid,
    recipients: &[Arc<Session>],
) -> Vec<Arc<Session>> {
    let has_it = |one: &Session| {
        one.jid == *from || recipients.iter().any(|other| other.serial == one.serial)
    };
    let comes_later = |one: &Session| recipients.is_empty() && !one.presence.available;
    let wants = |one: &&Arc<Session>| one.carbons && !has_it(one) && !comes_later(one);
    sessions.iter().filter(wants).cloned().collect()
}

/// The recipients of a message, and the sessions that get a copy.
type Targets = (Vec<Arc<Session>>, Vec<Arc<Session>>);

/// Removes the sessions whose privacy lists deny a message. `None` if all recipients deny it, or if
/// it would be an offline message and the default list denies it.
pub fn permitted(
    filter: &Filter,
    mut recipients: Vec<Arc<Session>>,
    mut carbons: Vec<Arc<Session>>,
) -> Option<Targets> {
    if !filter.any_allows(&recipients, StanzaKind::Message) {
        return None;
    }
    filter.retain(&mut recipients, StanzaKind::Message);
    filter.retain(&mut carbons, StanzaKind::Message);
    Some((recipients, carbons))
}

impl Sessions {
    /// Routes a message to these sessions of its recipient.
    pub(super) fn route_to(
        &self,
        cx: &Context,
        message: Arc<Message>,
        clients: &[Jid],
        author: Option<IndexKey>,
    ) -> Output {
        let Some(user) = cx.username(&message.to.bare) else {
            return Output::default();
        };
        let recipients = clients.iter().filter_map(|jid| self.get(jid));
        Output::with_effect(Effect::MessageRouted {
            user,
            recipients: recipients.cloned().collect(),
            copied: Vec::new(),
            message,
            author,
        })
    }

    /// Routes a message to the sessions of a local account.
    pub(super) fn route(&self, cx: &Context, message: Arc<Message>, filter: &Filter) -> Output {
        let Some(user) = cx.username(&message.to.bare) else {
            return Output::default();
        };
        let sessions: Vec<_> = self.of(&user).cloned().collect();
        let handling = message.handling;
        let recipients = recipients(&sessions, &message.to, handling.is_chat);
        let recipients = recipients.unwrap_or_default();
        let carbons = carbon_recipients(&sessions, &message.from, &recipients);
        let Some((recipients, carbons)) = permitted(filter, recipients, carbons) else {
            return Output::default();
        };
        Output::with_effect(Effect::MessageRouted {
            user,
            copied: carbons,
            recipients,
            message,
            author: None,
        })
    }
}
