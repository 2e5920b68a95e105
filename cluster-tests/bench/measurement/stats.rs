//! Summarises slices of load.

use std::time::Duration;

use crate::usage::Usage;

/// One slice: the latency of each request in microseconds, and how long it all took.
#[derive(Clone, Debug)]
pub struct Slice {
    /// One per request.
    pub latencies: Vec<u32>,
    /// From the first request to the last response.
    pub span: Duration,
    /// What the server used meanwhile.
    pub usage: Usage,
}

impl Slice {
    /// Requests per second.
    pub fn rate(&self) -> f64 {
        self.latencies.len() as f64 / self.span.as_secs_f64()
    }
}

/// The ratio of two contenders, from pairs of samples that were taken back to back.
#[derive(Clone, Copy, Debug)]
pub struct PairedRatio {
    /// The mean sample of each contender.
    pub means: [f64; 2],
    /// The standard error of the ratio.
    pub error: f64,
}

impl PairedRatio {
    /// Samples contenders 0 and 1 alternately. The order changes with each pair, which cancels drift.
    pub fn sample(pairs: usize, mut sample: impl FnMut(usize) -> f64) -> Self {
        let mut samples = vec![[0.0; 2]; pairs];
        for (number, pair) in samples.iter_mut().enumerate() {
            for side in [number % 2, 1 - number % 2] {
                pair[side] = sample(side);
            }
        }
        Self::of(&samples)
    }

    /// The ratio from independent pairs of samples. Its error reflects how the pairs' ratios vary,
    /// and takes at least two pairs.
    pub fn of(samples: &[[f64; 2]]) -> Self {
        let count = samples.len() as f64;
        let means = [0, 1].map(|side| samples.iter().map(|pair| pair[side]).sum::<f64>() / count);
        let residual = |pair: &[f64; 2]| (pair[0] - pair[1] * means[0] / means[1]).powi(2);
        let variance = samples.iter().map(residual).sum::<f64>() / (count - 1.0);
        Self {
            means,
            error: (variance / count).sqrt() / means[1],
        }
    }

    /// The first contender's mean over the second's.
    pub fn ratio(&self) -> f64 {
        self.means[0] / self.means[1]
    }
}

/// Several slices together.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Summary {
    /// Median over the slices of requests per second.
    pub rate: f64,
    /// Median latency in microseconds, over all requests.
    pub p50: u32,
    /// 99th percentile.
    pub p99: u32,
    /// The server's CPU time per request, in microseconds.
    pub cpu: f64,
    /// The server's voluntary context switches per request.
    pub sleeps: f64,
}

impl Summary {
    pub fn of(slices: &[Slice]) -> Self {
        let rates = slices.iter().map(Slice::rate).collect();
        let mut latencies: Vec<u32> = slices
            .iter()
            .flat_map(|slice| slice.latencies.iter().copied())
            .collect();
        latencies.sort_unstable();
        let at = |part: f64| {
            latencies
                .get((latencies.len() as f64 * part) as usize)
                .copied()
                .unwrap_or_default()
        };
        let used: Usage = slices.iter().map(|slice| slice.usage).sum();
        let each = |all: u64| all as f64 / latencies.len() as f64;
        Self {
            rate: median(rates),
            p50: at(0.5),
            p99: at(0.99),
            cpu: each(used.cpu),
            sleeps: each(used.sleeps),
        }
    }
}

pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paired_ratio_cancels_drift() {
        let mut speed = 100.0;
        let paired = PairedRatio::sample(20, |side| {
            speed += 10.0;
            speed * [0.9, 1.0][side]
        });
        assert!((paired.ratio() - 0.9).abs() < 1e-9, "{paired:?}");
        assert!(paired.error > 0.0 && paired.error < 0.01, "{paired:?}");
    }

    #[test]
    fn the_error_is_that_of_the_ratios_of_the_pairs() {
        assert!(PairedRatio::of(&[[90.0, 100.0], [180.0, 200.0]]).error < 1e-9);
        let paired = PairedRatio::of(&[[90.0, 100.0], [110.0, 100.0]]);
        assert!((paired.error - 0.1).abs() < 1e-9, "{paired:?}");
    }

    #[test]
    fn a_summary_uses_medians() {
        let usage = Usage {
            cpu: 1000,
            sleeps: 50,
        };
        let slice = |n: u32, seconds| Slice {
            latencies: (1..=n).collect(),
            span: Duration::from_secs(seconds),
            usage,
        };
        let summary = Summary::of(&[slice(100, 1), slice(100, 2), slice(100, 100)]);
        assert_eq!(
            summary,
            Summary {
                rate: 50.0,
                p50: 51,
                p99: 100,
                cpu: 10.0,
                sleeps: 0.5
            }
        );
    }
}
