//! Handles the stanzas of a component or another server, in order.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::Service;
use hearth_service::domains::DomainOwner;
use hearth_state::State;
use hearth_state::blocks::StanzaKind;
use hearth_state::messages::NewMessage;
use hearth_state::rosters::{InboundSubscription, SubscriptionStanza};
use hearth_xml::{Element, StanzaText, ns};
use uuid::Uuid;

use super::access;
use crate::entry_points::auth::negotiation::no_quorum_error;
use crate::entry_points::c2s::iq::handle_iq;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::delivery::handling::{is_automatic, is_logged, must_be_stored};
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::sender::Sender;
use crate::foundations::server::Server;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::message::{except_retraction, new_message, remove_forged, send_unstored};
use crate::protocols::muc;
use crate::protocols::presence::{self, subscriptions};
use crate::protocols::retraction::is_retraction;

/// The limits on the subscription requests from other servers that are pending for one user.
const MAX_REQUESTS: usize = 50;
const MAX_REQUEST_BYTES: usize = 1024;
/// The limits on the stanzas that share a log entry.
const BATCH_SIZE: usize = 100;
const BATCH_BYTES: usize = 256 << 10;

/// What the sender of a stanza gets back.
pub(crate) enum Response {
    /// A result or an error, if the stanza needs one.
    Reply(Option<Element>),
    /// The error for a message that was meant for the log.
    Bounce(Option<Element>),
}

/// What one connection has received.
#[derive(Default)]
pub(crate) struct Inbox {
    /// How many stanzas it has handled.
    count: u64,
    /// The messages that have not been proposed yet, each with its sender.
    pending: Vec<(Jid, NewMessage)>,
    pending_bytes: usize,
    /// The other nodes to which earlier stanzas may still be on their way.
    routed_to: BTreeSet<Uuid>,
}

impl Inbox {
    /// Whether a stanza is a message that can join the pending ones. Any other stanza has to wait until
    /// they are committed and the state is up to date.
    pub(crate) fn can_batch(owner: DomainOwner, stanza: &Element) -> bool {
        match owner {
            _ if stanza.name() != "message" || is_retraction(stanza) => false,
            DomainOwner::Rooms => stanza.attr("type") == Some("groupchat") && is_logged(stanza),
            _ => is_stored(owner, stanza),
        }
    }

    /// Whether another stanza can join a batch of `count`.
    pub(crate) fn has_room(&self, count: usize) -> bool {
        count < BATCH_SIZE && self.pending_bytes < BATCH_BYTES
    }

    /// The pending messages, once they can no longer overtake earlier stanzas.
    pub(crate) async fn take(&mut self, server: &Server) -> Vec<(Jid, NewMessage)> {
        while !self.pending.is_empty()
            && let Some(node) = self.routed_to.pop_first()
        {
            server.router.wait_until_routed(node).await;
        }
        self.pending_bytes = 0;
        std::mem::take(&mut self.pending)
    }

    /// Handles a stanza whose addresses have been checked, and returns the response.
    pub(crate) async fn handle(
        &mut self,
        server: &Arc<Server>,
        from: Jid,
        to: Jid,
        owner: DomainOwner,
        mut stanza: Element,
    ) -> Response {
        if server.router.take_response(&stanza) {
            return Response::Reply(None);
        }
        self.count += 1;
        let sender = Sender::foreign(server, from);

        // The local state may be stale for a batched message, so the communication rules are left to its log entry. A receipt
        // or a marker is checked here all the same, because it must be dropped without an error.
        let is_checked_here = !Self::can_batch(owner, &stanza) || is_automatic(&stanza);
        if is_checked_here && let Err(reply) = sender.check_rules(&stanza, &to, owner) {
            return Response::Reply(reply);
        }

        if is_closed_request(&stanza, &to, owner) {
            let error = StanzaError::new(StanzaCondition::ServiceUnavailable);
            return Response::Reply(error.reply_to(&stanza));
        }

        let outcome = match (owner, stanza.name()) {
            (DomainOwner::Rooms, _) => muc::handle_stanza(&sender, to, stanza, self.count)
                .await
                .unwrap_or(MessageOutcome::Done(None)),
            (_, "message") => {
                remove_forged(&mut stanza, &sender.jid, server.service.domain());
                self.handle_message(&sender, to, owner, stanza).await
            }
            (_, "iq") => {
                self.prepare_route(server, &to).await;
                MessageOutcome::Done(handle_iq((&sender, None), &stanza, Some(to), owner).await)
            }
            _ => {
                self.prepare_route(server, &to).await;
                let handled = match owner {
                    DomainOwner::Accounts => handle_presence(&sender, &to, &stanza).await,
                    DomainOwner::PubSub => Ok(()),
                    _ => server.router.route(&server.service.local(), &to, &stanza),
                };
                MessageOutcome::Done(handled.err().and_then(|error| error.reply_to(&stanza)))
            }
        };

        match outcome {
            MessageOutcome::Done(response) => Response::Reply(response),
            MessageOutcome::Logged(message) => self.add_pending(server, (sender.jid, message)),
        }
    }

