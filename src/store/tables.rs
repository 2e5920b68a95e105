//! The on-disk tables, for data that the state refers to but does not hold in memory: audit
//! entries, messages, PubSub payloads and the change feed.
//!
//! Applying an entry yields table writes, and the client may get its response before they reach the
//! storage engine. Until then they are staged in memory, and reads overlay them on the engine.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hearth_base::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use hearth_state::{Table, TablePut};
use tokio::sync::watch;

use super::append_map::AppendMap;
use super::engine::{Disk, Keyspace, Op, Order, TableReader};
use super::index_keys;
use super::overlay::Overlay;
use super::segments::FlushScope;
use super::writer::{Job, Writer};

/// Staged values up to this size are copied into one buffer per batch. That costs less than sharing
/// each value's own allocation with the writer's thread.
const MAX_PACKED_VALUE: usize = 1024;

/// Reads and writes the tables. Clones share them.
#[derive(Clone)]
pub struct Tables {
    engine: Arc<dyn TableReader>,
    staged: Arc<RwLock<Staged>>,
    /// The number of live [`RetentionGuard`] guards.
    guards: Arc<watch::Sender<usize>>,
    /// Held while writes are handed to the writer.
    submission: Arc<tokio::sync::Mutex<()>>,
}

/// Blocks the deletion of table records while it lives, because an older state that refers to them
/// is being read.
pub struct RetentionGuard(Arc<watch::Sender<usize>>);

impl Drop for RetentionGuard {
    fn drop(&mut self) {
        self.0.send_modify(|guards| *guards -= 1);
    }
}

/// Writes that the engine may not have yet.
#[derive(Default)]
struct Staged {
    /// The newest value of each key, with the number of the [`StagedWrites`] that it came from.
    values: AppendMap<(u64, Bytes)>,
    next_number: u64,
}

/// Writes that are already visible to readers and must be queued next.
#[must_use]
#[derive(Debug, Default)]
pub struct StagedWrites {
    number: u64,
    keys: Vec<(Keyspace, u64)>,
    ops: Vec<Op>,
}

pub const fn keyspace_of(table: Table) -> Keyspace {
    match table {
        Table::Audit => Keyspace::Audit,
        Table::Archive => Keyspace::Archive,
        Table::Payloads => Keyspace::Payloads,
        Table::Changes => Keyspace::Changes,
    }
}

pub fn table_of(space: Keyspace) -> Option<Table> {
    Table::ALL
        .into_iter()
        .find(|table| keyspace_of(*table) == space)
}

/// Runs work that blocks on the disk.
///
/// # Errors
/// That of the work.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(io::Error::other)?
}

/// Moves a small value into `buffer`, which grows if necessary. A large one keeps its allocation.
fn pack(buffer: &mut BytesMut, value: Vec<u8>) -> Bytes {
    if value.len() > MAX_PACKED_VALUE {
        return Bytes::from(value);
    }
    buffer.extend_from_slice(&value);
    buffer.split().freeze()
}

/// The record as a table, a snapshot transfer and a backup have it.
pub fn stored_value(put: TablePut) -> Vec<u8> {
    match put.table {
        Table::Audit | Table::Payloads | Table::Changes => put.value,
        Table::Archive => index_keys::append(put.value, &put.index_keys),
    }
}

impl Tables {
    pub fn new(engine: Arc<dyn TableReader>) -> Self {
        Self {
            engine,
            staged: Arc::default(),
            submission: Arc::default(),
            guards: Arc::new(watch::channel(0).0),
        }
    }

    /// Pauses deletions, which retains every record referred to by a state loaded after this call.
    pub fn pause_deletions(&self) -> RetentionGuard {
        self.guards.send_modify(|guards| *guards += 1);
        RetentionGuard(Arc::clone(&self.guards))
    }

    /// Whether deletions are paused because an older state is being read.
    pub fn are_deletions_paused(&self) -> bool {
        *self.guards.borrow() > 0
    }

