//! Delivers the messages that rooms, nodes and the server itself send: invitations, requests for approval and greetings.

use std::sync::Arc;

use super::delivery::MAX_OFFLINE_FOR_OUTSIDERS;
use super::{Message, Messages, Posted};
use crate::{Context, Output, Refusal, Reply, State};

impl Messages {
    /// The reply counts the messages that were accepted, and those for which there was no room. It does not reveal who
    /// blocks the sender, or which accounts exist.
    pub(super) fn deliver_offers(
        &mut self,
        cx: &Context,
        messages: Vec<Arc<Message>>,
        state: &State,
    ) -> Output {
        let mut output = Output::default();
        let mut tally = Posted::default();

        for message in messages {
            let mut message = Arc::unwrap_or_clone(message);
            // It is meant for the user, also if the named client has gone.
            if state.sessions.get(&message.to).is_none() {
                message.to.resource = None;
            }

            match self.deliver_within(cx, &message, None, state, MAX_OFFLINE_FOR_OUTSIDERS) {
                Ok((delivered, _)) => {
                    tally.accepted += 1;
                    output.append(self.index_on_behalf(cx, delivered));
                }
                Err(Refusal::TooMany(_)) => tally.rejected += 1,
                Err(_) => tally.accepted += 1,
            }
        }

        output.reply = Some(Reply::Posted(Box::new(tally)));
        output
    }
}
