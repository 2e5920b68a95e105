//! Dates: milliseconds since the epoch internally, `xs:dateTime` in XML, a number in JSON.

use chrono::{DateTime, Datelike, Timelike};
use hearth_base::iso_date::day_or_timestamp;

use super::json::Json;
use super::scalars::Expected;

/// A point in time, in milliseconds since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Date(pub i64);

const DATE: Expected = Expected("a date");

impl Date {
    /// As `xs:dateTime` in UTC, such as `2023-11-14T22:13:20.123Z`. Whole seconds have no fraction.
    /// `None` outside the years 0 to 9999.
    pub(crate) fn to_xml(self) -> Option<String> {
        let date = DateTime::from_timestamp_millis(self.0)?;
        // Other years would need a sign or more digits than readers expect.
        let year = u32::try_from(date.year())
            .ok()
            .filter(|year| *year <= 9999)?;
        // Formatted by hand: long listings have many dates, and chrono takes ten times as long.
        let mut text = String::with_capacity("2023-11-14T22:13:20.123Z".len());
        let mut put = |number: u32, digits: u32, end: char| {
            let digits = (0..digits)
                .rev()
                .map(|power| number / 10_u32.pow(power) % 10);
            text.extend(digits.filter_map(|digit| char::from_digit(digit, 10)));
            text.push(end);
        };
        put(year, 4, '-');
        put(date.month(), 2, '-');
        put(date.day(), 2, 'T');
        put(date.hour(), 2, ':');
        put(date.minute(), 2, ':');
        match date.timestamp_subsec_millis() {
            0 => put(date.second(), 2, 'Z'),
            millis => {
                put(date.second(), 2, '.');
                put(millis, 3, 'Z');
            }
        }
        Some(text)
    }

    /// Reads `xs:dateTime` or `xs:date`; without a zone it is UTC.
    ///
    /// COMPAT(openfire): an unparsable date counts as absent.
    pub fn from_xml(text: &str) -> Option<Self> {
        iso(text.trim())
    }

    /// Reads milliseconds as a number or text, ISO 8601, or an RFC 1123 date. Null, `false`
    /// and the empty text are absent.
    pub fn from_json(value: &Json) -> Result<Option<Self>, Expected> {
        match value {
            Json::Null | Json::Bool(false) => Ok(None),
            Json::Number(text) => text.parse().map(|ms| Some(Self(ms))).map_err(|_| DATE),
            Json::String(text) => match text.trim() {
                "" => Ok(None),
                text => parse_any_format(text).map(Some).ok_or(DATE),
            },
            Json::Bool(true) | Json::List(_) | Json::Object(_) => Err(DATE),
        }
    }
}

fn parse_any_format(text: &str) -> Option<Date> {
    let millis = || text.parse().ok().map(Date);
    let rfc1123 = || {
        let date = DateTime::parse_from_rfc2822(text).ok()?;
        Some(Date(date.timestamp_millis()))
    };
    millis().or_else(|| iso(text)).or_else(rfc1123)
}

fn iso(text: &str) -> Option<Date> {
    Some(Date(day_or_timestamp(text)?.first.millis()))
}
