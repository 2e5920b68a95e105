//! Carries the trace of a request to the node that does its work.

use std::pin::pin;

use hearth_base::telemetry::trace::{
    self, Nanos, Outcome, Phase, Propagated, REQUEST_ID, RequestSpan, TRACEPARENT, Timer,
};
use hearth_raft::Payload;
use hearth_transport::cluster::{Answer, Proposal};
use tonic::Request;
use tonic::metadata::AsciiMetadataValue;

/// Adds the current request's ids to an RPC. Keep the timer until the response has arrived.
pub(crate) fn forward<T>(message: T) -> (Request<T>, Timer) {
    let mut request = Request::new(message);
    let timer = trace::phase(Phase::Forward);

    let context = timer.propagate();
    for (key, value) in [
        (TRACEPARENT, context.traceparent),
        (REQUEST_ID, context.request_id),
    ] {
        if !value.is_empty()
            && let Ok(value) = value.parse::<AsciiMetadataValue>()
        {
            request.metadata_mut().insert(key, value);
        }
    }
    (request, timer)
}

/// The receiving side of [`forward`].
pub(crate) struct RpcSpan(Option<RequestSpan>);

impl RpcSpan {
    pub(crate) fn start<T>(method: &'static str, request: &Request<T>) -> Self {
        let text = |key: &'static str| {
            let value = request.metadata().get(key);
            let value = value.and_then(|value| value.to_str().ok());
            value.unwrap_or_default().to_owned()
        };
        let from = Propagated {
            traceparent: text(TRACEPARENT),
            request_id: text(REQUEST_ID),
        };
        Self(RequestSpan::of_rpc(method, &from))
    }

    /// Runs `work` as part of the calling node's request.
    pub(crate) async fn run<T, E>(self, work: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let Some(mut span) = self.0 else {
            return work.await;
        };
        let result = span.scope(pin!(work)).await;
        span.finish(match result {
            Ok(_) => Outcome::Succeeded,
            Err(_) => Outcome::Failed,
        });
        result
    }
}

/// What the leader keeps of a forwarded proposal until it answers.
pub(crate) struct Ticket {
    number: u64,
    from: Propagated,
    received: Nanos,
}

impl Ticket {
    /// Separates the payload, which alone enters the log.
    pub(crate) fn split(proposal: Proposal, received: Nanos) -> (Self, Payload) {
        let ticket = Self {
            number: proposal.ticket,
            from: Propagated {
                traceparent: proposal.traceparent,
                request_id: proposal.request_id,
            },
            received,
        };
        (ticket, Payload(proposal.payload))
    }

    /// `index` is `None` if the proposal was not committed.
    pub(crate) fn answer(self, index: Option<u64>) -> Answer {
        trace::record_forwarded_commit(&self.from, self.received, index);
        Answer {
            ticket: self.number,
            index,
        }
    }
}
