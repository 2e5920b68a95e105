//! Opens a node's data directory, or reports why the node must not start.
//!
//! ```text
//! lock        held while a process uses the directory
//! node.json   the node's identity
//! log/        the Raft log; before store format 4 also the tables
//! tables/     the audit log, the archive, PubSub payloads and the change feed
//! snapshots/  the newest snapshot; twice on a node that is the only voter
//! index/      the index of archived messages; rebuilt if missing
//! files/      uploaded files; missing ones are fetched from other nodes
//! applying    which entries are being applied, to report a crash loop
//! diverged    why the node must not start, if it has diverged from its cluster
//! copy        marks a copy of a running member's directory, which must not start
//! transfer    how far the tables of an incoming snapshot have arrived
//! unrepaired  the damaged records that a start checks again
//! accepted-losses  what `hearth recover` has accepted, until it is in the log
//! external-key  the key from which a standalone node derives credentials
//! hearth.sock the CLI's socket to the running node
//! set-aside-* damaged data that a repair has replaced
//! ```
//!
//! A node that lost its log or its identity could vote twice in one term, so either both must be
//! present or neither.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_store::engine::{Batch, Engine, LogEngine, TableReader};
use hearth_store::file_ownership::{DataDirLock, first_inaccessible};
use hearth_store::files::FILES_DIR;
use hearth_store::writer::Writer;

use super::identity::{IDENTITY_FILE, Identity};
use super::log_store::{CacheLimits, RecoveredLog};
use super::snapshot::{NeededSnapshot, SnapshotStore};
use super::types::NodeId;

pub(super) const LOG_DIR: &str = "log";
pub(super) const SNAPSHOTS_DIR: &str = "snapshots";
pub(super) const INDEX_DIR: &str = "index";
/// Holds the restored data until it is complete.
pub(super) const STAGING_DIR: &str = "restoring";

/// Why a node cannot start. Each message is one line that tells the operator what to do.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("the data directory {0} is in use by another process")]
    InUse(PathBuf),
    /// The stored data is corrupt.
    #[error(
        "the store in {dir} is damaged ({reason}); nothing was changed: restore it from a backup, or run `hearth recover` to save what is readable"
    )]
    Damaged { dir: PathBuf, reason: String },
    /// The log and the identity are intact, but no snapshot covers the purged entries. Another member's would do.
    #[error(
        "the store in {dir} is damaged ({reason}); nothing was changed: restore it from a backup, or, in a cluster, add another member to the seeds"
    )]
    SnapshotMissing {
        dir: PathBuf,
        reason: String,
        needed: NeededSnapshot,
    },
    /// There is an identity but no log.
    #[error(
        "{file} says this is node {node_id}, but its log is gone; a node must not reuse its id without its log: restore it from a backup, or run `hearth recover` to save what is readable"
    )]
    LogMissing { file: PathBuf, node_id: NodeId },
    /// There is a log, but the identity is missing or belongs to another node.
    #[error(
        "{0} holds a log, but its node.json is missing or belongs to another one: restore the two together from a backup, or run `hearth recover` to save what is readable"
    )]
    IdentityMissing(PathBuf),
    /// `hearth recover` has changed the log but not yet the identity.
    #[error("the recovery of {0} was interrupted: run `hearth recover` on it again")]
    HalfRecovered(PathBuf),
    #[error("the restore into {0} was interrupted: run `hearth restore` again")]
    HalfRestored(PathBuf),
    /// `hearth recover` has nothing to do.
    #[error("{0}")]
    NothingToRecover(String),
    /// A file belongs to another user.
    #[error(
        "permission denied: {0} must belong to the user that runs hearth, like all files in the data directory"
    )]
    Forbidden(PathBuf),
    #[error("cannot open the data directory {dir}: {error}")]
    Disk { dir: PathBuf, error: io::Error },
    #[error("the node cannot start: {0}")]
    Raft(String),
}

impl OpenError {
    /// Whether the data is lost, as opposed to inaccessible for the moment.
    pub const fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Damaged { .. }
                | Self::SnapshotMissing { .. }
                | Self::LogMissing { .. }
                | Self::IdentityMissing(_)
        )
    }

    /// Maps an I/O error by its kind: corruption, use by another process, permissions, or other.
    pub fn disk(dir: &Path, error: io::Error) -> Self {
        let dir = dir.to_owned();
        match error.kind() {
            io::ErrorKind::InvalidData => Self::Damaged {
                dir,
                reason: error.to_string(),
            },
            io::ErrorKind::ResourceBusy => Self::InUse(dir),
            io::ErrorKind::PermissionDenied => {
                first_inaccessible(&dir).map_or(Self::Disk { dir, error }, Self::Forbidden)
            }
            _ => Self::Disk { dir, error },
        }
    }
}

