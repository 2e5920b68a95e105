//! Remembers which imported messages were skipped for an account or room that did not exist.
//!
//! A later run of the same import adds exactly those. So it creates no duplicates, and does not
//! bring back messages that were erased or purged in the meantime.

use hearth_base::jid::Localpart;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::rooms::Address;

/// How many missing accounts and rooms one import can refer to.
pub(crate) const GAPS_MAX: usize = 200_000;

/// An account or room in whose archive an imported message belongs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArchiveOwner {
    User(Localpart),
    Room(Address),
}

/// A hash of the owner's name, so that the state holds no names of users without an account.
pub(crate) type OwnerKey = [u8; 16];

/// The positions in the import between which all messages of one owner are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gap {
    start: u64,
    end: u64,
    /// Whether `start` is the position of a skipped message, which has to be stored first. An
    /// account that is created halfway through a run therefore waits for the next run.
    is_blocked: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Skipped {
    pub(super) gaps: OrdMap<OwnerKey, Gap>,
}

impl ArchiveOwner {
    fn key(&self) -> OwnerKey {
        let hash: [u8; 32] = match self {
            Self::User(name) => Sha256::digest(name.as_str()).into(),
            Self::Room(address) => Sha256::digest(address.jid().as_str()).into(),
        };
        hash.first_chunk().copied().unwrap_or_default()
    }
}

impl Skipped {
    pub fn is_empty(&self) -> bool {
        self.gaps.is_empty()
    }

    /// Whether the owner's message at this position was skipped, and is still missing.
    pub fn contains(&self, owner: &ArchiveOwner, position: u64) -> bool {
        let gap = self.gaps.get(&owner.key());
        gap.is_some_and(|gap| (gap.start..gap.end).contains(&position))
    }

    /// Whether to store a message that the import sends for the first time. An owner with a gap gets
    /// no newer messages until it is filled, which keeps their archive in order.
    pub(super) fn admit_new(&mut self, owner: &ArchiveOwner, position: u64, exists: bool) -> bool {
        let key = owner.key();
        if exists && !self.gaps.contains_key(&key) {
            return true;
        }
        let gap = self.gaps.entry(key).or_insert(Gap {
            start: position,
            end: position,
            is_blocked: true,
        });
        gap.end = position + 1;
        false
    }

    /// Whether to store a message that the import has sent before.
    pub(super) fn admit_again(
        &mut self,
        owner: &ArchiveOwner,
        position: u64,
        exists: bool,
    ) -> bool {
        let key = owner.key();
        let is_next = |gap: &Gap| match gap.is_blocked {
            true => exists && gap.start == position,
            false => (gap.start..gap.end).contains(&position),
        };
        let Some(mut gap) = self.gaps.get(&key).copied().filter(is_next) else {
            return false;
        };
        gap.start = position + u64::from(exists);
        gap.is_blocked = !exists;
        if gap.start < gap.end {
            self.gaps.insert(key, gap);
        } else {
            self.gaps.remove(&key);
        }
        exists
    }
}
