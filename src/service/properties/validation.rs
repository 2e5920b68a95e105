//! Validates property values: before each write, and those that earlier releases stored.

use std::collections::HashSet;
use std::sync::LazyLock;

use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::properties::canonical_key;

use super::catalog::{ALL, DOMAIN};
use super::property::AnyProperty;
use super::registry;
use crate::Invalid;

/// Checks a value against the declaration of its property. Undeclared properties accept any text.
///
/// # Errors
/// The property cannot have this value.
pub fn validate(key: &str, value: &str, domain: &Domain) -> Result<(), Invalid> {
    // Tools that write back all properties they have read must keep working.
    if key == DOMAIN.key && value != domain.as_str() {
        return Err(Invalid::ReadOnlyDomain(domain.to_string()));
    }
    let declared = registry::find(key).and_then(|registered| registered.declared);
    declared.map_or(Ok(()), |property| check(property, value))
}

fn check(property: &dyn AnyProperty, value: &str) -> Result<(), Invalid> {
    let invalid = |expected| Invalid::Setting(property.key(), expected);
    property.validate(value).map_err(invalid)
}

/// A key within this many edits of a real one is probably a mistake.
const MAX_EDITS: usize = 2;
/// The first words of the properties of Openfire's plugins and providers, which the registry does not list.
const OPENFIRE_PREFIXES: [&str; 11] = [
    "clustering",
    "conversation",
    "database",
    "hazelcast",
    "jdbcAdminProvider",
    "jdbcAuthProvider",
    "jdbcGroupProvider",
    "jdbcProvider",
    "jdbcUserProvider",
    "monitoring",
    "offline",
];

/// Why setting this property is probably a mistake. `None` for those that Hearth acts on, and for an application's own.
pub fn warning(key: &str) -> Option<String> {
    let key = canonical_key(key);
    let ignored = || format!("{key} is an Openfire property that has no effect in Hearth");
    let suggest = |real: &str| format!("{key} has no effect; did you mean {real}?");
    if let Some(known) = registry::find(key) {
        return known.declared.is_none().then(ignored);
    }
    let first = key.split('.').next().unwrap_or_default();
    if OPENFIRE_PREFIXES.contains(&first) {
        let respelled = KEYS.iter().find(|real| real.eq_ignore_ascii_case(key));
        return Some(respelled.map_or_else(ignored, |real| suggest(real)));
    }
    // Applications set their own properties at a high rate, and comparing with every key is slow.
    let (initial, last_word) = (
        key.bytes().next().map(|byte| byte.to_ascii_lowercase()),
        key.rsplit('.').next().unwrap_or_default(),
    );
    let is_alike = |real: &&str| real.bytes().next() == initial || real.ends_with(last_word);
    let distance = |real: &str| strsim::osa_distance(&key.to_lowercase(), &real.to_lowercase());
    let shortest = KEYS.partition_point(|real| real.len() + MAX_EDITS < key.len());
    let candidates = KEYS.iter().skip(shortest).copied();
    let similar = candidates
        .take_while(|real| real.len() <= key.len() + MAX_EDITS)
        .filter(is_alike);
    match similar.map(|real| (distance(real), real)).min() {
        Some((..=MAX_EDITS, real)) => Some(suggest(real)),
        _ => PREFIXES
            .contains(first)
            .then(|| format!("{key} is not a property that Hearth knows, so it has no effect")),
    }
}

/// The keys that Hearth acts on, shortest first.
static KEYS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let mut keys: Vec<_> = ALL.iter().map(|property| property.key()).collect();
    keys.sort_by_key(|key| key.len());
    keys
});

/// The first words of all known properties.
static PREFIXES: LazyLock<HashSet<&str>> = LazyLock::new(|| {
    registry::REGISTRY
        .keys()
        .filter_map(|key| key.split('.').next())
        .collect()
});

/// The stored values that would fail validation, by key.
pub fn invalid_values(state: &State) -> impl Iterator<Item = (&'static str, Invalid)> {
    ALL.iter().filter_map(move |property| {
        let stored = state.properties.value(property.key())?;
        Some((property.key(), check(*property, stored).err()?))
    })
}

/// Logs a warning for each invalid stored value.
pub fn warn_about_invalid_values(state: &State) {
    for (key, error) in invalid_values(state) {
        let in_effect = super::displayed_value(state, key, true).unwrap_or_default();
        tracing::warn!(
            key,
            in_effect,
            "invalid system property: {error}; fix it with `hearth property set` or `hearth property delete`"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_properties_that_look_effective_and_are_not_cause_a_warning() {
        for (key, words) in [
            ("xmpp.client.idel", "did you mean xmpp.client.idle?"),
            ("mpp.client.idle", "did you mean xmpp.client.idle?"),
            ("hazelcast.startup.delay.seconds", "an Openfire property"),
            (
                "conversation.recordall",
                "did you mean conversation.recordAll?",
            ),
            ("LDAP.basedn", "did you mean ldap.baseDN?"),
            ("conversation.roomArchiving", "an Openfire property"),
            ("xmpp.jmx.port", "an Openfire property"),
            ("xmpp.something.else", "not a property that Hearth knows"),
        ] {
            assert!(
                warning(key).is_some_and(|text| text.contains(words)),
                "{key}"
            );
        }
        let mut effective = ALL
            .iter()
            .map(|property| property.key())
            .chain(["billing.rate"]);
        assert_eq!(effective.find_map(warning), None);
    }
}
