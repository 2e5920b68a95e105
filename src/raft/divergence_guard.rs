//! Remembers that this node has diverged from the cluster (see `divergence`).
//!
//! The finding is saved in the file `diverged`, and the node does not start while that exists.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use tokio::task::{JoinHandle, spawn_blocking};

use super::data_dir::OpenError;
use super::log_store::LogStore;

const FILE: &str = "diverged";

/// Holds what the divergence checks need, and their finding.
pub(super) struct DivergenceGuard {
    dir: PathBuf,
    pub log: LogStore,
    reason: OnceLock<String>,
}

impl DivergenceGuard {
    pub(crate) fn new(dir: &Path, log: LogStore) -> Self {
        Self {
            dir: dir.to_owned(),
            log,
            reason: OnceLock::new(),
        }
    }

    /// Why the node has stopped, if it has diverged.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason.get().cloned()
    }

    /// Logs the first finding and returns the task that saves it. Later findings are ignored.
    pub(crate) fn record(&self, finding: String) -> Option<JoinHandle<io::Result<()>>> {
        let reason = explain(&self.dir, &finding);
        self.reason.set(reason.clone()).ok()?;
        tracing::error!("{reason}");

        let dir = self.dir.clone();
        Some(spawn_blocking(move || save(&dir, &finding)))
    }
}

fn explain(dir: &Path, finding: &str) -> String {
    format!(
        "the data in {} has diverged from the cluster: {finding}. The other nodes have lost acknowledged writes, usually because a machine was rolled back to a disk snapshot. To accept the loss, move this directory away and start the node with an empty one; to keep this node's data instead, see \"Diverged nodes\" in the troubleshooting guide",
        dir.display()
    )
}

fn save(dir: &Path, finding: &str) -> io::Result<()> {
    let mut file = File::create(dir.join(FILE))?;
    writeln!(file, "{finding}")?;
    file.sync_all()?;
    File::open(dir)?.sync_all()
}

/// The finding that marks a data directory as diverged, if there is one. Blocks.
///
/// # Errors
/// The disk failed.
pub fn saved_divergence(dir: &Path) -> io::Result<Option<String>> {
    match fs::read(dir.join(FILE)) {
        Ok(finding) => Ok(Some(String::from_utf8_lossy(&finding).trim().to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Refuses a data directory that an earlier run has found to be diverged.
pub(super) fn check_not_diverged(dir: &Path) -> Result<(), OpenError> {
    match saved_divergence(dir).map_err(|error| OpenError::disk(dir, error))? {
        Some(finding) => Err(OpenError::Raft(explain(dir, &finding))),
        None => Ok(()),
    }
}

/// Removes the finding, when this node's history becomes that of a new cluster.
pub(super) fn clear(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
