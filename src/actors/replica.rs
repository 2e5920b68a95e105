//! The interface between Raft and the replicated state machine.
//!
//! These traits allow testing Raft without the real state.

use std::collections::BTreeSet;
use std::future::Future;
use std::ops::Range;

use bytes::Bytes;
pub use hearth_state::Applied;
use hearth_state::Table;
use hearth_state::files::FileHash;
use hearth_state::messages::Erased;
use hearth_state::tables::RequiredKeys;

/// A broken invariant. The state can no longer be trusted, so the node must stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FatalError(pub String);

/// An immutable view of the state at one log index, unaffected by later entries.
pub trait FrozenState: Send + 'static {
    /// All records, each with the number of its collection.
    fn records(&self) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_>;

    /// The range of keys in a table that this state refers to.
    fn table_keys(&self, table: Table) -> Range<u64>;

    /// The keys of that range that must have a record.
    fn required_keys(&self, table: Table) -> RequiredKeys;

    /// The erased messages within that range.
    fn erased(&self) -> Erased;

    /// The messages whose records were overwritten with tombstones.
    fn retracted(&self) -> Erased {
        Erased::default()
    }

    /// The keys of [`Table::Payloads`] that this state actually refers to, in order. The table may
    /// have unreferenced keys between them.
    fn payloads(&self) -> Vec<u64>;

    /// The hashes of the files that this state refers to.
    fn files(&self) -> BTreeSet<FileHash> {
        BTreeSet::new()
    }
}

/// Receives the results of a batch on the thread that applies it, so responses can be sent without
/// waking another thread. It must not block.
pub trait BatchObserver: Send + 'static {
    /// The value returned by [`Replica::apply_batch`].
    type Output: Send + 'static;

    /// The batch is applied, but readers do not see it yet. If its output grew too large, it has ended
    /// before the entries `unapplied`, which the next batch must begin with.
    fn applied(&mut self, applied: Vec<Applied>, unapplied: Vec<(u64, Bytes)>);

    /// Readers see the batch.
    fn published(self) -> Self::Output;
}

/// The replicated state machine. Calls are never concurrent.
pub trait Replica: Send + Sync + 'static {
    type FrozenState: FrozenState;

    /// Applies committed entries, then publishes the state at index `upto` to readers. It may stop
    /// earlier, after at least one entry: see [`BatchObserver::applied`].
    ///
    /// # Errors
    /// The node must stop.
    fn apply_batch<O: BatchObserver>(
        &self,
        entries: Vec<(u64, Bytes)>,
        upto: u64,
        observer: O,
    ) -> impl Future<Output = Result<O::Output, FatalError>> + Send;

    /// The range of keys in a table that the state refers to.
    fn table_keys(&self, table: Table) -> Range<u64>;

    /// Whether other nodes should apply any of the applied entries from index `first` on without delay.
    fn has_urgent_entries(&self, _first: u64) -> bool {
        true
    }

    /// The state that readers see.
    fn freeze(&self) -> Self::FrozenState;

    /// Replaces the whole state with a snapshot taken at `index`.
    ///
    /// # Errors
    /// The snapshot is corrupt. The node must stop.
    fn restore(
        &self,
        index: u64,
        records: impl Iterator<Item = Result<(u8, Vec<u8>), FatalError>> + Send,
    ) -> impl Future<Output = Result<(), FatalError>> + Send;
}
