//! Rewinds the tables of a stopped node to just before a log entry.
//!
//! A node may have written table records for the entry being skipped, and for later ones. Replaying
//! the log without the entry numbers those records differently, so they are deleted first. Records
//! that the node has deleted cannot be brought back.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use hearth_state::{LogEntry, State, Table};
use hearth_store::checked::{CheckedTables, OnGap};
use hearth_store::engine::{Op, Order, TableReader, damaged};
use hearth_store::tables::{Tables, keyspace_of};
use openraft::EntryPayload;

use super::entries::each_entry;
use super::{StoppedNode, snapshot_end};
use crate::snapshot::SnapshotStore;
use crate::types::LogId;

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

pub(super) fn replay(
    log: &dyn TableReader,
    state: &mut State,
    indexes: Range<u64>,
    skipped: &[LogId],
) -> io::Result<()> {
    each_entry(log, indexes, |entry| {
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
        replay(&*self.data.reader, &mut state, first..index, skipped)?;

        let deletions = self.deletions_after(&state)?;
        if self.has_records(&state, &snapshot)? {
            return Ok(Some(deletions));
        }

        // Later entries may have deleted the missing records, and then do so on every node.
        let end = self.committed().map_or(0, |index| index + 1);
        replay(&*self.data.reader, &mut state, index..end, skipped)?;
        Ok(self.has_records(&state, &snapshot)?.then_some(deletions))
    }

    /// The deletions of all records that are newer than `state`.
    fn deletions_after(&self, state: &State) -> io::Result<Vec<Op>> {
        let mut deletions = Vec::new();
        for table in Table::ALL {
            let space = keyspace_of(table);
            let end = state.table_keys(table).end;
            let mut newest = self
                .data
                .reader
                .range(space, end..u64::MAX, Order::Descending, 1)?;
            if let Some((last, _)) = newest.pop() {
                let keys = end..last + 1;
                deletions.push(Op::DeleteRange { space, keys });
            }
        }
        Ok(deletions)
    }

    /// Whether the disk has every record that `state` refers to and that replaying the log from the
    /// snapshot does not write again.
    fn has_records(&self, state: &State, snapshot: &State) -> io::Result<bool> {
        let state = state.clone();
        let tables = Tables::new(Arc::clone(&self.data.reader));
        // The log writes its tombstones again too.
        let checked = CheckedTables::new(tables, move |table| {
            state.required_keys(table).in_any_version()
        });

        // The feed is not checked: the new cluster id ends all its cursors, as a restore does.
        for table in crate::backup::TABLES {
            let mut scan = checked.scan(keyspace_of(table), 0..0, OnGap::Skip);
            let missing = scan.find_missing(0..snapshot.table_keys(table).end)?;
            if !missing.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
