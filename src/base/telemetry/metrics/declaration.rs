//! The types of the declarations in [`super::catalog`].
//!
//! The number of labels is part of a metric's type, so code that writes too few or too many label
//! values does not compile.

/// What Prometheus and the manual say about a metric.
#[derive(Debug)]
pub struct Description {
    pub name: &'static str,
    pub kind: Kind,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        }
    }
}

/// A counter or a gauge.
#[derive(Clone, Copy, Debug)]
pub struct ScalarMetric<const LABELS: usize> {
    pub(super) description: &'static Description,
}

#[derive(Clone, Copy, Debug)]
pub struct HistogramMetric<const LABELS: usize> {
    pub(super) description: &'static Description,
    pub(super) buckets: Buckets,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Buckets {
    /// From 100 µs to 10 s, in seconds.
    Durations,
    /// From 1 to 32,768.
    Counts,
}

impl Buckets {
    pub(super) fn upper_bounds(self) -> &'static [f64] {
        match self {
            Self::Durations => &[
                0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5,
                1.0, 2.5, 5.0, 10.0,
            ],
            Self::Counts => &[
                1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1024.0, 2048.0, 4096.0,
                8192.0, 16_384.0, 32_768.0,
            ],
        }
    }
}

/// Declares a constant for each metric, and `ALL`.
macro_rules! metrics {
    ($(
        $(#[doc = $help:literal])+
        $constant:ident: $kind:ident $(($buckets:ident))? = $name:literal $([$($label:ident),+])?;
    )*) => {
        $(
            $(#[doc = $help])+
            pub const $constant: metrics!(
                @type $kind, { <[&str]>::len(&[$($(stringify!($label)),+)?]) }
            ) = metrics!(@value $kind $($buckets)?, &Description {
                name: $name,
                kind: Kind::$kind,
                labels: &[$($(stringify!($label)),+)?],
                // Each line of a doc comment starts with a space.
                help: concat!($($help),+).trim_ascii_start(),
            });
        )*

        pub const ALL: &[&Description] = &[$($constant.description),*];
    };
    (@type Histogram, $labels:block) => { HistogramMetric<$labels> };
    (@type $kind:ident, $labels:block) => { ScalarMetric<$labels> };
    (@value Histogram $buckets:ident, $description:expr) => {
        HistogramMetric { description: $description, buckets: Buckets::$buckets }
    };
    (@value $kind:ident, $description:expr) => { ScalarMetric { description: $description } };
}

pub(super) use metrics;
