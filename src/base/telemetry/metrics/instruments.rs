//! Counters and histograms that need no lock and no allocation, so that every request can use them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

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

/// How many buckets a histogram has.
const BUCKETS: usize = 16;

/// Bucket bounds for durations, in microseconds.
const DURATION_BOUNDS: [u64; BUCKETS] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 5_000_000, 10_000_000,
];

/// Bucket bounds for counts.
const COUNT_BOUNDS: [u64; BUCKETS] = [
    1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16_384, 32_768,
];

/// A histogram with fixed buckets.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [u64; BUCKETS],
    /// How many recorded units make one reported unit.
    units: f64,
    /// The number of values in each bucket. The last bucket has no upper bound.
    counts: [Counter; BUCKETS + 1],
    sum: Counter,
}

impl Histogram {
    /// For durations from 100 µs to 10 s.
    pub const fn for_durations() -> Self {
        Self::new(&DURATION_BOUNDS, 1_000_000.0)
    }

    /// For counts from 1 to 32,768.
    pub const fn for_counts() -> Self {
        Self::new(&COUNT_BOUNDS, 1.0)
    }

    const fn new(bounds: &'static [u64; BUCKETS], units: f64) -> Self {
        Self {
            bounds,
            units,
            counts: [const { Counter::new() }; BUCKETS + 1],
            sum: Counter::new(),
        }
    }

    pub fn record_duration(&self, time: Duration) {
        self.record(u64::try_from(time.as_micros()).unwrap_or(u64::MAX));
    }

    /// Records a number, or a time in microseconds.
    pub fn record(&self, value: u64) {
        let at = self.bounds.partition_point(|bound| *bound < value);
        self.counts[at].add(1);
        self.sum.add(value);
    }

    /// Each upper bound with its cumulative count; the last bound is infinite. The counts never
    /// decrease from one bucket to the next, even while values are being recorded.
    pub fn buckets(&self) -> Vec<(f64, u64)> {
        let bounds = self
            .bounds
            .iter()
            .map(|bound| to_f64(*bound) / self.units)
            .chain([f64::INFINITY]);
        let up_to = self.counts.iter().scan(0, |sum, count| {
            *sum += count.get();
            Some(*sum)
        });
        bounds.zip(up_to).collect()
    }

    pub fn sum(&self) -> f64 {
        to_f64(self.sum.get()) / self.units
    }
}

/// Exact up to 2⁵³, as in Prometheus.
#[allow(clippy::cast_precision_loss)]
pub fn to_f64(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_in_every_bucket_that_is_large_enough() {
        let histogram = Histogram::for_counts();
        for value in [0, 1, 2, 3, 40_000] {
            histogram.record(value);
        }
        let buckets = histogram.buckets();
        assert_eq!(buckets[..3], [(1.0, 2), (2.0, 3), (4.0, 4)]);
        assert_eq!(
            (buckets[15], buckets[16]),
            ((32_768.0, 4), (f64::INFINITY, 5))
        );
        assert_eq!(histogram.sum(), 40_006.0);
    }

    #[test]
    fn times_are_reported_in_seconds() {
        let histogram = Histogram::for_durations();
        histogram.record_duration(Duration::from_micros(100));
        histogram.record_duration(Duration::from_secs(3));
        let buckets = histogram.buckets();
        assert_eq!(
            (buckets[0], buckets[13], buckets[14]),
            ((0.0001, 1), (2.5, 1), (5.0, 2))
        );
        assert_eq!(histogram.sum(), 3.0001);
    }
}
