//! Messages to and from external components.

use std::sync::Arc;

use hearth_base::jid::{Domain, Jid};
use serde::{Deserialize, Serialize};

use super::{MAX_MESSAGES_PER_COMMAND, Message, Messages, NewMessage, check_communication};
use crate::components::{Component, MAX_QUEUED};
use crate::{Context, Effect, Event, Exceeded, Output, Refusal, State};

/// Messages from a component to local users. Those that its connection has already sent are skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inbound {
    pub component: Domain,
    /// The serial of its connection.
    pub serial: u64,
    /// Each with its sender, in the order of arrival.
    pub messages: Vec<(Jid, NewMessage)>,
}

pub(super) fn check_capacity(component: &Component) -> Result<(), Refusal> {
    match component.queue.len() < MAX_QUEUED.get() {
        true => Ok(()),
        false => Err(Refusal::TooMany(Exceeded::ComponentQueue)),
    }
}

impl Messages {
    pub(super) fn receive(
        &mut self,
        cx: &Context,
        inbound: Inbound,
        state: &State,
    ) -> Result<Output, Refusal> {
        let domain = inbound.component;
        let connection = state.components.get(&domain);
        let connection = connection.and_then(|component| component.connection(inbound.serial));
        let connection = connection.ok_or_else(|| Refusal::SessionNotFound(domain.to_string()))?;
        if inbound.messages.len() > MAX_MESSAGES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        let mut output = Output::default();
        let mut last = connection.last_message;
        for (from, new) in inbound.messages {
            if new.number <= last {
                continue;
            }
            last = new.number;

            let message = Message {
                from,
                to: new.to,
                stanza: new.stanza,
                handling: new.handling,
            };
            let delivered = match message.from.domain() == domain.as_str() {
                true => check_communication(cx, &message, state)
                    .and_then(|()| self.deliver(cx, &message, None, state)),
                false => Err(Refusal::NotPrivileged),
            };

            match delivered {
                Ok((delivered, _)) => output.append(delivered),
                Err(refusal) => output.events.push(Event::ComponentMessageRefused {
                    message: Arc::new(message),
                    refusal,
                }),
            }
        }

        output
            .effects
            .push(Effect::ComponentMessagesAccepted { domain, last });
        Ok(output)
    }
}
