//! User devices and their FAST tokens (XEP-0484), with which clients log in without a password:
//! issuing and revocation.
//!
//! Only the cluster can compute a token's secret. It is derived from an external key, which no backup
//! has, and from the user, the device and the token number in the state.

use std::sync::Arc;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_base::ids::random_bytes;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_state::devices::{
    Command as Change, Device, DeviceLogin, DeviceRevocation, PresentedToken, SessionlessLogin,
    Token, TokenBinding,
};
use hearth_state::sessions::Session;
use hearth_state::{Command, State};
use uuid::Uuid;

use crate::Backend;
use crate::common::backend::Request;
use crate::common::properties::TOKEN_DAYS;
use crate::{AuditText, Caller, Operator, ServiceError};

/// A login that only resumes the known session of a device is recorded at most this often.
const LAST_LOGIN_INTERVAL_MS: i64 = 60 * 60 * 1000;

/// A token and its secret.
pub type KnownToken = (Token, Secret);

/// Issues and revokes the login tokens of devices.
pub struct DeviceManager {
    backend: Arc<Backend>,
}

impl DeviceManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// The lifetime of a new token in milliseconds; `None` if no tokens are issued.
    pub fn token_lifetime(&self) -> Option<i64> {
        let state = self.backend.local();
        let days = TOKEN_DAYS.get(&state);
        (days > 0).then(|| days * DAY_MS)
    }

    /// The tokens of a device that this node can verify, possibly including expired ones.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn tokens(
        &self,
        username: &str,
        device: Uuid,
    ) -> Result<Vec<KnownToken>, ServiceError> {
        let state = self.backend.read().await?;
        let found = state.devices.get(username, device).into_iter();
        let tokens = found.flat_map(Device::tokens);
        let known = |token: &Token| {
            let key = self.key_of(&state, username, token)?;
            Some((*token, derive_secret(key, username, device, token)))
        };
        Ok(tokens.filter_map(known).collect())
    }

    /// Whoever has a backup can compute the tokens that were issued before format 8. They last until their next use
    /// replaces them, but do not log in to an account with administrative rights.
    fn key_of<'a>(&'a self, state: &'a State, username: &str, token: &Token) -> Option<&'a str> {
        if token.key.is_none() && state.rules().has_external_key() {
            let name = Localpart::parse(username).ok()?;
            if Operator::named(&name, state, self.backend.domain()).is_some() {
                return None;
            }
        }
        self.backend.external_keys.find(state, token.key)
    }

    /// Issues a token for a device that requests one, or whose token is due for rotation. If the
    /// directory does not expose password changes, only a login with the password extends the
    /// expiry.
    pub fn new_token(
        &self,
        username: &str,
        device: Uuid,
        wanted: Option<TokenBinding>,
        used: Option<&Token>,
    ) -> Option<KnownToken> {
        let lifetime = self.token_lifetime()?;
        let now = Timestamp::now();
        let state = self.backend.local();

        let entry = state
            .users
            .get(username)
            .and_then(|user| user.entry.as_ref());
        let has_fixed_expiry = state.properties.has_directory()
            && entry.is_some_and(|entry| !entry.shows_password_changes());

        let keys = &self.backend.external_keys;
        let key = keys.current_id(&state);
        let rotation_age = DAY_MS.min(lifetime / 4);
        let is_due_for_rotation = |token: &&Token| {
            let is_old = token.expires_at.0 - now.0 < lifetime - rotation_age;
            token.key != key || (is_old && !has_fixed_expiry)
        };
        let binding =
            wanted.or_else(|| used.filter(is_due_for_rotation).map(|token| token.binding))?;

        let full_expiry = Timestamp(now.0 + lifetime);
        let expires_at = match used {
            Some(used) if has_fixed_expiry => used.expires_at.min(full_expiry),
            _ => full_expiry,
        };
        let token = Token {
            number: u64::from_be_bytes(random_bytes().ok()?),
            binding,
            expires_at,
            count: None,
            key,
        };
        let secret = derive_secret(keys.signing_key(&state), username, device, &token);
        Some((token, secret))
    }

    /// The device's last session, if it still exists.
    pub fn session_of_device(&self, username: &str, device: Uuid) -> Option<Arc<Session>> {
        let state = self.backend.local();
        let serial = state.devices.get(username, device)?.session;
        let mut sessions = state.sessions.of(username);
        sessions.find(|session| session.serial == serial).cloned()
    }

    /// Records the login of a device that opens no new session, unless there is nothing new to
    /// record.
    ///
    /// # Errors
    /// Its token has been revoked or has expired meanwhile, or the cluster is unavailable.
    pub async fn record_device_login(
        &self,
        user: &Localpart,
        login: DeviceLogin,
        session: Option<u64>,
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let device = state.devices.get(user, login.id);
        if !needs_recording(device, &login, session) {
            return Ok(());
        }

        let sessionless = SessionlessLogin {
            user: user.clone(),
            login,
            session,
        };
        let command = Command::Devices(Change::LogIn(sessionless));
        self.backend.execute(Request::as_node(command)).await
    }

    /// Revokes one device of a user, or all of them. Their sessions are closed, and they need the
    /// password again.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the cluster is unavailable.
    pub async fn revoke_devices(
        &self,
        caller: &Caller,
        user: Localpart,
        device: Option<Uuid>,
    ) -> Result<(), ServiceError> {
        let text = match device {
            None => AuditText::new(format!("ended all devices of {user}")),
            Some(id) => {
                AuditText::with_details(format!("ended a device of {user}"), format!("id = {id}"))
            }
        };
        let text = text.about_user(&user);
        let end = Change::End(DeviceRevocation { user, device });
        self.backend
            .execute(Request::audited(caller, text, Command::Devices(end)))
            .await
    }
}

