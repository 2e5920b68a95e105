//! Deletes purged entries from the disk in the background.
//!
//! Until then they only take disk space.

use std::ops::Range;
use std::sync::Arc;

use hearth_store::deletion::RangeDeleter;
use tokio::sync::{Mutex, MutexGuard, watch};

/// The background task's handle. The task ends with the writer, or when this is dropped.
#[derive(Debug)]
pub(crate) struct Purger {
    purged: watch::Sender<Purged>,
    /// Locked during each step.
    step: Arc<Mutex<()>>,
}

/// The keys to delete.
#[derive(Clone, Debug)]
struct Purged {
    /// The exclusive upper bound.
    end: u64,
    /// Keys to skip, which were never written because a snapshot replaced them.
    gap: Range<u64>,
}

impl Purger {
    /// Starts the task, which deletes `keys` first. Must be called on a tokio runtime.
    pub(crate) fn start(deleter: RangeDeleter, keys: Range<u64>) -> Self {
        let (purged, receiver) = watch::channel(Purged {
            end: keys.end,
            gap: 0..0,
        });
        let step = Arc::default();
        tokio::spawn(delete_purged(
            deleter,
            keys.start,
            receiver,
            Arc::clone(&step),
        ));
        Self { purged, step }
    }

    /// Deletes nothing until the guard is dropped.
    pub(crate) async fn pause(&self) -> MutexGuard<'_, ()> {
        self.step.lock().await
    }

    /// Deletes `keys` too. They must follow those of earlier calls.
    pub(crate) fn delete(&self, keys: Range<u64>) {
        if keys.is_empty() {
            return;
        }
        self.purged.send_modify(|purged| {
            if keys.start > purged.end {
                purged.gap = purged.end..keys.start;
            }
            purged.end = keys.end.max(purged.end);
        });
    }
}

async fn delete_purged(
    deleter: RangeDeleter,
    mut from: u64,
    mut purged: watch::Receiver<Purged>,
    step: Arc<Mutex<()>>,
) {
    loop {
        let Purged { end, gap } = purged.borrow_and_update().clone();
        while from < end {
            if gap.contains(&from) {
                from = gap.end;
            }
            let _step = step.lock().await;
            match deleter.step(from..end).await {
                Ok(next) => from = next,
                Err(_) => return, // the next start deletes the rest
            }
        }
        if purged.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;
    use hearth_store::engine::{Keyspace, LogEngine, MemoryDisk, Op, Order, TableReader};
    use hearth_store::writer::Writer;
    use tokio::time::timeout;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);

    /// A writer whose log has `entries` entries, and a reader.
    async fn filled(entries: u64) -> (Writer, Arc<dyn TableReader>) {
        let engine = MemoryDisk::new().open().unwrap();
        let reader = engine.reader();
        let writer = Writer::start(engine).unwrap();
        let put = |key| Op::Put {
            space: Keyspace::Log,
            key,
            value: Bytes::from_static(b"entry"),
        };
        writer.write((0..entries).map(put).collect()).await.unwrap();
        (writer, reader)
    }

    /// Deletes these log entries.
    fn start(writer: &Writer, reader: &Arc<dyn TableReader>, keys: Range<u64>) -> Purger {
        let deleter = RangeDeleter {
            reader: Arc::clone(reader),
            writer: writer.clone(),
            space: Keyspace::Log,
        };
        Purger::start(deleter, keys)
    }

    async fn wait_for_first(reader: &dyn TableReader, first: u64) {
        let reached = async {
            while reader
                .range(Keyspace::Log, 0..u64::MAX, Order::Ascending, 1)
                .unwrap()
                .first()
                .map(|(key, _)| *key)
                != Some(first)
            {
                tokio::task::yield_now().await;
            }
        };
        timeout(TIMEOUT, reached).await.unwrap();
    }

    #[tokio::test]
    async fn purged_entries_are_deleted_and_no_others() {
        let (writer, reader) = filled(3000).await;
        let purger = start(&writer, &reader, 0..1000);
        wait_for_first(&*reader, 1000).await;
        purger.delete(1000..2001);
        purger.delete(2001..2001);
        wait_for_first(&*reader, 2001).await;
    }

    /// A snapshot was installed, so the log continues far beyond its old end.
    #[tokio::test]
    async fn a_gap_between_purged_entries_is_skipped() {
        let (writer, reader) = filled(10).await;
        let far = u64::MAX / 2;
        let put = |key| Op::Put {
            space: Keyspace::Log,
            key,
            value: Bytes::from_static(b"entry"),
        };
        writer.write(vec![put(far), put(far + 1)]).await.unwrap();
        let purger = start(&writer, &reader, 0..10);
        purger.delete(far..far + 1);
        wait_for_first(&*reader, far + 1).await;
    }

    #[tokio::test]
    async fn an_append_does_not_wait_for_all_deletions() {
        let (writer, reader) = filled(100_000).await;
        let purger = start(&writer, &reader, 0..99_999);
        wait_for_first(&*reader, 256).await;
        timeout(TIMEOUT, writer.barrier()).await.unwrap().unwrap();
        let first = reader
            .range(Keyspace::Log, 0..u64::MAX, Order::Ascending, 1)
            .unwrap()[0]
            .0;
        assert!(first < 50_000, "{first} entries were deleted before");
        drop(purger);
    }
}
