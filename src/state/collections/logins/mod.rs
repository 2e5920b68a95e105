//! Admin console logins.
//!
//! They are replicated, so a login and a logout take effect on every node. Only the hash of the
//! token is stored.

use std::net::IpAddr;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::limit::Limit;
use crate::{Collection, Context, Effect, Output, Records, Refusal, State};

/// The idle timeout of a login, in milliseconds.
pub(crate) const IDLE_TIMEOUT_MS: i64 = 30 * 60 * 1000;
/// The maximum lifetime of a login, in milliseconds.
pub(crate) const MAX_AGE_MS: i64 = 12 * 60 * 60 * 1000;
/// The maximum number of logins. A new one then evicts the least recently used.
pub(crate) const MAX_LOGINS: Limit = Limit {
    real: 1000,
    reduced: 3,
};

/// SHA-256 of a random token.
pub type TokenHash = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub username: Localpart,
    pub address: IpAddr,
    pub since: Timestamp,
    /// When it was last used. Nodes report this periodically.
    pub last_used: Timestamp,
}

impl Login {
    /// When it expires, unless it is used before then.
    pub fn expires_at(&self) -> Timestamp {
        let idle = self.last_used.0.saturating_add(IDLE_TIMEOUT_MS);
        Timestamp(idle.min(self.since.0.saturating_add(MAX_AGE_MS)))
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// The password was correct, and the account is an administrator or a delegated administrator.
    Begin {
        token: TokenHash,
        username: Localpart,
        address: IpAddr,
    },
    /// Records a use of the login. Does nothing if it has ended.
    Touch(TokenHash),
    End(TokenHash),
}

#[derive(Clone, Debug, Default)]
pub struct Logins {
    by_token: OrdMap<TokenHash, Login>,
}

impl Logins {
    /// The login with this token, if it has not expired at `at`.
    pub fn get(&self, token: &TokenHash, at: Timestamp) -> Option<&Login> {
        self.by_token
            .get(token)
            .filter(|login| at < login.expires_at())
    }

    /// The logins of a user. Some may have expired.
    pub fn of<'a>(&'a self, username: &'a str) -> impl Iterator<Item = &'a Login> {
        let all = self.by_token.values();
        all.filter(move |login| login.username == *username)
    }

    /// The tokens of a user's logins that have not expired at `at`.
    pub fn tokens_of(&self, username: &str, at: Timestamp) -> Vec<TokenHash> {
        let all = self.by_token.iter();
        let own = all.filter(|(_, login)| login.username == *username && at < login.expires_at());
        own.map(|(token, _)| *token).collect()
    }

    fn begin(&mut self, cx: &Context, token: TokenHash, username: Localpart, address: IpAddr) {
        self.retain(|login| cx.at < login.expires_at());
        self.evict_if_full();

        let login = Login {
            username,
            address,
            since: cx.at,
            last_used: cx.at,
        };
        self.by_token.insert(token, login);
    }

    /// Evicts the least recently used login if the limit is reached.
    fn evict_if_full(&mut self) {
        if self.by_token.len() < MAX_LOGINS.get() {
            return;
        }

        let least_recent = self
            .by_token
            .iter()
            .min_by_key(|(_, login)| login.last_used);
        if let Some(token) = least_recent.map(|(token, _)| *token) {
            self.by_token.remove(&token);
        }
    }

    fn retain(&mut self, is_kept: impl Fn(&Login) -> bool) {
        let ended = self.by_token.iter().filter(|(_, login)| !is_kept(login));
        let ended: Vec<TokenHash> = ended.map(|(token, _)| *token).collect();
        for token in ended {
            self.by_token.remove(&token);
        }
    }
}

impl Collection for Logins {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Begin {
                token,
                username,
                address,
            } => {
                state.users.check_exists(&username)?;
                if state.lockouts.contains(&username) {
                    return Err(Refusal::UserLocked(username.to_string()));
                }
                self.begin(cx, token, username, address);
            }
            Command::Touch(token) => {
                if let Some(login) = self.by_token.get_mut(&token) {
                    login.last_used = login.last_used.max(cx.at);
                }
            }
            Command::End(token) => drop(self.by_token.remove(&token)),
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::UserDeleted(name)
            | Effect::UserLocked(name)
            | Effect::UserLoggedOut(name)
            | Effect::UserRenamed { from: name, .. }
            | Effect::PasswordChanged(name)
            | Effect::IdentityUnbound(name)
            | Effect::DelegationRevoked(name) => self.retain(|login| login.username != name),
            Effect::ConsoleLoginBegun {
                token,
                user,
                address,
            } => self.begin(cx, token, user, address),
            Effect::AdminsChanged { before, after } => {
                let is_in = |admins: &[BareJid], name: &Localpart| {
                    let mut users = admins.iter().map(|jid| jid.local_user(&cx.domain));
                    users.any(|user| user.as_ref() == Some(name))
                };
                // Delegated administrators stay logged in.
                let was_admin =
                    |name: &Localpart| !cx.rules().has_delegated_admins() || is_in(&before, name);
                self.retain(|login| is_in(&after, &login.username) || !was_admin(&login.username));
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_token.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (token, login): (TokenHash, Login) = encoding::decode(record)?;
        self.by_token.insert(token, login);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use std::net::Ipv4Addr;

    use proptest::prelude::*;

    use super::*;

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let username = prop::sample::select(vec!["ann", "bob"])
            .prop_filter_map("a name", |name| Localpart::parse(name).ok());
        let token = (0..3_u8).prop_map(|byte| [byte; 32]);
        prop_oneof![
            3 => (token.clone(), username).prop_map(|(token, username)| Command::Begin {
                token,
                username,
                address: Ipv4Addr::LOCALHOST.into(),
            }),
            1 => token.clone().prop_map(Command::Touch),
            1 => token.prop_map(Command::End),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