/// An opened data directory.
pub(super) struct DataDir {
    /// To be held until the engine is closed.
    pub lock: Arc<DataDirLock>,
    /// Owns the log engine.
    pub writer: Writer,
    pub reader: Arc<dyn TableReader>,
    pub log: RecoveredLog,
    pub snapshots: SnapshotStore,
    pub identity: Identity,
    /// The identity is new and must be saved.
    pub is_new: bool,
}

impl DataDir {
    /// Opens the directory, or creates it for the identity that `new` returns. Blocks.
    pub(crate) fn open(
        dir: &Path,
        engine: &Engine,
        new: impl FnOnce() -> io::Result<Identity>,
    ) -> Result<Self, OpenError> {
        let decide = |identity, log: &RecoveredLog| match identity {
            Some(identity) => check_identity(dir, identity, log),
            None => new().map_err(|error| OpenError::disk(dir, error)),
        };
        Self::open_then(dir, engine, decide, activate)
    }

    /// Opens the directory, which stays unchanged until the first write. `decide` gets the saved identity, if any, and the log, and returns the
    /// identity to use. Blocks.
    pub(crate) fn open_as(
        dir: &Path,
        engine: &Engine,
        decide: impl FnOnce(Option<Identity>, &RecoveredLog) -> Result<Identity, OpenError>,
    ) -> Result<Self, OpenError> {
        Self::open_then(dir, engine, decide, |_, _, _| Ok(())).map_err(|error| match error {
            OpenError::SnapshotMissing { dir, reason, .. } => OpenError::Damaged { dir, reason },
            error => error,
        })
    }

    /// Verifies the directory, calls `once_verified`, and starts the writer.
    fn open_then(
        dir: &Path,
        engine: &Engine,
        decide: impl FnOnce(Option<Identity>, &RecoveredLog) -> Result<Identity, OpenError>,
        once_verified: fn(&mut dyn LogEngine, &mut RecoveredLog, &SnapshotStore) -> io::Result<()>,
    ) -> Result<Self, OpenError> {
        let disk = |error| OpenError::disk(dir, error);
        fs::create_dir_all(dir).map_err(disk)?;
        let lock = lock(dir)?;

        let saved = Identity::read(dir).map_err(disk)?;
        let is_new = saved.is_none();
        if is_new && dir.join(STAGING_DIR).try_exists().map_err(disk)? {
            return Err(OpenError::HalfRestored(dir.to_owned()));
        }
        // Checked before the engine is opened, which would create an empty log.
        if let Some(identity) = &saved
            && !engine.has_store(&dir.join(LOG_DIR))
        {
            return Err(log_missing(dir, identity));
        }

        for part in [LOG_DIR, SNAPSHOTS_DIR, INDEX_DIR, FILES_DIR] {
            create_private_dir(&dir.join(part)).map_err(disk)?;
        }
        if is_new {
            sync_with_ancestors(dir).map_err(disk)?;
        }

        let snapshots = SnapshotStore::open(&dir.join(SNAPSHOTS_DIR)).map_err(disk)?;
        let read = |reader: &dyn TableReader| RecoveredLog::read(reader, CacheLimits::default());
        let (mut engine, mut log) = engine
            .open_verified(&dir.join(LOG_DIR), read)
            .map_err(disk)?;
        let reader = engine.reader();

        if is_new && has_data(&log, &snapshots) {
            return Err(OpenError::IdentityMissing(dir.to_owned()));
        }
        let identity = decide(saved, &log)?;

        check_snapshot(dir, &snapshots, &log, &*reader)?;
        let covered = snapshots.newest().and_then(|kept| kept.meta.last_log_id);
        log.check_end(covered).map_err(disk)?;

        once_verified(&mut *engine, &mut log, &snapshots).map_err(disk)?;
        snapshots.delete_leftovers().map_err(disk)?;

        let writer = Writer::start(engine).map_err(disk)?;
        Ok(Self {
            lock: Arc::new(lock),
            writer,
            reader,
            log,
            snapshots,
            identity,
            is_new,
        })
    }
}

