//! Sizes and durations, which properties store as bytes and milliseconds, in readable units.

use hearth_service::properties::topics::{self, Unit};

use crate::ui::format::{number, size};

/// `50 MB` for `52428800`. `None` unless the property has a unit and the value is positive.
pub(super) fn readable(key: &str, value: &str) -> Option<String> {
    let (_, setting) = topics::find(key)?;
    let amount = value.trim().parse::<u64>().ok();
    let amount = amount.filter(|amount| *amount > 0)?;
    Some(match setting.unit? {
        Unit::Bytes => size(amount),
        Unit::Milliseconds => duration(amount),
    })
}

/// The value, followed by its readable form if it has one: `360000 (6 min)`.
pub(super) fn annotated(key: &str, value: &str) -> String {
    match readable(key, value) {
        Some(readable) => format!("{value} ({readable})"),
        None => value.to_owned(),
    }
}

fn duration(milliseconds: u64) -> String {
    let units = [(3_600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms")];
    let (mut rest, mut parts) = (milliseconds, Vec::new());
    for (unit, name) in units {
        if rest >= unit {
            parts.push(format!("{} {name}", number(rest / unit)));
            rest %= unit;
        }
    }
    parts.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_positive_sizes_and_durations_are_annotated() {
        for (key, value, expected) in [
            ("xmpp.upload.file.max", "52428800", "52428800 (50 MB)"),
            ("xmpp.client.idle", "90000", "90000 (1 min 30 s)"),
            ("xmpp.client.idle", "-1", "-1"),
            ("xmpp.upload.days", "365", "365"),
        ] {
            assert_eq!(annotated(key, value), expected);
        }
    }
}
