//! API keys: scoped, expiring secrets that grant a subset of the administrator permissions.

mod usage;

use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_cluster::Quota;
use hearth_state::keys::{Command as Change, Digest, JwtBinding, Key, NewJwtKey};
use hearth_state::permissions::Permissions;
use hearth_state::{Authority, Command, Refusal, State};

use crate::Backend;
use crate::NamedKey;
use crate::accounts::auth::permissions::{check, describe};
use crate::accounts::dependent_keys::DependentKeys;
use crate::common::backend::Request;
use crate::common::backend::external_keys::NewCredential;
use crate::common::properties::checks;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The prefix of every key, so that secret scanners can find leaked keys.
const PREFIX: &str = "hearth_";
const NAME_MAX: usize = 32;
/// The maximum length of the issuer, subject and audience of a JWT binding, in bytes.
const MAX_CLAIM_BYTES: usize = 255;
/// The maximum time for which the old secret stays valid after a rotation.
const OVERLAP_MAX: Duration = Duration::from_secs(30 * 86_400);

/// Creates, rotates and verifies API keys.
pub struct ApiKeyManager {
    backend: Arc<Backend>,
    used_keys: usage::UsedKeys,
}

impl ApiKeyManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            used_keys: usage::UsedKeys::default(),
        })
    }

    /// Creates a key, and returns its secret. It is shown only once.
    ///
    /// # Errors
    /// [`Invalid::Key`], a key of this name exists, or there are too many.
    pub async fn create_key(
        &self,
        caller: &Caller,
        name: &str,
        permissions: Permissions,
    ) -> Result<Secret, ServiceError> {
        check_name(name)?;
        check(&permissions)?;
        let secret = self.new_key_secret(caller, name)?;
        let text =
            AuditText::with_details(format!("created API key {name}"), describe(&permissions));
        let create = Change::Create {
            name: name.to_owned(),
            permissions,
            secret: Digest::of(secret.proposed().expose()),
            by: delegated_admin(caller),
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Keys(create)))
            .await?;
        Ok(self.issued_secret(name, secret))
    }

    /// Creates a key that has no secret, and is used with JWTs of this issuer, subject and audience.
    ///
    /// # Errors
    /// As [`Self::create_key`], or the caller is not an administrator, or another key has this binding.
    pub async fn create_jwt_key(
        &self,
        caller: &Caller,
        name: &str,
        permissions: Permissions,
        jwt: JwtBinding,
    ) -> Result<(), ServiceError> {
        check_name(name)?;
        check(&permissions)?;
        check_jwt(&jwt)?;
        let mut details = describe(&permissions);
        details.extend([
            format!("issuer = {}", jwt.issuer),
            format!("subject = {}", jwt.subject),
            format!("audience = {}", jwt.audience),
        ]);
        let text = AuditText::with_details(format!("created API key {name}"), details);
        let create = Change::CreateForJwt(NewJwtKey {
            name: name.to_owned(),
            permissions,
            jwt,
        });
        self.backend
            .execute(Request::audited(caller, text, Command::Keys(create)))
            .await
    }

    /// Replaces the permissions of a key.
    ///
    /// # Errors
    /// [`Invalid::Key`], or there is no such key.
    pub async fn update_key(
        &self,
        caller: &Caller,
        name: &str,
        mut permissions: Permissions,
    ) -> Result<(), ServiceError> {
        if let Some(key) = self.backend.read_for(caller).await?.keys.get(name) {
            let account = key.permissions.account.clone();
            if std::mem::replace(&mut permissions.account, account)
                .is_some_and(|wanted| Some(wanted) != key.permissions.account)
            {
                return Err(Invalid::Key("the account of an API key cannot be changed").into());
            }
        }
        check(&permissions)?;
        let text =
            AuditText::with_details(format!("changed API key {name}"), describe(&permissions));
        let name = name.to_owned();
        let by = delegated_admin(caller);
        let update = Change::Update {
            name,
            permissions,
            by,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Keys(update)))
            .await
    }

    /// Gives a key a new secret and returns it. The old one stays valid for `overlap`.
    ///
    /// # Errors
    /// [`Invalid::Key`], or there is no such key.
    pub async fn rotate_key(
        &self,
        caller: &Caller,
        name: &str,
        overlap: Duration,
    ) -> Result<Secret, ServiceError> {
        if overlap > OVERLAP_MAX {
            return Err(Invalid::Key("overlap must be at most 30 days").into());
        }
        let secret = self.new_key_secret(caller, name)?;
        let overlap = i64::try_from(overlap.as_millis()).unwrap_or_default();
        let rotate = Change::Rotate {
            name: name.to_owned(),
            secret: Digest::of(secret.proposed().expose()),
            until: Timestamp(Timestamp::now().millis().saturating_add(overlap)),
            by: delegated_admin(caller),
        };
        let text = AuditText::new(format!("rotated API key {name}"));
        self.backend
            .execute(Request::audited(caller, text, Command::Keys(rotate)))
            .await?;
        Ok(self.issued_secret(name, secret))
    }

    /// Frees a key from the accounts and keys that it depends on, and ends its suspension.
    ///
    /// # Errors
    /// There is no such key, or the caller is no administrator.
    pub async fn take_over_key(&self, caller: &Caller, name: &str) -> Result<(), ServiceError> {
        caller.check_unlimited()?;
        let state = self.backend.read_for(caller).await?;
        if state.keys.get(name).is_none() {
            return Err(Refusal::KeyNotFound(name.to_owned()).into());
        }

        let take_over = Change::TakeOver(name.to_owned());
        let text = AuditText::new(format!("took over API key {name}"));
        self.backend
            .execute(Request::audited(caller, text, Command::Keys(take_over)))
            .await
    }

    /// Deletes a key, and suspends or keeps the keys that it has made.
    ///
    /// # Errors
    /// There is no such key.
    pub async fn delete_key(
        &self,
        caller: &Caller,
        name: &str,
        dependents: DependentKeys,
    ) -> Result<(), ServiceError> {
        let summary = format!("deleted API key {name}");
        let (text, delete) = match dependents.needs_keeping(&self.backend.local_for(caller)) {
            true => (
                AuditText::with_details(summary, "kept the API keys that depended on it"),
                Change::DeleteKeepingKeys(name.to_owned()),
            ),
            false => (AuditText::new(summary), Change::Delete(name.to_owned())),
        };

        let delete = Command::Keys(delete);
        self.backend
            .execute(Request::audited(caller, text, delete))
            .await
    }

    /// Deletes a key, and revokes the keys, webhooks, jobs and login tokens that it has issued, also through
    /// other keys. The sessions that logged in with those tokens end.
    ///
    /// # Errors
    /// There is no such key, one of the keys has permissions that the caller lacks, or not all nodes
    /// record issuers yet.
    pub async fn delete_key_and_issued(
        &self,
        caller: &Caller,
        name: &str,
    ) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted API key {name} and revoked what it issued"));
        let delete = Command::Keys(Change::DeleteWithIssued(name.to_owned()));
        self.backend
            .execute(Request::audited(caller, text, delete))
            .await
    }

    /// The key with this secret, if it can be used now and from this address.
    pub fn verify_key(
        &self,
        state: &State,
        offered: &str,
        from: ClientAddress,
    ) -> Option<NamedKey> {
        let (name, key) = find_key(state, offered)?;
        let is_valid = !key.is_paused && self.backend.allows_use(&key.permissions, from);
        is_valid.then(|| (name.to_owned(), Arc::clone(key)))
    }

    /// Counts a request against the key's cluster-wide rate limit. Returns the time to wait if the
    /// limit is reached.
    pub async fn check_rate_limit(&self, name: &str, key: &Key) -> Option<Duration> {
        let rate = key.permissions.rate?;
        let quota = Quota {
            requests: rate.requests,
            window: Duration::from_secs(rate.seconds.into()),
        };
        self.backend.cluster.spend(name, quota).await
    }

    fn new_key_secret(&self, caller: &Caller, name: &str) -> Result<NewCredential, ServiceError> {
        let encode = |bytes: &[u8]| format!("{PREFIX}{name}_{}", HEXLOWER.encode(bytes));
        self.backend.new_credential(caller, b"API key", encode)
    }

    fn issued_secret(&self, name: &str, secret: NewCredential) -> Secret {
        let state = self.backend.local();
        let key = state.keys.get(name);
        let now = Timestamp::now();
        secret
            .issued(|secret| key.is_some_and(|key| key.accepts(&Digest::of(secret.expose()), now)))
    }
}

