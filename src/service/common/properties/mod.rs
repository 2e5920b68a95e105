//! System properties: settings that administrators change while the server runs.

pub mod catalog;
pub(crate) mod checks;
pub(crate) mod ice_server;
pub(crate) mod ldap;
pub mod property;
pub mod registry;
pub mod restrictions;
pub(crate) mod search_field;
pub mod topics;
pub mod types;
pub mod units;
pub(crate) mod validation;
mod values;

pub use catalog::*;
pub use checks::is_origin;
use hearth_base::jid::Domain;
use hearth_state::properties::CLUSTER_KEY;
pub use property::Property;
pub use validation::{
    check_applicable, invalid_values, validate, warn_about_invalid_values, warning,
};
pub(crate) use values::{MASK, awaiting_restart, list_contains_user, startup_values};
pub use values::{
    displayed_stored_value, displayed_value, exists, is_listed, is_masked, is_secret_property, keys,
};

/// New values of properties, by key. `None` removes the stored value.
pub type Values = Vec<(&'static str, Option<String>)>;

/// The initial properties of a new cluster. The domain comes last, so its presence shows that all
/// are stored.
pub fn initial_properties(
    domain: &Domain,
    secret: &str,
    cluster_key: &str,
) -> Vec<(String, String)> {
    let pairs = [
        (API_ENABLED.key, "true"),
        (API_SECRET.key, secret),
        (CLUSTER_KEY, cluster_key),
        (DOMAIN.key, domain.as_str()),
    ];
    let owned = |(key, value): (&str, &str)| (key.into(), value.into());
    pairs.into_iter().map(owned).collect()
}
