//! Which account an identity logs in to, the removal of bindings, and self-service logins.

use data_encoding::BASE64URL_NOPAD;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::identities::{Command as Change, Identity};
use hearth_state::{Command, State};

use super::jwt::{Claims, quoted};
use super::{LoginError, OidcManager, Settings};
use crate::accounts::auth::console_logins::hash;
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// The name of single sign-on in the audit log.
pub(super) const VIA: &str = "single sign-on";

/// A login that opens only the page with the user's own app passwords.
#[derive(Clone)]
pub struct SelfService {
    pub username: Localpart,
    pub token: String,
}

impl SelfService {
    pub fn to_cookie(&self) -> String {
        let username = BASE64URL_NOPAD.encode(self.username.as_bytes());
        format!("{username}.{}", self.token)
    }

    /// The login in a cookie, unless it has expired or was ended.
    pub fn from_cookie(state: &State, cookie: &str) -> Option<Self> {
        let (username, token) = cookie.split_once('.')?;
        let username = BASE64URL_NOPAD.decode(username.as_bytes()).ok()?;
        let username = Localpart::parse(std::str::from_utf8(&username).ok()?).ok()?;

        let binding = state.identities.of(&username)?;
        let is_valid =
            binding.accepts(&hash(token), Timestamp::now()) && !state.lockouts.contains(&username);
        is_valid.then(|| Self {
            username,
            token: token.to_owned(),
        })
    }

    /// The user, acting on their own account.
    pub fn caller(&self, from: ClientAddress) -> Caller {
        Caller::new(&self.username, from, VIA)
    }
}

/// The account that an identity without a binding names in its username claim.
pub(super) fn account_to_bind(
    settings: &Settings,
    claims: &Claims,
) -> Result<Localpart, LoginError> {
    let claim = &settings.username_claim;
    let Some(value) = claims.text(claim) else {
        let reason = format!("the provider did not send the claim {claim}");
        return Err(LoginError::refused(reason));
    };

    if claim == "email" && !claims.is_true("email_verified") {
        let reason = format!(
            "the provider has not verified the email address {}",
            quoted(value)
        );
        return Err(LoginError::refused_user(value, reason));
    }

    settings.username(value).ok_or_else(|| {
        let reason = format!(
            "{} is not a valid username, or does not end with oidc.usernameSuffix",
            quoted(value)
        );
        LoginError::refused_user(value, reason)
    })
}

/// An audit entry that names the identity of an account.
pub(super) fn audit_text(
    summary: String,
    username: &Localpart,
    identity: &Identity,
    note: Option<&str>,
) -> AuditText {
    let mut details = vec![
        format!("issuer = {}", identity.issuer),
        format!("subject = {}", identity.subject),
    ];
    details.extend(note.map(str::to_owned));

    AuditText::with_details(summary, details).personal(&[username], "subject = ", &identity.subject)
}

impl OidcManager {
    /// Removes the binding of an account, if it has one, and ends its console logins. Its next
    /// single sign-on binds it again.
    ///
    /// # Errors
    /// There is no such user, or the cluster is unavailable.
    pub async fn unbind(&self, caller: &Caller, username: Localpart) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("removed the single sign-on binding of {username}"))
            .about_user(&username);
        let unbind = Command::Identities(Change::Unbind(username));
        self.backend
            .execute(Request::audited(caller, text, unbind))
            .await
    }

    /// Ends a self-service login on all nodes.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn log_out(
        &self,
        login: &SelfService,
        from: ClientAddress,
    ) -> Result<(), ServiceError> {
        let text = AuditText::new("logged out of the app password page");
        let end = Command::Identities(Change::LogOut(login.username.clone()));
        self.backend
            .execute(Request::audited(&login.caller(from), text, end))
            .await
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::common::oidc_settings::tests::settings;

    #[test]
    fn only_a_verified_email_address_names_an_account() {
        let settings = settings(&[
            ("oidc.usernameClaim", "email"),
            ("oidc.usernameSuffix", "@example.org"),
        ]);
        for (verified, expected) in [
            (json!(true), Some("ann")),
            (json!("true"), Some("ann")),
            (json!(false), None),
            (json!("false"), None),
            (json!(null), None),
        ] {
            let claims = json!({"email": "ann@example.org", "email_verified": verified});
            let claims = Claims::parse(claims.to_string().as_bytes()).unwrap();
            let account = account_to_bind(&settings, &claims).ok();
            assert_eq!(account.as_deref(), expected, "{verified}");
        }
    }
}
