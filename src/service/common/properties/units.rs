//! Converts sizes and durations between ordinary units and the unit that a property stores.

pub use hearth_base::clock::rounded_duration;

use super::topics::Unit;

/// A unit in bytes or milliseconds, with its singular, its plural and its other spellings.
struct Scale(i128, &'static str, &'static str, &'static [&'static str]);

const BYTE: Scale = Scale(1, "byte", "bytes", &["B"]);
const MILLISECOND: Scale = Scale(1, "millisecond", "milliseconds", &["ms"]);
const SECOND: Scale = Scale(1000, "second", "seconds", &["s", "sec"]);
const MINUTE: Scale = Scale(60_000, "minute", "minutes", &["min"]);
const HOUR: Scale = Scale(3_600_000, "hour", "hours", &["h"]);
const DAY: Scale = Scale(86_400_000, "day", "days", &["d"]);
const WEEK: Scale = Scale(7 * DAY.0, "week", "weeks", &["w"]);

/// A value is shown in the first unit that divides it, so weeks are only typed.
const DURATIONS: &[Scale] = &[DAY, HOUR, MINUTE, SECOND, MILLISECOND, WEEK];
const SIZES: &[Scale] = &[
    Scale(1 << 40, "TB", "TB", &["TiB"]),
    Scale(1 << 30, "GB", "GB", &["GiB"]),
    Scale(1 << 20, "MB", "MB", &["MiB"]),
    Scale(1 << 10, "KB", "KB", &["KiB"]),
    BYTE,
];

/// The stored unit, the units that can be typed, and an example.
fn scales(unit: Unit) -> (Scale, &'static [Scale], &'static str) {
    match unit {
        Unit::Bytes => (BYTE, SIZES, "500 KB or 2 GB"),
        Unit::Milliseconds => (MILLISECOND, DURATIONS, "30 seconds or 1 minute"),
        Unit::Seconds => (SECOND, DURATIONS, "30 minutes or 2 hours"),
        Unit::Minutes => (MINUTE, DURATIONS, "30 minutes or 2 hours"),
        Unit::Hours => (HOUR, DURATIONS, "12 hours or 2 days"),
        Unit::Days => (DAY, DURATIONS, "90 days or 2 weeks"),
    }
}

/// Tells a user what to type.
pub fn hint(unit: Unit) -> String {
    let (Scale(_, _, plural, _), _, example) = scales(unit);
    format!("Type a value such as {example}; a plain number means {plural}.")
}

/// `50 MB` for 52428800 bytes. Zero and negative numbers have special meanings, and get no unit.
pub fn format(unit: Unit, amount: i128) -> String {
    let (stored, all, _) = scales(unit);
    let total = amount.checked_mul(stored.0).filter(|total| *total > 0);
    let text = total.and_then(|total| {
        let Scale(factor, one, many, _) = all.iter().find(|scale| total % scale.0 == 0)?;
        let number = total / factor;
        Some(format!("{number} {}", if number == 1 { one } else { many }))
    });
    text.unwrap_or_else(|| amount.to_string())
}

/// In the unit that gives the shortest number: `212 MB`.
pub fn rounded_size(bytes: u64) -> String {
    let units = [
        (1 << 40, "TB"),
        (1 << 30, "GB"),
        (1 << 20, "MB"),
        (1 << 10, "KB"),
    ];
    let fitting = units.into_iter().find(|(unit, _)| bytes >= *unit);
    fitting.map_or_else(
        || format!("{bytes} B"),
        |(unit, name)| {
            let tenths = bytes.saturating_mul(10) / unit;
            match tenths {
                0..100 => format!("{}.{} {name}", tenths / 10, tenths % 10),
                _ => format!("{} {name}", tenths / 10),
            }
        },
    )
}

/// The amount in the stored unit, which is also that of a plain number. Nothing is rounded.
///
/// # Errors
/// What is wrong with the text, as the rest of a sentence that begins with it.
pub fn parse(unit: Unit, text: &str) -> Result<i128, String> {
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    let (stored, all, example) = scales(unit);
    let unreadable = || format!("is not a number with a known unit, such as {example}");
    let name = text.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | ','));
    let (number, name) = (
        &text[..text.len() - name.len()],
        name.trim().to_ascii_lowercase(),
    );
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if number.contains(',') || (fraction.len() == 3 && !matches!(whole, "" | "0")) {
        return Err(
            "is ambiguous; use no thousands separator, and a point with at most two decimals"
                .into(),
        );
    }
    let found = all.iter().find(|Scale(_, one, many, others)| {
        [one, many]
            .into_iter()
            .chain(others.iter())
            .any(|known| known.eq_ignore_ascii_case(&name))
    });
    let factor = match (found, name.as_str()) {
        (Some(scale), _) => scale.0,
        (None, "") => stored.0,
        (None, _) if unit == Unit::Bytes => return Err(unreadable()),
        (None, "m") => return Err("is ambiguous; write minutes, or give months in days".into()),
        (None, "month" | "months" | "y" | "year" | "years") => {
            return Err(
                "is ambiguous, because months and years vary in length; give it in days".into(),
            );
        }
        (None, _) => return Err(unreadable()),
    };
    let digits: u64 = format!("{whole}{fraction}")
        .parse()
        .map_err(|_| unreadable())?;
    let divisor = fraction
        .bytes()
        .try_fold(stored.0, |divisor, _| divisor.checked_mul(10));
    let total = i128::from(digits) * factor;
    match divisor {
        Some(divisor) if total % divisor == 0 => Ok(total / divisor),
        _ => Err(format!("is not a whole number of {}", stored.2)),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn what_is_shown_is_read_back_exactly(number in -1..100_000_i128, shift in 0..40_u32) {
            for unit in [Unit::Bytes, Unit::Milliseconds, Unit::Seconds, Unit::Minutes, Unit::Hours, Unit::Days] {
                let amount = number << shift;
                prop_assert_eq!(parse(unit, &format(unit, amount)), Ok(amount));
            }
        }
    }
}
