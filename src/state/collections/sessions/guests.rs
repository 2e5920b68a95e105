//! The sessions of guests, and the limits on their number.

use std::net::IpAddr;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{NewSession, Session, Sessions};
use crate::{Context, Exceeded, Output, Refusal, State};

/// An anonymous session, with the limits that the properties had when it was proposed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewGuest {
    pub session: NewSession,
    pub max_total: u32,
    pub max_per_address: u32,
}

/// The number of anonymous sessions in the cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct GuestCounts {
    total: u32,
    by_network: OrdMap<Option<IpAddr>, u32>,
}

fn network(address: Option<IpAddr>) -> Option<IpAddr> {
    address.map(hearth_base::addresses::client_network)
}

impl GuestCounts {
    pub(super) fn add(&mut self, session: &Session) {
        if session.anonymous {
            self.total += 1;
            *self.by_network.entry(network(session.address)).or_default() += 1;
        }
    }

    pub(super) fn remove(&mut self, session: &Session) {
        if !session.anonymous {
            return;
        }
        self.total = self.total.saturating_sub(1);
        let network = network(session.address);
        if let Some(count @ 2..) = self.by_network.remove(&network) {
            self.by_network.insert(network, count - 1);
        }
    }
}

impl Sessions {
    /// The number of guests in the cluster.
    pub fn guests(&self) -> u32 {
        self.guests.total
    }

    pub(super) fn open_guest(
        &mut self,
        cx: &Context,
        new: NewGuest,
        state: &State,
    ) -> Result<Output, Refusal> {
        let neighbours = self.guests.by_network.get(&network(new.session.address));
        if neighbours.copied().unwrap_or(0) >= new.max_per_address {
            return Err(Refusal::TooMany(Exceeded::GuestsPerAddress));
        }
        if self.guests.total >= new.max_total {
            return Err(Refusal::TooMany(Exceeded::Guests));
        }
        self.open(cx, new.session, state)
    }
}
