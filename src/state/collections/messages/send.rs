//! Applies [`Command::Send`](super::Command::Send): the messages of one client, in order.

use std::sync::Arc;

use hearth_base::jid::Jid;

use super::{MAX_MESSAGES_PER_COMMAND, Message, Messages, NewMessage, RoomMessageKind, components};
use crate::communication_rules::Target;
use crate::quotas::{Quota, message_cost};
use crate::{Context, Effect, Event, Exceeded, Output, Refusal, State, TablePut};

impl Messages {
    /// A message that is refused does not fail the command. It is returned to its sender by an event,
    /// and counts as handled.
    pub(super) fn send(
        &mut self,
        cx: &Context,
        from: &Jid,
        serial: u64,
        messages: Vec<NewMessage>,
        history: u32,
        state: &State,
    ) -> Result<Output, Refusal> {
        let sender = state.sessions.current(from, serial)?;
        if messages.len() > MAX_MESSAGES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        let mut output = Output::default();
        let mut last = sender.last_message;
        let bytes_before = self.daily_usage(sender.username()).bytes_at(cx.at);
        let mut bytes_today = bytes_before;
        // The proposer has checked the rules too, but without a read barrier, so its state may have
        // lacked a new rule.
        let mut check_rules = state.communication_checker(cx, &from.bare);

        for new in messages {
            // A retried command repeats the sequence numbers.
            if new.number <= last {
                continue;
            }
            last = new.number;

            let message = Message {
                from: from.clone(),
                to: new.to.clone(),
                stanza: Arc::clone(&new.stanza),
                handling: new.handling,
            };
            let total = bytes_today.saturating_add(message_cost(&message));
            let within_quota = cx.quotas.check(Quota::MessageBytes, bytes_today, total);
            let sent = within_quota.and_then(|()| match new.room {
                Some(_) => self.send_to_room(cx, state, serial, &new, history),
                None => check_rules(Target::Peer(&message.to.bare))
                    .and_then(|()| self.route(cx, &message, None, state)),
            });

            match sent {
                Ok(mut delivered) => {
                    bytes_today = total;
                    self.index_by_author(cx, from, &new, &mut delivered.table);
                    output.append(delivered);
                }
                Err(refusal) => output.events.push(Event::MessageRefused {
                    session: Arc::clone(sender),
                    message: Arc::new(message),
                    refusal,
                }),
            }
        }

        if let Some(user) = sender.to_username() {
            self.charge(cx, user, bytes_today - bytes_before);
        }
        if last > sender.last_message {
            output.effects.push(Effect::MessagesAccepted {
                from: from.clone(),
                last,
            });
        }
        Ok(output)
    }

    /// Sends a message to a local user, a component or another server, depending on its recipient's
    /// domain. The caller has applied the communication rules.
    pub(super) fn route(
        &mut self,
        cx: &Context,
        message: &Message,
        caller: Option<&Arc<str>>,
        state: &State,
    ) -> Result<Output, Refusal> {
        let Message { from, to, .. } = message;
        if to.domain() == cx.domain.as_str() {
            let (output, _is_offline) = self.deliver(cx, message, caller, state)?;
            return Ok(output);
        }

        if let Some(component) = state.components.get(to.domain()) {
            components::check_capacity(component)?;
        } else {
            let capacity = state.federation.capacity(from, to);
            let capacity = capacity.ok_or_else(|| Refusal::UserNotFound(to.to_string()))?;
            capacity.check()?;
        }

        Ok(self.send_out(cx, message.clone(), caller))
    }

    /// Indexes a message by author if it is not in the author's own archive.
    fn index_by_author(
        &mut self,
        cx: &Context,
        author: &Jid,
        new: &NewMessage,
        table: &mut [TablePut],
    ) {
        let is_groupchat = matches!(
            new.room,
            Some(RoomMessageKind::Body(_) | RoomMessageKind::Subject(_))
        );
        let is_unlisted =
            new.handling.is_transient && (new.handling.has_body || cx.rules().tracks_all_authors());

        if cx.rules().indexes_message_authors()
            && (is_groupchat || is_unlisted)
            && let Some(author) = author.bare.local_user(&cx.domain)
        {
            self.add_author_key(&author, table);
        }
    }
}
