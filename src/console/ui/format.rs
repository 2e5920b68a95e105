//! Human-readable formatting of numbers, sizes and times.

use chrono::DateTime;
use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_service::properties::units::rounded_duration;
pub(crate) use hearth_service::properties::units::rounded_size as size;
use maud::{Markup, html};

const TOOLTIP: &str = "%Y-%m-%d %H:%M:%S UTC";

/// `1048702` as `1,048,702`.
pub(crate) fn number(value: u64) -> String {
    let digits = value.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (at, digit) in digits.char_indices() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 node`, `3 nodes`.
pub(crate) fn count(value: usize, one: &str, many: &str) -> String {
    let unit = if value == 1 { one } else { many };
    format!("{} {unit}", number(value as u64))
}

pub(super) fn formatted(at: Timestamp, format: &str) -> String {
    let date = DateTime::from_timestamp_millis(at.0).unwrap_or_default();
    date.format(format).to_string()
}

/// A time, with the date unless it is today. It is sent in UTC, and `console.js` converts it to the
/// viewer's time zone.
pub(crate) fn time(at: Timestamp) -> Markup {
    let day = |at: Timestamp| at.0.div_euclid(DAY_MS);
    let format = match day(Timestamp::now()) - day(at) {
        0 => "%H:%M",
        -1..300 => "%-d %b, %H:%M",
        _ => "%-d %b %Y",
    };
    html! { time datetime=(at.to_stamp()) title=(formatted(at, TOOLTIP)) { (formatted(at, format)) } }
}

/// A time with its seconds, converted like [`time`].
pub(crate) fn exact_time(at: Timestamp) -> Markup {
    html! { time datetime=(at.to_stamp()) title=(formatted(at, TOOLTIP)) data-seconds { (formatted(at, "%-d %b, %H:%M:%S")) } }
}

/// The day of a deadline, converted like [`time`].
pub(crate) fn day(at: Timestamp) -> Markup {
    html! { time datetime=(at.to_stamp()) title=(formatted(at, TOOLTIP)) data-day { (formatted(at, "%-d %B %Y")) } }
}

/// How long ago, roughly: `4 min`.
pub(crate) fn ago(at: Timestamp) -> String {
    let now = Timestamp::now();
    match now.0 - at.0 {
        ..60_000 => "now".into(),
        _ => span(at, now),
    }
}

/// The time between two moments, roughly: `40 s`.
pub(crate) fn span(start: Timestamp, end: Timestamp) -> String {
    rounded_duration((end.0 - start.0).max(0).unsigned_abs() / 1000)
}

/// A message that was written for a terminal, with its backticks turned into code.
pub(crate) fn prose(text: &str) -> Markup {
    html! {
        @for (at, part) in text.split('`').enumerate() {
            @if at.is_multiple_of(2) { (part) } @else { code { (part) } }
        }
    }
}

/// Encodes a name as an HTML id, which cannot contain spaces.
pub(crate) fn id(kind: &str, name: &str) -> String {
    let name: String = form_urlencoded::byte_serialize(name.as_bytes()).collect();
    format!("{kind}-{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backticks_become_code_and_markup_stays_text() {
        assert_eq!(
            prose("<b> `a <i>`.").0,
            "&lt;b&gt; <code>a &lt;i&gt;</code>."
        );
    }

    #[test]
    fn numbers_and_sizes_are_easy_to_read() {
        let numbers = [0, 999, 1000, 1_048_702].map(number);
        assert_eq!(numbers, ["0", "999", "1,000", "1,048,702"]);
        let sizes = [12, 2048, 212 << 20, 3 << 29].map(size);
        assert_eq!(sizes, ["12 B", "2.0 KB", "212 MB", "1.5 GB"]);
        assert_eq!(count(1, "node", "nodes"), "1 node");
        assert_eq!(count(0, "node", "nodes"), "0 nodes");
    }
}
