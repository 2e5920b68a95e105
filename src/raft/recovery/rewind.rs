//! Rewinds the tables of a stopped node to just before a log entry.
//!
//! A node may have written table records for the entry being skipped, and for later ones. Replaying
//! the log without the entry numbers those records differently, so they are deleted first. Records
//! that the node has deleted cannot be brought back.

use std::io;
use std::ops::Range;

use hearth_state::{LogEntry, State, Table};
use hearth_store::engine::{Keyspace, Op, Order, damaged};
use openraft::EntryPayload;

use super::{READ_BATCH, StoppedNode, snapshot_end};
use crate::snapshot::SnapshotStore;
use crate::types::LogId;

pub(super) const TABLES: [(Table, Keyspace); 4] = [
    (Table::Audit, Keyspace::Audit),
    (Table::Archive, Keyspace::Archive),
    (Table::Payloads, Keyspace::Payloads),
    (Table::Changes, Keyspace::Changes),
];

pub(super) fn snapshot_state(snapshots: &SnapshotStore) -> io::Result<State> {
    let mut state = State::default();
    if let Some(snapshot) = snapshots.newest() {
        for record in snapshot.file.records()? {
            let (collection, bytes) = record?;
            state.restore(collection, &bytes).map_err(damaged)?;
        }
    }
    Ok(state)
}

impl StoppedNode {
    /// The deletions that remove every record written from the entry at `index` on. `None` if the
    /// node lacks records that the state needs when the `skipped` entries are left out.
    pub(super) fn rewind_tables(
        &self,
        index: u64,
        skipped: &[LogId],
    ) -> io::Result<Option<Vec<Op>>> {
        let snapshot = snapshot_state(&self.data.snapshots)?;
        let mut state = snapshot.clone();
        let first = snapshot_end(&self.data).map_or(0, |id| id.index + 1);
        self.replay(&mut state, first..index, skipped)?;
        let mut deletions = Vec::new();
        for (table, space) in TABLES {
            let end = state.table_keys(table).end;
            let reader = &self.data.reader;
            if let Some((last, _)) = reader
                .range(space, end..u64::MAX, Order::Descending, 1)?
                .pop()
            {
                let keys = end..last + 1;
                deletions.push(Op::DeleteRange { space, keys });
            }
        }
        if self.has_records(&state, &snapshot)? {
            return Ok(Some(deletions));
        }
        // Later entries may have deleted them, and then do so on every node.
        let end = self.committed().map_or(0, |index| index + 1);
        self.replay(&mut state, index..end, skipped)?;
        Ok(self.has_records(&state, &snapshot)?.then_some(deletions))
    }

    fn replay(&self, state: &mut State, indexes: Range<u64>, skipped: &[LogId]) -> io::Result<()> {
        self.each_entry(indexes, |entry| {
            if let EntryPayload::Normal(payload) = &entry.payload
                && !skipped.contains(&entry.log_id)
            {
                let index = entry.log_id.index;
                let decoded = LogEntry::decode(&payload.0).map_err(|error| {
                    io::Error::other(format!("entry {index} cannot be read: {error}"))
                })?;
                state.apply(index, decoded);
            }
            Ok(())
        })
    }

    /// Whether the disk has every record that `state` refers to and that replaying the log from the
    /// snapshot does not write again.
    fn has_records(&self, state: &State, snapshot: &State) -> io::Result<bool> {
        for (table, space) in TABLES {
            let needed = state.table_keys(table);
            let keys = needed.start..needed.end.min(snapshot.table_keys(table).end);
            let is_complete = match table {
                // Only payloads that the snapshot does not refer to are ever deleted.
                Table::Payloads => true,
                Table::Archive => self.has_messages(state, keys)?,
                // The new cluster id invalidates all feed cursors, as after a restore, where the
                // older records are missing too.
                Table::Changes => true,
                // Audit entries expire oldest first.
                Table::Audit => {
                    keys.is_empty() || self.data.reader.get(space, keys.start)?.is_some()
                }
            };
            if !is_complete {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn has_messages(&self, state: &State, keys: Range<u64>) -> io::Result<bool> {
        let (reader, erased) = (&self.data.reader, &state.messages.erased);
        let mut next = erased.next_kept(keys.start);
        while next < keys.end {
            let found = reader.range(
                Keyspace::Archive,
                next..keys.end,
                Order::Ascending,
                READ_BATCH,
            )?;
            if found.is_empty() {
                return Ok(false);
            }
            for (key, _) in found {
                if key > next {
                    return Ok(false);
                }
                next = erased.next_kept(key + 1);
            }
        }
        Ok(true)
    }
}
