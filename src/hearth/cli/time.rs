//! Parses time arguments.

use chrono::{DateTime, NaiveDate, NaiveTime};
use hearth_base::clock::{Timestamp, unit_seconds};

/// Parses a date, an RFC 3339 timestamp, or a relative time such as `12h` into Unix seconds.
///
/// # Errors
/// The text is none of these.
pub(crate) fn seconds(text: &str) -> Result<i64, String> {
    seconds_at(Timestamp::now().seconds(), text).ok_or_else(|| {
        "expected a date (2026-12-17), a timestamp (2026-12-17T09:30:00Z) or an age (90m, 12h, 7d)".to_owned()
    })
}

fn seconds_at(now: i64, text: &str) -> Option<i64> {
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Some(at.timestamp());
    }
    if let Ok(day) = text.parse::<NaiveDate>() {
        return Some(day.and_time(NaiveTime::MIN).and_utc().timestamp());
    }
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit = unit_seconds(unit)?;
    let ago = number.parse::<u32>().ok()?;
    now.checked_sub(i64::from(ago).checked_mul(unit)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_times_and_times_ago_are_read() {
        let read = |text| seconds_at(1_700_000_000, text);
        assert_eq!(read("2023-11-14T22:13:20Z"), Some(1_700_000_000));
        assert_eq!(read("2023-11-14T23:13:20+01:00"), Some(1_700_000_000));
        assert_eq!(read("2023-11-14"), Some(1_699_920_000));
        assert_eq!(read("2h"), Some(1_699_992_800));
        for bad in ["", "h", "-1h", "2 h", "yesterday", "é"] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}