/// Whether a node has used the directory. A damaged snapshot shows that too.
fn has_data(log: &RecoveredLog, snapshots: &SnapshotStore) -> bool {
    !log.is_empty() || snapshots.newest().is_some() || snapshots.damage().is_some()
}

/// Makes a verified directory ready for Raft. This cannot wait for the first write, because Raft
/// reports the entries of its log as durable before it writes anything.
fn activate(
    engine: &mut dyn LogEngine,
    log: &mut RecoveredLog,
    snapshots: &SnapshotStore,
) -> io::Result<()> {
    let last = snapshots
        .newest()
        .and_then(|newest| newest.meta.last_log_id);
    let ops = match last {
        Some(last) => log.continue_after(last)?,
        None => Vec::new(),
    };

    engine.activate()?;
    if !ops.is_empty() {
        engine.write(Batch { ops })?;
        engine.sync()?;
        *log = RecoveredLog::read(&*engine.reader(), CacheLimits::default())?;
    }

    snapshots.discard_damaged()
}

pub(super) fn lock(dir: &Path) -> Result<DataDirLock, OpenError> {
    let open = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(dir.join("lock"));
    let file = open.map_err(|error| OpenError::disk(dir, error))?;
    match file.try_lock() {
        Ok(()) => Ok(DataDirLock::new(dir, file)),
        Err(TryLockError::WouldBlock) => Err(OpenError::InUse(dir.to_owned())),
        Err(TryLockError::Error(error)) => Err(OpenError::disk(dir, error)),
    }
}

/// Deletes the archive's index, which the node rebuilds. A mount point is only emptied.
pub(super) fn delete_index(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir.join(INDEX_DIR)) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::ResourceBusy
            ) =>
        {
            Ok(())
        }
        result => result,
    }
}

/// Makes the entries of a new directory durable, and the path to it.
pub(crate) fn sync_with_ancestors(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()?;

    // One that cannot be opened or synced, as on a read-only root, was not created by this process.
    for ancestor in dir.canonicalize()?.ancestors().skip(1) {
        let _ = File::open(ancestor).and_then(|ancestor| ancestor.sync_all());
    }
    Ok(())
}

/// Creates a directory that only this user can read, because it will hold secrets.
pub(crate) fn create_private_dir(part: &Path) -> io::Result<()> {
    match fs::set_permissions(part, Permissions::from_mode(0o700)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            DirBuilder::new().mode(0o700).create(part)
        }
        done => done,
    }
}

fn log_missing(dir: &Path, identity: &Identity) -> OpenError {
    OpenError::LogMissing {
        file: dir.join(IDENTITY_FILE),
        node_id: identity.node_id,
    }
}

/// The snapshot must cover the purged part of the log.
fn check_snapshot(
    dir: &Path,
    snapshots: &SnapshotStore,
    log: &RecoveredLog,
    reader: &dyn TableReader,
) -> Result<(), OpenError> {
    let Some((purged, committed)) = log.purged().zip(log.committed_or_purged()) else {
        return Ok(());
    };

    let gap = match snapshots.newest().and_then(|kept| kept.meta.last_log_id) {
        Some(covered) if covered.index >= purged => return Ok(()),
        Some(covered) => format!("the snapshot ends at {}", covered.index),
        None => "there is no snapshot of the earlier entries".to_owned(),
    };
    let reason = snapshots
        .damage()
        .unwrap_or_else(|| format!("the log begins after entry {purged}, but {gap}"));
    let dir = dir.to_owned();

    // Another node's snapshot may refer to records that this one lacks, and tables in sled cannot be repaired.
    if reader.disk().is_some_and(|disk| !disk.is_segmented()) {
        return Err(OpenError::Damaged { dir, reason });
    }

    let needed = NeededSnapshot { purged, committed };
    Err(OpenError::SnapshotMissing {
        dir,
        reason,
        needed,
    })
}

/// The log also records the node's identity, and is written before the identity file.
fn check_identity(
    dir: &Path,
    identity: Identity,
    log: &RecoveredLog,
) -> Result<Identity, OpenError> {
    let fingerprint = Some(identity.fingerprint());
    if log.identity == fingerprint {
        Ok(identity)
    } else if log.identity.is_none() && log.is_empty() {
        Err(log_missing(dir, &identity))
    } else if log.old_identity == fingerprint {
        Err(OpenError::HalfRecovered(dir.to_owned()))
    } else {
        Err(OpenError::IdentityMissing(dir.to_owned()))
    }
}
