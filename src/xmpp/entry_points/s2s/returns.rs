//! Returns the stanzas that cannot reach another server to their senders.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_service::domains::policy;
use hearth_service::{ServiceError, properties};
use hearth_state::State;
use hearth_state::federation::{Item, LinkId, LinkState, MAX_RETURNED, Policy, Queued};
use hearth_state::messages::{Handling, Message};
use hearth_state::rosters::SubscriptionStanza;
use hearth_xml::{Element, StanzaText};

use super::federation::Federation;
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::message::error_reply;
use crate::protocols::presence::subscriptions;

const INTERVAL: Duration = Duration::from_secs(2);
/// A stanza that has waited this long raises the health check, which names this many links.
const WARNING_AGE: Duration = Duration::from_secs(60);
const WARNING_LINKS: usize = 3;

/// For how long the cancellations of an ended account wait for a server that is down or denied.
const CANCELLATION_TIMEOUT: Duration = Duration::from_secs(30 * 24 * 3600);

/// Whether a stanza stays queued beyond the queue timeout, and while its domain is denied. Only the cancellations of a deleted
/// or renamed account do, because the next holder of its name would otherwise inherit its subscriptions.
pub(super) fn is_retained(state: &State, link: &LinkId, queued: &Queued) -> bool {
    let is_cancellation = matches!(
        queued.item,
        Item::Subscription {
            stanza: SubscriptionStanza::Unsubscribe | SubscriptionStanza::Unsubscribed,
            ..
        }
    );
    let now = state.nodes.deletion_time(Timestamp::now());
    is_cancellation
        && state.federation.queues.sender(link, queued.id).is_none()
        && queued.since >= now.earlier(CANCELLATION_TIMEOUT)
}

fn parse(stanza: &StanzaText) -> Option<Element> {
    Element::stored(&stanza.to_document()).ok()
}

impl Federation {
    /// Like `return_routed`, but the recipient of an IQ result gets the error in its place.
    pub(super) fn replace_oversized(&self, stanza: &StanzaText, error: &StanzaError) {
        match parse(stanza).filter(|one| one.attr("type") == Some("result")) {
            Some(result) => self
                .router
                .respond(error.reply_to(&hearth_xml::reply(&result, "get"))),
            None => self.router.return_routed(stanza, error),
        }
    }

    /// Removes the selected stanzas from a link's queue. The error for a message goes through the log, so
    /// it also reaches a sender who is offline.
    pub(super) async fn return_queued(
        &self,
        link: &LinkId,
        is_selected: impl Fn(&Queued) -> bool,
        error: &StanzaError,
    ) {
        let queue = self.service.local().federation.queues.get(link).cloned();
        let all = queue.iter().flat_map(|queue| queue.iter());
        let selected: Vec<_> = all.filter(|one| is_selected(one)).cloned().collect();

        for batch in selected.chunks(MAX_RETURNED) {
            if let Err(error) = self.return_batch(link, batch, error).await {
                tracing::error!(%error, "cannot return the stanzas for another server");
                return tokio::time::sleep(INTERVAL).await;
            }
        }
    }

    async fn return_batch(
        &self,
        link: &LinkId,
        batch: &[Arc<Queued>],
        error: &StanzaError,
    ) -> Result<(), ServiceError> {
        let returned = self.error_messages(batch, error).await?;

        // Taken before the stanzas are removed, because only a state that still has them knows their senders.
        let state = self.service.local();
        self.service
            .federation
            .return_stanzas(link, &returned)
            .await?;
        metrics::FEDERATION_RETURNED.add(batch.len() as u64);

        for queued in batch {
            self.return_subscription_request(&state, link, queued, error);
        }
        Ok(())
    }

    /// The id of each stanza, with the error for its sender if it is a message that is still in the archive. The messages of
    /// a room get none.
    async fn error_messages(
        &self,
        batch: &[Arc<Queued>],
        error: &StanzaError,
    ) -> Result<Vec<(u64, Option<Message>)>, ServiceError> {
        let number = |one: &Arc<Queued>| match one.item {
            Item::Message(number) => Some(number),
            _ => None,
        };
        let archived = self
            .service
            .messages
            .archived(batch.iter().filter_map(number).collect());
        let archived: HashMap<_, _> = archived.await?.into_iter().collect();

        let with_error = |one: &Arc<Queued>| {
            let original = number(one).and_then(|number| archived.get(&number));
            let reply = original.and_then(|original| error_message(&original.message, error));
            (one.id, reply)
        };
        Ok(batch.iter().map(with_error).collect())
    }

