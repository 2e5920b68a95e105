//! Console login sessions of administrators and delegated administrators.
//!
//! The browser holds a random token, and the log stores only its hash. So every node knows the
//! login, and the token cannot be recovered from a disk.

use data_encoding::BASE64URL_NOPAD;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use hearth_state::logins::{Command as Login, TokenHash};
use hearth_state::{Command, State};
use sha2::{Digest, Sha256};

use super::AuthManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, Operator, ServiceError};

/// The minimum time, in milliseconds, between updates of the last-used time of a login or API key.
pub(crate) const TOUCH_INTERVAL_MS: i64 = 5 * 60 * 1000;

/// A valid login.
#[derive(Clone, Debug)]
pub struct LoggedIn {
    pub operator: Operator,
    /// When the login expires unless it is used.
    pub expires_at: Timestamp,
    /// Whether its last-used time is due for an update.
    pub needs_touch: bool,
}

/// A new random token.
///
/// # Errors
/// The operating system's random number generator failed.
pub fn new_token() -> Result<String, ServiceError> {
    let bytes: [u8; 32] = ids::random_bytes().map_err(ServiceError::internal)?;
    Ok(BASE64URL_NOPAD.encode(&bytes))
}

/// The hash under which a token is stored.
pub fn hash(token: &str) -> TokenHash {
    Sha256::digest(token).into()
}

impl AuthManager {
    /// The login for this token, unless it has expired or was ended.
    pub fn logged_in(&self, state: &State, token: &str, from: ClientAddress) -> Option<LoggedIn> {
        let now = Timestamp::now();
        let login = state.logins.get(&hash(token), now)?;
        Some(LoggedIn {
            operator: self.operator(state, &login.username, from)?,
            expires_at: login.expires_at(),
            needs_touch: now.0 - login.last_used.0 > TOUCH_INTERVAL_MS,
        })
    }

    /// Creates a login for a user whose password has been verified. Returns its token.
    ///
    /// # Errors
    /// The account is deleted or locked, or the cluster is unavailable.
    pub async fn begin_login(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<String, ServiceError> {
        let token = new_token()?;
        let begin = Login::Begin {
            token: hash(&token),
            username,
            address: caller.address.ip(),
        };
        let text = AuditText::new(format!("logged in to the {}", caller.via));
        self.backend
            .execute(Request::audited(caller, text, Command::Logins(begin)))
            .await?;
        Ok(token)
    }

    /// Updates the last-used time of a login.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn touch_login(&self, token: &str) -> Result<(), ServiceError> {
        let touch = Login::Touch(hash(token));
        self.backend
            .execute(Request::untracked(Command::Logins(touch)))
            .await
    }

    /// Ends a login on all nodes.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn end_login(&self, caller: &Caller, token: &str) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("logged out of the {}", caller.via));
        let end = Login::End(hash(token));
        self.backend
            .execute(Request::audited(caller, text, Command::Logins(end)))
            .await
    }
}
