//! Timestamps, and the only code that reads the wall clock.
//!
//! Cluster time is the median of the nodes' clocks. A node whose clock is skewed uses cluster time
//! instead of its own. Otherwise logins and API keys would expire early on that node, and messages
//! would get wrong timestamps.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use chrono::{DateTime, SecondsFormat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// 24 hours. Days are counted in UTC, which has no daylight saving time.
pub const DAY: Duration = Duration::from_secs(24 * 3600);
/// [`DAY`] in milliseconds, the unit of a [`Timestamp`].
pub const DAY_MS: i64 = DAY.as_millis() as i64;

/// How far the local clock may differ from cluster time, in milliseconds.
const MAX_CLOCK_SKEW_MS: i64 = 2_000;

/// Cluster time at the origin of this process's monotonic clock, or [`UNSYNCED`]. A step of the
/// local clock does not change it.
static MONOTONIC_ORIGIN: AtomicI64 = AtomicI64::new(UNSYNCED);
const UNSYNCED: i64 = i64::MIN;

/// How far the local clock is ahead of cluster time, in milliseconds.
static OFFSET_MS: AtomicI64 = AtomicI64::new(0);

/// Milliseconds on a monotonic clock, counted from the first call.
pub fn monotonic() -> i64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    millis(START.elapsed() + skipped())
}

/// Moves the wall clock and [`monotonic`] of the whole process, for tests.
#[cfg(feature = "testing")]
pub mod testing {
    use super::{AtomicI64, Duration, Ordering, millis};

    static SKIPPED_MS: AtomicI64 = AtomicI64::new(0);

    pub fn advance(span: Duration) {
        SKIPPED_MS.fetch_add(millis(span), Ordering::Relaxed);
    }

    /// Returns to the real time. No node may be running.
    pub fn reset() {
        SKIPPED_MS.store(0, Ordering::Relaxed);
    }

    pub(super) fn skipped() -> Duration {
        Duration::from_millis(SKIPPED_MS.load(Ordering::Relaxed).unsigned_abs())
    }
}

#[cfg(feature = "testing")]
use testing::skipped;

#[cfg(not(feature = "testing"))]
const fn skipped() -> Duration {
    Duration::ZERO
}

fn millis(span: Duration) -> i64 {
    i64::try_from(span.as_millis()).unwrap_or(i64::MAX)
}

/// Parses a duration such as `90s`, `10m`, `2h` or `1d` into seconds. The result also fits in milliseconds.
pub fn duration_seconds(text: &str) -> Option<i64> {
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit = match unit {
        "s" => 1,
        "m" => 60,
        "h" => 3600,
        "d" => DAY_MS / 1000,
        _ => return None,
    };
    Some(i64::from(number.parse::<u32>().ok()?) * unit)
}

/// Records the current cluster time.
pub fn set_cluster_time(time: Timestamp) {
    let ahead = Timestamp::local_now().0.saturating_sub(time.0);
    let before = OFFSET_MS.swap(ahead, Ordering::Relaxed);
    MONOTONIC_ORIGIN.store(time.0.saturating_sub(monotonic()), Ordering::Relaxed);
    match (is_skewed(before), is_skewed(ahead)) {
        (false, true) => tracing::warn!(
            seconds = ahead / 1000,
            "the local clock differs from cluster time, which is used instead: correct the clock and enable NTP"
        ),
        (true, false) => tracing::info!("the local clock is back in sync with cluster time"),
        _ => {}
    }
}

/// Whether an offset from cluster time, in milliseconds, exceeds the tolerance.
pub fn is_skewed(ahead: i64) -> bool {
    ahead.saturating_abs() > MAX_CLOCK_SKEW_MS
}

/// How far the local clock is ahead of cluster time, in milliseconds.
pub fn ahead() -> i64 {
    OFFSET_MS.load(Ordering::Relaxed)
}

/// Milliseconds since 1970-01-01T00:00:00Z, negative before.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(transparent)]
pub struct Timestamp(pub i64);

