//! Changes system properties. [`crate::common::properties`] defines and reads them.

mod edits;

use std::sync::Arc;

use hearth_base::ids;
use hearth_base::jid::BareJid;
use hearth_base::secrets::SecretHash;
use hearth_state::properties::{Command as Change, MAX_KEY_CHARS, MAX_VALUE_CHARS, canonical_key};
use hearth_state::{Command, Refusal, State};

pub(crate) use self::edits::edit_text;
use crate::common::backend::Request;
use crate::common::properties::{
    ADMINS, API_SECRET, DOMAIN, MASK, exists, is_listed, is_masked, validation,
};
use crate::common::roles::{ExternalDirectory, RoleChecker};
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// Whether a comma-separated list contains this JID.
fn contains_jid(list: &str, jid: &BareJid) -> bool {
    list.split(',').any(|one| one.trim() == jid.as_str())
}

/// Validates, sets and deletes system properties.
pub struct PropertyManager {
    backend: Arc<Backend>,
    pub(crate) roles: RoleChecker,
}

impl PropertyManager {
    /// Without a `directory`, only the accounts and groups of the state can get a role.
    pub(crate) fn new(
        backend: &Arc<Backend>,
        directory: Option<Arc<dyn ExternalDirectory>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            roles: RoleChecker::new(backend, directory),
        })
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
        let value = self.with_first_admin(canonical, self.validated_property(canonical, value)?);
        let value = self.roles.checked(caller, canonical, value).await?;
        let text = AuditText::new(format!("Updated server property {canonical}"));
        let key = key.to_owned(); // the state makes it canonical
        let command = Command::Properties(Change::Set { key, value });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Replaces the value of a property that exists.
    ///
    /// # Errors
    /// As [`Self::set_property`], and [`Refusal::PropertyNotFound`].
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
            .backend
            .prefer_refusal(caller, self.validated_property(key, value), exists)
            .await?;
        let value = self.with_first_admin(key, value);
        let value = self.roles.checked(caller, key, value).await?;
        let text = AuditText::new(format!("Updated server property {key}"));
        let update = Change::Update {
            key: key.into(),
            value,
            registered: is_listed(key),
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Properties(update)))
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
        let domain = self.backend.domain().to_string();
        if key == DOMAIN.key {
            return Err(Invalid::ReadOnlyDomain(domain).into());
        }
        let text = AuditText::new(format!("deleted server property {key}"));

        let mut refill = vec![(DOMAIN.key.into(), domain)];
        if API_SECRET.key.starts_with(key) {
            refill.push((API_SECRET.key.into(), self.stored_secret(String::new())?));
        }
        let delete = Change::Delete {
            key: key.into(),
            lenient,
            refill,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Properties(delete)))
            .await
    }

    /// Validates a value for every entry point, and returns the value to store.
    pub(crate) fn validated_property(
        &self,
        key: &str,
        value: String,
    ) -> Result<String, ServiceError> {
        if key.is_empty() {
            return Err(Invalid::Missing("Property key").into());
        }
        Invalid::check_length(key, MAX_KEY_CHARS, "The property key", key)?;
        Invalid::check_length(&value, MAX_VALUE_CHARS, "The property value", key)?;
        if value == MASK && is_masked(&self.backend.local(), key) {
            return Err(Invalid::Masked(key.into()).into());
        }
        validation::validate(key, &value, self.backend.domain())?;
        match canonical_key(key) == API_SECRET.key {
            true => self.stored_secret(value),
            false => Ok(value),
        }
    }

    /// The value to store for a new shared secret. A blank one becomes a random one.
    fn stored_secret(&self, secret: String) -> Result<String, ServiceError> {
        if SecretHash::parse(secret.trim()).is_some() {
            let key = API_SECRET.key;
            let reason = format!("this is a stored hash of {key}; send the secret itself");
            return Err(Invalid::Request(reason).into());
        }
        if secret.contains('\0') {
            let reason = format!("{} cannot contain a null character", API_SECRET.key);
            return Err(Invalid::Request(reason).into());
        }

        let secret = match secret.trim().is_empty() {
            true => ids::random_secret().map_err(ServiceError::internal)?,
            false => secret,
        };
        let state = self.backend.local();
        Ok(state.properties.stored_form(API_SECRET.key, secret))
    }

    /// Setting the list of administrators for the first time is meant to add some, so the first
    /// administrator is kept in it.
    pub(crate) fn with_first_admin(&self, key: &str, value: String) -> String {
        if key != ADMINS.key || value.trim().is_empty() {
            return value;
        }
        let first = self
            .backend
            .local()
            .properties
            .first_admin(self.backend.domain());
        match first.filter(|admin| !contains_jid(&value, admin)) {
            Some(admin) => format!("{value},{admin}"),
            None => value,
        }
    }
}
