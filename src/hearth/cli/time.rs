//! Parses times and durations in arguments.

use chrono::DateTime;
use hearth_base::clock::{Timestamp, duration_seconds};
use hearth_base::iso_date::day_or_timestamp;

/// Parses a date, a timestamp, or a relative time such as `12h` into Unix seconds.
///
/// # Errors
/// The text is none of these.
pub(crate) fn seconds(text: &str) -> Result<i64, String> {
    seconds_at(Timestamp::now().seconds(), text).ok_or_else(|| {
        "expected a date (2026-12-17), a timestamp (2026-12-17T09:30:00Z) or an age (90m, 12h, 7d)".to_owned()
    })
}

/// Parses an RFC 3339 timestamp, with its milliseconds.
///
/// # Errors
/// The text is none.
pub(crate) fn timestamp(text: &str) -> Result<Timestamp, &'static str> {
    let time = DateTime::parse_from_rfc3339(text);
    let time = time.map_err(|_| "expected a timestamp with a time zone, such as 2027-03-01T09:30:00Z or 2027-03-01T10:30:00+01:00")?;
    Ok(Timestamp(time.timestamp_millis()))
}

/// Parses a duration such as `10m`, or a plain number, into seconds.
///
/// # Errors
/// The text is neither, or the number is out of range.
pub(crate) fn duration(text: &str) -> Result<u64, String> {
    let with_unit = || u64::try_from(duration_seconds(text)?).ok();
    let seconds = text.parse().ok().or_else(with_unit);
    seconds
        .ok_or_else(|| "expected a duration (90s, 10m, 12h, 7d) or a number of seconds".to_owned())
}

/// Parses a timestamp, a date or a duration from now into an RFC 3339 timestamp, and `never` into `None`.
///
/// # Errors
/// The text is none of these.
pub(crate) fn expiry(text: &str) -> Result<Option<String>, &'static str> {
    if text == "never" {
        return Ok(None);
    }
    if DateTime::parse_from_rfc3339(text).is_ok() {
        return Ok(Some(text.to_owned()));
    }
    let from_now = duration_seconds(text).map(|seconds| Timestamp::now().seconds() + seconds);
    let seconds = from_now.or_else(|| absolute(text));
    let expected = "expected a duration (12h, 90d), a date (2027-03-01), a timestamp (2027-03-01T09:30:00Z) or never";
    seconds.and_then(rfc3339).map(Some).ok_or(expected)
}

/// Turns an age such as `7d` into an RFC 3339 timestamp. Other text is left to the node, for which a date is a whole day.
pub(crate) fn resolve_age(text: String) -> String {
    let ago = |age| rfc3339(Timestamp::now().seconds() - age);
    duration_seconds(&text).and_then(ago).unwrap_or(text)
}

fn rfc3339(seconds: i64) -> Option<String> {
    DateTime::from_timestamp(seconds, 0).map(|at| at.to_rfc3339())
}

fn seconds_at(now: i64, text: &str) -> Option<i64> {
    absolute(text).or_else(|| now.checked_sub(duration_seconds(text)?))
}

fn absolute(text: &str) -> Option<i64> {
    Some(day_or_timestamp(text)?.first.seconds())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit_or_is_in_seconds() {
        assert_eq!(["600", "10m"].map(duration), [Ok(600), Ok(600)]);
        for bad in ["", "-1", "10x", "1.5h"] {
            assert!(duration(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn an_expiry_can_be_a_date() {
        let (midnight, exact) = ("2030-03-01T00:00:00+00:00", "2030-03-01T09:00:00.5+01:00");
        assert_eq!(expiry("2030-03-01"), Ok(Some(midnight.into())));
        assert_eq!(expiry(exact), Ok(Some(exact.into())));
        assert_eq!(expiry("never"), Ok(None));
        for bad in ["1y", "90", "4000000000d", "30-03-01"] {
            assert!(expiry(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn dates_times_and_times_ago_are_read() {
        let read = |text| seconds_at(1_700_000_000, text);
        assert_eq!(read("2023-11-14T22:13:20Z"), Some(1_700_000_000));
        assert_eq!(read("2023-11-14T23:13:20+01:00"), Some(1_700_000_000));
        assert_eq!(read("2023-11-14T22:13"), Some(1_699_999_980));
        assert_eq!(read("2023-11-14"), Some(1_699_920_000));
        assert_eq!(read("2h"), Some(1_699_992_800));
        for bad in ["", "h", "-1h", "2 h", "yesterday", "é"] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}