impl Timestamp {
    /// The current cluster time.
    ///
    /// The replicated state must never call this. Commands carry their time, so that a replay has
    /// the same effect.
    pub fn now() -> Self {
        let own = Self::local_now();
        match MONOTONIC_ORIGIN.load(Ordering::Relaxed) {
            UNSYNCED => own,
            origin => own.unless_far_from(Self(origin.saturating_add(monotonic()))),
        }
    }

    /// Prefers the local clock, which is more precise, unless it is skewed.
    fn unless_far_from(self, agreed: Self) -> Self {
        match is_skewed(self.0.saturating_sub(agreed.0)) {
            true => agreed,
            false => self,
        }
    }

    /// Reads the local wall clock.
    #[allow(
        clippy::disallowed_methods,
        reason = "this is the one place that reads the wall clock"
    )]
    pub fn local_now() -> Self {
        match (SystemTime::now() + skipped()).duration_since(SystemTime::UNIX_EPOCH) {
            Ok(since) => Self(millis(since)),
            Err(before) => Self(-millis(before.duration())),
        }
    }

    pub fn millis(self) -> i64 {
        self.0
    }

    /// The time since the epoch. Zero before it.
    pub fn since_epoch(self) -> Duration {
        Duration::from_millis(u64::try_from(self.0).unwrap_or_default())
    }

    /// Adds a duration, saturating.
    pub fn later(self, span: Duration) -> Self {
        Self(self.0.saturating_add(millis(span)))
    }

    /// Subtracts a duration, saturating.
    pub fn earlier(self, span: Duration) -> Self {
        Self(self.0.saturating_sub(millis(span)))
    }

    /// Whole seconds since the epoch, rounded down.
    pub fn seconds(self) -> i64 {
        self.0.div_euclid(1000)
    }

    /// The format of XMPP (XEP-0082): `2023-11-14T22:13:20.000Z`, in UTC with milliseconds. A year
    /// that the format cannot express gives the epoch.
    pub fn to_stamp(self) -> String {
        let date = DateTime::from_timestamp_millis(self.0).unwrap_or_default();
        date.to_rfc3339_opts(SecondsFormat::Millis, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_are_in_utc_and_have_milliseconds() {
        for (millis, stamp) in [
            (1_700_000_000_123, "2023-11-14T22:13:20.123Z"),
            (1_700_000_000_000, "2023-11-14T22:13:20.000Z"),
            (-1, "1969-12-31T23:59:59.999Z"),
            (i64::MAX, "1970-01-01T00:00:00.000Z"),
        ] {
            assert_eq!(Timestamp(millis).to_stamp(), stamp);
        }
    }

    #[test]
    fn a_skewed_clock_is_ignored() {
        let (own, day) = (Timestamp(1_800_000_000_000), 24 * 3600 * 1000);
        for (agreed, time) in [
            (own.0 + 5, own.0),
            (own.0 - 1_999, own.0),
            (own.0 - 3 * day, own.0 - 3 * day),
            (own.0 + 3 * day, own.0 + 3 * day),
        ] {
            assert_eq!(own.unless_far_from(Timestamp(agreed)), Timestamp(time));
        }
    }

    #[test]
    fn durations_have_four_units() {
        let seconds = ["0s", "90s", "1m", "2h", "1d"].map(duration_seconds);
        assert_eq!(seconds, [0, 90, 60, 7200, 86_400].map(Some));
        for bad in ["", "1", "h", "1w", "1D", "-1h", "1.5h", "1é", "4294967296s"] {
            assert_eq!(duration_seconds(bad), None, "{bad}");
        }
    }

    #[test]
    fn seconds_are_rounded_down() {
        assert_eq!(Timestamp(-1).seconds(), -1);
        assert_eq!(Timestamp(1999).seconds(), 1);
    }

    #[test]
    fn now_is_after_this_was_written() {
        assert!(Timestamp::now() > Timestamp(1_750_000_000_000));
    }
}
