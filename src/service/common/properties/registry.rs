//! All known properties by key: those of the [`catalog`], and those that only Openfire
//! acts on.
//!
//! The latter are in `registry.tsv`: key, default, `dynamic` or `restart`, meaning. A default in
//! parentheses is a description, not a value. If the meaning ends with [`STORED_ONLY`], the
//! property is listed only once it is stored.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use hearth_state::properties::boolean;

use super::catalog;
use super::property::{AnyProperty, Kind};

const TABLE: &str = include_str!("registry.tsv");
const STORED_ONLY: &str = "[not self-registering: listed only once stored]";

/// Properties with a comma-separated list.
const LISTS: &[&str] = &[
    "adminConsole.access.ip-allowlist",
    "adminConsole.access.ip-blocklist",
    "adminConsole.forwarded.trusted.proxies",
    "adminConsole.static-resource-extensions",
    "httpbind.forwarded.trusted.proxies",
    "plugins.upload.content-type-check.expected-value",
    "sasl.approvedRealms",
    "xmpp.gateway.domains",
];
/// Numeric properties whose type cannot be inferred from a default.
const NUMBERS: &[&str] = &["update.lastCheck"];

/// A known property.
pub struct Registered {
    pub default: Option<String>,
    /// A human-readable description.
    pub meaning: &'static str,
    pub kind: Kind,
    /// COMPAT(openfire): whether Openfire applies a change without a restart.
    pub(crate) dynamic: bool,
    /// Whether it is listed even if it is not stored.
    pub listed: bool,
    /// The declaration, if Hearth acts on the property.
    pub(super) declared: Option<&'static dyn AnyProperty>,
}

/// All known properties, by key.
pub static REGISTRY: LazyLock<BTreeMap<&'static str, Registered>> = LazyLock::new(|| {
    let rows = TABLE.lines().skip(1).filter_map(row);
    rows.chain(catalog::ALL.iter().copied().map(declared))
        .collect()
});

/// Looks up a property in a hash index, which touches less memory than a search of [`REGISTRY`].
pub(super) fn find(key: &str) -> Option<&'static Registered> {
    static INDEX: LazyLock<HashMap<&'static str, &'static Registered>> =
        LazyLock::new(|| REGISTRY.iter().map(|(key, known)| (*key, known)).collect());
    INDEX.get(key).copied()
}

fn declared(property: &'static dyn AnyProperty) -> (&'static str, Registered) {
    let registered = Registered {
        default: property.effective(None),
        meaning: property.description(),
        kind: property.kind(),
        dynamic: true,
        listed: property.is_listed(),
        declared: Some(property),
    };
    (property.key(), registered)
}

fn row(line: &'static str) -> Option<(&'static str, Registered)> {
    let mut fields = line.split('\t');
    let (key, default, change, meaning) = (
        fields.next()?,
        fields.next()?,
        fields.next()?,
        fields.next()?,
    );
    let default = Some(default).filter(|text| !text.is_empty() && !text.starts_with('('));
    Some((
        key,
        Registered {
            default: default.map(str::to_owned),
            meaning: meaning.trim_end_matches(STORED_ONLY).trim_end(),
            kind: kind(key, default),
            dynamic: change == "dynamic",
            listed: !meaning.ends_with(STORED_ONLY),
            declared: None,
        },
    ))
}

fn kind(key: &str, default: Option<&str>) -> Kind {
    match default {
        Some("true" | "false") => Kind::Bool,
        Some(text) if text.parse::<i64>().is_ok() => Kind::Number,
        None if NUMBERS.contains(&key) => Kind::Number,
        _ if LISTS.contains(&key) => Kind::List,
        _ => Kind::Text,
    }
}

impl Registered {
    /// The value that is in effect: the stored one if it is valid, else the default.
    pub(crate) fn effective(&self, stored: Option<&str>) -> Option<String> {
        if let Some(property) = self.declared {
            return property.effective(stored);
        }
        let valid = stored.and_then(|text| self.valid(text));
        valid.or_else(|| self.default.clone())
    }

    fn valid(&self, text: &str) -> Option<String> {
        match self.kind {
            Kind::Bool => Some(boolean::is_true(text).to_string()),
            Kind::Number => Some(text.parse::<i64>().ok()?.to_string()),
            Kind::List => {
                let items: Vec<&str> = text
                    .split(',')
                    .map(str::trim)
                    .filter(|item| !item.is_empty())
                    .collect();
                (!items.is_empty()).then(|| items.join(","))
            }
            Kind::Text => Some(text.to_owned()),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn every_line_of_the_table_is_a_property() {
        let rows = TABLE.lines().count() - 1;
        assert_eq!(
            REGISTRY.len(),
            rows + catalog::ALL.len(),
            "a key is declared twice"
        );
        assert_eq!(
            REGISTRY.values().filter(|property| property.listed).count(),
            273
        );
        assert!(
            LISTS
                .iter()
                .chain(NUMBERS)
                .all(|key| REGISTRY.contains_key(key))
        );
        assert!(!REGISTRY["xmpp.jmx.port"].dynamic);
        assert_eq!(REGISTRY["plugin.restapi.secret"].default, None);
        assert!(!REGISTRY["plugin.restapi.enabled"].listed);
    }

    #[test]
    fn every_default_is_valid() {
        for property in catalog::ALL {
            let default = property.effective(None);
            let checked = default.map_or(Ok(()), |text| property.validate(&text));
            assert_eq!(checked, Ok(()), "{}", property.key());
        }
    }

    #[test]
    fn a_stored_value_is_in_effect_if_it_is_valid() {
        let cases = [
            ("xmpp.auth.anonymous", None, Some("false")),
            ("xmpp.auth.anonymous", Some("TRUE"), Some("true")),
            ("xmpp.auth.anonymous", Some("maybe"), Some("false")),
            ("httpbind.enabled", Some("yes"), Some("false")),
            ("httpbind.enabled", Some(""), Some("false")),
            ("httpbind.enabled", None, Some("true")),
            ("xmpp.client.idle", Some("+5"), Some("5")),
            ("xmpp.client.idle", Some("5s"), Some("360000")),
            ("xmpp.client.idle", Some(""), Some("360000")),
            ("sasl.scram-sha-1.iteration-count", Some("0"), Some("4096")),
            ("admin.authorizedJIDs", Some(" a@x , ,b@x"), Some("a@x,b@x")),
            ("admin.authorizedJIDs", Some(" , "), None),
            ("xmpp.upload.days", Some("-1"), Some("0")),
            ("hearth.changes.days", Some("-5"), Some("-1")),
            ("sasl.token-days", Some("36500"), Some("30")),
            ("xmpp.pubsub.create.anyone", Some("no"), Some("false")),
            ("ldap.subTreeSearch", Some(" "), Some("true")),
            ("sasl.realm", None, None),
            ("sasl.realm", Some(" r "), Some(" r ")),
            ("update.lastCheck", Some("x"), None),
        ];
        for (key, stored, effective) in cases {
            assert_eq!(
                REGISTRY[key].effective(stored).as_deref(),
                effective,
                "{key} {stored:?}"
            );
        }
    }
}
