//! The bindings of accounts to identities at an OpenID Connect provider.
//!
//! An account is bound at its first single sign-on, and found by its binding from then on. Names can
//! be changed and reused at the provider; the pair of issuer and subject cannot.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::undeletions::{Digest, HAS_IDENTITY, Tombstone};
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::encoding::{self, DecodeError};
use super::logins::TokenHash;
use super::{Collection, Context, Effect, Lookup, Output, ReadSet, Records, Refusal};

/// The lifetime of a login to the self-service page.
pub const SELF_SERVICE_LIFETIME: Duration = Duration::from_secs(30 * 60);

/// A user of an identity provider: the claims `iss` and `sub`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    pub issuer: Arc<str>,
    pub subject: Arc<str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub identity: Identity,
    pub since: Timestamp,
    pub last_login: Timestamp,
    /// The user's login to the self-service page, and when it expires. It is not in
    /// [`crate::logins`], where ordinary users could evict the administrators' logins.
    self_service: Option<(TokenHash, Timestamp)>,
}

impl Binding {
    /// Whether this token opens the self-service page at this time.
    pub fn accepts(&self, token: &TokenHash, at: Timestamp) -> bool {
        self.self_service
            .is_some_and(|(own, expires)| own == *token && at < expires)
    }
}

/// What a login opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    Console,
    /// Only the page with the user's own app passwords.
    SelfService,
}

/// A login that the provider has confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub username: Localpart,
    pub identity: Identity,
    /// Whether the provider's username claim named the account. Otherwise it was found by its
    /// binding, which must still exist.
    pub may_bind: bool,
    pub access: Access,
    pub token: TokenHash,
    pub address: IpAddr,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Begins a login, and binds the account if it is its first.
    #[serde(serialize_with = "Since::<3>::variant")]
    LogIn(Login),
    /// Ends the user's login to the self-service page.
    #[serde(serialize_with = "Since::<3>::variant")]
    LogOut(Localpart),
    /// Removes a binding and ends the user's console logins. Does nothing if there is none.
    #[serde(serialize_with = "Since::<3>::variant")]
    Unbind(Localpart),
}

#[derive(Clone, Debug, Default)]
pub struct Identities {
    by_user: OrdMap<Localpart, Binding>,
    by_identity: OrdMap<Identity, Localpart>,
}

impl Identities {
    pub fn of(&self, username: &str) -> Option<&Binding> {
        self.by_user.get(username)
    }

    /// The account that is bound to this identity.
    pub fn user(&self, identity: &Identity) -> Option<&Localpart> {
        self.by_identity.get(identity)
    }

    /// All bindings, by username.
    pub fn iter(&self) -> impl Iterator<Item = (&Localpart, &Binding)> {
        self.by_user.iter()
    }

    fn insert(&mut self, username: Localpart, binding: Binding) {
        self.by_identity
            .insert(binding.identity.clone(), username.clone());
        self.by_user.insert(username, binding);
    }

    fn remove(&mut self, username: &Localpart) -> Option<Binding> {
        let binding = self.by_user.remove(username)?;
        self.by_identity.remove(&binding.identity);
        Some(binding)
    }

    fn end_self_service(&mut self, username: &Localpart) {
        if let Some(binding) = self.by_user.get_mut(username) {
            binding.self_service = None;
        }
    }

