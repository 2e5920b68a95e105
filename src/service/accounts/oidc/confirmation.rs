//! Confirms the binding of an account that has a role, by its password or by an administrator.
//!
//! Some providers let users choose the username claim, so that claim alone must not give a role. A login that waits for
//! the password is in a sealed cookie, like a [flow](super::flow), and nothing is stored in the cluster until it succeeds.

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_state::identities::{Binding, Command as Change, Identity};
use hearth_state::{Command, Credential, FormatRules, Refusal, State};
use serde::{Deserialize, Serialize};

use super::accounts::{VIA, audit_text};
use super::jwt::MAX_SUBJECT_BYTES;
use super::sealing::SealingKey;
use super::{FLOW_LIFETIME, LoginError, OidcManager, Settings, SignedIn};
use crate::accounts::ldap::Verdict;
use crate::common::backend::Request;
use crate::common::login_gate::{Claim, LoginRequest};
use crate::{Caller, ExternalKeys, Invalid, ServiceError};

/// The console page that asks for the password.
pub const CONFIRMATION_PAGE: &str = "oidc-confirm";
const COOKIE_KIND: &str = "confirmation";

/// A login that the provider has vouched for, and that has not opened anything yet.
#[derive(Serialize, Deserialize)]
pub struct PendingLogin {
    pub username: Localpart,
    pub identity: Identity,
    /// The console page to show after the login.
    pub return_to: String,
    /// See [`hearth_state::identities::Login::may_bind`].
    pub(super) may_bind: bool,
    expires: Timestamp,
}

impl PendingLogin {
    pub(super) fn new(
        username: Localpart,
        identity: Identity,
        may_bind: bool,
        return_to: String,
    ) -> Self {
        Self {
            username,
            identity,
            return_to,
            may_bind,
            expires: Timestamp::now().later(FLOW_LIFETIME),
        }
    }

    pub(super) fn to_cookie(
        &self,
        keys: &ExternalKeys,
        state: &State,
        settings: &Settings,
    ) -> Result<String, ServiceError> {
        SealingKey::new(COOKIE_KIND, keys.signing_key(state), settings).seal(self)
    }

    /// The login in a cookie. It is gone once the account has a confirmed binding, so that the cookie and the password
    /// cannot stand in for the provider a second time.
    pub fn from_cookie(
        keys: &ExternalKeys,
        state: &State,
        cookie: &str,
        now: Timestamp,
    ) -> Option<Self> {
        let settings = Settings::of(state)?;
        let open = |key| SealingKey::new(COOKIE_KIND, key, &settings).open(cookie);
        let login: Self = keys.verifying_keys(state).find_map(open)?;

        let is_valid = now < login.expires
            && !settings.is_excluded(&login.username)
            && !is_confirmed(state, &login.username);
        is_valid.then_some(login)
    }
}

fn is_confirmed(state: &State, username: &Localpart) -> bool {
    let binding = state.identities.of(username);
    binding.is_some_and(Binding::is_confirmed)
}

impl OidcManager {
    /// Whether the account has a role, but no confirmed binding.
    pub fn needs_confirmation(&self, state: &State, username: &Localpart) -> bool {
        !is_confirmed(state, username)
            && state.has_role(username, self.backend.domain(), Timestamp::now())
    }

    /// Completes a pending login with the account's password, which counts here even under `oidc.requiredForAdmins`.
    ///
    /// # Errors
    /// See [`LoginError`]. A wrong password counts as a failed login of the account.
    pub async fn confirm_login(
        &self,
        login: &PendingLogin,
        password: Secret,
        from: ClientAddress,
    ) -> Result<SignedIn, LoginError> {
        let username = &login.username;
        let verified = self
            .auth
            .verify_user((username.as_str(), password), from, VIA);
        let check = verified
            .await?
            .map_err(|throttled| LoginError::Throttled(throttled.retry_after))?;

        let state = self.backend.local();
        let user = state.users.get(username);
        let user = user.filter(|_| check.proof.check(&state, username).is_ok());
        let refused = |reason| Err(LoginError::refused_user(username, reason));

        let result = match (check.verdict, user) {
            (Verdict::Rejected, _) => return refused("the password is wrong"),
            (Verdict::PasswordExpired, _) => refused("the password has expired in the directory"),
            (Verdict::AccountDisabled, _) => refused("the account is disabled in the directory"),
            (Verdict::Accepted, None) => refused("the password has just changed"),
            // Whoever has an unconfirmed binding could have made one.
            (Verdict::Accepted, Some(_)) if check.proof.login_token().is_some() => {
                refused("an app password or a login token cannot confirm a binding")
            }
            (Verdict::Accepted, Some(user)) => {
                let password = Some(Credential::of_account(user));
                self.admit(&state, login, password, from).await
            }
        };

        if let Err(LoginError::Refused { reason, .. }) = &result {
            let request = LoginRequest::new(Claim::user(username), from, VIA);
            self.login_gate.record_denial(request, reason).await;
        }
        result
    }

