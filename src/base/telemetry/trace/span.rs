//! The span of one request on one node. When it ends, it is logged if slow and exported if sampled.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use tracing::Instrument;

use super::export::{self, FinishedSpan};
use super::{CURRENT, Context, Nanos, Phase, Propagated, Trace, now};
use crate::telemetry::LogRateLimit;

static SLOW_THRESHOLD: AtomicU64 = AtomicU64::new(Nanos::MAX);
/// Separate limits, so that a leader's own slow requests do not hide those of its followers.
static SLOW_REQUESTS: LogRateLimit = LogRateLimit::new();
static SLOW_RPCS: LogRateLimit = LogRateLimit::new();

/// 0 disables the slow request log.
pub(in crate::telemetry) fn set_slow_threshold(millis: u64) {
    let threshold = match millis {
        0 => Nanos::MAX,
        _ => millis.saturating_mul(1_000_000),
    };
    SLOW_THRESHOLD.store(threshold, Ordering::Relaxed);
}

fn is_slow(duration: Nanos) -> bool {
    duration >= SLOW_THRESHOLD.load(Ordering::Relaxed)
}

/// A route template in two parts: a base path, and the path below it. Both are static, so neither
/// can contain what a client sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route(pub &'static str, pub &'static str);

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.0, self.1)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Http {
        /// `None` for a method that HTTP does not define.
        method: Option<&'static str>,
        /// `None` if no route matches.
        route: Option<Route>,
    },
    /// A method of the cluster's gRPC service, called by another node.
    Rpc(&'static str),
}

/// The name of the span, as the OpenTelemetry semantic conventions define it.
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Http { method, route } => {
                f.write_str(method.unwrap_or("HTTP"))?;
                route.map_or(Ok(()), |route| write!(f, " {route}"))
            }
            Self::Rpc(method) => write!(f, "hearth.cluster.v1.Cluster/{method}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The status of an HTTP response.
    Status(u16),
    Succeeded,
    Failed,
    /// The request was dropped before it had a response.
    Cancelled,
}

/// A request in progress. It ends when dropped.
pub struct RequestSpan {
    trace: Arc<Trace>,
    operation: Operation,
    start: Nanos,
    pub outcome: Outcome,
    /// Its duration depends on the client or on the amount of data, so it is never logged as slow.
    pub(super) is_long_running: bool,
}

impl RequestSpan {
    pub(super) fn new(context: Context, operation: Operation, start: Nanos) -> Self {
        Self {
            trace: Arc::new(Trace {
                context,
                timings: Mutex::default(),
            }),
            operation,
            start,
            outcome: Outcome::Cancelled,
            is_long_running: false,
        }
    }

    /// Starts the span of an RPC. `None` if the calling node made it outside a request.
    pub fn of_rpc(method: &'static str, from: &Propagated) -> Option<Self> {
        Context::of_peer(from).map(|context| Self::new(context, Operation::Rpc(method), now()))
    }

    pub(super) fn context(&self) -> &Context {
        &self.trace.context
    }

    /// Runs `work` as the current request, inside its `tracing` span. The ids reach the log even if
    /// the filter disables that span, as it does by default.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        let span = tracing::debug_span!("request", operation = %self.operation);
        CURRENT.scope(Arc::clone(&self.trace), work.instrument(span))
    }

    fn log_as_slow(&self, duration: Nanos) {
        let (limit, what) = match self.operation {
            Operation::Http { .. } => (&SLOW_REQUESTS, "slow request"),
            Operation::Rpc(_) => (&SLOW_RPCS, "slow forwarded request"),
        };
        let Some(suppressed) = limit.due() else {
            return;
        };
        let status = match self.outcome {
            Outcome::Status(status) => Some(status),
            _ => None,
        };
        let millis = |time: Nanos| (time.min(duration) / 1000) as f64 / 1000.0;
        let spent = |phase: Phase| self.trace.timings().total(phase).map(millis);
        CURRENT.sync_scope(Arc::clone(&self.trace), || {
            tracing::warn!(
                operation = %self.operation,
                status,
                duration_ms = millis(duration),
                authentication_ms = spent(Phase::Authentication),
                hashing_ms = spent(Phase::Hashing),
                read_barrier_ms = spent(Phase::ReadBarrier),
                leader_wait_ms = spent(Phase::LeaderWait),
                forward_ms = spent(Phase::Forward),
                commit_ms = spent(Phase::Commit),
                apply_ms = spent(Phase::Apply),
                suppressed,
                "{what}"
            );
        });
    }
}

impl Drop for RequestSpan {
    fn drop(&mut self) {
        let end = now();
        let duration = end.saturating_sub(self.start);
        if is_slow(duration) && !self.is_long_running {
            self.log_as_slow(duration);
        }
        if self.trace.context.is_sampled {
            let (phases, omitted_phases) = {
                let mut timings = self.trace.timings();
                (std::mem::take(&mut timings.spans), timings.omitted)
            };
            export::enqueue(FinishedSpan {
                context: self.trace.context.clone(),
                operation: self.operation,
                outcome: self.outcome,
                time: self.start..end,
                phases,
                omitted_phases,
            });
        }
    }
}

/// Records the leader's part of a forwarded proposal, which has just been applied at `index` or has
/// failed. Only a slow or sampled one gets a span.
pub fn record_forwarded_commit(from: &Propagated, received: Nanos, index: Option<u64>) {
    if from.traceparent.is_empty() {
        return;
    }
    let end = now();
    if (from.is_sampled() || is_slow(end.saturating_sub(received)))
        && let Some(context) = Context::of_peer(from)
    {
        let mut span = RequestSpan::new(context, Operation::Rpc("Propose"), received);
        span.trace.record_write(received..end, index);
        span.outcome = index.map_or(Outcome::Failed, |_| Outcome::Succeeded);
    }
}
