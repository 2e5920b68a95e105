//! Settings as administrators read and type them: amounts with units, and groups by name instead of by JID.

use hearth_base::groupjid;
use hearth_service::properties::property::Control;
use hearth_service::properties::topics::{self, Setting, Unit};
use hearth_service::properties::units;
use hearth_state::properties::JID_LISTS;

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::pages::groups::by_name;

const GROUP_PREFIX: &str = "group:";

fn with_unit(key: &str) -> Option<(&'static Setting, Unit)> {
    let (_, setting) = topics::find(key)?;
    Some((setting, setting.unit?))
}

/// Whether a property lists users and groups. It has one per line, since a group's name can contain a comma.
pub(super) fn is_jid_list(key: &str) -> bool {
    JID_LISTS.contains(&key)
}

/// How to type a value, if that differs from how it is stored.
pub(super) fn hint(key: &str) -> Option<String> {
    match is_jid_list(key) {
        true => {
            Some("One per line: a user's JID, or a group by its name, as in group:Sales.".into())
        }
        false => with_unit(key).map(|(_, unit)| units::hint(unit)),
    }
}

pub(super) fn shown(key: &str, stored: &str) -> String {
    if is_jid_list(key) {
        return Vec::from_iter(entries(stored).map(shown_entry)).join("\n");
    }
    match (with_unit(key), stored.parse::<i128>()) {
        (Some((_, unit)), Ok(amount)) => units::format(unit, amount),
        _ => stored.to_owned(),
    }
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}

fn shown_entry(entry: &str) -> String {
    let fits_a_line = |name: &String| name.trim() == name.as_str() && !name.contains(['\n', '\r']);
    match by_name::of_jid(entry).filter(fits_a_line) {
        Some(name) => format!("{GROUP_PREFIX}{name}"),
        None => entry.to_owned(),
    }
}

/// The inverse of [`shown`]. A value can also be typed as it is stored.
///
/// # Errors
/// An amount is ambiguous, inexact or out of range, or a group does not exist.
pub(super) fn stored(call: &Call, key: &str, typed: &str) -> Result<String> {
    match with_unit(key) {
        Some((setting, unit)) if !typed.trim().is_empty() => {
            stored_amount(setting, unit, typed.trim())
        }
        _ if is_jid_list(key) => stored_list(call, key, typed),
        _ => Ok(typed.to_owned()),
    }
}

fn stored_amount(setting: &Setting, unit: Unit, typed: &str) -> Result<String> {
    let fault = match (units::parse(unit, typed), setting.property.control()) {
        (Ok(amount), Control::Number { min, .. }) if amount < min => {
            format!("is below the minimum of {}", units::format(unit, min))
        }
        (Ok(amount), Control::Number { max, .. }) if amount > max => {
            format!("is above the maximum of {}", units::format(unit, max))
        }
        (Ok(amount), _) => return Ok(amount.to_string()),
        (Err(fault), _) => fault,
    };
    Err(PageError::invalid(format!(
        "Nothing was changed: in “{}”, “{typed}” {fault}.",
        setting.label
    )))
}

fn stored_list(call: &Call, key: &str, typed: &str) -> Result<String> {
    let old = call.state.properties.value(key).unwrap_or_default();
    // A missing group that the API stored does not block other changes.
    let listed: Vec<String> = entries(old).filter_map(by_name::of_jid).collect();
    let mut list = Vec::new();
    for line in typed.lines().map(str::trim) {
        let name = match line.strip_prefix(GROUP_PREFIX) {
            Some(name) if listed.iter().any(|old| old == name) => name.to_owned(),
            Some(name) => call.existing_group(name)?,
            None => {
                list.extend(entries(line).map(str::to_owned));
                continue;
            }
        };
        list.push(groupjid::encode(&name, call.service().domain()).to_string());
    }
    Ok(list.join(","))
}
