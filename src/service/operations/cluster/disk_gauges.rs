//! The metrics that are read from disk. A scrape matters most when the disk hangs, so it waits for them only briefly.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Condvar, Mutex, MutexGuard};
use hearth_base::telemetry::metrics::{Page, catalog, process};
use hearth_store::file_ownership::dir_size;

use super::ClusterManager;

const READ_TIMEOUT: Duration = Duration::from_secs(2);
const PARTS: [&str; 5] = ["log", "tables", "index", "snapshots", "files"];

#[derive(Debug, Default)]
pub(super) struct DiskGauges {
    reading: Mutex<Reading>,
    finished: Condvar,
}

#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    last: Option<Values>,
    is_running: bool,
}

#[derive(Clone, Copy, Debug)]
struct Values {
    part_bytes: [u64; PARTS.len()],
    /// The free space and the size.
    disk: Option<[u64; 2]>,
    oldest_change_age: Duration,
}

impl DiskGauges {
    /// The new values, or the previous ones after the timeout. At most one thread reads.
    fn refresh(self: &Arc<Self>, read: impl FnOnce() -> Values + Send + 'static) -> Option<Values> {
        let mut reading = self.lock();
        if !reading.is_running {
            let gauges = Arc::clone(self);
            let thread = std::thread::Builder::new()
                .name("disk-gauges".into())
                .spawn(move || {
                    let last = Some(read());
                    *gauges.lock() = Reading {
                        last,
                        is_running: false,
                    };
                    gauges.finished.notify_all();
                });
            reading.is_running = thread.is_ok();
        }
        let waited = self
            .finished
            .wait_timeout_while(reading, READ_TIMEOUT, |reading| reading.is_running);
        waited.0.last
    }

    fn lock(&self) -> MutexGuard<'_, Reading> {
        self.reading.lock()
    }
}

impl ClusterManager {
    pub(super) fn write_disk_metrics(&self, page: &mut Page) {
        let (backend, feed) = (Arc::clone(&self.backend), Arc::clone(&self.feed));
        let read = move || {
            let dir = &backend.config().data_dir;
            Values {
                part_bytes: PARTS.map(|part| dir_size(&dir.join(part))),
                disk: process::disk(dir),
                oldest_change_age: feed.oldest_change_age(&backend.local()).unwrap_or_default(),
            }
        };
        let Some(values) = self.disk_gauges.refresh(read) else {
            return;
        };
        for (part, bytes) in PARTS.into_iter().zip(values.part_bytes) {
            page.count(catalog::DISK_BYTES, [part], bytes);
        }
        if let Some([free, size]) = values.disk {
            page.count(catalog::DISK_FREE_BYTES, [], free);
            page.count(catalog::DISK_SIZE_BYTES, [], size);
        }
        page.count(
            catalog::CHANGES_OLDEST_SECONDS,
            [],
            values.oldest_change_age.as_secs(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn while_the_disk_hangs_a_scrape_gets_the_previous_values() {
        let values = |free| Values {
            part_bytes: [0; PARTS.len()],
            disk: Some([free, 10]),
            oldest_change_age: Duration::ZERO,
        };
        let free = |values: Option<Values>| values?.disk.map(|[free, _]| free);
        let (gauges, (_release, hang)) = (Arc::<DiskGauges>::default(), std::sync::mpsc::channel());
        gauges.lock().last = Some(values(1));
        assert_eq!(
            free(gauges.refresh(move || values(hang.recv().unwrap_or(2)))),
            Some(1)
        );
        // No second thread starts.
        assert_eq!(free(gauges.refresh(move || values(3))), Some(1));
    }
}
