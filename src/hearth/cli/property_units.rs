//! Values of system properties in ordinary units. Only the property catalog says which unit a key has.

use hearth_base::clock::duration_seconds;
use hearth_service::properties::topics::{self, Unit};
use hearth_service::properties::units;

fn unit_of(key: &str) -> Option<Unit> {
    topics::find(key)?.1.unit
}

/// Converts a value such as `10m` or `50MB` to the unit of the property. Other values stay as they are.
///
/// # Errors
/// The unit does not suit the property, or the value would have to be rounded.
pub(crate) fn stored(key: &str, typed: String) -> Result<String, String> {
    let has_unit =
        typed.starts_with(|c: char| c.is_ascii_digit()) && typed.ends_with(char::is_alphabetic);
    let Some(unit) = unit_of(key).filter(|_| has_unit) else {
        return Ok(typed);
    };
    // `m` means minutes, as in options, except where somebody may be thinking of months.
    let amount = match duration_seconds(&typed).filter(|_| unit != Unit::Days) {
        Some(seconds) => units::parse(unit, &format!("{seconds}s")),
        None => units::parse(unit, &typed),
    };
    match amount {
        Ok(amount) => Ok(amount.to_string()),
        Err(fault) => Err(format!("cannot set {key}: {typed:?} {fault}")),
    }
}

/// `600000 (10 minutes)`, if the value is a size or a duration.
pub(crate) fn explained(key: &str, stored: &str) -> Option<String> {
    let amount = stored.parse().ok().filter(|amount| *amount > 0)?;
    Some(format!(
        "{stored} ({})",
        units::format(unit_of(key)?, amount)
    ))
}

#[cfg(test)]
mod tests {
    use hearth_service::properties::{CLIENT_IDLE, UPLOAD_DAYS, UPLOAD_MAX_FILE};

    use super::*;

    #[test]
    fn values_are_converted_exactly_and_only_for_known_keys() {
        for (key, typed, expected) in [
            (CLIENT_IDLE.key, "10m", Some("600000")),
            (CLIENT_IDLE.key, "10", Some("10")),
            (CLIENT_IDLE.key, "-1", Some("-1")),
            (CLIENT_IDLE.key, "50MB", None),
            (UPLOAD_MAX_FILE.key, "50MB", Some("52428800")),
            (UPLOAD_MAX_FILE.key, "50m", None),
            (UPLOAD_DAYS.key, "48h", Some("2")),
            (UPLOAD_DAYS.key, "36h", None),
            (UPLOAD_DAYS.key, "1440m", None),
            ("plugin.other.seconds", "10m", Some("10m")),
        ] {
            let value = stored(key, typed.to_owned()).ok();
            assert_eq!(value.as_deref(), expected, "{key} {typed}");
        }
    }
}
