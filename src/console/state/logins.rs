//! Resolves login tokens, and keeps the read-only logins that began without a quorum.

use std::time::{Duration, Instant};

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Verifier;
use hearth_service::auth::console_logins::{self, hash};
use hearth_service::{Operator, ServiceError};
use hearth_state::State;

use super::Console;

/// The lifetime of a local login: a read-only login that only this node knows.
const LOCAL_LOGIN_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The maximum number of local logins.
const MAX_LOCAL_LOGINS: usize = 100;

/// Reasons why a login is read-only.
const NO_QUORUM_REASON: &str = "Nothing can be changed: this node cannot reach a quorum.";
const LOCAL_LOGIN_REASON: &str =
    "This session is read-only because it started while the node had no quorum.";

/// A read-only login that began without a quorum.
pub(super) struct LocalLogin {
    since: Instant,
    name: Localpart,
    /// Ends the login with the password, and keeps it from a later account of that name.
    verifier: Option<Verifier>,
}

fn verifier(state: &State, name: &str) -> Option<Verifier> {
    state.users.get(name).map(|user| user.verifier.clone())
}

/// The logged-in user.
#[derive(Clone, Debug)]
pub(crate) struct Viewer {
    pub operator: Operator,
    /// The token of the login.
    pub token: String,
    pub expires: Timestamp,
    pub address: ClientAddress,
    /// Whether the login's last-use time is due for an update.
    pub needs_touch: bool,
    /// `light`, `dark`, or empty for the system's choice.
    pub theme: String,
    /// Why the login is read-only, if it is.
    pub read_only_reason: Option<&'static str>,
}

impl Console {
    /// Starts a read-only login that only this node knows.
    pub(crate) fn begin_local_login(&self, name: Localpart) -> Result<String, ServiceError> {
        let token = console_logins::new_token()?;
        let mut local_logins = self.local_logins.lock();
        local_logins.retain(|_, login| login.since.elapsed() < LOCAL_LOGIN_LIFETIME);
        if local_logins.len() >= MAX_LOCAL_LOGINS {
            return Err(ServiceError::Overloaded);
        }
        let (since, verifier) = (Instant::now(), verifier(&self.service.local(), &name));
        local_logins.insert(
            hash(&token),
            LocalLogin {
                since,
                name,
                verifier,
            },
        );
        Ok(token)
    }

    /// The user and expiry time of a local login.
    fn local_login(&self, state: &State, token: &str) -> Option<(Localpart, Timestamp)> {
        let local_logins = self.local_logins.lock();
        let login = local_logins.get(&hash(token));
        let LocalLogin { since, name, .. } =
            login.filter(|login| login.verifier == verifier(state, &login.name))?;
        let left = LOCAL_LOGIN_LIFETIME.checked_sub(since.elapsed())?;
        let left = i64::try_from(left.as_millis()).ok()?;
        Some((name.clone(), Timestamp(Timestamp::now().0 + left)))
    }

    /// Resolves a login token to its user.
    pub(crate) fn viewer(
        &self,
        state: &State,
        token: String,
        address: ClientAddress,
    ) -> Option<Viewer> {
        let is_cut_off = !self.service.lease().is_valid();
        if let Some(login) = self.service.auth.logged_in(state, &token, address) {
            return Some(Viewer {
                operator: login.operator,
                token,
                expires: login.expires_at,
                address,
                needs_touch: login.needs_touch,
                theme: String::new(),
                read_only_reason: is_cut_off.then_some(NO_QUORUM_REASON),
            });
        }
        let (name, ends) = self.local_login(state, &token)?;
        Some(Viewer {
            operator: self.service.auth.operator(state, &name, address)?,
            token,
            expires: ends,
            address,
            needs_touch: false,
            theme: String::new(),
            read_only_reason: Some(if is_cut_off {
                NO_QUORUM_REASON
            } else {
                LOCAL_LOGIN_REASON
            }),
        })
    }

    pub(crate) fn end_local_login(&self, token: &str) {
        let mut local_logins = self.local_logins.lock();
        local_logins.remove(&hash(token));
    }
}
