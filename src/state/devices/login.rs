//! Applies a device's login: updates its last login time and rotates its FAST tokens (XEP-0484).

use std::sync::Arc;

use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{DEVICES_MAX, Device, Devices, Token};
use crate::Context;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceLogin {
    /// See [`Device::id`].
    pub id: Uuid,
    /// See [`Device::software`].
    pub software: Option<Arc<str>>,
    /// See [`Device::name`].
    pub name: Option<Arc<str>>,
    /// The token that the client presented instead of a password.
    pub shown: Option<Shown>,
    /// The token issued for the next login.
    pub given: Option<Token>,
}

/// A token that a client presented at login.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Shown {
    /// See [`Token::number`].
    pub number: u64,
    /// See [`Token::count`].
    pub count: Option<u32>,
    /// Whether the client asked to invalidate the token.
    pub is_last: bool,
}

impl Token {
    /// Whether the client presented this token, and the login is not a replay.
    pub fn is_fresh(&self, shown: &Shown) -> bool {
        self.number == shown.number && (shown.count.is_none() || shown.count > self.count)
    }
}

impl Devices {
    pub(super) fn token_counts(&self, username: &str, id: Uuid, shown: &Shown) -> bool {
        let device = self.get(username, id);
        device.is_some_and(|device| device.tokens().any(|token| token.is_fresh(shown)))
    }

    pub(super) fn log_in(
        &mut self,
        cx: &Context,
        user: Localpart,
        login: DeviceLogin,
        session: Option<u64>,
    ) {
        let devices = Arc::make_mut(self.by_user.entry(user).or_default());
        let place = devices.iter().position(|one| one.id == login.id);
        let place = place.unwrap_or_else(|| {
            make_room(devices);
            devices.push(Device {
                id: login.id,
                software: None,
                name: None,
                first_login: cx.at,
                last_login: cx.at,
                session: 0,
                current: None,
                new: None,
            });
            devices.len() - 1
        });
        let device = &mut devices[place];
        device.software = login.software.or(device.software.take());
        device.name = login.name.or(device.name.take());
        device.last_login = device.last_login.max(cx.at);
        device.session = session.unwrap_or(device.session);
        if let Some(shown) = &login.shown {
            device.take(shown);
        }
        device.new = login.given.or(device.new);
    }
}

/// Evicts the least recently used device if the limit is reached.
fn make_room(devices: &mut Vec<Device>) {
    let oldest = devices.iter().enumerate();
    let oldest = oldest.min_by_key(|(_, device)| device.last_login);
    if let Some((place, _)) = oldest.filter(|_| devices.len() >= DEVICES_MAX) {
        devices.remove(place);
    }
}

impl Device {
    /// Records the use of a token. Using the new token invalidates the previous one.
    fn take(&mut self, shown: &Shown) {
        if shown.is_last {
            return self.forget_tokens();
        }
        if self.new.is_some_and(|new| new.number == shown.number) {
            self.current = self.new.take();
        }
        if let Some(current) = &mut self.current {
            current.count = current.count.max(shown.count);
        }
    }
}