    /// Binds an account to a subject of the provider, or confirms that binding.
    ///
    /// # Errors
    /// The caller has limits or owns the account, the account or the subject has another binding, there is no such user
    /// or no provider, or the cluster is unavailable or writes an older format.
    pub async fn bind(
        &self,
        caller: &Caller,
        username: Localpart,
        subject: &str,
    ) -> Result<(), ServiceError> {
        caller.check_unlimited()?;
        if caller.authority.account() == Some(&username) {
            return Err(invalid(
                "you cannot confirm your own binding this way; enter your password after a single sign-on, or ask another administrator",
            ));
        }
        let is_clean = subject == subject.trim() && !subject.contains(char::is_control);
        if !(1..=MAX_SUBJECT_BYTES).contains(&subject.len()) || !is_clean {
            return Err(invalid(format!(
                "the subject must have 1 to {MAX_SUBJECT_BYTES} bytes, without control characters or surrounding spaces"
            )));
        }

        let state = self.backend.read_for(caller).await?;
        if !state.rules().confirms_bindings() {
            return Err(ServiceError::Temporary(format!(
                "confirming another user's binding needs store format {}, which is written once all nodes run a release that supports it",
                FormatRules::first_format(FormatRules::confirms_bindings)
            )));
        }
        if !state.users.contains(&username) {
            return Err(Refusal::UserNotFound(username.to_string()).into());
        }
        let settings = Settings::read(&state).map_err(invalid)?;
        let settings =
            settings.ok_or_else(|| invalid("single sign-on is not configured; set oidc.issuer"))?;

        let identity = Identity {
            issuer: settings.issuer.into(),
            subject: subject.into(),
        };
        let summary = format!("confirmed the single sign-on binding of {username}");
        let text = audit_text(summary, &username, &identity, None).about_user(&username);
        let bind = Command::Identities(Change::Bind((username, identity)));
        self.backend
            .execute(Request::audited(caller, text, bind))
            .await
    }
}

fn invalid(reason: impl Into<String>) -> ServiceError {
    Invalid::Request(reason.into()).into()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::identities::arbitrary;
    use hearth_state::testing::name;

    use super::*;
    use crate::common::oidc_settings::tests::world;

    #[test]
    fn a_pending_login_ends_with_its_time_and_with_a_confirmation() {
        let mut world = world(&[(hearth_state::properties::CLUSTER_KEY, "key")]);
        let create = hearth_state::testing::arbitrary::create("ann");
        world.apply(create).outcome.unwrap();

        let identity = arbitrary::login(name("ann"), "1").identity;
        let login = PendingLogin::new(name("ann"), identity, true, String::new());
        let settings = Settings::of(&world.state).unwrap();
        let keys = ExternalKeys::new(&[7; 32], &[]);
        let cookie = login.to_cookie(&keys, &world.state, &settings).unwrap();
        let opens =
            |state: &State, at| PendingLogin::from_cookie(&keys, state, &cookie, at).is_some();
        assert!(opens(&world.state, Timestamp::now()));
        assert!(!opens(&world.state, login.expires));

        // Whoever has a backup knows the cluster key.
        let forged = SealingKey::new(COOKIE_KIND, "key", &settings).seal(&login);
        let now = Timestamp::now();
        assert!(PendingLogin::from_cookie(&keys, &world.state, &forged.unwrap(), now).is_none());

        let bind = arbitrary::bind(name("ann"), "1");
        world.apply(bind).outcome.unwrap();
        assert!(!opens(&world.state, Timestamp::now()));
    }
}
