//! Counters and histograms of the `prometheus` crate, wrapped so that they can be statics.
//!
//! An instrument is allocated when it is first used. After that, recording takes no lock and no
//! allocation, so that every request can do it.

use std::sync::OnceLock;
use std::time::Duration;

use prometheus::core::Metric as _;
use prometheus::proto::Metric;
use prometheus::{HistogramOpts, IntCounter};

/// The library requires a name and a help text, but [`super::Page`] supplies the real ones.
/// Creating an instrument fails only if these or the bucket bounds are invalid.
const UNNAMED: &str = "unnamed";

/// A monotonic counter.
#[derive(Debug, Default)]
pub struct Counter(OnceLock<Option<IntCounter>>);

impl Counter {
    pub const fn new() -> Self {
        Self(OnceLock::new())
    }

    pub fn add(&self, amount: u64) {
        let create = || IntCounter::new(UNNAMED, UNNAMED).ok();
        if let Some(counter) = self.0.get_or_init(create) {
            counter.inc_by(amount);
        }
    }

    pub fn get(&self) -> u64 {
        self.0
            .get()
            .and_then(Option::as_ref)
            .map_or(0, IntCounter::get)
    }
}

/// Bucket bounds for durations, in seconds.
const DURATION_BOUNDS: &[f64] = &[
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0,
];

/// Bucket bounds for counts.
const COUNT_BOUNDS: &[f64] = &[
    1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1024.0, 2048.0, 4096.0, 8192.0,
    16_384.0, 32_768.0,
];

/// A histogram with fixed buckets.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [f64],
    inner: OnceLock<Option<prometheus::Histogram>>,
}

impl Histogram {
    /// For durations from 100 µs to 10 s.
    pub const fn for_durations() -> Self {
        Self::new(DURATION_BOUNDS)
    }

    /// For counts from 1 to 32,768.
    pub(crate) const fn for_counts() -> Self {
        Self::new(COUNT_BOUNDS)
    }

    const fn new(bounds: &'static [f64]) -> Self {
        Self {
            bounds,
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

    /// A consistent snapshot of the buckets, sum and count, without labels.
    pub(super) fn snapshot(&self) -> Metric {
        self.inner().map(|inner| inner.metric()).unwrap_or_default()
    }

    fn observe(&self, value: f64) {
        if let Some(inner) = self.inner() {
            inner.observe(value);
        }
    }

    fn inner(&self) -> Option<&prometheus::Histogram> {
        let create = || {
            let options = HistogramOpts::new(UNNAMED, UNNAMED).buckets(self.bounds.to_vec());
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

    /// Each upper bound with its cumulative count; the last bound is infinite.
    fn buckets(histogram: &Histogram) -> Vec<(f64, u64)> {
        let snapshot = histogram.snapshot();
        let values = snapshot.get_histogram();
        values
            .get_bucket()
            .iter()
            .map(|bucket| (bucket.upper_bound(), bucket.cumulative_count()))
            .chain([(f64::INFINITY, values.get_sample_count())])
            .collect()
    }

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
        let histogram = Histogram::for_counts();
        for value in [0, 1, 2, 3, 40_000] {
            histogram.record(value);
        }
        let buckets = buckets(&histogram);
        assert_eq!(buckets[..3], [(1.0, 2), (2.0, 3), (4.0, 4)]);
        assert_eq!(
            (buckets[15], buckets[16]),
            ((32_768.0, 4), (f64::INFINITY, 5))
        );
        assert_eq!(sum(&histogram), 40_006.0);
    }

    #[test]
    fn times_are_reported_in_seconds() {
        let histogram = Histogram::for_durations();
        histogram.record_duration(Duration::from_micros(100));
        histogram.record_duration(Duration::from_secs(3));
        let buckets = buckets(&histogram);
        assert_eq!(
            (buckets[0], buckets[13], buckets[14]),
            ((0.0001, 1), (2.5, 1), (5.0, 2))
        );
        assert_eq!(sum(&histogram), 3.0001);
    }
}
