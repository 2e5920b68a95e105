//! Reads property values: the effective value, and the form shown to API clients, with secrets
//! masked.

use std::borrow::Cow;

use hearth_base::jid::BareJid;
use hearth_base::userref::{Reference, reference};
use hearth_state::State;
use hearth_state::properties::{SHARED_SECRET, is_secret};

use super::Values;
use super::property::{Kind, Property};
use super::registry::{self, REGISTRY};
use super::types::List;

/// What is shown instead of a secret.
pub(crate) const MASK: &str = "***";

/// The value that is in effect: the stored one if it is valid, else the default.
fn effective_value(state: &State, key: &str) -> Option<String> {
    let stored = state.properties.value(key);
    match registry::find(key) {
        Some(registered) => registered.effective(stored),
        None => stored.map(str::to_owned),
    }
}

/// Whether a list of JIDs contains a user, or a group of the user.
pub(crate) fn list_contains_user(state: &State, list: &Property<List>, user: &BareJid) -> bool {
    let entries = list.get(state).iter();
    let mut references = entries.filter_map(|entry| reference(entry).ok());
    references.any(|entry| match entry {
        Reference::Jid(jid) => jid == *user,
        Reference::Group(name) => {
            let group = state.groups.get(&name);
            group.is_some_and(|group| group.role(user).is_some())
        }
        Reference::GroupOrName(_) => false,
    })
}

/// Whether the property is stored, or known without being stored.
pub fn exists(state: &State, key: &str) -> bool {
    state.properties.get(key).is_some() || is_listed(key)
}

/// Whether the property is listed even if it is not stored.
pub fn is_listed(key: &str) -> bool {
    registry::find(key).is_some_and(|registered| registered.listed)
}

/// Whether the value is a secret that must be masked.
pub fn is_masked(state: &State, key: &str) -> bool {
    let is_encrypted = state
        .properties
        .get(key)
        .is_some_and(|stored| stored.encrypted);
    is_secret_property(key) || is_encrypted && !is_flag_or_number(key)
}

/// Whether any value of this key is a secret.
pub fn is_secret_property(key: &str) -> bool {
    is_secret(key) && !is_flag_or_number(key)
}

/// These are never secret, even if the key looks like it, as `register.password` does.
fn is_flag_or_number(key: &str) -> bool {
    let kind = registry::find(key).map(|registered| registered.kind);
    matches!(kind, Some(Kind::Bool | Kind::Number))
}

/// The keys of all properties, in the order of their UTF-16 code units.
pub fn keys(state: &State) -> Vec<Cow<'static, str>> {
    let listed = REGISTRY
        .iter()
        .filter(|(key, registered)| registered.listed && state.properties.get(key).is_none());
    let stored = state
        .properties
        .iter()
        .map(|(key, _)| Cow::Owned(key.clone()));
    let mut keys: Vec<_> = listed
        .map(|(key, _)| Cow::Borrowed(*key))
        .chain(stored)
        .collect();
    keys.sort_by(|a, b| a.encode_utf16().cmp(b.encode_utf16()));
    keys
}

/// The effective value, as shown to an API client.
pub fn displayed_value(state: &State, key: &str, mask: bool) -> Option<String> {
    effective_value(state, key).map(|value| masked(state, key, value, mask))
}

/// The value exactly as it is stored, or else the default, as shown to an API client.
pub fn displayed_stored_value(state: &State, key: &str, mask: bool) -> Option<String> {
    let Some(stored) = state.properties.value(key) else {
        return displayed_value(state, key, mask);
    };
    Some(masked(state, key, stored.to_owned(), mask))
}

fn masked(state: &State, key: &str, value: String, mask: bool) -> String {
    // While the cluster is upgraded, a client could write the mask back through an older node, which would store it.
    let is_hidden = state.properties.is_hidden(key, state.rules()) && !is_flag_or_number(key);

    // The hash of the API's secret is of no use to a client, except for guessing.
    let is_hash = key == SHARED_SECRET && state.properties.has_hashed_secret();
    if (mask || is_hash) && !value.is_empty() && is_hidden {
        return MASK.into();
    }
    value
}

/// The effective values of the properties that take effect only after a restart.
pub(crate) fn startup_values(state: &State) -> Values {
    REGISTRY
        .iter()
        .filter(|(_, registered)| registered.listed && !registered.dynamic)
        .map(|(key, _)| (*key, effective_value(state, key)))
        .collect()
}

