//! The tombstones of format 5. They cover only memberships, affiliations, blocks and the settings of rooms, and only the
//! last deletion of each name.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use super::{Access, Digest};
use crate::Context;

/// The memory for all tombstones. Beyond it, the oldest are dropped.
const TOMBSTONES_BYTES_MAX: usize = 32 << 20;

/// The memory of a tombstone without its digests.
const TOMBSTONE_BYTES: usize = 200;

/// The last deletion of a name or a room.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LastDeletion {
    pub at: Timestamp,
    /// The log indexes of the deletion and of the undeletion.
    pub deleted: u64,
    pub returned: Option<u64>,
    pub access: Access,
}

impl LastDeletion {
    fn bytes(&self) -> usize {
        TOMBSTONE_BYTES
            + size_of::<Digest>() * (self.access.facts.len() + self.access.barriers.len())
    }
}

#[derive(Clone, Debug, Default)]
pub struct LastDeletions {
    pub(super) by_item: OrdMap<Digest, Arc<LastDeletion>>,
    by_age: OrdSet<(u64, Digest)>,
    bytes: usize,
}

impl LastDeletions {
    pub fn get(&self, item: Digest) -> Option<&LastDeletion> {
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
            Arc::new(LastDeletion {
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

    pub(super) fn insert(&mut self, item: Digest, tombstone: Arc<LastDeletion>) {
        self.bytes += tombstone.bytes();
        self.by_age.insert((tombstone.deleted, item));
        self.by_item.insert(item, tombstone);
    }

    fn remove(&mut self, item: Digest) -> Option<Arc<LastDeletion>> {
        let old = self.by_item.remove(&item)?;
        self.bytes -= old.bytes();
        self.by_age.remove(&(old.deleted, item));
        Some(old)
    }
}