    /// If the stanza is a subscription request, sends the error to the current sessions of its sender.
    fn return_subscription_request(
        &self,
        state: &State,
        link: &LinkId,
        queued: &Queued,
        error: &StanzaError,
    ) {
        if let Item::Subscription {
            to,
            stanza: kind @ SubscriptionStanza::Subscribe,
            ..
        } = &queued.item
            && let Some(from) = state.federation.queues.sender(link, queued.id)
            && let Some(request) = parse(&subscriptions::write(from, to, *kind, None).stanza)
            && let Some(reply) = error.reply_to(&request)
        {
            let sessions: Vec<_> = state.sessions.of_jid(from).cloned().collect();
            self.router.deliver(&sessions, &Outgoing::from(reply));
        }
    }
}

/// The error for a message. It goes to the session that sent that, or else to the user's other sessions, and is in no archive.
fn error_message(original: &Message, error: &StanzaError) -> Option<Message> {
    let mut reply = error_reply(original, error)?;
    reply.remove_attr("from");
    Some(Message {
        from: original.to.clone(),
        to: original.from.clone(),
        stanza: StanzaText::new(reply).as_str().into(),
        handling: Handling {
            is_chat: true,
            has_body: false,
            is_transient: true,
            is_private: true,
            ..Handling::default()
        },
    })
}

pub(super) fn start(federation: &Arc<Federation>) {
    let worker = Worker::leader_only("federation-queues")
        .checks(&[Check::Federation])
        .every(INTERVAL);
    federation
        .service
        .workers()
        .spawn(worker, Expiry(Arc::clone(federation)));
}

/// The leader enforces the queue timeout, so it holds while no gateway is up.
struct Expiry(Arc<Federation>);

impl Task for Expiry {
    async fn run(&mut self) -> RunResult {
        let federation = &self.0;
        let service = &federation.service;
        let state = service.local();
        let now = Timestamp::now();
        let timeout = Duration::from_secs(properties::FEDERATION_QUEUE_SECONDS.get(&state).into());

        let mut delays = Vec::new();
        for (link, queue) in state.federation.queues.iter() {
            let is_older = |one: &Queued, age| one.since < now.earlier(age);
            let expires = |one: &Queued| !is_retained(&state, link, one);
            let Some(oldest) = queue.iter().find(|one| expires(one)) else {
                continue;
            };

            if is_older(oldest, WARNING_AGE) {
                delays.push(describe_delay(&state, link, queue.len()));
            }

            if is_older(oldest, timeout) {
                let error = timeout_error(link, timeout);
                federation.evict_all(link);
                federation
                    .return_queued(link, |one| is_older(one, timeout) && expires(one), &error)
                    .await;
            }
        }

        evict_denied_occupants(federation, &state);
        service
            .findings()
            .set_warning(Check::Federation, summarise(delays));
        Ok(Next::Idle)
    }
}

fn timeout_error(link: &LinkId, timeout: Duration) -> StanzaError {
    let text = format!(
        "{} has not confirmed the message in {} s",
        link.remote,
        timeout.as_secs()
    );
    StanzaError::new(StanzaCondition::RemoteServerTimeout).with_text(text)
}

fn evict_denied_occupants(federation: &Federation, state: &State) {
    let occupants = &state.rooms.remote;
    for domain in occupants.domains() {
        if policy(state, domain) != Policy::Allow {
            federation.evictions.add(occupants.at(domain).cloned());
        }
    }
}

/// The warning of the health check, which names only the first few links.
fn summarise(mut delays: Vec<String>) -> Option<String> {
    let more = delays.len().saturating_sub(WARNING_LINKS);
    delays.truncate(WARNING_LINKS);
    if more > 0 {
        delays.push(format!("and {more} more; see `hearth federation links`"));
    }
    (!delays.is_empty()).then(|| delays.join("; "))
}

fn describe_delay(state: &State, link: &LinkId, count: usize) -> String {
    let reason = match (
        state.link_owner(),
        state.federation.status(link).map(|one| &one.state),
    ) {
        (None, _) => "no gateway node is up",
        (_, Some(LinkState::Failed(failure))) => &failure.message,
        _ => "it reads slowly",
    };
    format!(
        "stanzas for {} are delayed ({count} queued): {reason}",
        link.remote
    )
}