    async fn handle_message(
        &mut self,
        sender: &Sender,
        to: Jid,
        owner: DomainOwner,
        mut stanza: Element,
    ) -> MessageOutcome {
        if !is_stored(owner, &stanza) {
            self.prepare_route(&sender.server, &to).await;
            return send_unstored(&sender.server.router, &sender.jid, to, stanza, self.count);
        }

        // While messages are pending, this one goes through the log too, so that its error does not overtake theirs.
        if self.pending.is_empty() && is_for_nobody(&sender.server, &to).await {
            let error = StanzaError::new(StanzaCondition::ServiceUnavailable);
            return MessageOutcome::Done(error.reply_to(&stanza));
        }

        match sender.retract_in_chat(&mut stanza, Some(&to)).await {
            Ok(()) => MessageOutcome::Logged(new_message(stanza, to, self.count)),
            Err(error) => MessageOutcome::Done(error.reply_to(&stanza)),
        }
    }

    /// Refuses a message that exceeds the budget of a log entry, or for which the disks have no room.
    fn add_pending(&mut self, server: &Server, pending: (Jid, NewMessage)) -> Response {
        let (from, message) = &pending;
        let checked = server.service.messages.check_inbound(&pending);
        if let Err(error) = except_retraction(checked, from, message) {
            return Response::Bounce(crate::protocols::message::reject(
                from,
                message,
                &error.into(),
            ));
        }

        self.pending_bytes += message.stanza.len();
        self.pending.push(pending);
        Response::Reply(None)
    }

    /// Notes the other nodes at which the recipient has sessions, for [`Self::take`]. Waits while the relay to one of them
    /// is congested, so that a sender's burst slows down and does not overflow it.
    async fn prepare_route(&mut self, server: &Server, to: &Jid) {
        let state = server.service.local();
        let own = server.service.own_node();
        let nodes = state.sessions.of_jid(&to.bare).map(|session| session.node);
        let nodes: Vec<_> = nodes.filter(|node| *node != own).collect();
        drop(state);

        for node in nodes {
            self.routed_to.insert(node);
            server.service.messages.wait_for_relay(node).await;
        }
    }
}

/// Whether a stanza is an IQ request that the server would answer itself, and that [`access`] does not list.
fn is_closed_request(stanza: &Element, to: &Jid, owner: DomainOwner) -> bool {
    let is_request = stanza.name() == "iq" && matches!(stanza.attr("type"), Some("get" | "set"));
    let is_for_service = to.resource.is_none() && owner != DomainOwner::Component;

    // Only a component that may upload reaches that service.
    let is_open = || owner == DomainOwner::Upload || access::is_open(owner, stanza);
    is_request && is_for_service && !is_open()
}

/// Brings the local state up to date. Stanzas that arrived together share one round trip to the
/// leader.
pub(crate) async fn catch_up(service: &Service, channel: &mut Channel) -> Result<(), StreamEnd> {
    if !channel.is_caught_up {
        let read = std::pin::pin!(service.read());
        let read = service.lease().while_valid(read).await;
        read.map_err(|_| no_quorum_error())?;
        channel.is_caught_up = true;
    }
    Ok(())
}

/// Whether the recipient is known to be neither an account nor a guest. Such a message is not worth a write to every node's log.
async fn is_for_nobody(server: &Server, to: &Jid) -> bool {
    let user = to.bare.local_user(server.service.domain());
    let is_unknown = |state: &State| {
        !user.as_ref().is_some_and(|name| state.users.contains(name))
            && state.sessions.of_jid(&to.bare).next().is_none()
    };

    // The local state may lag behind a new account, so an up-to-date one must agree.
    is_unknown(&server.service.local())
        && server
            .service
            .read()
            .await
            .is_ok_and(|state| is_unknown(&state))
}