    /// Waits until records may be deleted. Choose the records before calling this.
    pub(crate) async fn deletions_allowed(&self) {
        let mut guards = self.guards.subscribe();
        let _ = guards.wait_for(|guards| *guards == 0).await; // the sender lives as long as `self`
    }

    fn staged(&self) -> RwLockReadGuard<'_, Staged> {
        self.staged.read()
    }

    fn staged_mut(&self) -> RwLockWriteGuard<'_, Staged> {
        self.staged.write()
    }

    fn overlay(&self, space: Keyspace, keys: &Range<u64>) -> Overlay {
        let staged = self.staged();
        let found = staged.values.range(space, keys.clone());
        Overlay(
            found
                .map(|(key, (_, value))| (*key, value.clone()))
                .collect(),
        )
    }

    /// Makes writes visible to readers. Queue them with [`Tables::queue`] in the same order.
    pub fn stage(&self, puts: Vec<TablePut>) -> StagedWrites {
        let lengths = puts.iter().map(|put| put.value.len());
        let packed_bytes: usize = lengths.filter(|length| *length <= MAX_PACKED_VALUE).sum();
        let mut packed = BytesMut::with_capacity(packed_bytes);
        let mut keys = Vec::with_capacity(puts.len());
        let mut ops = Vec::with_capacity(puts.len());

        let mut staged = self.staged_mut();
        let number = staged.next_number;
        staged.next_number += 1;

        for put in puts {
            let space = keyspace_of(put.table);
            let key = put.key;
            let value = pack(&mut packed, stored_value(put));
            staged.values.insert(space, key, (number, value.clone()));
            keys.push((space, key));
            ops.push(Op::Put { space, key, value });
        }
        StagedWrites { number, keys, ops }
    }

    /// Hands staged writes to the writer.
    ///
    /// # Errors
    /// The writer has failed or is stopped.
    pub async fn queue(&self, writer: &Writer, writes: StagedWrites) -> io::Result<()> {
        let StagedWrites { number, keys, ops } = writes;
        if ops.is_empty() {
            return writer.check();
        }

        let tables = self.clone();
        let written = Box::new(move || tables.unstage(number, &keys));
        self.submit(writer, || Job {
            ops,
            durable: false,
            written: Some(written),
            done: None,
        })
        .await
    }

    /// Hands a job to the writer. If `prepare` does not see a log entry in the state, the job is queued
    /// before that entry's table writes.
    pub(crate) async fn submit(
        &self,
        writer: &Writer,
        prepare: impl FnOnce() -> Job,
    ) -> io::Result<()> {
        let submission = self.submission.lock().await;
        writer.submit(prepare()).await?;
        drop(submission);
        self.wait_for_room(writer).await
    }

    /// Flushes if the memtables are full.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn wait_for_room(&self, writer: &Writer) -> io::Result<()> {
        match self.disk().is_some_and(|disk| disk.segments().is_full()) {
            true => Box::pin(self.flush(writer, FlushScope::Due)).await,
            false => Ok(()),
        }
    }

    /// With [`FlushScope::All`], makes all table writes durable that have been handed to the writer.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn flush(&self, writer: &Writer, scope: FlushScope) -> io::Result<()> {
        if scope == FlushScope::All {
            writer.barrier().await?;
        }
        let Some(disk) = self.disk() else {
            return Ok(());
        };

        let mut exclusive = disk.segments().lock().await;
        if !exclusive.freeze(scope) {
            return Ok(());
        }

        // The tables must not get ahead of the commit index on disk.
        writer.lazy_barrier().await?;
        blocking(move || exclusive.flush()).await
    }

    /// Drops staged values that have reached the engine, unless they were staged again since.
    fn unstage(&self, number: u64, keys: &[(Keyspace, u64)]) {
        let mut staged = self.staged_mut();
        for &(space, key) in keys {
            staged.values.remove_if(space, key, |(at, _)| *at == number);
        }
    }

    /// The key after the last one in a table, or 0.
    ///
    /// # Errors
    /// The disk failed.
    pub fn end(&self, table: Table) -> io::Result<u64> {
        let newest = self.range(keyspace_of(table), 0..u64::MAX, Order::Descending, 1)?;
        Ok(newest.first().map_or(0, |(key, _)| key + 1))
    }
}

