//! Delivery of messages between users: to sessions, to the offline queue, and redelivery after a
//! session ends.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::Localpart;

use super::{FeedInfo, MAX_OFFLINE_MESSAGES, Message, Messages, Sent};
use crate::sessions::{Departure, Session, carbon_recipients, permitted, recipients};
use crate::users::User;
use crate::util::map::update;
use crate::{Context, Effect, Event, Exceeded, Output, Refusal, State};

/// Guests and users of other servers can fill only this much of an offline queue, so that they cannot
/// keep out the messages of local users. So can rooms and nodes, which pass on their messages.
pub(crate) const MAX_OFFLINE_FOR_OUTSIDERS: usize = MAX_OFFLINE_MESSAGES * 4 / 5;

impl Messages {
    /// Delivers a message to a local user, or queues it as an offline message. Also returns
    /// [`FeedInfo::is_offline`].
    pub(super) fn deliver(
        &mut self,
        cx: &Context,
        message: &Message,
        caller: Option<&Arc<str>>,
        state: &State,
    ) -> Result<(Output, bool), Refusal> {
        let sender = message.from.bare.local_name(&cx.domain);
        let max_offline = match sender.is_some_and(|name| cx.is_guest(name)) {
            true => MAX_OFFLINE_FOR_OUTSIDERS,
            false => MAX_OFFLINE_MESSAGES,
        };
        self.deliver_within(cx, message, caller, state, max_offline)
    }

    /// Like [`Messages::deliver`], but refuses an offline message if the user has `max_offline`.
    pub(super) fn deliver_within(
        &mut self,
        cx: &Context,
        message: &Message,
        caller: Option<&Arc<str>>,
        state: &State,
        max_offline: usize,
    ) -> Result<(Output, bool), Refusal> {
        let not_found = || Refusal::UserNotFound(message.to.to_string());
        let user = message
            .to
            .bare
            .local_user(&cx.domain)
            .ok_or_else(not_found)?;
        let account = state.users.get(&user);
        if account.is_none() && !cx.is_guest(&user) {
            return Err(not_found());
        }

        let sessions = Vec::from_iter(state.sessions.of(&user).cloned());
        let recipients = recipients(&sessions, &message.to, message.handling.is_chat);
        // `None` if the message is only for a resource that is not connected. An empty list makes it
        // an offline message.
        let recipients = recipients.ok_or_else(not_found)?;
        let copied = carbon_recipients(&sessions, &message.from, &recipients);
        let filter = state.privacy_filter(&cx.domain, &message.to.bare, &message.from);
        let targets = permitted(&filter, recipients, copied).ok_or(Refusal::Blocked)?;

        self.accept(cx, message, caller, (&user, account), targets, max_offline)
    }

    /// Sends a new message to these sessions of a user, or queues it if there are none. It enforces all limits
    /// on the messages that wait for a user. Also returns [`FeedInfo::is_offline`].
    pub(super) fn accept(
        &mut self,
        cx: &Context,
        message: &Message,
        caller: Option<&Arc<str>>,
        (user, account): (&Localpart, Option<&Arc<User>>),
        (mut recipients, mut copied): (Vec<Arc<Session>>, Vec<Arc<Session>>),
        max_offline: usize,
    ) -> Result<(Output, bool), Refusal> {
        if cx.rules().keeps_unacknowledged_messages() {
            let has_room = |session: &Arc<Session>| has_room(session, max_offline);
            if !recipients.is_empty() && !recipients.iter().any(has_room) {
                return Err(Refusal::TooMany(Exceeded::UserQueue));
            }
            recipients.retain(has_room);
            copied.retain(has_room);
        }

        // This precedes `store`, because it can refuse the message, and queues the next number.
        if recipients.is_empty() {
            self.accept_offline(cx, message, user, account, max_offline)?;
        }

        let is_offline = none_is_connected(&recipients);
        let output = self.store(cx, message.clone(), caller, (recipients, copied));
        Ok((output, is_offline))
    }

    /// Queues a message that no session receives. For an account without an offline queue, it is only
    /// archived.
    fn accept_offline(
        &mut self,
        cx: &Context,
        message: &Message,
        user: &Localpart,
        account: Option<&Arc<User>>,
        max_offline: usize,
    ) -> Result<(), Refusal> {
        let not_found = || Refusal::UserNotFound(message.to.to_string());
        // A guest has no account, and so no offline queue.
        let account = account.ok_or_else(not_found)?;

        if cx.rules().has_optional_offline_queue() && !account.has_offline_queue() {
            return match message.handling.is_transient {
                // Neither the archive nor the feed would have it.
                true => Err(not_found()),
                false => Ok(()),
            };
        }

        if self.offline(user) >= max_offline {
            return Err(Refusal::TooMany(Exceeded::UserQueue));
        }
        self.enqueue(user, message);
        Ok(())
    }

    /// Adds a message to a user's offline queue. It must be the next one to be archived, because the
    /// queue holds only its number.
    pub(super) fn enqueue(&mut self, user: &Localpart, message: &Message) {
        update(&mut self.offline, user, |queue| {
            queue.push_back(self.last + 1)
        });
        if let Some(unread) = self.unread.get_mut(user)
            && message.handling.has_body
        {
            *unread += 1;
        }
    }

