//! Decides which requests are sampled, and queues their spans for the exporter.

use std::ops::Range;
use std::sync::OnceLock;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use uuid::Uuid;

use super::{Context, Nanos, Operation, Outcome, PhaseSpan};
use crate::telemetry::metrics::{Counter, Page, catalog};

/// How many requests may wait for the exporter.
const QUEUE_CAPACITY: usize = 4096;

/// Spans that the collector accepted.
pub static EXPORTED: Counter = Counter::new();
/// Spans that the collector did not accept, or that did not reach it.
pub static FAILED: Counter = Counter::new();
static QUEUE_FULL: Counter = Counter::new();

static EXPORT: OnceLock<Export> = OnceLock::new();

struct Export {
    sample_ratio: f64,
    queue: SyncSender<FinishedSpan>,
}

/// The span of a sampled request, with its children.
#[derive(Clone, Debug)]
pub struct FinishedSpan {
    pub context: Context,
    pub operation: Operation,
    pub outcome: Outcome,
    pub time: Range<Nanos>,
    pub phases: Vec<PhaseSpan>,
    /// How many more phases the request had.
    pub omitted_phases: u32,
}

impl FinishedSpan {
    /// The number of spans, including its own.
    pub fn span_count(&self) -> u64 {
        1 + self.phases.len() as u64
    }
}

/// Starts sampling this share of requests. `None` if sampling was started before.
pub fn subscribe(sample_ratio: f64) -> Option<Receiver<FinishedSpan>> {
    let (queue, spans) = sync_channel(QUEUE_CAPACITY);
    let export = Export {
        sample_ratio,
        queue,
    };
    EXPORT.set(export).ok().map(|()| spans)
}

/// A random decision. It is not derived from the trace id, which a client can choose.
pub fn should_sample() -> bool {
    EXPORT.get().is_some_and(|export| {
        let random = Uuid::new_v4().as_u128() as u32;
        f64::from(random) < export.sample_ratio * (f64::from(u32::MAX) + 1.0)
    })
}

/// Never blocks.
pub(super) fn enqueue(span: FinishedSpan) {
    let count = span.span_count();
    if let Some(export) = EXPORT.get()
        && export.queue.try_send(span).is_err()
    {
        QUEUE_FULL.add(count);
    }
}

pub(crate) fn write_metrics(page: &mut Page) {
    page.count(catalog::TRACE_SPANS_EXPORTED_TOTAL, [], EXPORTED.get());
    for (reason, dropped) in [("queue_full", &QUEUE_FULL), ("export_failed", &FAILED)] {
        page.count(catalog::TRACE_SPANS_DROPPED_TOTAL, [reason], dropped.get());
    }
}
