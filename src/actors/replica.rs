//! What Raft needs of the state that it replicates.
//!
//! With these traits Raft is tested without any real state.

use std::collections::BTreeSet;
use std::future::Future;
use std::ops::Range;

use bytes::Bytes;

pub use crate::state::Applied;
use crate::state::Ledger;
use crate::state::files::FileHash;
use crate::state::messages::Erased;

/// A broken invariant. The state can no longer be trusted, so the node must stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FatalError(pub String);

/// The state at one index. It stays the same while more entries are applied.
pub trait FrozenState: Send + 'static {
    /// All records, each with the number of its collection.
    fn records(&self) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_>;

    /// The keys of a ledger that it refers to.
    fn ledger_keys(&self, ledger: Ledger) -> Range<u64>;

    /// The messages within these keys that are erased.
    fn erased(&self) -> Erased;

    /// The messages whose records were overwritten with tombstones.
    fn retracted(&self) -> Erased {
        Erased::default()
    }

    /// The keys of [`Ledger::Payloads`] that it really refers to, in order. There may be others
    /// between them.
    fn payloads(&self) -> Vec<u64>;

    /// The files whose bytes it refers to, each once.
    fn files(&self) -> BTreeSet<FileHash> {
        BTreeSet::new()
    }
}

/// Learns what became of a batch, on the thread that applies it. So no other thread must wake up
/// before answers go out. It must not block.
pub trait BatchObserver: Send + 'static {
    /// What it returns to the caller of [`Replica::apply_batch`].
    type Rest: Send + 'static;

    /// The batch is applied, but readers do not see it yet.
    fn applied(&mut self, applied: Vec<Applied>);

    /// Readers see the batch.
    fn published(self) -> Self::Rest;
}

/// The replicated state. Calls come one after another.
pub trait Replica: Send + Sync + 'static {
    type FrozenState: FrozenState;

    /// Applies committed entries, and then shows readers the state of the index `upto`.
    ///
    /// # Errors
    /// The node must stop.
    fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        observer: O,
    ) -> impl Future<Output = Result<O::Rest, FatalError>> + Send;

    /// The keys of a ledger that the state refers to.
    fn ledger_keys(&self, ledger: Ledger) -> Range<u64>;

    /// The state that readers see.
    fn freeze(&self) -> Self::FrozenState;

    /// Replaces everything by a snapshot of the state at `index`.
    ///
    /// # Errors
    /// The snapshot is damaged. The node must stop.
    fn restore(
        &self,
        index: u64,
        records: impl Iterator<Item = Result<(u8, Vec<u8>), FatalError>> + Send,
    ) -> impl Future<Output = Result<(), FatalError>> + Send;
}
