//! What governed the access of an account, a group or a room when it was deleted.
//!
//! An undeletion compares its backup with this, so that it does not undo a later restriction. The state
//! keeps digests, which have a fixed size and contain no names.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::RoomId;
use crate::Context;
use crate::affiliations::{Affiliate, Affiliation};
use crate::rooms::Settings;

/// The memory for all tombstones. Beyond it, the oldest are dropped.
const TOMBSTONES_BYTES_MAX: usize = 32 << 20;

/// The memory of a tombstone without its digests.
const TOMBSTONE_BYTES: usize = 200;

type Switch = fn(&mut Settings) -> &mut bool;

/// The settings that restrict a room: a name, the field, and its stricter value. Digests of the names are stored.
pub const RESTRICTIONS: [(&str, Switch, bool); 6] = [
    ("members-only", |all| &mut all.members_only, true),
    ("moderated", |all| &mut all.moderated, true),
    ("unlisted", |all| &mut all.public, false),
    (
        "semi-anonymous",
        |all| &mut all.can_anyone_discover_jid,
        false,
    ),
    (
        "without registration",
        |all| &mut all.registration_enabled,
        false,
    ),
    (
        "without invitations by occupants",
        |all| &mut all.can_occupants_invite,
        false,
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Digest([u8; 8]);

impl Digest {
    fn of(parts: &[&[u8]]) -> Self {
        let mut hasher = Sha256::new();
        for part in parts {
            hasher.update((part.len() as u64).to_be_bytes());
            hasher.update(part);
        }
        let hash: [u8; 32] = hasher.finalize().into();
        Self(std::array::from_fn(|at| hash[at]))
    }

    pub fn user(jid: &BareJid) -> Self {
        Self::of(&[b"user", jid.as_str().as_bytes()])
    }

    pub fn group(name: &str) -> Self {
        Self::of(&[b"group", name.as_bytes()])
    }

    pub fn room(id: &RoomId) -> Self {
        Self::of(&[
            b"room",
            id.address.jid().as_str().as_bytes(),
            &id.since.to_be_bytes(),
        ])
    }

    pub(crate) fn affiliate(affiliate: &Affiliate) -> Self {
        match affiliate {
            Affiliate::User(jid) => Self::user(jid),
            Affiliate::Group(name) => Self::group(name),
        }
    }

    /// The affiliation of `holder` with this room, or their membership of this group. A block is a ban by a user.
    pub fn link(self, holder: Self, affiliation: Affiliation) -> Self {
        Self::of(&[&self.0, &holder.0, affiliation.as_str().as_bytes()])
    }

    /// One of the [`RESTRICTIONS`].
    pub fn setting(name: &str) -> Self {
        Self::of(&[b"setting", name.as_bytes()])
    }

    /// The password of this room.
    pub fn password(self, settings: &Settings) -> Option<Self> {
        let password = settings.required_password()?;
        Some(Self::of(&[
            b"password",
            &self.0,
            password.expose().as_bytes(),
        ]))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Memberships, affiliations other than bans, and settings. Sorted in a tombstone.
    pub facts: Vec<Digest>,
    /// Bans, blocks and the password.
    pub barriers: Vec<Digest>,
}

impl Access {
    pub(crate) fn of_settings(room: Digest, mut settings: Settings) -> Self {
        let barriers = Vec::from_iter(room.password(&settings));
        let active = RESTRICTIONS
            .iter()
            .filter(|(_, switch, strict)| *switch(&mut settings) == *strict);
        Self {
            facts: active.map(|(name, ..)| Digest::setting(name)).collect(),
            barriers,
        }
    }

    /// An affiliation includes the lower ones, so that a promotion revokes nothing.
    pub(crate) fn add(&mut self, place: Digest, holder: Digest, affiliation: Affiliation) {
        if affiliation == Affiliation::Outcast {
            return self.barriers.push(place.link(holder, affiliation));
        }
        let ranks = [Affiliation::Owner, Affiliation::Admin, Affiliation::Member];
        let included = ranks.into_iter().filter(|rank| *rank >= affiliation);
        self.facts
            .extend(included.map(|rank| place.link(holder, rank)));
    }
}

/// The last deletion of a name or a room.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tombstone {
    pub at: Timestamp,
    /// The log indexes of the deletion and of the undeletion.
    pub deleted: u64,
    pub returned: Option<u64>,
    pub access: Access,
}

impl Tombstone {
    pub fn has(&self, fact: &Digest) -> bool {
        self.access.facts.binary_search(fact).is_ok()
    }

    fn bytes(&self) -> usize {
        TOMBSTONE_BYTES
            + size_of::<Digest>() * (self.access.facts.len() + self.access.barriers.len())
    }
}

#[derive(Clone, Debug, Default)]
pub struct Tombstones {
    pub(super) by_item: OrdMap<Digest, Arc<Tombstone>>,
    by_age: OrdSet<(u64, Digest)>,
    bytes: usize,
}

impl Tombstones {
    pub fn get(&self, item: Digest) -> Option<&Tombstone> {
        self.by_item.get(&item).map(Arc::as_ref)
    }

    /// Several collections contribute to the tombstone of one deletion.
    pub(super) fn record(&mut self, cx: &Context, item: Digest, mut access: Access) {
        if let Some(part) = self.remove(item).filter(|old| old.deleted == cx.index) {
            access.facts.extend(&part.access.facts);
            access.barriers.extend(&part.access.barriers);
        }
        access.facts.sort_unstable();
        access.facts.shrink_to_fit();
        access.barriers.shrink_to_fit();
        self.insert(
            item,
            Arc::new(Tombstone {
                at: cx.at,
                deleted: cx.index,
                returned: None,
                access,
            }),
        );
        while self.bytes > TOMBSTONES_BYTES_MAX
            && let Some((_, oldest)) = self.by_age.remove_min()
        {
            self.remove(oldest);
        }
    }

    pub(super) fn mark_returned(&mut self, cx: &Context, item: Digest) {
        if let Some(tombstone) = self.by_item.get_mut(&item) {
            Arc::make_mut(tombstone).returned.get_or_insert(cx.index);
        }
    }

    pub(super) fn insert(&mut self, item: Digest, tombstone: Arc<Tombstone>) {
        self.bytes += tombstone.bytes();
        self.by_age.insert((tombstone.deleted, item));
        self.by_item.insert(item, tombstone);
    }

    fn remove(&mut self, item: Digest) -> Option<Arc<Tombstone>> {
        let old = self.by_item.remove(&item)?;
        self.bytes -= old.bytes();
        self.by_age.remove(&(old.deleted, item));
        Some(old)
    }
}
