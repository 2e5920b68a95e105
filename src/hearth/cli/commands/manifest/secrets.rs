//! The secrets of a manifest: room passwords and secret properties. Their placeholder is `{env: NAME}`.

use hearth_service::Invalid;
use hearth_service::manifest::{Kind, PLACEHOLDER, secret_digest};
use hearth_service::properties::registry::REGISTRY;
use serde_json::{Value, json};

/// The placeholder of an item. Its variable depends on nothing else, not even on the cluster's domain.
pub(super) fn placeholder(kind: Kind, name: &str, domain: &str) -> Value {
    let name = match kind {
        Kind::Rooms => name
            .strip_suffix(domain)
            .and_then(|rest| rest.strip_suffix('.'))
            .filter(|_| name.contains('@'))
            .unwrap_or(name),
        _ => name,
    };
    let mut variable = words(&format!("HEARTH_{}_{name}", kind.noun()));

    // Other names could have the same words. A plain name never gives two underscores in a row.
    if !is_plain(kind, name) {
        variable += "__";
        variable.extend(secret_digest(name, "").to_uppercase().chars().take(12));
    }
    json!({ PLACEHOLDER: variable })
}

fn words(text: &str) -> String {
    let replaced = text.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    replaced.to_ascii_uppercase()
}

/// Whether the name is the usual one among those with the same words: lower case, with the separator of its kind.
fn is_plain(kind: Kind, name: &str) -> bool {
    let is_word = |word: &str| {
        !word.is_empty()
            && word
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit())
    };

    match kind {
        Kind::Properties => match REGISTRY.keys().find(|known| words(known) == words(name)) {
            Some(known) => *known == name,
            None => name.split('.').all(is_word),
        },
        _ => name.split('-').all(is_word),
    }
}

/// Replaces a placeholder with the value of its variable, if that is set. The node decides what an unset one means.
pub(super) fn fill(secret: &mut Value, field: &str) -> Result<(), Invalid> {
    let text = match (&*secret, variable_of(secret)) {
        (Value::String(text), _) if text.trim().starts_with("${") && text.trim().ends_with('}') => {
            return Err(Invalid::field(
                [field],
                "looks like a variable, which is not expanded; write {env: NAME}",
            ));
        }
        (Value::String(text), _) => Some(text.clone()),
        // CI systems pass a missing secret as an empty variable.
        (_, Some(variable)) => std::env::var(variable)
            .ok()
            .filter(|text| !text.trim().is_empty()),
        _ => None,
    };

    if let Some(text) = text {
        *secret = without_line_ending(&text).into();
    }
    Ok(())
}

pub(super) fn variable_of(placeholder: &Value) -> Option<&str> {
    let members = placeholder
        .as_object()
        .filter(|members| members.len() == 1)?;
    members.get(PLACEHOLDER)?.as_str()
}

/// A secret that comes from a file usually ends with a newline. One of several lines, such as a PEM key, keeps it.
fn without_line_ending(text: &str) -> &str {
    let line = text.trim_end_matches(['\r', '\n']);
    if line.contains('\n') { text } else { line }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn variable(kind: Kind, name: &str, domain: &str) -> String {
        let placeholder = placeholder(kind, name, domain);
        variable_of(&placeholder).unwrap_or_default().to_owned()
    }

    #[test]
    fn usual_names_keep_the_variables_of_release_0_6() {
        for (kind, name, expected) in [
            (Kind::Rooms, "board", "HEARTH_ROOM_BOARD"),
            (Kind::Rooms, "team-a", "HEARTH_ROOM_TEAM_A"),
            (
                Kind::Properties,
                "lamp.secret",
                "HEARTH_PROPERTY_LAMP_SECRET",
            ),
            (
                Kind::Properties,
                "ldap.adminPassword",
                "HEARTH_PROPERTY_LDAP_ADMINPASSWORD",
            ),
        ] {
            assert_eq!(variable(kind, name, "example.org"), expected);
        }
    }

    #[test]
    fn different_items_have_different_variables_in_any_cluster() {
        let rooms = [
            "team-a",
            "team_a",
            "team.a",
            "team@a.example.org",
            "财务",
            "人事",
        ]
        .map(|name| variable(Kind::Rooms, name, "example.org"));
        let keys = ["ldap.adminPassword", "ldap.adminpassword"]
            .map(|key| variable(Kind::Properties, key, "example.org"));
        assert_eq!(
            BTreeSet::from_iter(rooms.iter().chain(&keys)).len(),
            rooms.len() + keys.len()
        );

        assert_eq!(
            variable(Kind::Rooms, "team@a.staging.example", "staging.example"),
            rooms[3]
        );
    }
}
