//! Restores a backup into the data directory of a new single-node cluster.
//!
//! The cluster gets a new id, so no node of the old one can join. Everything is written to a
//! staging subdirectory and moved up when complete. The directory itself cannot be renamed into
//! place, because it may be a mount point.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::iter::Peekable;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::config::Store;
use hearth_state::encoding::keeps_tables_in_segments;
use hearth_store::engine::{Engine, Keyspace, Op};
use hearth_store::files::{FileRestorer, FileStore};
use hearth_store::segments::FlushScope;
use hearth_store::tables::Tables;
use hearth_store::writer::{Job, Writer};
use openraft::impls::BasicNode;
use tokio::runtime::{Builder, Runtime};
use uuid::Uuid;

use super::{BackupError, Record};
use crate::BOOTSTRAP_NODE_ID;
use crate::data_dir::{DataDir, OpenError, STAGING_DIR, sync_with_ancestors};
use crate::identity::{self, Identity, RewindCause};
use crate::log_store::META_IDENTITY;
use crate::types::{LeaderId, LogId, Membership, SnapshotMeta, StoredMembership};

/// Present on a new file system, which still counts as empty.
const LOST_AND_FOUND: &str = "lost+found";
/// How many bytes of table records are written at a time.
const BATCH_BYTES: usize = 1024 * 1024;

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("{0} is not empty; a backup can only be restored to an empty directory")]
    NotEmpty(PathBuf),
    #[error("{0} is being restored by another process")]
    InUse(PathBuf),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("{dir}: {error}")]
    Disk { dir: PathBuf, error: io::Error },
}

/// A point in the history of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestorePoint {
    pub cluster: Uuid,
    /// The last log entry that it includes.
    pub index: u64,
    pub time: Timestamp,
}

/// Checks early what [`restore`] checks again, for a caller that has much to do before.
///
/// # Errors
/// The directory is not empty, or in use.
pub fn check_destination(dir: &Path) -> Result<(), RestoreError> {
    match dir.exists() {
        true => lock_empty_dir(dir).map(drop),
        false => Ok(()),
    }
}

/// Restores the records of `source` and returns the new cluster's id.
/// On failure the directory is left empty, as before. Blocks.
///
/// # Errors
/// See [`RestoreError`].
pub fn restore(
    dir: &Path,
    source: RestorePoint,
    records: impl Iterator<Item = Result<Record, BackupError>>,
) -> Result<Uuid, RestoreError> {
    let disk = |error| RestoreError::Disk {
        dir: dir.to_owned(),
        error,
    };

    let is_new = !dir.try_exists().map_err(disk)?;
    fs::create_dir_all(dir).map_err(disk)?;
    let _lock = lock_empty_dir(dir)?;

    let staging = dir.join(STAGING_DIR);
    let restored = fill(&staging, source, records).and_then(|cluster| {
        chown_to_dir_owner(dir, &staging).map_err(disk)?;
        publish(dir, &staging).map_err(disk)?;
        Ok(cluster)
    });

    if restored.is_err() {
        let _ = clear(dir); // report the original error
        if is_new {
            let _ = fs::remove_dir(dir);
        }
    }
    restored
}

/// Locks the directory and checks that it is empty. Leftovers of a killed restore are deleted.
fn lock_empty_dir(dir: &Path) -> Result<File, RestoreError> {
    let disk = |error| RestoreError::Disk {
        dir: dir.to_owned(),
        error,
    };
    let lock = File::open(dir).map_err(disk)?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(RestoreError::InUse(dir.to_owned())),
        Err(TryLockError::Error(error)) => return Err(disk(error)),
    }

    // The identity file is published last, so a staging directory without it is from a killed restore.
    let is_complete = dir
        .join(identity::IDENTITY_FILE)
        .try_exists()
        .map_err(disk)?;
    if !is_complete && dir.join(STAGING_DIR).try_exists().map_err(disk)? {
        clear(dir).map_err(disk)?;
    }

    match contents(dir).map_err(disk)?.is_empty() {
        true => Ok(lock),
        false => Err(RestoreError::NotEmpty(dir.to_owned())),
    }
}

fn contents(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(dir)?.map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| !path.ends_with(LOST_AND_FOUND));
    Ok(paths)
}

/// Deletes everything. The staging directory goes last, because it marks the rest as safe to
/// delete.
fn clear(dir: &Path) -> io::Result<()> {
    let mut paths = contents(dir)?;
    paths.sort_by_key(|path| path.ends_with(STAGING_DIR));
    paths.iter().try_for_each(|path| match path.is_dir() {
        true => fs::remove_dir_all(path),
        false => fs::remove_file(path),
    })
}

/// Writes a complete data directory to `dir`, and returns the new cluster's id.
fn fill(
    dir: &Path,
    source: RestorePoint,
    records: impl Iterator<Item = Result<Record, BackupError>>,
) -> Result<Uuid, RestoreError> {
    let disk = |error| RestoreError::Disk {
        dir: dir.to_owned(),
        error,
    };
    let runtime = Builder::new_current_thread()
        .enable_time()
        .build()
        .map_err(disk)?;

    let cache_bytes = Store::default().page_cache_bytes();
    let data = DataDir::open(dir, &Engine::Sled { cache_bytes }, || {
        let identity = Identity::restored(BOOTSTRAP_NODE_ID, Some(source.cluster))?;
        Ok(identity.rewound(RewindCause::Restore, Some(source.time)))
    })?;

    let written = write(dir, &data, source.index, records, &runtime);
    let stopped = runtime.block_on(data.writer.stop());
    written?;
    stopped.map_err(disk)?;

    // Written last: without it, a node does not start on the directory.
    data.identity.write(dir).map_err(disk)?;
    Ok(data.identity.cluster_id)
}

