//! Saves what is readable of a damaged data directory that no peer can repair.
//!
//! The new log has the entries after the snapshot, up to the first that cannot be read. The damaged log is set aside.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::config::Store;
use hearth_base::sync::Mutex;
use hearth_state::{State, Table};
use hearth_store::engine::{
    Batch, Disk, Keyspace, LogEngine, Op, PAGE_BYTES, SledEngine, TableReader, catch_sled_panic,
};
use hearth_store::segments::{Damage, FlushScope, Segments, TABLES_DIR, unless_damaged};
use hearth_store::tables::keyspace_of;
use openraft::impls::BasicNode;

use super::entries::data_until;
use super::losses::find_damage;
use super::rewind::snapshot_state;
use super::{READ_BATCH, put_identity};
use crate::data_dir::{LOG_DIR, OpenError, SNAPSHOTS_DIR, delete_index, lock};
use crate::entry_info::EntryInfo;
use crate::identity::{Identity, RewindCause};
use crate::log_store::{CacheLimits, META_IDENTITY, META_PURGED, META_RECOVERED, RecoveredLog};
use crate::snapshot::SnapshotStore;
use crate::types::{Entry, LogId};
use crate::{BOOTSTRAP_NODE_ID, codec, crash_loop, divergence_guard, known_gaps, set_aside};

/// Where the new log is built, in the directory that is set aside.
const NEW_LOG_DIR: &str = "salvaged";

/// What a salvage saves, and what it does not.
#[derive(Debug, Default)]
pub struct Salvage {
    /// The index of the last entry that is saved.
    pub last_index: u64,
    /// That entry, unless only the snapshot has it.
    pub last_entry: Option<EntryInfo>,
    /// The time of the newest data that is saved.
    pub data_until: Option<Timestamp>,
    /// The records of tables that are lost.
    pub damage: Vec<Damage>,
    /// Where the damaged log is, unless this was a dry run.
    pub set_aside: Option<PathBuf>,
}

/// The new log.
struct NewLog {
    engine: SledEngine,
    last: Option<Entry>,
    /// What the old log says about the layout of the tables, if its metadata is readable.
    is_segmented: Option<bool>,
}

/// Makes the node the only member of a new cluster, with what is readable of its data. Blocks.
///
/// # Errors
/// Nothing can be saved, or the disk failed.
pub async fn salvage(dir: &Path, is_dry_run: bool) -> Result<Salvage, OpenError> {
    let _lock = lock(dir)?;
    let aside = set_aside::create_dir(dir).map_err(|error| OpenError::disk(dir, error))?;

    let mut is_replaced = false;
    let salvage = salvage_into(dir, &aside, is_dry_run, &mut is_replaced).await;
    if !is_replaced {
        let _ = fs::remove_dir_all(&aside); // it has only the new log
    }

    salvage.map_err(|error| match error.kind() {
        io::ErrorKind::Unsupported => OpenError::NothingToRecover(error.to_string()),
        _ => OpenError::disk(dir, error),
    })
}

/// Builds the new log in `aside`, and swaps it with the damaged one. Sets `is_replaced` before it moves
/// anything to `aside`, which must then be kept even after an error.
async fn salvage_into(
    dir: &Path,
    aside: &Path,
    is_dry_run: bool,
    is_replaced: &mut bool,
) -> io::Result<Salvage> {
    let hopeless = |why| {
        io::Error::new(
            io::ErrorKind::Unsupported,
            format!("nothing can be saved, because {why}; restore a backup"),
        )
    };

    let snapshots = SnapshotStore::open(&dir.join(SNAPSHOTS_DIR))?;
    let snapshot = snapshots.newest().and_then(|one| one.meta.last_log_id);
    let new_log = copy_log(&dir.join(LOG_DIR), &aside.join(NEW_LOG_DIR), snapshot)?;
    let log = || new_log.lock();

    let last = log().last.as_ref().map(|entry| entry.log_id).or(snapshot);
    let last = last
        .ok_or_else(|| hopeless("neither a snapshot nor the beginning of the log is readable"))?;
    let is_segmented = log().is_segmented;
    if !is_segmented.unwrap_or_else(|| dir.join(TABLES_DIR).exists()) {
        return Err(hopeless(
            "the tables are in the damaged file, as before store format 4",
        ));
    }

    let segments = Segments::open(&dir.join(TABLES_DIR), true)?;
    let state = snapshot_state(&snapshots)?;
    delete_records_after(&state, &segments)?;

    let damage = find_damage(&segments, state, snapshot, &*log().engine.reader())?;
    let data_until = data_until(&*log().engine.reader(), &snapshots);
    let salvage = Salvage {
        data_until,
        last_index: last.index,
        last_entry: log().last.as_ref().map(EntryInfo::of),
        damage,
        set_aside: (!is_dry_run).then(|| aside.to_owned()),
    };
    if is_dry_run {
        return Ok(salvage);
    }

    let old_identity = unless_damaged(Identity::read(dir))?.flatten();
    let identity = finish_log(&mut log().engine, old_identity, last)?;
    let identity = identity.rewound(RewindCause::Recovery, data_until);

    persist_tables(dir, &segments).await?;
    known_gaps::accept(dir, &salvage.damage)?;

    *is_replaced = true;
    swap_logs(dir, aside, snapshot)?;

    crash_loop::Crash::clear(dir)?;
    divergence_guard::clear(dir)?;
    identity.write(dir).map(|()| salvage)
}

