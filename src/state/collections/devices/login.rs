//! Applies a device's login: updates its last login time and rotates its FAST tokens (XEP-0484).

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Device, Devices, MAX_DEVICES, Token};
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
    pub presented: Option<PresentedToken>,
    /// The token issued for the next login.
    pub issued: Option<Token>,
}

/// A token that a client presented at login.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PresentedToken {
    /// See [`Token::number`].
    pub number: u64,
    /// See [`Token::count`].
    pub count: Option<u32>,
    /// Whether the client asked to invalidate the token.
    pub invalidate: bool,
}

impl Token {
    /// Whether the client presented this token, and the login is not a replay.
    pub(crate) fn is_fresh(&self, presented: &PresentedToken) -> bool {
        self.number == presented.number
            && (presented.count.is_none() || presented.count > self.count)
    }
}

impl Devices {
    pub(crate) fn is_token_valid(
        &self,
        username: &str,
        id: Uuid,
        presented: &PresentedToken,
    ) -> bool {
        let device = self.get(username, id);
        device.is_some_and(|device| device.tokens().any(|token| token.is_fresh(presented)))
    }

    pub(super) fn log_in(
        &mut self,
        cx: &Context,
        user: Localpart,
        login: DeviceLogin,
        session: Option<u64>,
    ) {
        let devices = Arc::make_mut(self.by_user.entry(user).or_default());
        let position = devices.iter().position(|one| one.id == login.id);
        let position = position.unwrap_or_else(|| {
            evict_if_full(devices);
            devices.push(Device::at_first_login(login.id, cx.at));
            devices.len() - 1
        });

        let device = &mut devices[position];
        device.software = login.software.or(device.software.take());
        device.name = login.name.or(device.name.take());
        device.last_login = device.last_login.max(cx.at);
        device.session = session.unwrap_or(device.session);

        // The presented token may be the one in `new`, so record its use before it is replaced.
        if let Some(presented) = &login.presented {
            device.record_token_use(presented);
        }
        device.new = login.issued.or(device.new);
    }
}

/// Evicts the least recently used device if the limit is reached.
fn evict_if_full(devices: &mut Vec<Device>) {
    let oldest = devices.iter().enumerate();
    let oldest = oldest.min_by_key(|(_, device)| device.last_login);
    if let Some((position, _)) = oldest.filter(|_| devices.len() >= MAX_DEVICES.get()) {
        devices.remove(position);
    }
}

impl Device {
    fn at_first_login(id: Uuid, at: Timestamp) -> Self {
        Self {
            id,
            software: None,
            name: None,
            first_login: at,
            last_login: at,
            session: 0,
            current: None,
            new: None,
        }
    }

    /// Records the use of a token. Using the new token invalidates the previous one.
    fn record_token_use(&mut self, presented: &PresentedToken) {
        if presented.invalidate {
            return self.clear_tokens();
        }
        if self.new.is_some_and(|new| new.number == presented.number) {
            self.current = self.new.take();
        }
        if let Some(current) = &mut self.current {
            current.count = current.count.max(presented.count);
        }
    }
}