    fn log_in(&mut self, cx: &Context, login: Login, reads: &ReadSet) -> Result<Output, Refusal> {
        let username = login.username;
        if reads.user(&username).is_none() {
            return Err(Refusal::UserNotFound(username.to_string()));
        }
        if reads.is_locked(&username) {
            return Err(Refusal::UserLocked(username.to_string()));
        }
        let mut output = Output::default();
        let mut binding = match self.of(&username) {
            Some(binding) if binding.identity == login.identity => binding.clone(),
            None if login.may_bind && self.user(&login.identity).is_none() => {
                output.note = Some("first login: the account is now bound to this identity".into());
                Binding {
                    identity: login.identity,
                    since: cx.at,
                    last_login: cx.at,
                    self_service: None,
                }
            }
            _ => return Err(Refusal::IdentityMismatch(username.to_string())),
        };
        binding.last_login = cx.at;
        match login.access {
            Access::Console => output.effects.push(Effect::ConsoleLoginBegun {
                token: login.token,
                user: username.clone(),
                address: login.address,
            }),
            Access::SelfService => {
                binding.self_service = Some((login.token, cx.at.later(SELF_SERVICE_LIFETIME)));
            }
        }
        self.insert(username, binding);
        Ok(output)
    }
}

impl Collection for Identities {
    type Command = Command;

    fn lookups(_: &Context, command: &Command) -> Vec<Lookup> {
        match command {
            Command::LogIn(Login { username, .. }) => vec![
                Lookup::User(username.clone()),
                Lookup::IsLocked(username.clone()),
            ],
            Command::Unbind(username) => vec![Lookup::User(username.clone())],
            Command::LogOut(_) => Vec::new(),
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        reads: &ReadSet,
    ) -> Result<Output, Refusal> {
        match command {
            Command::LogIn(login) => self.log_in(cx, login, reads),
            Command::LogOut(username) => {
                self.end_self_service(&username);
                Ok(Output::default())
            }
            Command::Unbind(username) if reads.user(&username).is_none() => {
                Err(Refusal::UserNotFound(username.to_string()))
            }
            Command::Unbind(username) => Ok(match self.remove(&username) {
                Some(_) => Output::with_effect(Effect::IdentityUnbound(username)),
                None => Output::default(),
            }),
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => {
                if let Some(account) = new.account()
                    && let Some(binding) = &account.binding
                    && self.user(&binding.identity).is_none()
                    && self.of(&account.name).is_none()
                {
                    self.insert(account.name.clone(), binding.clone());
                    self.end_self_service(&account.name);
                }
            }
            Effect::UserDeleted(name) => {
                let mut tombstone = Tombstone::default();
                if let Some(binding) = self.remove(&name) {
                    tombstone.access.facts = vec![
                        Digest::setting(HAS_IDENTITY),
                        Digest::identity(&binding.identity),
                    ];
                }

                let item = Digest::user(&BareJid::new(Some(&name), &cx.domain));
                return tombstone
                    .into_effect(cx, item)
                    .map(Output::with_effect)
                    .unwrap_or_default();
            }
            Effect::UserRenamed { from, to } => {
                if let Some(mut binding) = self.remove(&from) {
                    binding.self_service = None;
                    self.insert(to, binding);
                }
            }
            Effect::UserLocked(name)
            | Effect::UserLoggedOut(name)
            | Effect::PasswordChanged(name) => self.end_self_service(&name),
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_user.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (username, binding): (Localpart, Binding) = encoding::decode(record)?;
        self.insert(username, binding);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use std::net::Ipv4Addr;

    use proptest::prelude::*;

    use super::*;
    use crate::testing::name;

    /// A first login of this subject to the self-service page, with the token `[1; 32]`.
    pub fn login(username: Localpart, subject: &str) -> Login {
        Login {
            username,
            identity: Identity {
                issuer: "https://id.example.org".into(),
                subject: subject.into(),
            },
            may_bind: true,
            access: Access::SelfService,
            token: [1; 32],
            address: Ipv4Addr::LOCALHOST.into(),
        }
    }

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let user = || prop::sample::select(vec!["ann", "bob"]).prop_map(name);
        let access = prop::sample::select(vec![Access::Console, Access::SelfService]);
        prop_oneof![
            4 => (user(), "[12]", any::<bool>(), access).prop_map(|(user, subject, may_bind, access)| {
                Command::LogIn(Login { may_bind, access, ..login(user, &subject) })
            }),
            1 => user().prop_map(Command::LogOut),
            1 => user().prop_map(Command::Unbind),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
