//! Parses an ISO 8601 day or timestamp, wherever a caller may give either.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};

use crate::clock::{DAY_MS, Timestamp};

/// The first and the last millisecond of a day. For a timestamp, they are the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    pub first: Timestamp,
    pub last: Timestamp,
}

/// Parses a day such as `2027-03-01`, or a timestamp such as `2027-03-01T09:30:00+01:00`, whose
/// seconds and zone are optional. The default zone is UTC.
pub fn day_or_timestamp(text: &str) -> Option<Interval> {
    // chrono would take 01-03-26 for a day in the year 1.
    let (year, _) = text.trim_start_matches(['+', '-']).split_once('-')?;
    if year.trim().len() < 4 {
        return None;
    }

    let (first, length) = match text.parse::<NaiveDate>() {
        Ok(day) => (millis(day.and_time(NaiveTime::MIN)), DAY_MS),
        Err(_) => (millis(in_utc(text)?), 1),
    };
    Some(Interval {
        first: Timestamp(first),
        last: Timestamp(first + length - 1),
    })
}

fn in_utc(timestamp: &str) -> Option<NaiveDateTime> {
    // RFC 3339 also allows a space or a lower-case letter for the T.
    if let Ok(time) = DateTime::parse_from_rfc3339(timestamp) {
        return Some(time.naive_utc());
    }

    let parse = |format| match DateTime::parse_from_str(timestamp, &format!("{format}%#z")) {
        Ok(time) => Some(time.naive_utc()),
        Err(_) => NaiveDateTime::parse_from_str(timestamp, format).ok(),
    };
    parse("%Y-%m-%dT%H:%M:%S%.f").or_else(|| parse("%Y-%m-%dT%H:%M"))
}

fn millis(time: NaiveDateTime) -> i64 {
    time.and_utc().timestamp_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bounds(text: &str) -> Option<(i64, i64)> {
        day_or_timestamp(text).map(|interval| (interval.first.0, interval.last.0))
    }

    #[test]
    fn a_day_lasts_until_midnight_and_a_timestamp_has_many_spellings() {
        assert_eq!(bounds("1970-01-02"), Some((DAY_MS, 2 * DAY_MS - 1)));
        for text in [
            "1970-01-01T00:01:00Z",
            "1970-01-01 00:01:00z",
            "1970-01-01T01:01:00.000+0100",
            "1970-01-01T01:01+01",
            "1970-01-01T00:01:00",
            "1970-01-01T00:01",
        ] {
            assert_eq!(bounds(text), Some((60_000, 60_000)), "{text}");
        }
    }

    #[test]
    fn an_ambiguous_or_impossible_date_is_refused() {
        for text in ["01-03-26", "26-03-01T09:00", "2026-02-30", "2026", "-", ""] {
            assert_eq!(bounds(text), None, "{text}");
        }
    }
}
