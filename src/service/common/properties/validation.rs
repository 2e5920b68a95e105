//! Validates property values: before each write, and those that earlier releases stored.

use std::collections::HashSet;
use std::sync::LazyLock;

use hearth_base::jid::Domain;
use hearth_state::State;
use hearth_state::properties::canonical_key;

use super::catalog::{ALL, DOMAIN};
use super::property::AnyProperty;
use super::registry;
use super::restrictions::{self, RESTRICTIONS};
use crate::Invalid;

/// Checks a value against the declaration of its property. An application's own properties accept any text.
///
/// # Errors
/// The property cannot have this value, or [`check_applicable`] fails.
pub fn validate(key: &str, value: &str, domain: &Domain) -> Result<(), Invalid> {
    // Tools that write back all properties they have read must keep working.
    if key == DOMAIN.key && value != domain.as_str() {
        return Err(Invalid::ReadOnlyDomain(domain.to_string()));
    }
    let declared = registry::find(key).and_then(|registered| registered.declared);
    match declared {
        Some(property) => check(property, value),
        None => check_applicable(key, value),
    }
}

/// Refuses what its writer would believe to be in force.
///
/// # Errors
/// It is a restriction that Hearth cannot enforce, or the key is misspelt.
pub fn check_applicable(key: &str, value: &str) -> Result<(), Invalid> {
    let reason = match restrictions::find(key) {
        Some(restriction) if restriction.when.matches(value) => {
            format!("{key} would restrict nothing: {}", restriction.reason)
        }
        Some(_) => return Ok(()),
        None => match intended_key(key) {
            Some(real) => format!("{key} would have no effect; did you mean {real}?"),
            None => return Ok(()),
        },
    };
    Err(Invalid::Inapplicable(reason))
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

/// Why this property has no effect. `None` for those that Hearth acts on, and for an application's own.
pub fn warning(key: &str) -> Option<String> {
    let key = canonical_key(key);
    let ignored = || format!("{key} is an Openfire property that has no effect in Hearth");
    if let Some(known) = registry::find(key) {
        return known.declared.is_none().then(ignored);
    }

    let first = first_word(key);
    if OPENFIRE_PREFIXES.contains(&first) {
        return Some(ignored());
    }
    PREFIXES
        .contains(first)
        .then(|| format!("{key} is not a property that Hearth knows, so it has no effect"))
}

fn first_word(key: &str) -> &str {
    key.split('.').next().unwrap_or_default()
}

/// The setting or restriction of which an unknown key is a near miss.
fn intended_key(key: &str) -> Option<&'static str> {
    if registry::find(key).is_some() {
        return None;
    }

    // A plugin has real keys that resemble each other.
    let max_edits = match OPENFIRE_PREFIXES.contains(&first_word(key)) {
        true => 0,
        false => MAX_EDITS,
    };

    // Applications set their own properties at a high rate, and comparing with every key is slow.
    let initial = key.bytes().next().map(|byte| byte.to_ascii_lowercase());
    let last_word = key.rsplit('.').next().unwrap_or_default();
    let is_alike = |real: &&str| real.bytes().next() == initial || real.ends_with(last_word);
    let shortest = KEYS.partition_point(|real| real.len() + max_edits < key.len());
    let candidates = KEYS.iter().skip(shortest).copied();
    let similar = candidates
        .take_while(|real| real.len() <= key.len() + max_edits)
        .filter(is_alike);

    let distance = |real: &str| strsim::osa_distance(&key.to_lowercase(), &real.to_lowercase());
    let (edits, real) = similar.map(|real| (distance(real), real)).min()?;
    (edits <= max_edits).then_some(real)
}

/// The keys that Hearth acts on or refuses, shortest first.
static KEYS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let mut keys: Vec<_> = ALL.iter().map(|property| property.key()).collect();
    keys.extend(RESTRICTIONS.iter().map(|restriction| restriction.key));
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
    fn a_near_miss_of_a_setting_or_a_restriction_is_recognised() {
        for (key, intended) in [
            ("xmpp.client.idel", Some("xmpp.client.idle")),
            ("mpp.client.idle", Some("xmpp.client.idle")),
            ("conversation.recordall", Some("conversation.recordAll")),
            ("LDAP.basedn", Some("ldap.baseDN")),
            (
                "xmpp.client.login.alowed",
                Some("xmpp.client.login.allowed"),
            ),
            ("xmpp.client.idle", None),
            ("conversation.maxTime", None),
            ("billing.rate", None),
        ] {
            assert_eq!(intended_key(key), intended, "{key}");
        }
    }

    #[test]
    fn every_default_of_openfire_can_be_written_back() {
        for (key, known) in registry::REGISTRY.iter() {
            let default = known.default.as_deref().unwrap_or_default();
            assert!(check_applicable(key, default).is_ok(), "{key}");
        }
    }

    #[test]
    fn only_properties_that_look_effective_and_are_not_cause_a_warning() {
        for (key, words) in [
            ("hazelcast.startup.delay.seconds", "an Openfire property"),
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