/// A property that has changed since the node took its [`startup_values`].
pub(crate) fn awaiting_restart(at_start: &Values, current: &State) -> Option<&'static str> {
    at_start
        .iter()
        .find(|(key, value)| *value != effective_value(current, key))
        .map(|(key, _)| *key)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::properties::StoredProperty;
    use hearth_state::{Collection, encoding};

    use super::*;

    fn stored(pairs: &[(&str, &str)]) -> State {
        let mut state = State::default();
        for (key, value) in pairs {
            let record = (key, StoredProperty::new((*value).into(), *key == "locked"));
            state
                .properties
                .restore(&encoding::record(&record))
                .unwrap();
        }
        state
    }

    #[test]
    fn an_invalid_value_is_not_in_effect() {
        let state = stored(&[
            ("xmpp.auth.anonymous", "True"),
            ("my.key", "7"),
            ("xmpp.client.idle", "oops"),
        ]);
        let values = ["my.key", "xmpp.client.idle", "none"].map(|key| effective_value(&state, key));
        assert_eq!(values, [Some("7".into()), Some("360000".into()), None]);
    }

    #[test]
    fn keys_are_in_the_order_of_their_code_units() {
        let state = stored(&[
            ("\u{1F600}", ""),
            ("\u{FFFD}", ""),
            ("Zed", ""),
            ("xmpp.domain", "x.org"),
            ("plugin.restapi.enabled", "true"),
        ]);
        let keys = keys(&state);
        assert_eq!(keys.len(), 273 + 4);
        assert_eq!(keys[0], "Zed");
        assert_eq!(keys[keys.len() - 2..], ["\u{1F600}", "\u{FFFD}"]);
        assert_eq!(keys.iter().filter(|key| *key == "xmpp.domain").count(), 1);
    }

    #[test]
    fn secrets_are_masked_unless_they_are_empty() {
        let state = stored(&[
            ("plugin.restapi.secret", "s3cr3t"),
            ("locked", "v"),
            ("my.password", ""),
            ("open", "v"),
            ("register.password", "true"),
        ]);
        let cases = [
            ("plugin.restapi.secret", Some("***")),
            ("locked", Some("***")),
            ("my.password", Some("")),
            ("open", Some("v")),
            ("register.password", Some("true")),
            ("passwordKey", None),
        ];
        for (key, expected) in cases {
            assert_eq!(
                displayed_value(&state, key, true).as_deref(),
                expected,
                "{key}"
            );
        }
        assert_eq!(
            displayed_value(&state, "plugin.restapi.secret", false).as_deref(),
            Some("s3cr3t")
        );
    }

    #[test]
    fn a_stored_value_is_shown_unchanged_on_request() {
        let state = stored(&[("httpbind.enabled", "TRUE"), ("xmpp.client.idle", "soon")]);
        let both = |key| {
            (
                displayed_value(&state, key, true),
                displayed_stored_value(&state, key, true),
            )
        };
        let texts = |a: &str, b: &str| (Some(a.to_owned()), Some(b.to_owned()));
        assert_eq!(both("httpbind.enabled"), texts("true", "TRUE"));
        assert_eq!(both("xmpp.client.idle"), texts("360000", "soon"));
        assert_eq!(both("xmpp.auth.anonymous"), texts("false", "false"));
    }

    #[test]
    fn a_property_waits_for_a_restart_while_it_differs_from_the_start() {
        let then = stored(&[("xmpp.socket.backlog", "60"), ("xmpp.domain", "a.org")]);
        let then = startup_values(&then);
        let defaults = startup_values(&stored(&[]));
        let same = stored(&[
            ("xmpp.socket.backlog", "60"),
            ("xmpp.domain", "b.org"),
            ("xmpp.client.idle", "1"),
            ("xmpp.fqdn", "h"),
            ("update.frequency", "48"),
        ]);
        assert_eq!(awaiting_restart(&then, &same), None);
        assert_eq!(
            awaiting_restart(&then, &stored(&[])),
            Some("xmpp.socket.backlog")
        );
        assert_eq!(
            awaiting_restart(&defaults, &stored(&[("xmpp.jmx.port", "1100")])),
            Some("xmpp.jmx.port")
        );
    }
}
