//! Timestamps, and the only code that reads the wall clock.
//!
//! A node whose clock is skewed uses cluster time instead of its own. Otherwise logins and API keys
//! would expire early on that node, and messages would get wrong timestamps.

mod cluster;

use std::sync::LazyLock;
use std::time::{Duration, Instant, SystemTime};

use chrono::{DateTime, SecondsFormat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::cluster::{Basis, CLUSTER_CLOCK, ClusterClock, ClusterTime, LocalClocks, is_skewed};

/// 24 hours. Days are counted in UTC, which has no daylight saving time.
pub const DAY: Duration = Duration::from_secs(24 * 3600);
/// [`DAY`] in milliseconds, the unit of a [`Timestamp`].
pub const DAY_MS: i64 = DAY.as_millis() as i64;

/// Milliseconds on a monotonic clock, counted from the first call.
pub fn monotonic() -> i64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    millis(START.elapsed() + skipped())
}

/// Moves the wall clock and [`monotonic`] of the whole process, for tests.
#[cfg(feature = "testing")]
pub mod testing {
    use std::sync::atomic::{AtomicI64, Ordering};

    use super::{Duration, millis};

    static SKIPPED_MS: AtomicI64 = AtomicI64::new(0);
    static STEPPED_MS: AtomicI64 = AtomicI64::new(0);

    pub fn advance(span: Duration) {
        SKIPPED_MS.fetch_add(millis(span), Ordering::Relaxed);
    }

    /// Moves only the wall clock, in either direction.
    pub fn step(millis: i64) {
        STEPPED_MS.fetch_add(millis, Ordering::Relaxed);
    }

    /// Returns to the real time. No node may be running.
    pub fn reset() {
        SKIPPED_MS.store(0, Ordering::Relaxed);
        STEPPED_MS.store(0, Ordering::Relaxed);
    }

    pub(super) fn stepped_ms() -> i64 {
        STEPPED_MS.load(Ordering::Relaxed)
    }

    pub(super) fn skipped() -> Duration {
        Duration::from_millis(SKIPPED_MS.load(Ordering::Relaxed).unsigned_abs())
    }
}

#[cfg(feature = "testing")]
use testing::{skipped, stepped_ms};

#[cfg(not(feature = "testing"))]
const fn skipped() -> Duration {
    Duration::ZERO
}

#[cfg(not(feature = "testing"))]
const fn stepped_ms() -> i64 {
    0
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

/// A measured time, rounded down: `4 min`.
pub fn rounded_duration(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3600 => format!("{} min", seconds / 60),
        3600..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// How one clock differs from another, given in milliseconds: `3 h ahead of` or `25 days behind`.
pub fn describe_offset(ahead: i64) -> String {
    // A step of three hours is measured as a few milliseconds less.
    let seconds = ahead.unsigned_abs().saturating_add(500) / 1000;
    let side = if ahead > 0 { "ahead of" } else { "behind" };
    format!("{} {side}", rounded_duration(seconds))
}

/// How far the local clock is ahead of cluster time, in milliseconds. See [`ClusterClock::ahead`].
pub fn ahead() -> i64 {
    CLUSTER_CLOCK.ahead(LocalClocks::read())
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
        CLUSTER_CLOCK.now(LocalClocks::read())
    }

    /// Reads the local wall clock.
    #[allow(
        clippy::disallowed_methods,
        reason = "this is the one place that reads the wall clock"
    )]
    pub fn local_now() -> Self {
        let wall = match (SystemTime::now() + skipped()).duration_since(SystemTime::UNIX_EPOCH) {
            Ok(since) => millis(since),
            Err(before) => -millis(before.duration()),
        };
        Self(wall.saturating_add(stepped_ms()))
    }

    pub fn millis(self) -> i64 {
        self.0
    }

    /// Negative if `other` is later. Saturates.
    pub fn millis_since(self, other: Self) -> i64 {
        self.0.saturating_sub(other.0)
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
    fn an_offset_has_a_readable_unit() {
        assert_eq!(describe_offset(25 * DAY_MS - 3), "25 days ahead of");
        assert_eq!(describe_offset(-3_200), "3 s behind");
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
