//! Formats JSON values of the API as table cells.

use chrono::{DateTime, SecondsFormat};
use hearth_base::single_line::escaped;
use hearth_service::properties::units::{rounded_duration, rounded_size};
use serde_json::Value;

use crate::cli::property_units;

/// The names of the `subscriptionType` values, indexed by number.
pub(crate) const SUBSCRIPTIONS: [&str; 4] = ["none", "to", "from", "both"];

/// Formats a value. Its field name, `key`, distinguishes timestamps from other numbers.
pub(crate) fn text(key: &str, value: &Value) -> String {
    if let Some(symbolic) = value.as_i64().and_then(|number| symbolic(key, number)) {
        return symbolic;
    }
    match value {
        Value::Null => String::new(),
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "no".to_owned(),
        Value::String(text) => sanitize(text),
        Value::Array(items) => {
            let items = items.iter().map(|item| text("", item));
            items.collect::<Vec<_>>().join(", ")
        }
        Value::Object(fields) => match (fields.get("key"), fields.get("value")) {
            (Some(key), Some(value)) => format!("{}={}", text("", key), text("", value)),
            _ => sanitize(&value.to_string()),
        },
        Value::Number(number) => number.to_string(),
    }
}

/// A field of `item` in an ordinary unit, if it is a size or a duration.
pub(super) fn with_unit(item: &Value, key: &str) -> Option<String> {
    let counts_bytes = || {
        item["unit"]
            .as_str()
            .is_some_and(|unit| unit.starts_with("bytes"))
    };
    match key {
        "value" => property_units::explained(item["key"].as_str()?, item[key].as_str()?),
        "size" | "bytes" => item[key].as_u64().map(rounded_size),
        "used" | "limit" if counts_bytes() => item[key].as_u64().map(rounded_size),
        _ if key.ends_with("Seconds") => item[key].as_u64().map(rounded_duration),
        _ => None,
    }
}

/// Formats a number that is a timestamp (in UTC) or an enum value.
fn symbolic(key: &str, number: i64) -> Option<String> {
    let at = match key {
        "subscriptionType" => {
            let word = SUBSCRIPTIONS.get(usize::try_from(number).ok()?)?;
            return Some((*word).to_owned());
        }
        "timestamp" => DateTime::from_timestamp(number, 0),
        _ if key.ends_with("Date") || key == "joinedTime" => {
            DateTime::from_timestamp_millis(number)
        }
        _ => None,
    };
    at.map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// Escapes control and bidirectional formatting characters, because names are chosen by users.
pub(crate) fn sanitize(text: &str) -> String {
    escaped(text.to_owned(), |c| {
        c.is_control()
            || matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_sizes_and_durations_get_a_unit() {
        for (item, key, shown) in [
            (json!({"size": 1536}), "size", Some("1.5 KB")),
            (
                json!({"behindSeconds": 250}),
                "behindSeconds",
                Some("4 min"),
            ),
            (
                json!({"used": 2048, "unit": "bytes"}),
                "used",
                Some("2.0 KB"),
            ),
            (json!({"used": 2048, "unit": "rooms"}), "used", None),
            (json!({"limit": -1, "unit": "bytes"}), "limit", None),
        ] {
            assert_eq!(with_unit(&item, key).as_deref(), shown, "{item}");
        }
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(
            text("name", &json!("a\u{1b}[2J\tb\n")),
            "a\\u{1b}[2J\\tb\\n"
        );
        assert_eq!(text("name", &json!("x\u{202e}y")), "x\\u{202e}y");
    }

    #[test]
    fn times_are_in_utc_and_lists_on_one_line() {
        let ms = json!(1_700_000_000_123_i64);
        assert_eq!(text("creationDate", &ms), "2023-11-14T22:13:20Z");
        assert_eq!(
            text("timestamp", &json!(1_700_000_000)),
            "2023-11-14T22:13:20Z"
        );
        assert_eq!(text("priority", &json!(5)), "5");
        let properties = json!([{"key": "shift", "value": "night"}, {"key": "a", "value": ""}]);
        assert_eq!(text("properties", &properties), "shift=night, a=");
    }
}
