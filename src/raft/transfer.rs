//! Stores the table records that another node sends with a snapshot.
//!
//! They are committed, so they go straight into the tables, as those of a repair do, and need no space besides. The state
//! ignores them until the snapshot is installed. A checkpoint says how far they are durable, and a transfer that was
//! interrupted continues there.

use std::collections::BTreeMap;
use std::io;

use hearth_actors::Replica;
use hearth_state::Table;
use hearth_state::encoding::keeps_tables_in_segments;
use hearth_store::checked::Records;
use hearth_store::engine::{Keyspace, damaged};
use hearth_store::segments::FlushScope;
use hearth_store::tables::keyspace_of;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

use crate::snapshot::SnapshotFile;
use crate::{RaftNode, small_file};

const CHECKPOINT_FILE: &str = "transfer";
const CHECKPOINT_BYTES: usize = 8 << 20;

#[derive(Serialize, Deserialize)]
struct Checkpoint {
    /// A recovery changes the identity, and the new cluster gives the same keys to other records.
    identity: Vec<u8>,
    /// The first key that each keyspace still needs.
    next: BTreeMap<u8, u64>,
}

impl<R: Replica> RaftNode<R> {
    fn checkpoint(&self) -> io::Result<Checkpoint> {
        let identity = self.identity().fingerprint().to_vec();
        let saved = small_file::read::<Checkpoint>(&self.inner.dir, CHECKPOINT_FILE)?;
        let next = saved
            .filter(|saved| saved.identity == identity)
            .map(|saved| saved.next);
        Ok(Checkpoint {
            identity,
            next: next.unwrap_or_default(),
        })
    }

    /// The first record of a table that a transfer must include. Blocks.
    pub(super) fn transfer_start(&self, table: Table) -> io::Result<u64> {
        let received = self.checkpoint()?.next.remove(&(keyspace_of(table) as u8));
        Ok(self.first_wanted(table)?.max(received.unwrap_or(0)))
    }

    /// Call once the snapshot is installed. Blocks.
    pub(super) fn end_transfer(&self) -> io::Result<()> {
        small_file::remove(&self.inner.dir, CHECKPOINT_FILE)
    }
}

/// Its methods block, and need a thread of the runtime's blocking pool.
pub(crate) struct TableReceiver<'n, R: Replica> {
    node: &'n RaftNode<R>,
    checkpoint: Checkpoint,
    last: Option<(Keyspace, u64)>,
    unsaved_bytes: usize,
}

impl<'n, R: Replica> TableReceiver<'n, R> {
    pub(crate) fn begin(node: &'n RaftNode<R>, snapshot: &SnapshotFile) -> io::Result<Self> {
        let first = snapshot.records()?.next().transpose()?;
        if first.is_some_and(|(_, record)| keeps_tables_in_segments(&record)) {
            Handle::current().block_on(node.inner.tables.migrate_if_empty(&node.inner.writer))?;
        }
        let checkpoint = node.checkpoint()?;
        if !checkpoint.next.is_empty() {
            tracing::info!("resuming the transfer of the tables");
        }
        Ok(Self {
            node,
            checkpoint,
            last: None,
            unsaved_bytes: 0,
        })
    }

    /// Records must be ordered by keyspace and key.
    pub(crate) fn add(&mut self, space: Keyspace, records: Records) -> io::Result<()> {
        let next = self.checkpoint.next.entry(space as u8).or_default();
        for (key, value) in &records {
            if self.last.replace((space, *key)) >= Some((space, *key)) {
                return Err(damaged("the table records of a snapshot are not in order"));
            }
            *next = key.saturating_add(1).max(*next);
            self.unsaved_bytes += value.len();
        }
        let inner = &self.node.inner;
        Handle::current().block_on(inner.checked.store(&inner.writer, space, records))?;
        match self.unsaved_bytes < CHECKPOINT_BYTES {
            true => Ok(()),
            false => self.save(),
        }
    }

    /// Makes the records durable.
    pub(crate) fn save(&mut self) -> io::Result<()> {
        let inner = &self.node.inner;
        Handle::current().block_on(inner.tables.flush(&inner.writer, FlushScope::All))?;
        self.unsaved_bytes = 0;
        small_file::write(&inner.dir, CHECKPOINT_FILE, &self.checkpoint)
    }
}
