//! The bindings of accounts to identities at an OpenID Connect provider.
//!
//! An account is bound at its first single sign-on, and found by its binding from then on. Names can
//! be changed and reused at the provider; the pair of issuer and subject cannot.
//!
//! Some providers let users choose their names, so an account with a [role](roles) also needs a confirmation of its
//! binding, even if it gets the role later.

mod roles;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::undeletions::{Digest, HAS_IDENTITY, Tombstone};
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::logins::TokenHash;
use crate::{Collection, Context, Credential, Effect, Output, Records, Refusal, State};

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
    /// Equal to `since` until the first login.
    pub last_login: Timestamp,
    /// The user's login to the self-service page, and when it expires. It is not in
    /// [`crate::logins`], where ordinary users could evict the administrators' logins.
    self_service: Option<(TokenHash, Timestamp)>,
    #[serde(with = "Since::<8>")]
    pub status: BindingStatus,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BindingStatus {
    /// By the account's password or by an administrator. The bindings of older formats count as confirmed.
    #[default]
    Confirmed,
    /// Only the provider's username claim has named the account.
    Unconfirmed,
    /// An administrator has made the binding, and its subject has not logged in yet.
    Unused,
}

impl Binding {
    fn new(identity: Identity, at: Timestamp, status: BindingStatus) -> Self {
        Self {
            identity,
            since: at,
            last_login: at,
            self_service: None,
            status,
        }
    }

    pub fn is_confirmed(&self) -> bool {
        self.status != BindingStatus::Unconfirmed
    }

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

/// A login that the provider has vouched for.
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
    /// The account's password, if the user has entered it to confirm the binding.
    #[serde(with = "Since::<8>")]
    pub password: Option<Credential>,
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
    /// Makes a confirmed binding, or confirms the same one.
    #[serde(serialize_with = "Since::<8>::variant")]
    Bind((Localpart, Identity)),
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

    fn log_in(&mut self, cx: &Context, login: Login, state: &State) -> Result<Output, Refusal> {
        let username = login.username;
        let Some(user) = state.users.get(&username) else {
            return Err(Refusal::UserNotFound(username.to_string()));
        };
        if state.lockouts.contains(&username) {
            return Err(Refusal::UserLocked(username.to_string()));
        }

        let mut output = Output::default();
        let mut binding = match self.of(&username) {
            Some(binding) if binding.identity == login.identity => binding.clone(),
            None if login.may_bind && self.user(&login.identity).is_none() => {
                output.note = Some("first login: the account is now bound to this identity".into());
                let status = match cx.rules().confirms_bindings() {
                    true => BindingStatus::Unconfirmed,
                    false => BindingStatus::Confirmed,
                };
                Binding::new(login.identity, cx.at, status)
            }
            _ => return Err(Refusal::IdentityMismatch(username.to_string())),
        };

        if login
            .password
            .is_some_and(|password| password != Credential::of_account(user))
        {
            return Err(Refusal::CredentialsChanged);
        }

        if login.password.is_some() || binding.is_confirmed() {
            binding.status = BindingStatus::Confirmed;
        } else if state.has_role(&username, &cx.domain, cx.at) {
            return Err(Refusal::BindingUnconfirmed(username.to_string()));
        }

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

    /// Never replaces a binding: only its removal ends what the old identity has obtained.
    fn bind(&mut self, cx: &Context, name: Localpart, identity: Identity) -> Result<(), Refusal> {
        if let Some(other) = self.user(&identity).filter(|other| **other != name) {
            return Err(Refusal::BindingExists(other.to_string()));
        }

        match self.by_user.get_mut(&name) {
            Some(binding) if binding.identity != identity => {
                return Err(Refusal::BindingExists(name.to_string()));
            }
            Some(binding) if binding.is_confirmed() => {}
            Some(binding) => binding.status = BindingStatus::Confirmed,
            None => self.insert(name, Binding::new(identity, cx.at, BindingStatus::Unused)),
        }
        Ok(())
    }
}

impl Collection for Identities {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::LogIn(login) => self.log_in(cx, login, state),
            Command::LogOut(username) => {
                self.end_self_service(&username);
                Ok(Output::default())
            }
            Command::Unbind(username) | Command::Bind((username, _))
                if !state.users.contains(&username) =>
            {
                Err(Refusal::UserNotFound(username.to_string()))
            }
            Command::Bind((username, identity)) => {
                self.bind(cx, username, identity)?;
                Ok(Output::default())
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
            password: None,
        }
    }

    pub fn bind(username: Localpart, subject: &str) -> Command {
        let login = login(username, subject);
        Command::Bind((login.username, login.identity))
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
            1 => (user(), "[12]").prop_map(|(user, subject)| bind(user, &subject)),
        ]
        .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