/// The key that has this secret, whether or not it can be used.
pub fn find_key<'a>(state: &'a State, offered: &'a str) -> Option<(&'a str, &'a Arc<Key>)> {
    let (name, _) = offered.strip_prefix(PREFIX)?.split_once('_')?;
    let key = state.keys.get(name)?;
    key.accepts(&Digest::of(offered), Timestamp::now())
        .then_some((name, key))
}

/// Says why a key cannot be used, and how to resume it.
pub fn suspension(name: &str, key: &Key) -> Option<String> {
    let takeover = format!("`hearth key takeover {name}`");

    Some(match (key.is_paused, key.holders().next()) {
        (true, Some(holder)) if key.by.is_some() => format!(
            "the key is suspended while its holder {holder} is locked out; an administrator can resume it with {takeover}"
        ),
        (true, _) => format!(
            "the key is suspended because a user or a key that can know its secret was deleted, was locked out or has lost their role; an administrator can resume it with {takeover}"
        ),
        _ if !key.permissions.is_expired(Timestamp::now()) => return None,
        (false, Some(holder)) => format!(
            "the key has expired, and cannot outlast the role of its holder {holder} without {takeover}"
        ),
        (false, None) => "the key has expired; to resume it, set a later expiry".to_owned(),
    })
}

/// The delegated administrator behind a caller, directly or as a holder of its API key.
fn delegated_admin(caller: &Caller) -> Option<Localpart> {
    match &caller.authority {
        Authority::DelegatedAdmin(name) => Some(name.clone()),
        _ => caller.api_key.as_ref()?.1.holders().next().cloned(),
    }
}

fn check_name(name: &str) -> Result<(), Invalid> {
    let is_legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if name.is_empty() || name.len() > NAME_MAX || name == "self" || !name.chars().all(is_legal) {
        let rule =
            "the name must have 1 to 32 lowercase letters, digits or hyphens, and cannot be self";
        return Err(Invalid::Key(rule));
    }
    Ok(())
}

fn check_jwt(jwt: &JwtBinding) -> Result<(), Invalid> {
    let is_claim = |text: &String| {
        (1..=MAX_CLAIM_BYTES).contains(&text.len()) && !text.chars().any(char::is_control)
    };
    if ![&jwt.issuer, &jwt.subject, &jwt.audience]
        .into_iter()
        .all(is_claim)
    {
        let rule = "issuer, subject and audience must each have 1 to 255 bytes, without control characters";
        return Err(Invalid::Key(rule));
    }
    checks::issuer(&jwt.issuer).map_err(|_| {
        Invalid::Key("the issuer must be an https:// URL without credentials or a query")
    })
}