/// Whether a message to an account goes through the log. A result of a query of the sender's archive (XEP-0313) does not,
/// because it belongs in no other archive.
fn is_stored(owner: DomainOwner, message: &Element) -> bool {
    owner == DomainOwner::Accounts
        && must_be_stored(message)
        && message.child("result", ns::MAM).is_none()
}

/// Handles presence that is addressed to a local account.
async fn handle_presence(sender: &Sender, to: &Jid, stanza: &Element) -> Result<(), StanzaError> {
    let server = &sender.server;
    let from = &sender.jid;
    let state = sender.service().local();
    let kind = stanza.attr("type");

    if let Some(kind) = kind.and_then(subscriptions::stanza) {
        return handle_subscription(sender, &state, to, kind, stanza).await;
    }

    match kind {
        Some("probe") => {}
        None | Some("unavailable") => deliver_presence(server, &state, (from, to), stanza),
        Some("error") => {
            deliver_presence(server, &state, (from, to), stanza);
            sender.forget_directed_from(&state, to).await;
        }
        Some(_) => return Err(StanzaCondition::BadRequest.into()),
    }

    // A component's probe is answered here. Another server's probes and presence go to the owner of the links.
    match server.router.components.of_domain(from.domain()) {
        Some(link) if kind == Some("probe") => {
            super::presence::answer_probe(&*link, &state, &to.bare, from)
        }
        Some(_) => {}
        None => server
            .federation
            .report_remote_presence(&state, (from, to), stanza),
    }
    Ok(())
}

async fn handle_subscription(
    sender: &Sender,
    state: &State,
    to: &Jid,
    kind: SubscriptionStanza,
    stanza: &Element,
) -> Result<(), StanzaError> {
    let service = sender.service();
    let from = &sender.jid;

    // There is no error, so that the sender cannot tell whether the user exists or blocks it (RFC 6121 §8.5).
    let user = to.bare.local_user(service.domain());
    let exists = user.is_some_and(|name| state.users.contains(&name));
    if !exists || !state.privacy_allows(service.domain(), to, from, StanzaKind::Other) {
        return Ok(());
    }

    let inbound = InboundSubscription {
        owner: to.bare.clone(),
        contact: from.bare.clone(),
        stanza: kind,
        children: presence::serialize_children(stanza.children()),
    };
    check_request(&sender.server, state, &inbound)?;

    service.rosters.receive_subscription(inbound).await?;
    sender.server.node.wait_until_dispatched().await;
    Ok(())
}

/// Limits the size and the number of subscription requests from other servers. They are stored until the user answers, and
/// count towards no quota.
fn check_request(
    server: &Server,
    state: &State,
    new: &InboundSubscription,
) -> Result<(), StanzaError> {
    let is_remote =
        |jid: &BareJid| server.service.owner_of(state, jid.domain()) == DomainOwner::Remote;
    if new.stanza != SubscriptionStanza::Subscribe || !is_remote(&new.contact) {
        return Ok(());
    }

    let content = new.children.as_ref();
    if content.is_some_and(|text| text.len() > MAX_REQUEST_BYTES) {
        let text =
            format!("a subscription request can have at most {MAX_REQUEST_BYTES} bytes of content");
        return Err(StanzaError::new(StanzaCondition::PolicyViolation).with_text(text));
    }

    let user = new.owner.local_user(server.service.domain());
    let pending = user.iter().flat_map(|user| state.rosters.requests(user));
    let others = pending.filter(|(from, _)| **from != new.contact && is_remote(from));
    if others.count() >= MAX_REQUESTS {
        let error = StanzaError::new(StanzaCondition::ResourceConstraint);
        return Err(error.with_text("too many subscription requests are pending"));
    }
    Ok(())
}

fn deliver_presence(server: &Server, state: &State, (from, to): (&Jid, &Jid), stanza: &Element) {
    let recipients = presence::recipients(state, to);
    let recipients =
        recipients.filter(|one| state.session_allows(one, from, StanzaKind::PresenceIn));
    let recipients: Vec<_> = recipients.cloned().collect();
    server.router.deliver(
        &recipients,
        &Outgoing::new(StanzaText::addressed(stanza).into()),
    );
}
