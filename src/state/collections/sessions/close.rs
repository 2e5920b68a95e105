//! Ends sessions, and determines what happens to their unacknowledged messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::jid::{Localpart, Resource};
use imbl::OrdMap;
use uuid::Uuid;

use super::{Activity, EndReason, Received, Session, Sessions};
use crate::cleanups::Slice;
use crate::issuer::KeyId;
use crate::limit::Limit;
use crate::{Context, Effect, Event, Output, Reply};

/// The number of sessions of a dead node that one log entry removes.
pub(crate) const SLICE: Limit = Limit {
    real: 256,
    reduced: 2,
};

/// The number of ended sessions that are remembered, so that their clients can learn which of their
/// messages were accepted.
const ENDED_MAX: usize = 10_000;

/// The consequences of ended sessions for one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    pub user: Localpart,
    /// Whether the user has no sessions left.
    pub is_offline: bool,
    /// Messages that no client of the user has acknowledged.
    pub unconfirmed: Vec<u64>,
    /// The sessions to which they can be redelivered now.
    pub available: Vec<Arc<Session>>,
}

impl Sessions {
    pub(super) fn end(&mut self, sessions: Vec<Arc<Session>>, reason: EndReason) -> Output {
        self.end_with_fallback(sessions, reason, |_| true)
    }

    /// Ends detached sessions to make room for a new one. The other detached sessions are probably
    /// abandoned too, so unacknowledged messages go to connected clients, or are queued for the new
    /// session.
    pub(super) fn evict(&mut self, sessions: Vec<Arc<Session>>) -> Output {
        self.end_with_fallback(sessions, EndReason::Closed, |other| {
            other.detached.is_none()
        })
    }

    /// `is_fallback` selects the remaining sessions that can take over unacknowledged messages.
    fn end_with_fallback(
        &mut self,
        sessions: Vec<Arc<Session>>,
        reason: EndReason,
        is_fallback: fn(&Session) -> bool,
    ) -> Output {
        if sessions.is_empty() {
            return Output::default();
        }

        for session in &sessions {
            self.remove(session);
            self.remember(session);
        }

        let ended = |session| Event::SessionEnded { session, reason };
        let events = sessions.iter().cloned().map(ended).collect();
        let effect = Effect::SessionsEnded {
            departures: self.departures(&sessions, reason, is_fallback),
            sessions,
            reason,
        };
        Output {
            events,
            ..Output::with_effect(effect)
        }
    }

    fn remember(&mut self, session: &Session) {
        if session.last_message > 0 {
            self.ended.push_back((session.serial, session.last_message));
            if self.ended.len() > ENDED_MAX {
                self.ended.pop_front();
            }
        }
    }

    /// The consequences of these ended sessions for their users. If a session is replaced, its
    /// unacknowledged messages are queued for the new session.
    fn departures(
        &self,
        ended: &[Arc<Session>],
        reason: EndReason,
        is_fallback: fn(&Session) -> bool,
    ) -> Vec<Departure> {
        let mut unconfirmed = BTreeMap::<Localpart, Vec<u64>>::new();
        for session in ended {
            if let Some(user) = session.to_username() {
                let messages = session.deliveries.unconfirmed();
                unconfirmed.entry(user).or_default().extend(messages);
            }
        }

        let departure = |(user, mut unconfirmed): (Localpart, Vec<u64>)| {
            let fallbacks: Vec<_> = self.of(&user).filter(|one| is_fallback(one)).collect();
            // Another client may still acknowledge them.
            let others = fallbacks
                .iter()
                .flat_map(|one| one.deliveries.unconfirmed());
            let others: BTreeSet<u64> = others.collect();
            unconfirmed.retain(|message| !others.contains(message));

            let is_offline = self.of(&user).next().is_none();
            let available = fallbacks.into_iter().filter(|one| one.accepts_messages());
            let available = available.filter(|_| reason != EndReason::Conflict);
            Departure {
                is_offline,
                unconfirmed,
                available: available.cloned().collect(),
                user,
            }
        };
        unconfirmed.into_iter().map(departure).collect()
    }

    pub(super) fn end_all_of(&mut self, username: &str) -> Output {
        let sessions = self.of(username).cloned().collect();
        self.end(sessions, EndReason::NotAuthorized)
    }

    /// Ends the sessions of a deleted or renamed account. Its unacknowledged messages follow the
    /// account, and never go to a later owner of the old name.
    pub(super) fn end_for_account(
        &mut self,
        cx: &Context,
        old: &str,
        new: Option<&Localpart>,
    ) -> Output {
        let mut output = self.end_all_of(old);
        for effect in &mut output.effects {
            if let Effect::SessionsEnded { departures, .. } = effect
                && cx.rules().unconfirmed_messages_follow_account()
            {
                match new {
                    Some(new) => departures.iter_mut().for_each(|one| one.user = new.clone()),
                    None => departures.clear(),
                }
            }
        }
        output
    }

