//! Messages to and from other domains: those of other servers, and what they share with components.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use super::delivery::MAX_OFFLINE_FOR_OUTSIDERS;
use super::{MAX_MESSAGES_PER_COMMAND, Message, Messages, NewMessage, check_communication};
use crate::federation::{Item, LinkId, Outbound};
use crate::quotas::{Quota, message_cost};
use crate::rooms::remote_serial;
use crate::{Context, Effect, Exceeded, Output, Refusal, Reply, State};

/// A remote domain can send as much in a day as this many accounts.
pub(crate) const ACCOUNTS_PER_DOMAIN: u64 = 100;
/// The maximum number of remote domains that can send messages on one day.
pub(crate) const MAX_DOMAINS: usize = 10_000;

/// Messages from another server to local users and rooms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteMessages {
    /// The domain of all senders.
    pub peer: BareJid,
    /// Each with its sender, in the order of arrival.
    pub messages: Vec<(Jid, NewMessage)>,
    /// The number of messages that a room's history keeps.
    pub history: u32,
}

impl Messages {
    /// Archives a message to another domain, and queues it.
    pub(super) fn send_out(
        &mut self,
        cx: &Context,
        message: Message,
        caller: Option<&Arc<str>>,
    ) -> Output {
        let link = LinkId::between(&message.from, &message.to);
        let sender = message.from.bare.clone();
        let mut output = self.store(cx, message, caller, (Vec::new(), Vec::new()));
        let item = Item::Message(self.last);
        let outbound = Box::new(Outbound { link, sender, item });
        output.effects.push(Effect::ForOtherDomain(outbound));
        output
    }

    pub(super) fn receive_remote(
        &mut self,
        cx: &Context,
        inbound: RemoteMessages,
        state: &State,
    ) -> Result<Output, Refusal> {
        if inbound.messages.len() > MAX_MESSAGES_PER_COMMAND {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }
        let peer = &inbound.peer;
        self.make_room_for(cx, peer)?;

        let mut output = Output::default();
        let mut usage = self.received.get(peer).copied().unwrap_or_default();
        let mut receive = |(from, new): (Jid, NewMessage)| {
            if from.domain() != peer.as_str() || from.domain() == cx.domain.as_str() {
                return Err(Refusal::NotPrivileged);
            }

            let message = Message {
                from,
                to: new.to.clone(),
                stanza: Arc::clone(&new.stanza),
                handling: new.handling,
            };
            let cost = message_cost(&message);
            check_domain_quota(cx, usage.bytes_at(cx.at).saturating_add(cost))?;

            let delivered = if new.room.is_some() {
                let serial = remote_serial(&message.from);
                self.send_to_room(cx, state, serial, &new, inbound.history)?
            } else {
                check_communication(cx, &message, state)?;
                let (delivered, _) =
                    self.deliver_within(cx, &message, None, state, MAX_OFFLINE_FOR_OUTSIDERS)?;
                delivered
            };
            output.append(delivered);
            usage.add(cx.at, cost);
            Ok(())
        };

        // A refused message does not affect the others. The reply tells the gateway which ones to bounce.
        let messages = inbound.messages.into_iter();
        let refusals = messages.map(|message| receive(message).err()).collect();
        self.received.insert(peer.clone(), usage);
        output.reply = Some(Reply::Each(refusals));
        Ok(output)
    }

    /// Forgets the usage of earlier days if too many domains have one.
    fn make_room_for(&mut self, cx: &Context, peer: &BareJid) -> Result<(), Refusal> {
        if self.received.len() < MAX_DOMAINS || self.received.contains_key(peer) {
            return Ok(());
        }

        let all = self.received.clone().into_iter();
        let today: imbl::OrdMap<_, _> = all.filter(|(_, one)| one.bytes_at(cx.at) > 0).collect();
        if today.len() >= MAX_DOMAINS {
            return Err(Refusal::TooMany(Exceeded::RemoteSenders));
        }
        self.received = today;
        Ok(())
    }
}

/// Checks that a remote domain may send this many bytes in a day.
fn check_domain_quota(cx: &Context, bytes: u64) -> Result<(), Refusal> {
    let per_account = bytes.div_ceil(ACCOUNTS_PER_DOMAIN);
    let allowed = cx.quotas.check(Quota::MessageBytes, 0, per_account);
    allowed.map_err(|_| Refusal::TooMany(Exceeded::RemoteMessageBytes))
}
