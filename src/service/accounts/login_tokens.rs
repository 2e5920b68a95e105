//! Issues and revokes login tokens and app passwords, with which XMPP clients log in instead of the
//! account's password.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::{ScramHash, Secret};
use hearth_state::keys::Digest;
use hearth_state::login_tokens::{Command as Change, LoginToken, NewToken, Revocation};
use hearth_state::{Command, Refusal, Reply, State};

use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The prefix of every token, so that secret scanners can find leaked ones.
const PREFIX: &str = "hearthlogin_";
/// The number of random bytes in a token.
const RANDOM_BYTES: usize = 20;
const NAME_MAX: usize = 64;
const DAY: u64 = 86_400;

/// The lifetime of an unnamed token.
const TOKEN_LIFETIME: LifetimeLimits = LifetimeLimits {
    default_seconds: 600,
    max_seconds: DAY,
};
const APP_PASSWORD_LIFETIME: LifetimeLimits = LifetimeLimits {
    default_seconds: 365 * DAY,
    max_seconds: 3650 * DAY,
};

struct LifetimeLimits {
    default_seconds: u64,
    max_seconds: u64,
}

#[derive(Clone, Debug, Default)]
pub struct TokenRequest {
    /// A name makes the token an app password.
    pub name: Option<String>,
    pub lifetime: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct IssuedToken {
    pub id: u64,
    pub jid: BareJid,
    pub password: Secret,
    pub expires: Timestamp,
}

pub struct LoginTokenManager {
    backend: Arc<Backend>,
}

impl LoginTokenManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Issues a token. Its password is shown only once.
    ///
    /// # Errors
    /// The request is invalid, the user is unknown or locked or has too many app passwords, or the
    /// cluster is unavailable.
    pub async fn issue(
        &self,
        caller: &Caller,
        user: Localpart,
        request: TokenRequest,
    ) -> Result<IssuedToken, ServiceError> {
        let lifetime = request.checked_lifetime(&user)?;
        let state = self.backend.read_for(caller).await?;
        let account = state.users.get(&user);
        let account = account.ok_or_else(|| Refusal::UserNotFound(user.to_string()))?;

        let credential = self
            .backend
            .new_credential(caller, b"login token", encode)?;
        let password = credential.proposed();

        // A SCRAM challenge names one salt, so the token must use the salts of the account's own
        // credentials.
        let models = [ScramHash::Sha256, ScramHash::Sha1].map(|hash| {
            let verifier = &account.verifier;
            self.backend
                .credential_or_decoy(&state, verifier, &user, hash)
        });
        let verifier = self.backend.hasher.derive_like(models, password.clone());
        let new = NewToken {
            user: user.clone(),
            account: account.verifier.clone(),
            name: request.name.as_deref().map(Arc::from),
            lifetime_ms: lifetime.as_secs() * 1000,
            verifier: verifier.await?,
            digest: Digest::of(password.expose()),
        };

        let text = request.audit_text(&user, lifetime);
        let command = Command::LoginTokens(Change::Issue(Box::new(new)));
        let issued = self
            .backend
            .execute_with_reply(Request::audited(caller, text, command));
        let Reply::Number(id) = issued.await? else {
            return Err(ServiceError::internal("the new login token has no id"));
        };

        // A retry may come after the token has expired or was revoked.
        let state = self.backend.local_for(caller);
        let now = Timestamp::now();
        let token = state.login_tokens.of(&user, now).find(|one| one.id == id);
        let password = credential.issued(|password| find(&state, &user, password) == Some(id));
        Ok(IssuedToken {
            id,
            jid: self.backend.jid(&user),
            password,
            expires: token.map_or(now, |token| token.expires),
        })
    }

    /// Revokes one token of a user, or all of them, and ends the sessions that logged in with them.
    ///
    /// # Errors
    /// The user or the token is unknown, or the cluster is unavailable.
    pub async fn revoke(
        &self,
        caller: &Caller,
        user: Localpart,
        id: Option<u64>,
    ) -> Result<(), ServiceError> {
        let text = AuditText::new(match id {
            Some(id) => format!("revoked login token {id} of {user}"),
            None => format!("revoked all login tokens of {user}"),
        })
        .about_user(&user);
        let command = Command::LoginTokens(Change::Revoke(Revocation { user, id }));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}

impl TokenRequest {
    fn audit_text(&self, user: &Localpart, lifetime: Duration) -> AuditText {
        let summary = match &self.name {
            Some(name) => format!("issued the app password {name} for {user}"),
            None => format!("issued a login token for {user}"),
        };
        let text = AuditText::with_details(summary, format!("seconds = {}", lifetime.as_secs()))
            .about_user(user);
        text.personal_in_summary(user, "password ", self.name.as_deref().unwrap_or_default())
    }

    fn checked_lifetime(&self, user: &Localpart) -> Result<Duration, Invalid> {
        let Some(name) = &self.name else {
            let rule =
                "seconds must be from 1 to 86400; for a longer lifetime, give the token a name";
            return self.lifetime_within(TOKEN_LIFETIME, rule);
        };

        Invalid::check_length(name, NAME_MAX, "name", user)?;
        if name.trim().is_empty() || name.chars().any(char::is_control) {
            return Err(Invalid::Request("name must be one line of text".into()));
        }
        let rule = "seconds must be from 1 to 315360000, which is ten years";
        self.lifetime_within(APP_PASSWORD_LIFETIME, rule)
    }

    fn lifetime_within(&self, limits: LifetimeLimits, rule: &str) -> Result<Duration, Invalid> {
        let seconds = self
            .lifetime
            .map_or(limits.default_seconds, |lifetime| lifetime.as_secs());
        match (1..=limits.max_seconds).contains(&seconds) {
            true => Ok(Duration::from_secs(seconds)),
            false => Err(Invalid::Request(rule.into())),
        }
    }
}

fn encode(bytes: &[u8]) -> String {
    let random = HEXLOWER.encode(bytes.get(..RANDOM_BYTES).unwrap_or(bytes));
    format!("{PREFIX}{random}")
}

/// Whether a password has the form of a token.
pub(crate) fn is_token(password: &Secret) -> bool {
    let random = password.expose().strip_prefix(PREFIX);
    random.is_some_and(|random| random.len() == 2 * RANDOM_BYTES)
}

/// Whether the token waits for the takeover of the API key that has issued it.
pub fn is_suspended(state: &State, token: &LoginToken) -> bool {
    state.rules().suspends_made_keys() && token.is_suspended(&state.keys)
}

/// The tokens with which the user can log in now.
pub(crate) fn usable<'s>(state: &'s State, user: &Localpart) -> Vec<&'s LoginToken> {
    let tokens = state.login_tokens.of(user, Timestamp::now());
    Vec::from_iter(tokens.filter(|token| !is_suspended(state, token)))
}

/// The id of the user's valid token that this password is.
pub(crate) fn find(state: &State, user: &Localpart, password: &Secret) -> Option<u64> {
    let digest = Digest::of(password.expose());
    usable(state, user)
        .into_iter()
        .find(|token| token.digest == digest)
        .map(|token| token.id)
}