impl TableReader for Tables {
    fn get(&self, space: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        let staged = self.staged().values.get(space, key).cloned();
        match staged {
            Some((_, value)) => Ok(Some(value)),
            None => self.engine.get(space, key),
        }
    }

    fn range(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let overlay = self.overlay(space, &keys);
        overlay.range(&*self.engine, space, keys, order, limit)
    }

    fn page(
        &self,
        space: Keyspace,
        keys: Range<u64>,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let overlay = self.overlay(space, &keys);
        overlay.page(&*self.engine, space, keys, limit, max_bytes)
    }

    fn disk(&self) -> Option<&Arc<Disk>> {
        self.engine.disk()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::engine::{LogEngine, MemoryDisk};

    #[test]
    fn deletions_wait_for_all_retention_guards() {
        let tables = Tables::new(MemoryDisk::new().open().unwrap().reader());
        let guards = [tables.pause_deletions(), tables.clone().pause_deletions()];
        for guard in guards {
            assert!(tables.deletions_allowed().now_or_never().is_none());
            drop(guard);
        }
        assert!(tables.deletions_allowed().now_or_never().is_some());
    }

    #[test]
    fn pages_skip_no_record_between_stored_and_staged_ones() {
        let mut engine = MemoryDisk::new().open().unwrap();
        let (space, tables) = (Keyspace::Audit, Tables::new(engine.reader()));
        let ops = (0..5)
            .map(|key| Op::Put {
                space,
                key,
                value: vec![0; 10].into(),
            })
            .collect();
        engine.write(crate::engine::Batch { ops }).unwrap();
        let put = |key| TablePut {
            table: Table::Audit,
            key,
            value: vec![1],
            index_keys: Vec::new(),
        };
        let _staged = tables.stage(vec![put(1), put(5)]);
        let (mut pages, mut next) = (Vec::new(), 0);
        while let page @ [.., (last, _)] = &tables.page(space, next..9, 100, 20).unwrap()[..] {
            pages.push(Vec::from_iter(page.iter().map(|(key, _)| *key)));
            next = last + 1;
        }
        assert_eq!(pages, [vec![0, 1], vec![2, 3], vec![4], vec![5]]);
    }

    #[test]
    fn packed_values_keep_their_bytes_when_the_buffer_grows() {
        let mut buffer = BytesMut::with_capacity(4);
        let values = [
            vec![1; 3],
            vec![],
            vec![2; MAX_PACKED_VALUE + 1],
            vec![3; 9],
        ];
        let packed = values.clone().map(|value| pack(&mut buffer, value));
        assert_eq!(packed, values.map(Bytes::from));
    }

    #[test]
    fn the_newest_staged_value_is_seen_until_it_is_written_itself() {
        let engine = MemoryDisk::new().open().unwrap();
        let tables = Tables::new(engine.reader());
        let put = |value: &str| {
            vec![TablePut {
                table: Table::Audit,
                key: 5,
                value: value.into(),
                index_keys: Vec::new(),
            }]
        };
        let older = tables.stage(put("older"));
        let newer = tables.stage(put("newer"));
        tables.unstage(older.number, &[(Keyspace::Audit, 5)]);
        assert_eq!(
            tables.get(Keyspace::Audit, 5).unwrap(),
            Some("newer".into())
        );
        tables.unstage(newer.number, &[(Keyspace::Audit, 5)]);
        assert_eq!(
            tables.get(Keyspace::Audit, 5).unwrap(),
            None,
            "the engine has nothing in this test"
        );
    }
}