    /// Archives a message and sends it to these sessions. The effect makes them track it until it is
    /// acknowledged, and the event makes their nodes write it to the clients.
    pub(super) fn store(
        &mut self,
        cx: &Context,
        message: Message,
        caller: Option<&Arc<str>>,
        (recipients, mut copied): (Vec<Arc<Session>>, Vec<Arc<Session>>),
    ) -> Output {
        let id = self.last + 1;
        let index_keys = match message.handling.is_transient && !self.records_all() {
            true => Vec::new(),
            false => self.archives.assign_index_keys(&cx.domain, id, &message),
        };
        let feed = (!message.handling.is_transient).then(|| FeedInfo {
            is_offline: none_is_connected(&recipients) && message.to.domain() == cx.domain.as_str(),
            caller: caller.cloned(),
        });
        let appended = self.archive(cx, message.clone(), None, index_keys, feed);
        self.apply_archiving_policy();

        if message.handling.is_private {
            copied.clear();
        }

        // Carbon copies are acknowledged too, so that a session with a copy does not get the
        // message again if the recipient disconnects before acknowledging it.
        let confirms_copies = cx.rules().confirms_carbon_copies() && !recipients.is_empty();
        let copies = copied.iter().filter(|_| confirms_copies);
        let delivered = (!recipients.is_empty()).then(|| Effect::MessagesDelivered {
            to: recipients
                .iter()
                .chain(copies)
                .map(|one| one.jid.clone())
                .collect(),
            messages: vec![id],
        });

        let woken = self.push.on_message(cx, (id, &message), &recipients);
        let mut output = Output {
            effects: delivered.into_iter().collect(),
            table: vec![appended.put],
            events: vec![Event::Message(Arc::new(Sent {
                id,
                message,
                recipients,
                copied,
                confirms_copies,
            }))],
            ..Output::default()
        };
        output.events.extend(woken);
        output
    }

    /// Delivers the user's offline messages to a session that has become available.
    pub(super) fn deliver_offline(&mut self, cx: &Context, session: Arc<Session>) -> Output {
        let user = session.to_username();
        let Some(offline) = user.and_then(|user| self.offline.remove(&user)) else {
            return Output::default();
        };

        // An eviction queues messages that the user's other detached sessions have been sent too.
        let sent = session
            .deliveries
            .unconfirmed()
            .filter(|_| cx.rules().skips_offline_messages_already_sent());
        let sent: BTreeSet<u64> = sent.collect();
        let is_due = |message: &u64| !self.erased.contains(*message) && !sent.contains(message);
        deliver_archived(&[session], offline.into_iter().filter(is_due).collect())
    }

    /// Redelivers the unacknowledged messages of ended sessions to the user's other sessions, or
    /// queues them as offline messages.
    pub(super) fn redeliver(&mut self, cx: &Context, departures: Vec<Departure>) -> Output {
        let mut output = Output::default();
        for departure in departures {
            let Departure {
                user,
                is_offline,
                mut unconfirmed,
                available,
            } = departure;

            if cx.is_guest(&user) {
                self.delete(cx, &user);
                continue;
            }
            if is_offline {
                self.unread.insert(user.clone(), 0);
            }

            if cx.rules().skips_removed_messages_on_redelivery() {
                let exists = |message| message > self.purged && !self.erased.contains(message);
                unconfirmed.retain(|message| exists(*message));
            }
            if unconfirmed.is_empty() {
                continue;
            }

            if cx.rules().redelivers_to_other_sessions() && !available.is_empty() {
                unconfirmed.sort_unstable();
                unconfirmed.dedup();
                output.append(deliver_archived(&available, unconfirmed));
            } else {
                self.requeue(user, unconfirmed);
            }
        }
        output
    }

    /// Merges messages into a user's offline queue, in the order of the archive.
    fn requeue(&mut self, user: Localpart, messages: Vec<u64>) {
        let offline = self.offline.remove(&user).unwrap_or_default();
        let mut all: Vec<u64> = offline.into_iter().chain(messages).collect();
        all.sort_unstable();
        all.dedup();
        self.offline.insert(user, all.into());
    }
}

/// Whether a session can take another unacknowledged message.
fn has_room(session: &Session, max_offline: usize) -> bool {
    // What a detached session has not acknowledged enters the offline queue when it ends, so the
    // lower limit for outsiders applies to it too.
    let is_from_outsider = max_offline < MAX_OFFLINE_MESSAGES;
    if is_from_outsider && session.detached.is_some() {
        return session.deliveries.unconfirmed().count() < max_offline;
    }
    !session.deliveries.is_full()
}

fn none_is_connected(sessions: &[Arc<Session>]) -> bool {
    sessions.iter().all(|session| session.detached.is_some())
}

/// Sends messages from the archive to clients.
fn deliver_archived(to: &[Arc<Session>], messages: Vec<u64>) -> Output {
    let event = |session: &Arc<Session>| Event::OfflineMessagesReady {
        session: Arc::clone(session),
        messages: messages.clone(),
    };
    Output {
        events: to.iter().map(event).collect(),
        ..Output::with_effect(Effect::MessagesDelivered {
            to: to.iter().map(|one| one.jid.clone()).collect(),
            messages,
        })
    }
}
