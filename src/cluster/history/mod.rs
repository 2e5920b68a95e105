//! Each node's history of its metrics and events for the last 30 days.
//!
//! It is kept in a file of its own, outside the Raft log, because it is needed most when there is no
//! quorum. It describes one node, so it is neither replicated nor part of a backup.
//!
//! ```text
//! series     what is recorded
//! window     the resolutions, and the period of a query
//! store      the records in memory
//! file       the records on disk
//! ```

mod file;
mod series;
mod store;
#[cfg(test)]
mod tests;
mod window;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use self::file::HistoryFile;
pub(crate) use self::series::Summary;
pub use self::series::{Series, Unit};
use self::store::Store;
pub(crate) use self::window::TIERS;
pub use self::window::{Period, Window, WindowError};

/// How long a shutdown waits for the last write.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Something that happened to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub time: Timestamp,
    /// One of the constants of this type. A newer release may have others.
    pub kind: String,
    pub text: String,
}

impl Event {
    pub const ELECTION: &str = "election";
    /// The node lost or regained contact with a majority.
    pub const QUORUM: &str = "quorum";
    pub const RESTART: &str = "restart";
    pub const UPGRADE: &str = "upgrade";
    /// The node has replaced damaged data.
    pub const REPAIR: &str = "repair";
    /// An incident has begun. Only release 0.4 stored this kind and the next; now they derive from the incident records.
    pub const FINDING: &str = "finding";
    /// An incident has ended.
    pub const CLEARED: &str = "cleared";
    /// A part of the history was lost.
    pub const DAMAGE: &str = "damage";
    /// A client has reported a failed backup.
    pub const BACKUP: &str = "backup";
    /// A restore or a recovery has created the cluster.
    pub const REWIND: &str = "rewind";

    /// The text of a restart after an unclean exit. It is stored, and identifies such an event.
    pub(crate) const CRASH_TEXT: &str = "Restarted after a crash or power loss";
}

/// The values of one series, one for each point of a [`Window`]; `None` where nothing was recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct Points {
    pub series: Series,
    pub mean: Vec<Option<f32>>,
    /// The highest sample.
    pub max: Vec<Option<f32>>,
}

/// What one node has recorded in a [`Window`].
#[derive(Clone, Debug, PartialEq)]
pub struct Recording {
    pub series: Vec<Points>,
    /// Oldest first.
    pub events: Vec<Event>,
}

impl Recording {
    pub fn points(&self, series: Series) -> Option<&Points> {
        self.series.iter().find(|points| points.series == series)
    }
}

/// A member's answer to a query.
#[derive(Clone, Debug)]
pub struct NodeHistory {
    pub id: NodeId,
    pub name: String,
    /// `None` while it is down.
    pub host: Option<String>,
    /// The error continues a sentence that begins with the node's name.
    pub recording: Result<Recording, String>,
}

/// Adds an event to the history of a node that is not running. Blocks.
///
/// # Errors
/// The disk failed.
pub fn record_while_stopped(data_dir: &Path, kind: &str, text: String) -> io::Result<()> {
    let history = History::open(data_dir, Timestamp::now());
    history.store().add_event(Timestamp::now(), kind, text);
    history.write(&mut history.file.lock())
}

/// This node's history. Readers never wait for the disk.
pub(crate) struct History {
    store: Mutex<Store>,
    /// Locked for the whole of a save, and before `store`.
    file: Mutex<HistoryFile>,
    /// The file is written only between `start` and `stop`.
    is_recording: AtomicBool,
    /// Only starts and stops are recorded, and nothing is served.
    is_turned_off: AtomicBool,
    /// The process is stopping because of a fatal error.
    has_failed: AtomicBool,
}

impl History {
    /// Loads the history of a data directory. Damage is logged and becomes an event.
    pub(crate) fn open(data_dir: &Path, now: Timestamp) -> Self {
        let loaded = HistoryFile::load(data_dir);
        let mut store = Store::new(loaded.records);
        if let Some(damage) = loaded.damage {
            let path = loaded.file.path();
            tracing::warn!(file = %path.display(), "{damage}");
            store.add_event(now, Event::DAMAGE, damage);
        }
        Self {
            store: Mutex::new(store),
            file: Mutex::new(loaded.file),
            is_recording: AtomicBool::new(false),
            is_turned_off: AtomicBool::new(false),
            has_failed: AtomicBool::new(false),
        }
    }

    /// Records a clean shutdown.
    pub(crate) async fn stop(self: &Arc<Self>) {
        let history = Arc::clone(self);
        let saved = timeout(STOP_TIMEOUT, spawn_blocking(move || history.finish())).await;
        if !matches!(saved, Ok(Ok(Ok(())))) {
            tracing::warn!(
                result = ?saved,
                "cannot save the metrics history; the next start may be recorded as one after a crash"
            );
        }
    }

    pub(crate) fn start(&self, now: Timestamp, version: &str) {
        self.store().start_run(now, version);
        self.is_recording.store(true, Ordering::Relaxed);
    }

    pub(crate) fn mark_failed(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    pub(crate) fn turn_off(&self) {
        self.is_turned_off.store(true, Ordering::Relaxed);
    }

    /// `None` if the history is turned off, because old samples would pass for current ones.
    pub(crate) fn read(&self, window: Window) -> Option<Recording> {
        (!self.is_turned_off.load(Ordering::Relaxed)).then(|| self.store().read(window))
    }

    pub(crate) fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock()
    }

    /// Writes what has changed. After an error it is still in memory, for the next attempt. Blocks.
    pub(crate) fn save(&self) -> io::Result<()> {
        let mut file = self.file.lock();
        if !self.is_recording.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.write(&mut file)
    }

    /// The last save of this process. Blocks.
    fn finish(&self) -> io::Result<()> {
        let mut file = self.file.lock();
        if !self.is_recording.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        if !self.has_failed.load(Ordering::Relaxed) {
            self.store().end_run();
        }
        self.write(&mut file)
    }

    fn write(&self, file: &mut HistoryFile) -> io::Result<()> {
        let changed = self.store().take_unsaved();
        let written = if file.is_intact() {
            file.update(&changed)
        } else {
            let records = self.store().records().to_vec();
            file.replace(&records)
        };
        written.map_err(|error| {
            let slots = changed.iter().map(|(slot, _)| *slot);
            self.store().mark_unsaved(slots);
            let text = format!("cannot write {}: {error}", file.path().display());
            io::Error::new(error.kind(), text)
        })
    }
}
