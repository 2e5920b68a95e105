//! The span of one request on one node. When it ends, it is logged if slow and exported if sampled.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::export::{self, FinishedSpan};
use super::{Context, Nanos, Phase, Propagated, Trace, enter, is_enabled, now, with_current};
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

/// A request in progress. It is logged and exported when dropped.
pub struct RequestSpan {
    /// `None` if tracing is off.
    trace: Option<Trace>,
    operation: Operation,
    start: Nanos,
    /// `None` until the request has an outcome.
    end: Option<Nanos>,
    outcome: Outcome,
    is_long_running: bool,
}

impl RequestSpan {
    pub(super) fn new(trace: Option<Trace>, operation: Operation, start: Nanos) -> Self {
        Self {
            trace,
            operation,
            start,
            end: None,
            outcome: Outcome::Cancelled,
            is_long_running: false,
        }
    }

    /// Starts the span of a client's request, with the ids that the client sent.
    pub fn of_client(
        operation: Operation,
        traceparent: Option<&[u8]>,
        request_id: Option<&[u8]>,
        is_sampled: bool,
    ) -> Self {
        let needs_ids = traceparent.is_some() || request_id.is_some() || is_sampled;
        let trace = is_enabled().then(|| Trace {
            context: needs_ids.then(|| {
                Context::of_client(
                    traceparent.unwrap_or_default(),
                    request_id.unwrap_or_default(),
                    is_sampled,
                )
            }),
            ..Trace::default()
        });
        Self::new(trace, operation, now())
    }

    /// Starts the span of an RPC. `None` if the calling node made it outside a request, or if
    /// tracing is off.
    pub fn of_rpc(method: &'static str, from: &Propagated) -> Option<Self> {
        let trace = Trace::of(Context::of_peer(from).filter(|_| is_enabled())?);
        Some(Self::new(Some(trace), Operation::Rpc(method), now()))
    }

    /// The duration of a long-running request depends on the client or on the amount of data, so it
    /// is never logged as slow.
    pub fn set_long_running(&mut self, is_long_running: bool) {
        self.is_long_running = is_long_running;
    }

    /// `None` if tracing is off.
    pub fn request_id(&mut self) -> Option<String> {
        Some(self.trace.as_mut()?.context().request_id())
    }

    /// Runs `work` as the current request, inside its `tracing` span. The ids reach the log even if
    /// the filter disables that span, as it does by default. The caller pins `work`, because moving
    /// a large future is expensive.
    pub fn scope<F: Future>(&mut self, mut work: Pin<&mut F>) -> impl Future<Output = F::Output> {
        let span = tracing::debug_span!("request", operation = %self.operation);
        poll_fn(move |cx| span.in_scope(|| enter(&mut self.trace, || work.as_mut().poll(cx))))
    }

    pub fn finish(&mut self, outcome: Outcome) {
        self.outcome = outcome;
        self.end = Some(now());
    }

    /// The time from the start of the request to its outcome, or to now.
    pub fn duration(&self) -> Duration {
        Duration::from_nanos(self.end.unwrap_or_else(now).saturating_sub(self.start))
    }

    #[cold]
    fn log_as_slow(&mut self, end: Nanos) {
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
        let duration = end.saturating_sub(self.start);
        let millis = |time: Nanos| (time.min(duration) / 1000) as f64 / 1000.0;
        let spent =
            |phase: Phase| with_current(|trace| trace.timings.total(phase, end))?.map(millis);
        enter(&mut self.trace, || {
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

    #[cold]
    fn export(&mut self, end: Nanos) {
        if let Some(Trace {
            context: Some(context),
            timings,
        }) = self.trace.take()
        {
            export::enqueue(FinishedSpan {
                context,
                operation: self.operation,
                outcome: self.outcome,
                time: self.start..end,
                phases: timings.spans,
                omitted_phases: timings.omitted,
            });
        }
    }
}

impl Drop for RequestSpan {
    fn drop(&mut self) {
        let Some(is_sampled) = self.trace.as_ref().map(Trace::is_sampled) else {
            return;
        };
        let end = self.end.unwrap_or_else(now);
        if is_slow(end.saturating_sub(self.start)) && !self.is_long_running {
            self.log_as_slow(end);
        }
        if is_sampled {
            self.export(end);
        }
    }
}

/// Records the leader's part of a forwarded proposal, which has just been applied at `index` or has
/// failed. Only a slow or sampled one gets a span.
pub fn record_forwarded_commit(from: &Propagated, received: Nanos, index: Option<u64>) {
    if from.traceparent.is_empty() || !is_enabled() {
        return;
    }
    let end = now();
    if (from.is_sampled() || is_slow(end.saturating_sub(received)))
        && let Some(context) = Context::of_peer(from)
    {
        let mut trace = Trace::of(context);
        trace.timings.begin(Phase::Commit, received);
        trace.end_write(received..end, index);
        let mut span = RequestSpan::new(Some(trace), Operation::Rpc("Propose"), received);
        span.finish(index.map_or(Outcome::Failed, |_| Outcome::Succeeded));
    }
}
