//! Deletes old messages, audit entries and changes that the state no longer refers to.
//!
//! Until they are deleted they only take disk space.

use std::future::pending;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::worker::{Next, RunResult, Task};
use tokio::sync::watch;

use super::deletion::RangeDeleter;
use super::engine::{Keyspace, Op, Order};
use super::tables::Tables;
use super::writer::Writer;

/// The background task that deletes the records before a keyspace's retained key range.
pub struct Expiry {
    tables: Tables,
    deleter: RangeDeleter,
    retained: watch::Receiver<Range<u64>>,
    /// The first retained key at the last run.
    first: u64,
}

impl Expiry {
    pub fn new(
        tables: Tables,
        space: Keyspace,
        retained: watch::Receiver<Range<u64>>,
        writer: Writer,
    ) -> Self {
        let deleter = RangeDeleter {
            reader: Arc::new(tables.clone()),
            writer,
            space,
        };
        Self {
            tables,
            deleter,
            retained,
            first: 0,
        }
    }
}

impl Task for Expiry {
    async fn run(&mut self) -> RunResult {
        self.first = self.retained.borrow_and_update().start;
        self.tables.deletions_allowed().await;
        Ok(match delete_some(&self.deleter, self.first).await? {
            true => Next::After(Duration::ZERO), // the step has already paused
            false => Next::Idle,
        })
    }

    async fn woken(&mut self) {
        let first = self.first;
        let is_closed = self
            .retained
            .wait_for(|retained| retained.start > first)
            .await
            .is_err();
        if is_closed {
            pending::<()>().await;
        }
    }
}

/// Deletes all records before `first` now.
///
/// # Errors
/// The disk failed.
pub async fn delete_expired(
    tables: &Tables,
    writer: &Writer,
    space: Keyspace,
    first: u64,
) -> io::Result<()> {
    let mut expiry = Expiry::new(
        tables.clone(),
        space,
        watch::channel(first..first).1,
        writer.clone(),
    );
    while expiry.run().await.map_err(io::Error::other)? != Next::Idle {}
    Ok(())
}

/// Deletes some records before `first`. Returns whether there may be more.
async fn delete_some(deleter: &RangeDeleter, first: u64) -> io::Result<bool> {
    let (reader, space) = (Arc::clone(&deleter.reader), deleter.space);
    if reader.disk().is_some_and(|disk| disk.is_segmented()) {
        // Whole files are deleted, so the number of records does not matter.
        let keys = 0..first;
        deleter
            .writer
            .write_lazily(vec![Op::DeleteRange { space, keys }])
            .await?;
        return Ok(false);
    }
    let oldest = move || reader.range(space, 0..first, Order::Ascending, 1);
    let oldest = tokio::task::spawn_blocking(oldest)
        .await
        .map_err(io::Error::other)??;
    let Some((oldest, _)) = oldest.first() else {
        return Ok(false);
    };
    deleter.step(*oldest..first).await?;
    Ok(true)
}
