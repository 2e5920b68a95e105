//! System properties: settings that administrators change while the server runs.

pub mod catalog;
mod checks;
pub(crate) mod ldap;
pub mod property;
pub mod registry;
pub mod types;
mod validation;
mod values;

pub use catalog::*;
use hearth_base::ids;
use hearth_base::jid::{BareJid, Domain};
use hearth_state::properties::{
    CLUSTER_KEY, Command as Change, MAX_KEY_CHARS, MAX_VALUE_CHARS, canonical_key,
};
use hearth_state::{Command, Refusal, State};
pub use property::Property;
pub use validation::{invalid_values, warn_about_invalid_values};
pub use values::{
    MASK, awaiting_restart, displayed_stored_value, displayed_value, exists, is_listed, is_masked,
    keys, list_contains_user,
};

use super::{AuditText, Caller, Invalid, Service, ServiceError};

/// Whether a comma-separated list contains this JID.
fn contains_jid(list: &str, jid: &BareJid) -> bool {
    list.split(',').any(|one| one.trim() == jid.as_str())
}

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

impl Service {
    /// The SCRAM iteration count for new passwords.
    pub fn scram_iterations(&self) -> u32 {
        SCRAM_ITERATIONS.get(&self.local())
    }

    /// Creates a property, or replaces its value.
    ///
    /// # Errors
    /// [`Invalid`], [`Refusal::TooManyProperties`], or the cluster is unavailable.
    pub async fn set_property(
        &self,
        caller: &Caller,
        key: &str,
        value: String,
    ) -> Result<(), ServiceError> {
        let canonical = canonical_key(key);
        Invalid::check_xml_chars(canonical, "The property key")?;
        let value = self.with_implied_admin(canonical, self.validated_property(canonical, value)?);
        let text = AuditText::new(format!("Updated server property {canonical}"));
        let key = key.to_owned(); // the state makes it canonical
        let command = Command::Properties(Change::Set { key, value });
        self.execute_audited(caller, text, command).await
    }

    /// Replaces the value of a property that exists.
    ///
    /// # Errors
    /// As [`Service::set_property`], and [`Refusal::PropertyNotFound`].
    pub async fn update_property(
        &self,
        caller: &Caller,
        key: &str,
        value: String,
    ) -> Result<(), ServiceError> {
        let exists = |state: &State| match exists(state, key) {
            true => Ok(()),
            false => Err(Refusal::PropertyNotFound(key.into())),
        };
        let value = self
            .prefer_refusal(caller, self.validated_property(key, value), exists)
            .await?;
        let value = self.with_implied_admin(key, value);
        let text = AuditText::new(format!("Updated server property {key}"));
        let update = Change::Update {
            key: key.into(),
            value,
            registered: is_listed(key),
        };
        self.execute_audited(caller, text, Command::Properties(update))
            .await
    }

    /// Deletes a property and everything below it. If `lenient`, it may be missing.
    ///
    /// # Errors
    /// [`Refusal::PropertyNotFound`], [`Invalid::ReadOnlyDomain`], or the cluster is unavailable.
    pub async fn delete_property(
        &self,
        caller: &Caller,
        key: &str,
        lenient: bool,
    ) -> Result<(), ServiceError> {
        let domain = self.domain().to_string();
        if key == DOMAIN.key {
            return Err(Invalid::ReadOnlyDomain(domain).into());
        }
        let text = AuditText::new(format!("deleted server property {key}"));
        let delete = Change::Delete {
            key: key.into(),
            lenient,
            refill: vec![
                (API_SECRET.key.into(), new_secret()?),
                (DOMAIN.key.into(), domain),
            ],
        };
        self.execute_audited(caller, text, Command::Properties(delete))
            .await
    }

    /// Validates a value for every entry point, and returns the value to store. A blank shared secret becomes a random one.
    pub(super) fn validated_property(
        &self,
        key: &str,
        value: String,
    ) -> Result<String, ServiceError> {
        if key.is_empty() {
            return Err(Invalid::Missing("Property key").into());
        }
        Invalid::check_length(key, MAX_KEY_CHARS, "The property key", key)?;
        Invalid::check_length(&value, MAX_VALUE_CHARS, "The property value", key)?;
        if value == MASK && is_masked(&self.local(), key) {
            return Err(Invalid::Masked(key.into()).into());
        }
        validation::validate(key, &value, self.domain())?;
        if key == API_SECRET.key && value.trim().is_empty() {
            return new_secret();
        }
        Ok(value)
    }

    /// While no list of administrators is stored, `admin` is the only one. Setting the first list
    /// is meant to add administrators, so `admin` is kept in it.
    fn with_implied_admin(&self, key: &str, value: String) -> String {
        if key != ADMINS.key || value.trim().is_empty() {
            return value;
        }
        let implied = self.local().properties.implied_admin(self.domain());
        match implied.filter(|admin| !contains_jid(&value, admin)) {
            Some(admin) => format!("{value},{admin}"),
            None => value,
        }
    }
}

fn new_secret() -> Result<String, ServiceError> {
    ids::random_secret().map_err(ServiceError::internal)
}
