//! Users' devices: clients that logged in with a user agent id (SASL2, XEP-0388), and the FAST
//! tokens with which they reconnect without a password (XEP-0484).
//!
//! A token is derived from its number, which is stored here, and from a key that the nodes share. So
//! every node can verify it, and nothing here is secret.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod login;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use imbl::OrdMap;
pub use login::{DeviceLogin, PresentedToken};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::encoding::{self, DecodeError};
use crate::limit::Limit;
use crate::{Collection, Context, Effect, Output, Records, Refusal, Reply, State};

/// The maximum number of devices per account. A new one then evicts the least recently used.
pub(crate) const MAX_DEVICES: Limit = Limit {
    real: 50,
    reduced: 3,
};

/// The channel binding of a token's mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TokenBinding {
    /// `tls-exporter` (RFC 9266).
    Exporter,
    /// `tls-server-end-point` (RFC 5929 §4).
    ServerEndPoint,
    /// No channel binding.
    Nothing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Random, so no two tokens are the same.
    pub number: u64,
    /// The token is valid only with this mechanism.
    pub binding: TokenBinding,
    pub expires_at: Timestamp,
    /// The highest count that the client has sent with it. Only releases up to format 2 record one.
    pub count: Option<u32>,
    /// Identifies the external key that it is derived from. Without one, that is the cluster key.
    #[serde(with = "Since::<8>")]
    pub key: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// Chosen by the client. It must not be revealed to other users.
    pub id: Uuid,
    /// The client software's name.
    pub software: Option<Arc<str>>,
    /// The name of the machine that it runs on.
    pub name: Option<Arc<str>>,
    pub first_login: Timestamp,
    pub last_login: Timestamp,
    /// The serial of its last session, or 0.
    pub session: u64,
    /// The token that the client uses.
    current: Option<Token>,
    /// A newer token that was issued since. The client may not have received it, so both are valid
    /// until this one is used.
    new: Option<Token>,
}

impl Device {
    /// The device's tokens, newest first. Some may have expired.
    pub fn tokens(&self) -> impl Iterator<Item = &Token> {
        self.new.iter().chain(&self.current)
    }

    /// Until when the client can log in without a password.
    pub fn token_expires_at(&self) -> Option<Timestamp> {
        self.tokens().map(|token| token.expires_at).max()
    }

    fn clear_tokens(&mut self) {
        (self.current, self.new) = (None, None);
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A device logged in without creating a session. All other logins are recorded through
    /// [`crate::sessions::NewSession`].
    #[serde(serialize_with = "Since::<2>::variant")]
    LogIn(SessionlessLogin),
    /// Revokes devices, with their tokens and sessions. Replies with their number.
    #[serde(serialize_with = "Since::<2>::variant")]
    End(DeviceRevocation),
    /// Revokes all devices of a user, and ends their sessions, login tokens and console logins.
    #[serde(serialize_with = "Since::<8>::variant")]
    SignOut(Localpart),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionlessLogin {
    pub user: Localpart,
    pub login: DeviceLogin,
    /// The serial of the session that it resumes.
    pub session: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceRevocation {
    pub user: Localpart,
    /// `None` for all of them.
    pub device: Option<Uuid>,
}

impl Command {
    fn user(&self) -> &Localpart {
        match self {
            Self::LogIn(login) => &login.user,
            Self::End(revocation) => &revocation.user,
            Self::SignOut(user) => user,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Devices {
    /// In the order of their first logins.
    by_user: OrdMap<Localpart, Arc<Vec<Device>>>,
}

impl Devices {
    pub fn of(&self, username: &str) -> &[Device] {
        let devices = self.by_user.get(username);
        devices.map(|devices| &devices[..]).unwrap_or_default()
    }

    pub fn get(&self, username: &str, id: Uuid) -> Option<&Device> {
        self.of(username).iter().find(|device| device.id == id)
    }

    /// Changes the devices of a user, if there are any.
    fn change(&mut self, username: &Localpart, change: impl FnOnce(&mut Vec<Device>)) {
        if let Some(devices) = self.by_user.get_mut(username) {
            change(Arc::make_mut(devices));
            if devices.is_empty() {
                self.by_user.remove(username);
            }
        }
    }

    fn revoke(&mut self, DeviceRevocation { user, device }: DeviceRevocation) -> Output {
        let is_selected = |one: &Device| device.is_none_or(|id| one.id == id);
        let revoked = self.of(&user).iter().filter(|one| is_selected(one));
        let sessions: Vec<u64> = revoked.map(|one| one.session).collect();
        self.change(&user, |devices| devices.retain(|one| !is_selected(one)));
        Output {
            reply: Some(Reply::Count(sessions.len() as u64)),
            ..Output::with_effect(Effect::DevicesRevoked { user, sessions })
        }
    }
}

impl Collection for Devices {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        state.users.check_exists(command.user())?;

        match command {
            Command::LogIn(SessionlessLogin {
                user,
                login,
                session,
            }) => {
                let presented = login.presented.as_ref();
                if presented
                    .is_some_and(|presented| !self.is_token_valid(&user, login.id, presented))
                {
                    return Err(Refusal::TokenEnded);
                }
                self.log_in(cx, user, login, session);
                Ok(Output::default())
            }
            Command::End(revocation) => Ok(self.revoke(revocation)),
            Command::SignOut(user) => {
                let logout = Effect::UserLoggedOut(user.clone());
                let mut output = self.revoke(DeviceRevocation { user, device: None });
                output.effects.push(logout);
                Ok(output)
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let forget = |devices: &mut Vec<Device>| devices.iter_mut().for_each(Device::clear_tokens);
        match effect {
            Effect::DeviceLoggedIn {
                user,
                login,
                session,
            } => self.log_in(cx, user, *login, Some(session)),
            Effect::UserLocked(name) | Effect::PasswordChanged(name) => self.change(&name, forget),
            Effect::UserDeleted(name) => drop(self.by_user.remove(&name)),
            Effect::UserRenamed { from, to } => {
                self.change(&from, forget);
                if let Some(devices) = self.by_user.remove(&from) {
                    self.by_user.insert(to, devices);
                }
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_user.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, devices): (Localpart, Arc<Vec<Device>>) = encoding::decode(record)?;
        self.by_user.insert(name, devices);
        Ok(())
    }
}