    /// Hides all sessions of an incarnation, and removes one slice of them.
    pub(super) fn end_slice_on(&mut self, node: Uuid, incarnation: u64) -> Output {
        let on_node = self.by_incarnation.get(&incarnation);
        let Some(on_node) = on_node.filter(|on_node| on_node.node == node) else {
            return Output::default();
        };
        let jids = on_node.jids.values().take(SLICE.get());
        let slice = jids.filter_map(|jid| self.stored(jid)).cloned().collect();
        self.dead_incarnations.insert(incarnation);
        self.end(slice, EndReason::NodeGone)
    }

    /// Ends one slice of the sessions that logged in with the tokens of a revoked API key.
    pub(super) fn end_issued_by(&mut self, cx: &Context, key: KeyId) -> Output {
        let mut slice = Slice::new(cx);
        let all = self.by_user.values().flat_map(OrdMap::values);
        let issued = all.filter(|session| session.issuing_keys.contains(&key));
        let ended = slice.take(issued.cloned(), |_| 1);
        let output = self.end(ended, EndReason::NotAuthorized);
        slice.finish_with(Effect::RevocationPending(key), output)
    }

    pub(super) fn kick(&mut self, username: &Localpart, resource: Option<&Resource>) -> Output {
        let is_selected = |session: &&Arc<Session>| {
            resource.is_none_or(|resource| session.jid.resource.as_ref() == Some(resource))
        };
        let sessions: Vec<_> = self.of(username).filter(is_selected).cloned().collect();
        let count = sessions.len() as u64;
        let output = self.end(sessions, EndReason::NotAuthorized);
        Output {
            reply: Some(Reply::Count(count)),
            ..output
        }
    }

    /// Ends the sessions of a user that have these serials.
    pub(super) fn end_by_serial(&mut self, username: &str, serials: &[u64]) -> Output {
        let selected = self
            .of(username)
            .filter(|one| serials.contains(&one.serial));
        let selected = selected.cloned().collect();
        self.end(selected, EndReason::NotAuthorized)
    }

    /// Ends the sessions of a user that logged in with this login token, or with any if `id` is `None`.
    pub(super) fn end_by_login_token(&mut self, username: &str, id: Option<u64>) -> Output {
        let is_revoked = |token: u64| id.is_none_or(|id| id == token);
        let serials: Vec<u64> = self
            .of(username)
            .filter(|session| session.login_token.is_some_and(is_revoked))
            .map(|session| session.serial)
            .collect();
        self.end_by_serial(username, &serials)
    }

    /// Marks messages as received: removes them from the unacknowledged messages of all the user's
    /// sessions, and from the offline queue.
    pub(super) fn received(&mut self, Received { user, messages }: Received) -> Output {
        let all = self.by_user.get(&user).into_iter().flat_map(OrdMap::values);
        let all: Vec<_> = all.cloned().collect();
        for one in all {
            let mut one = Session::clone(&one);
            one.deliveries.forget(&messages);
            self.put(Arc::new(one));
        }
        Output::with_effect(Effect::MessagesReceived { user, messages })
    }

    /// Records a client's acknowledgements, so that the user's other clients need not acknowledge
    /// the same messages. Those can also be in the offline queue, if another session that had them
    /// was evicted.
    pub(super) fn confirm(&mut self, cx: &Context, session: &Session, count: u64) -> Output {
        let confirmed = session.deliveries.confirmed(count);
        if confirmed.is_empty() {
            return Output::default();
        }

        let user = session.username();
        // Includes the hidden sessions of a dead node, whose unacknowledged messages are
        // redelivered when they are removed.
        let counts =
            |one: &&Arc<Session>| cx.rules().confirms_for_hidden_sessions() || self.is_visible(one);
        let all = self.by_user.get(user).into_iter().flat_map(OrdMap::values);
        let all: Vec<_> = all.filter(counts).cloned().collect();
        for one in all {
            let mut one = Session::clone(&one);
            if one.serial == session.serial {
                one.deliveries.confirm(count);
            } else {
                one.deliveries.forget(&confirmed);
            }
            self.put(Arc::new(one));
        }

        let user = session
            .to_username()
            .filter(|_| cx.rules().dequeues_confirmed_messages());
        user.map_or_else(Output::default, |user| {
            let messages = confirmed;
            Output::with_effect(Effect::MessagesReceived { user, messages })
        })
    }

    /// Records a client's final acknowledgements and ends its session.
    pub(super) fn close(&mut self, cx: &Context, activity: &Activity, reason: EndReason) -> Output {
        let mut output = Output::default();
        if let Ok(session) = self.current(&activity.jid, activity.serial).cloned() {
            output = self.confirm(cx, &session, activity.confirmed);
        }

        let session = self.current(&activity.jid, activity.serial).cloned();
        output.append(self.end(session.into_iter().collect(), reason));
        output
    }
}
