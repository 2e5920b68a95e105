//! The permissions of a delegated administrator, a limited administrator or an API key.
//!
//! A limited administrator is one whose role expires, or holds only from some addresses. The role is
//! stored and checked like that of a delegated administrator, and is not in `admin.authorizedJIDs`. So
//! code that reads only that list denies access, instead of overlooking the limits.

use std::collections::BTreeSet;

use hearth_base::addresses::{AddressList, ClientAddress};
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{Domain, Localpart};
use hearth_base::scopes::{Area, Scope};
use serde::{Deserialize, Serialize};

use crate::State;

/// An API key's rate limit: requests per time window, across all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    pub requests: u32,
    pub seconds: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permissions {
    pub scopes: BTreeSet<Scope>,
    /// When they expire.
    pub expires: Option<Timestamp>,
    /// The client addresses that may use them, as in [`AddressList::parse`]. Empty: any address.
    pub addresses: String,
    /// Only API keys have a rate limit.
    pub rate: Option<Rate>,
    /// An API key can be limited to the messages of one account. It keeps that limit, and ends with the account.
    #[serde(with = "Since::<4>")]
    pub account: Option<Localpart>,
    /// Set for a limited administrator, who has every scope except that for backups. An API key never has it.
    #[serde(with = "Since::<6>")]
    pub administrator: bool,
}

impl Permissions {
    pub fn allows(&self, scope: Scope) -> bool {
        let is_about_messages = matches!(scope.area, Area::Chat | Area::Archive);

        // Backups and exports contain the shared secrets, which would outlast the role.
        let is_granted_by_role = self.administrator && scope.area != Area::Backup;

        (self.account.is_none() || is_about_messages)
            && (is_granted_by_role || self.scopes.iter().any(|own| own.includes(scope)))
    }

    /// Whether they are valid at this time and from this address.
    pub fn is_valid(&self, at: Timestamp, from: ClientAddress) -> bool {
        AddressList::parse(&self.addresses).allows(from) && !self.is_expired(at)
    }

    /// Whether a caller must [cover](Self::covers) them to change their holder's account. No scopes cover
    /// an administrator's role, so an expired one would otherwise keep API keys from ever deleting the account.
    pub fn protects_account(&self, at: Timestamp) -> bool {
        !(self.administrator && self.is_expired(at))
    }

    pub fn is_expired(&self, at: Timestamp) -> bool {
        self.expires.is_some_and(|expire| expire <= at)
    }

    pub fn expire(&mut self, at: Timestamp) {
        self.expires = Some(self.expires.map_or(at, |expire| expire.min(at)));
    }

    /// Reduces the scopes to those that `to` allows. If none is left, the permissions expire.
    pub(crate) fn restrict_scopes(&mut self, to: &Self, at: Timestamp) {
        let kept = |scope: &Scope| {
            let reading = Scope {
                writes: false,
                ..*scope
            };
            [*scope, reading]
                .into_iter()
                .find(|scope| to.allows(*scope))
        };
        self.scopes = self.scopes.iter().filter_map(kept).collect();
        if self.scopes.is_empty() {
            self.expire(at);
        }
    }

    /// Reduces them to what `to` also allows. If nothing is left, they expire.
    pub(crate) fn restrict_to(&mut self, to: &Self, at: Timestamp) {
        self.expires = self.expires.into_iter().chain(to.expires).min();
        let [own, theirs] = [&self.addresses, &to.addresses].map(|list| AddressList::parse(list));
        if own.covers(&theirs) {
            self.addresses.clone_from(&to.addresses);
        } else if !theirs.covers(&own) {
            self.scopes.clear();
        }
        self.restrict_scopes(to, at);
    }

    /// Whether these permissions include all scopes of `other`.
    pub(crate) fn has_scopes_of(&self, other: &Self) -> bool {
        other.scopes.iter().all(|scope| self.allows(*scope))
    }

    /// Whether these permissions include all of `other`. Rate limits are not compared, because a
    /// key that grants permissions has none.
    pub fn covers(&self, other: &Self) -> bool {
        let ends_before = |expire: Timestamp| other.expires.is_some_and(|other| other <= expire);
        self.has_scopes_of(other)
            && (self.administrator || !other.administrator)
            && (self.account.is_none() || self.account == other.account)
            && self.expires.is_none_or(ends_before)
            && AddressList::parse(&self.addresses).covers(&AddressList::parse(&other.addresses))
    }
}

impl State {
    /// Whether a user can act as an administrator at this time and from this address.
    pub fn is_administrator(
        &self,
        name: &Localpart,
        domain: &Domain,
        at: Timestamp,
        from: ClientAddress,
    ) -> bool {
        let limits = self.users.limited_admin(name);
        limits.is_some_and(|limits| limits.is_valid(at, from))
            || self.properties.is_admin(name, domain)
    }

    /// Whether a user has the administrator role, whatever its limits. This is not an access check.
    pub fn has_administrator_role(&self, name: &Localpart, domain: &Domain) -> bool {
        self.users.limited_admin(name).is_some() || self.properties.is_admin(name, domain)
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    #[inline]
    pub fn permissions() -> impl Strategy<Value = Permissions> {
        let scope = (prop::sample::select(Area::ALL.to_vec()), any::<bool>());
        let scope = scope.prop_map(|((area, _), writes)| Scope { area, writes });
        (
            prop::collection::btree_set(scope, 0..3),
            prop::option::of((0..9_i64).prop_map(Timestamp)),
            prop::sample::select(vec!["", "10.0.0.0/8", "10.1.0.0/16, ::1"]),
            prop::option::of((1..9_u32, 1..9_u32)),
        )
            .prop_map(|(scopes, expires, addresses, rate)| Permissions {
                scopes,
                expires,
                addresses: addresses.into(),
                rate: rate.map(|(requests, seconds)| Rate { requests, seconds }),
                account: None,
                administrator: false,
            })
    }
}
