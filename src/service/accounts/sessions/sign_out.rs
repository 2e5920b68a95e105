//! Signs a user out everywhere: ends whatever gives access to the account without its password.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_state::{Authority, Command, State, devices, login_tokens, logins};

use super::SessionManager;
use crate::common::backend::Request;
use crate::common::caller::keeps_password_hash;
use crate::{AuditText, Caller, ServiceError};

/// What a change has ended for one account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EndedAccess {
    /// XMPP sessions, including detached ones.
    pub sessions: usize,
    pub devices: usize,
    /// Login tokens and app passwords.
    pub login_tokens: usize,
    pub console_logins: usize,
}

impl EndedAccess {
    /// Counts what the account has in `before`, and no longer in `after`.
    pub fn between(before: &State, after: &State, user: &Localpart) -> Self {
        fn ended<T: PartialEq>(states: [&State; 2], of: impl Fn(&State) -> Vec<T>) -> usize {
            let [before, after] = states.map(of);
            before.iter().filter(|one| !after.contains(one)).count()
        }

        let (states, now) = ([before, after], Timestamp::now());
        Self {
            sessions: ended(states, |state| {
                Vec::from_iter(state.sessions.of(user).map(|session| session.serial))
            }),
            devices: ended(states, |state| {
                Vec::from_iter(state.devices.of(user).iter().map(|device| device.id))
            }),
            login_tokens: ended(states, |state| {
                Vec::from_iter(state.login_tokens.of(user, now).map(|token| token.id))
            }),
            console_logins: ended(states, |state| state.logins.tokens_of(user, now)),
        }
    }
}

/// Whether the account has another password in `after`.
pub fn has_new_password(before: &State, after: &State, user: &Localpart) -> bool {
    let accounts = before.users.get(user).zip(after.users.get(user));
    accounts.is_some_and(|(old, new)| !keeps_password_hash(old, new))
}

impl SessionManager {
    /// Ends the sessions, devices, login tokens, app passwords and console logins of a user, on all nodes.
    ///
    /// # Errors
    /// There is no such user, the caller may not change that account, or the cluster is unavailable.
    pub async fn sign_out(
        &self,
        caller: &Caller,
        user: &Localpart,
    ) -> Result<EndedAccess, ServiceError> {
        let before = self.backend.read_for(caller).await?;

        if before.rules().signs_out_everywhere() {
            let text = AuditText::new(format!("signed out user {user} everywhere"));
            let command = Command::Devices(devices::Command::SignOut(user.clone()));
            self.backend
                .execute(Request::audited(caller, text.about_user(user), command))
                .await?;
        } else {
            self.sign_out_in_steps(caller, &before, user).await?;
        }

        let after = self.backend.local_for(caller);
        Ok(EndedAccess::between(&before, &after, user))
    }

    /// Like [`Self::sign_out`], for a caller who has just set this user's password. That needs no further permission, and
    /// may have replaced the caller's own credentials.
    ///
    /// # Errors
    /// There is no such user, or the cluster is unavailable.
    pub async fn sign_out_after_password(
        &self,
        caller: &Caller,
        user: &Localpart,
    ) -> Result<EndedAccess, ServiceError> {
        let caller = Caller {
            authority: Authority::Full,
            authenticated: None,
            condition: None,
            ..caller.nth(usize::MAX)
        };
        self.sign_out(&caller, user).await
    }

    /// Before format 8, each kind has its own command and its own permission.
    async fn sign_out_in_steps(
        &self,
        caller: &Caller,
        state: &State,
        user: &Localpart,
    ) -> Result<(), ServiceError> {
        state.users.check_exists(user)?;
        let now = Timestamp::now();

        let logins_write = Scope {
            area: Area::Logins,
            writes: true,
        };

        let mut commands = Vec::new();
        if caller.has_scope(logins_write) && state.login_tokens.of(user, now).next().is_some() {
            let all = login_tokens::Revocation {
                user: user.clone(),
                id: None,
            };
            commands.push(Command::LoginTokens(login_tokens::Command::Revoke(all)));
        }
        if !state.devices.of(user).is_empty() {
            let all = devices::DeviceRevocation {
                user: user.clone(),
                device: None,
            };
            commands.push(Command::Devices(devices::Command::End(all)));
        }
        if caller.authority.is_administrator() {
            let tokens = state.logins.tokens_of(user, now).into_iter();
            commands.extend(tokens.map(|token| Command::Logins(logins::Command::End(token))));
        }

        for command in commands {
            self.backend
                .execute(Request::unaudited(caller, command))
                .await?;
        }
        // This comes last, because a client with a token would log in again.
        self.kick_user(caller, user.clone()).await
    }
}