/// Writes the records as a snapshot at `index`, tables and files. The log makes this node the only voter.
fn write(
    dir: &Path,
    data: &DataDir,
    index: u64,
    records: impl Iterator<Item = Result<Record, BackupError>>,
    runtime: &Runtime,
) -> Result<(), BackupError> {
    let me = data.identity.node_id;
    let leader_id = LeaderId {
        term: 1,
        node_id: me,
    };
    let last = LogId { leader_id, index };
    let voters = BTreeMap::from([(me, BasicNode::new(""))]);
    let members = Membership::new(vec![[me].into()], voters.clone()).map_err(io::Error::other)?;
    let meta = SnapshotMeta {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), members),
    };

    // A new store has its tables in sled. The format of the first record says whether they belong in segments.
    let mut records = records.peekable();
    let tables = Tables::new(Arc::clone(&data.reader));
    if matches!(records.peek(), Some(Ok(Record::State { bytes, .. })) if keeps_tables_in_segments(bytes))
    {
        runtime.block_on(tables.migrate_if_empty(&data.writer))?;
    }

    // A backup has the state first, then the tables, then the files.
    let snapshot = data.snapshots.write(&meta, state_records(&mut records))?;
    write_tables(&tables, &data.writer, &mut records, runtime)?;
    write_files(FileStore::open(dir)?, records)?;

    // The only voter has no peer from which to fetch a lost snapshot.
    data.snapshots.keep_copy(true)?;
    data.snapshots.publish(snapshot)?;

    let mut ops = data.log.force_membership(&voters, me, last)?;
    ops.push(Op::Put {
        space: Keyspace::Meta,
        key: META_IDENTITY,
        value: data.identity.fingerprint(),
    });
    Ok(runtime.block_on(data.writer.write(ops))?)
}

/// Takes the state records at the front. An error stays in `records`, for the next reader.
fn state_records(
    records: &mut Peekable<impl Iterator<Item = Result<Record, BackupError>>>,
) -> impl Iterator<Item = (u8, Vec<u8>)> {
    std::iter::from_fn(|| {
        let next = records.next_if(|next| matches!(next, Ok(Record::State { .. })));
        match next?.ok()? {
            Record::State { collection, bytes } => Some((collection, bytes)),
            Record::Table { .. } | Record::File { .. } => None,
        }
    })
}

fn write_tables(
    tables: &Tables,
    writer: &Writer,
    records: &mut Peekable<impl Iterator<Item = Result<Record, BackupError>>>,
    runtime: &Runtime,
) -> Result<(), BackupError> {
    let submit = |ops| {
        runtime.block_on(writer.submit(Job {
            ops,
            durable: false,
            written: None,
            done: None,
        }))?;
        runtime.block_on(tables.wait_for_room(writer))
    };

    let mut ops = Vec::new();
    let mut size = 0;
    while let Some(record) = records.next_if(|next| !matches!(next, Ok(Record::File { .. }))) {
        let Record::Table { space, key, value } = record? else {
            let reason = "state records follow the table records".to_owned();
            return Err(BackupError::Inconsistent(reason));
        };
        size += value.len();
        ops.push(Op::Put { space, key, value });
        if size > BATCH_BYTES {
            size = 0;
            submit(std::mem::take(&mut ops))?;
        }
    }

    submit(ops)?;
    Ok(runtime.block_on(tables.flush(writer, FlushScope::All))?)
}

fn write_files(
    store: FileStore,
    records: impl Iterator<Item = Result<Record, BackupError>>,
) -> Result<(), BackupError> {
    let mut files = FileRestorer::new(store);
    for record in records {
        let Record::File { hash, chunk } = record? else {
            let reason = "other records follow the files".to_owned();
            return Err(BackupError::Inconsistent(reason));
        };
        files.add(hash, &chunk)?;
    }
    Ok(files.finish()?)
}

/// The node may run as a different user from the one who restores.
fn chown_to_dir_owner(dir: &Path, staging: &Path) -> io::Result<()> {
    let wanted = fs::metadata(dir)?;
    let own = fs::metadata(staging)?;
    if (wanted.uid(), wanted.gid()) == (own.uid(), own.gid()) || own.uid() != 0 {
        return Ok(());
    }
    chown_recursive(staging, wanted.uid(), wanted.gid())
}

fn chown_recursive(path: &Path, user: u32, group: u32) -> io::Result<()> {
    lchown(path, Some(user), Some(group))?;
    if path.is_dir() {
        for below in contents(path)? {
            chown_recursive(&below, user, group)?;
        }
    }
    Ok(())
}

/// Moves everything out of the staging directory. The rename of the identity file commits the restore.
fn publish(dir: &Path, staging: &Path) -> io::Result<()> {
    let identity = staging.join(identity::IDENTITY_FILE);
    for path in contents(staging)?.iter().filter(|path| **path != identity) {
        fs::rename(path, dir.join(path.file_name().unwrap_or_default()))?;
    }
    sync_with_ancestors(dir)?;

    fs::rename(identity, dir.join(identity::IDENTITY_FILE))?;
    File::open(dir)?.sync_all()?;

    fs::remove_dir(staging)?;
    File::open(dir)?.sync_all()
}