fn derive_secret(key: &str, username: &str, device: Uuid, token: &Token) -> Secret {
    let number = token.number;
    let binding = binding_label(token.binding);
    let about = format!("token {number} {binding} of {device} {username}");

    let bytes = ScramHash::Sha256.hmac(key.as_bytes(), about.as_bytes());
    Secret::new(BASE64URL_NOPAD.encode(&bytes))
}

/// Part of the HMAC input of a token's secret. Changing a label invalidates issued tokens.
fn binding_label(binding: TokenBinding) -> &'static str {
    match binding {
        TokenBinding::Exporter => "Exporter",
        TokenBinding::ServerEndPoint => "ServerEndPoint",
        TokenBinding::Nothing => "Nothing",
    }
}

/// Whether the login has to be replicated, because it changes which tokens are valid or shows that
/// the device is in use.
fn needs_recording(device: Option<&Device>, login: &DeviceLogin, session: Option<u64>) -> bool {
    let revokes_others = |presented: &PresentedToken| {
        let mut tokens = device.into_iter().flat_map(Device::tokens);
        let is_newest = tokens
            .next()
            .is_some_and(|new| new.number == presented.number);
        is_newest && tokens.next().is_some()
    };
    let changes_tokens =
        |presented: &PresentedToken| presented.invalidate || revokes_others(presented);

    let is_old =
        |device: &Device| Timestamp::now().0 - device.last_login.0 > LAST_LOGIN_INTERVAL_MS;
    let is_unknown =
        |session| device.is_none_or(|device: &Device| device.session != session || is_old(device));

    login.issued.is_some()
        || login.presented.as_ref().is_some_and(changes_tokens)
        || session.is_some_and(is_unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_labels_in_token_secrets_are_stable() {
        assert_eq!(binding_label(TokenBinding::Exporter), "Exporter");
        assert_eq!(
            binding_label(TokenBinding::ServerEndPoint),
            "ServerEndPoint"
        );
        assert_eq!(binding_label(TokenBinding::Nothing), "Nothing");
    }
}
