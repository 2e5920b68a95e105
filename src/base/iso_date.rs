//! Parses ISO 8601 dates, for request bodies and filters.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};

/// Parses a date, or a date with a time in the format `time_format`, to Unix milliseconds. The
/// default zone is UTC.
pub fn parse_iso(text: &str, time_format: &str) -> Option<i64> {
    if let Ok(date) = DateTime::parse_from_str(text, &format!("%Y-%m-%dT{time_format}%#z")) {
        return Some(date.timestamp_millis());
    }
    let local = NaiveDateTime::parse_from_str(text, &format!("%Y-%m-%dT{time_format}")).ok();
    let midnight = || {
        let day = NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?;
        Some(day.and_time(NaiveTime::MIN))
    };
    Some(local.or_else(midnight)?.and_utc().timestamp_millis())
}
