//! Counters and histograms that can be statics.
//!
//! A histogram is allocated when it is first used. After that, recording takes no lock and no
//! allocation, so that every request can do it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus::HistogramOpts;
use prometheus::core::Metric as _;
use prometheus::proto::Metric;

use super::declaration::HistogramMetric;

/// A monotonic counter.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub const fn new() -> Self {
        Self(AtomicU64::new(0))
    }

    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// One series of a histogram metric that has this many labels.
#[derive(Debug)]
pub struct Histogram<const LABELS: usize = 0> {
    pub(super) metric: HistogramMetric<LABELS>,
    inner: OnceLock<Option<prometheus::Histogram>>,
}

impl<const LABELS: usize> Histogram<LABELS> {
    pub const fn new(metric: HistogramMetric<LABELS>) -> Self {
        Self {
            metric,
            inner: OnceLock::new(),
        }
    }

    pub fn record_duration(&self, time: Duration) {
        self.observe(time.as_secs_f64());
    }

    /// Records a count.
    pub fn record(&self, value: u64) {
        self.observe(to_f64(value));
    }

    /// The sum and the number of all recorded values.
    pub fn totals(&self) -> (f64, u64) {
        let snapshot = self.snapshot();
        let values = snapshot.get_histogram();
        (values.get_sample_sum(), values.get_sample_count())
    }

    /// Each upper bound with its cumulative count; the last bound is infinite.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let snapshot = self.snapshot();
        let values = snapshot.get_histogram();
        values
            .get_bucket()
            .iter()
            .map(|bucket| (bucket.upper_bound(), bucket.cumulative_count()))
            .chain([(f64::INFINITY, values.get_sample_count())])
            .collect()
    }

    /// A consistent snapshot of the buckets, sum and count, without labels.
    pub(super) fn snapshot(&self) -> Metric {
        self.inner().map(|inner| inner.metric()).unwrap_or_default()
    }

    fn observe(&self, value: f64) {
        if let Some(inner) = self.inner() {
            inner.observe(value);
        }
    }

    /// `None` only if the declaration has an invalid name or invalid buckets.
    fn inner(&self) -> Option<&prometheus::Histogram> {
        let create = || {
            let HistogramMetric {
                description,
                buckets,
            } = self.metric;
            let options = HistogramOpts::new(description.name, description.help)
                .buckets(buckets.upper_bounds().to_vec());
            prometheus::Histogram::with_opts(options).ok()
        };
        self.inner.get_or_init(create).as_ref()
    }
}

/// Exact up to 2⁵³, as in Prometheus.
#[allow(clippy::cast_precision_loss)]
pub(crate) fn to_f64(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::metrics::catalog;

    fn sum(histogram: &Histogram) -> f64 {
        histogram.snapshot().get_histogram().get_sample_sum()
    }

    #[test]
    fn a_counter_starts_at_zero_and_adds_up() {
        let counter = Counter::new();
        assert_eq!(counter.get(), 0);
        counter.add(2);
        counter.add(3);
        assert_eq!(counter.get(), 5);
    }

    #[test]
    fn a_value_is_in_every_bucket_that_is_large_enough() {
        let histogram = Histogram::new(catalog::APPLY_ENTRIES);
        for value in [0, 1, 2, 3, 40_000] {
            histogram.record(value);
        }
        let buckets = histogram.buckets();
        assert_eq!(buckets[..3], [(1.0, 2), (2.0, 3), (4.0, 4)]);
        assert_eq!(
            (buckets[15], buckets[16]),
            ((32_768.0, 4), (f64::INFINITY, 5))
        );
        assert_eq!(sum(&histogram), 40_006.0);
    }

    #[test]
    fn times_are_reported_in_seconds() {
        let histogram = Histogram::new(catalog::APPLY_SECONDS);
        histogram.record_duration(Duration::from_micros(100));
        histogram.record_duration(Duration::from_secs(3));
        let buckets = histogram.buckets();
        assert_eq!(
            (buckets[0], buckets[13], buckets[14]),
            ((0.0001, 1), (2.5, 1), (5.0, 2))
        );
        assert_eq!(sum(&histogram), 3.0001);
    }
}
