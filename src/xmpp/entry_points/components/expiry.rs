//! Returns the messages that have waited too long for a component to their senders.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_service::{ServiceError, properties};
use hearth_xml::StanzaText;

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::server::Server;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::message::error_reply;

const INTERVAL: Duration = Duration::from_secs(10);
/// A message that has waited this long raises the health check.
const WARNING_AGE: Duration = Duration::from_secs(60);
/// How many messages of one component a run returns.
const BATCH_SIZE: usize = 100;

pub(crate) fn start(server: &Arc<Server>) {
    let worker = Worker::leader_only("component-queues")
        .checks(&[Check::Components])
        .every(INTERVAL);
    server
        .service
        .workers()
        .spawn(worker, Expiry(Arc::clone(server)));
}

struct Expiry(Arc<Server>);

impl Task for Expiry {
    async fn run(&mut self) -> RunResult {
        let service = &self.0.service;
        let state = service.local();
        let now = Timestamp::now();
        let timeout = Duration::from_secs(properties::COMPONENT_QUEUE_SECONDS.get(&state).into());

        let mut next = Next::Idle;
        let mut late = Vec::new();
        for (domain, component) in state.components.iter() {
            let older_than = |age| {
                component
                    .queue
                    .iter()
                    .take_while(move |one| one.since < now.earlier(age))
            };

            if older_than(WARNING_AGE).next().is_some() {
                let count = component.queue.len();
                late.push(format!(
                    "the component {domain} has not taken its messages ({count} queued)"
                ));
            }

            let expired: Vec<u64> = older_than(timeout)
                .take(BATCH_SIZE)
                .map(|one| one.message)
                .collect();
            if !expired.is_empty() {
                let error = StanzaCondition::RemoteServerTimeout.into();
                return_messages(&self.0, domain, expired, &error).await?;
                next = Next::Continue;
            }
        }

        let warning = (!late.is_empty()).then(|| late.join("; "));
        service.findings().set_warning(Check::Components, warning);
        Ok(next)
    }
}

/// Takes the first messages from a component's queue. The error goes to the session that sent each, or else to
/// the user's other sessions.
pub(super) async fn return_messages(
    server: &Server,
    domain: &Domain,
    messages: Vec<u64>,
    error: &StanzaError,
) -> Result<(), ServiceError> {
    let service = &server.service;
    let last = messages.last().copied().unwrap_or_default();

    let messages = service.messages.archived(messages).await?;
    service.components.dequeue(domain.clone(), last).await?;
    tracing::warn!(component = %domain, count = messages.len(), reason = error.condition.name(), "returned messages that a component has not taken");

    let state = service.local();
    for (_, archived) in messages {
        let sender = &archived.message.from;
        if let Some(reply) = error_reply(&archived.message, error)
            && server.router.route(&state, sender, &reply).is_err()
        {
            let sessions: Vec<_> = state.sessions.of_jid(&sender.bare).cloned().collect();
            server.router.deliver(
                &sessions,
                &Outgoing::to_client(StanzaText::new(reply).into()),
            );
        }
    }
    Ok(())
}