/// Writes the deletions, which are only in memory so far, to the disk. The node rebuilds the index from the archive.
async fn persist_tables(dir: &Path, segments: &Arc<Segments>) -> io::Result<()> {
    delete_index(dir)?;
    let mut exclusive = segments.lock().await;
    exclusive.write_manifests()?;
    exclusive.freeze(FlushScope::All);
    exclusive.flush()
}

/// Replaces the damaged log with the new one. The old log goes to `aside`, and so do the snapshots if none is readable.
fn swap_logs(dir: &Path, aside: &Path, snapshot: Option<LogId>) -> io::Result<()> {
    if snapshot.is_none() {
        set_aside::move_path(&dir.join(SNAPSHOTS_DIR), &aside.join(SNAPSHOTS_DIR))?;
    }
    File::open(dir)?.sync_all()?;

    let salvaged = aside.join(NEW_LOG_DIR);
    SledEngine::replace(&dir.join(LOG_DIR), &salvaged, &aside.join(LOG_DIR))?;
    File::open(dir)?.sync_all()?;
    fs::remove_dir_all(salvaged)
}

/// Replaying the saved log writes the records after the snapshot again. Those of lost entries must not stay behind.
fn delete_records_after(snapshot: &State, segments: &Segments) -> io::Result<()> {
    for table in Table::ALL {
        segments.apply(&Op::DeleteRange {
            space: keyspace_of(table),
            keys: snapshot.table_keys(table).end..u64::MAX,
        })?;
    }
    Ok(())
}

/// Copies the entries after the snapshot, up to the first that is missing or damaged.
fn copy_log(old: &Path, new: &Path, snapshot: Option<LogId>) -> io::Result<Arc<Mutex<NewLog>>> {
    let cache_bytes = Store::default().page_cache_bytes();
    let mut engine = SledEngine::open(new, cache_bytes)?;
    if let Some(snapshot) = snapshot {
        let purged = Op::Put {
            space: Keyspace::Meta,
            key: META_PURGED,
            value: codec::encode_log_id(snapshot)?,
        };
        engine.write(Batch { ops: vec![purged] })?;
    }

    let log = Arc::new(Mutex::new(NewLog {
        engine,
        last: None,
        is_segmented: None,
    }));
    if !SledEngine::exists(old) {
        return Ok(log);
    }
    SledEngine::require_space_to_salvage(old)?;

    // The damage may be in sled's page table, which only saves it from reading its whole file.
    for uses_page_table in [true, false] {
        let path = old.to_owned();
        let shared = Arc::clone(&log);
        let copy = move || {
            SledEngine::salvage(&path, cache_bytes, uses_page_table, |reader| {
                copy_entries(reader, snapshot, &shared)
            })
        };
        let copied = catch_sled_panic(copy).inspect_err(|_| SledEngine::clean_up(old));
        unless_damaged(copied.and_then(|copied| copied))?;
    }
    Ok(log)
}

/// Continues after the entries that the new log has. The lock is never held during a read, in which sled may panic.
fn copy_entries(
    reader: &dyn TableReader,
    snapshot: Option<LogId>,
    log: &Mutex<NewLog>,
) -> io::Result<()> {
    let lock = || log.lock();
    if let Ok(Some(_)) = reader.get(Keyspace::Meta, META_IDENTITY) {
        let is_segmented = Disk::has_segments(reader)?;
        lock().is_segmented.get_or_insert(is_segmented);
    }

    let last = lock().last.as_ref().map(|entry| entry.log_id).or(snapshot);
    let mut next = last.map_or(0, |id| id.index + 1);
    loop {
        // A page fails as a whole, so its first entry is tried alone.
        let page = |limit| reader.page(Keyspace::Log, next..u64::MAX, limit, PAGE_BYTES);
        let records = page(READ_BATCH).or_else(|_| page(1))?;

        let mut ops = Vec::new();
        let mut last = None;
        for ((key, value), expected) in records.into_iter().zip(next..) {
            if key != expected {
                break;
            }
            last = Some(codec::decode_entry(key, &value)?);
            ops.push(Op::Put {
                space: Keyspace::Log,
                key,
                value,
            });
        }
        let Some(last) = last else {
            return Ok(());
        };

        next = last.log_id.index + 1;
        let mut log = lock();
        log.engine.write(Batch { ops })?;
        log.last = Some(last);
    }
}

/// Makes the node the only voter of a new cluster, closes the log, and returns the new identity.
fn finish_log(engine: &mut SledEngine, old: Option<Identity>, last: LogId) -> io::Result<Identity> {
    let identity = old.as_ref().map_or_else(
        || Identity::restored(BOOTSTRAP_NODE_ID, None),
        Identity::in_new_cluster,
    )?;

    let voters = [(identity.node_id, BasicNode::new(""))].into();
    let log = RecoveredLog::read(&*engine.reader(), CacheLimits::default())?;
    let mut ops = log.force_membership(&voters, identity.node_id, last)?;
    ops.extend([
        Disk::segmented_marker(),
        put_identity(META_IDENTITY, &identity),
    ]);
    ops.extend(old.map(|old| put_identity(META_RECOVERED, &old)));

    engine.write(Batch { ops })?;
    engine.sync()?;
    engine.close();
    Ok(identity)
}
