//! Deletes erased messages from the disk and from the index.
//!
//! The state records which messages are erased, so readers do not see them in the meantime. There
//! may be millions, so they are deleted in small steps with pauses. Every start checks all of them
//! again, because log replay may have written some back.

use std::io;
use std::time::Instant;

use bytes::Bytes;
use hearth_base::worker::{self, Next, RunResult, Task};
use hearth_state::messages::Erased;
use tokio::sync::watch;

use super::engine::{Keyspace, Op, TableReader};
use super::expired_ranges::ErasedMessages;
use super::index::ArchiveIndex;
use super::index_keys;
use super::tables::Tables;
use super::throttle::pause_after_deletion;
use super::writer::Writer;

/// How many messages are deleted in one step.
const STEP_MESSAGES_MAX: usize = 256;

/// The background task that deletes erased messages.
pub struct Eraser {
    tables: Tables,
    index: ArchiveIndex,
    writer: Writer,
    messages: watch::Receiver<ErasedMessages>,
    done: ErasedMessages,
}

impl Eraser {
    pub fn new(
        tables: Tables,
        index: ArchiveIndex,
        writer: Writer,
        messages: watch::Receiver<ErasedMessages>,
    ) -> Self {
        Self {
            tables,
            index,
            writer,
            messages,
            done: ErasedMessages::default(),
        }
    }
}

impl Task for Eraser {
    async fn run(&mut self) -> RunResult {
        let latest = self.messages.borrow_and_update().clone();
        let new = match latest.imports == self.done.imports {
            true => latest.erased.since(&self.done.erased),
            false => latest.erased.clone(),
        };
        delete_erased(&self.tables, &self.index, &self.writer, &new).await?;
        self.done = latest;
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.messages).await;
    }
}

/// Deletes those of the messages that are still on disk.
///
/// # Errors
/// The disk failed.
pub async fn delete_erased(
    tables: &Tables,
    index: &ArchiveIndex,
    writer: &Writer,
    erased: &Erased,
) -> io::Result<()> {
    let mut last = 0;
    loop {
        let step: Vec<u64> = erased.iter_from(last + 1).take(STEP_MESSAGES_MAX).collect();
        let Some(newest) = step.last() else {
            return Ok(());
        };
        last = *newest;
        tables.deletions_allowed().await;
        let started = Instant::now();
        let reader = tables.clone();
        let found = tokio::task::spawn_blocking(move || find_stored(&reader, step)).await;
        let found = found.map_err(io::Error::other)??;
        let delete = |(key, _): &(u64, Bytes)| Op::Delete {
            space: Keyspace::Archive,
            key: *key,
        };
        if !found.is_empty() {
            let deletions = found.iter().map(delete).collect();
            writer.write_lazily(deletions).await?;
            let index = index.clone();
            let remove_from_index = move || remove_from_index(&index, found);
            let removed = tokio::task::spawn_blocking(remove_from_index).await;
            removed.map_err(io::Error::other)??;
        }
        pause_after_deletion(started).await;
    }
}

/// Those of the messages that are still on disk.
fn find_stored(tables: &Tables, messages: Vec<u64>) -> io::Result<Vec<(u64, Bytes)>> {
    let get = |id| {
        Ok(tables
            .get(Keyspace::Archive, id)?
            .map(|stored| (id, stored)))
    };
    messages
        .into_iter()
        .filter_map(|id| get(id).transpose())
        .collect()
}

/// Removes the messages' index entries, which contain hashes of senders and recipients.
fn remove_from_index(index: &ArchiveIndex, messages: Vec<(u64, Bytes)>) -> io::Result<()> {
    let mut entries = Vec::new();
    for (id, stored) in messages {
        let (_, marks) = index_keys::split(stored)?;
        entries.extend(marks.into_iter().map(|mark| (mark, id)));
    }
    index.remove(&entries)
}
