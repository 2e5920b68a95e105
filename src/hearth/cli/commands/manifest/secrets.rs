//! The secrets of a manifest: room passwords and secret properties. Their placeholder is `{env: NAME}`.

use std::collections::HashSet;

use hearth_service::Invalid;
use hearth_service::manifest::{Kind, ManifestItem, secret_digest};
use hearth_service::properties::is_secret_key;
use serde_json::{Value, json};

use super::kinds;
use crate::cli::failure::warn;

/// The only key of a placeholder.
const ENVIRONMENT: &str = "env";

/// The field of an item that can be a secret.
pub(super) fn field(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Rooms => Some("password"),
        Kind::Properties => Some("value"),
        _ => None,
    }
}

/// A placeholder for a variable that is not yet `taken`, such as `HEARTH_ROOM_BOARD`.
pub(super) fn placeholder(kind: Kind, name: &str, taken: &mut HashSet<String>) -> Value {
    let words = format!("HEARTH_{}_{name}", kinds::noun(kind));
    let base = words
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_")
        .to_ascii_uppercase();

    let mut variable = base.clone();
    let mut number = 1;
    while !taken.insert(variable.clone()) {
        number += 1;
        variable = format!("{base}_{number}");
    }
    json!({ ENVIRONMENT: variable })
}

/// Removes the secret from the declared `fields`, and returns it if it has to be written. Null removes it.
pub(super) fn take(
    kind: Kind,
    name: &str,
    fields: &mut Value,
    stored: Option<&ManifestItem>,
) -> Result<Option<Value>, Invalid> {
    let (Some(field), Some(fields)) = (field(kind), fields.as_object_mut()) else {
        return Ok(None);
    };
    let has_secret = stored.is_some_and(|stored| stored.has_secret);
    let is_masked = kind == Kind::Rooms || has_secret || is_secret_key(name);

    let is_secret = |value: &Value| match value {
        Value::Object(_) => true,
        _ if kind == Kind::Rooms || has_secret => true,
        _ => is_masked && value.as_str().is_some_and(|text| !text.is_empty()),
    };
    if !fields.get(field).is_some_and(is_secret) {
        return Ok(None);
    }

    let invalid = |problem: &str| Invalid::field([field], problem);
    let declared = fields.remove(field).unwrap_or_default();
    let secret = match (&declared, variable_of(&declared)) {
        (Value::Null, _) => return Ok(has_secret.then_some(Value::Null)),
        (Value::String(text), _) if kind != Kind::Rooms || !text.trim().is_empty() => text.clone(),
        (_, Some(variable)) => match value_of(variable) {
            Some(text) => text,
            None if has_secret => return Ok(None),
            None => {
                return Err(invalid(&format!(
                    "needs the environment variable {variable}"
                )));
            }
        },
        _ => return Err(invalid("must be a text, null, or {env: NAME}")),
    };

    if !is_masked {
        warn(&format!(
            "the property {name} is not a secret, so everybody who may read properties sees its value"
        ));
    }

    let is_stored = match stored {
        Some(ManifestItem {
            secret_digest: Some(digest),
            ..
        }) => *digest == secret_digest(name, &secret),
        Some(_) if has_secret => {
            let noun = kinds::noun(kind);
            warn(&format!(
                "the secret of the {noun} {name} cannot be compared with these credentials, so it counts as changed"
            ));
            false
        }
        Some(plain) => plain.settings[field] == *secret,
        None => false,
    };
    Ok((!is_stored).then(|| secret.into()))
}

fn variable_of(placeholder: &Value) -> Option<&str> {
    let members = placeholder
        .as_object()
        .filter(|members| members.len() == 1)?;
    members.get(ENVIRONMENT)?.as_str()
}

/// CI systems pass a missing secret as an empty variable.
fn value_of(variable: &str) -> Option<String> {
    std::env::var(variable)
        .ok()
        .filter(|text| !text.trim().is_empty())
}
