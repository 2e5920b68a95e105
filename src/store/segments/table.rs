//! One table: reads of its memtable over its segments, and writes to the memtable.

use std::fs::{DirBuilder, File};
use std::hash::Hash;
use std::io;
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use hearth_base::memory::{CacheSize, Charge, Part};
use hearth_base::sync::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};
use hearth_state::tables::{KeyRanges, intersection, locate};
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use super::damage::Damage;
use super::manifest::{Manifest, OpenedManifest};
use super::memtable::Memtable;
use super::segment::{BlockInfo, Records, Segment};
use crate::engine::{Keyspace, Op, Order, damaged};

/// About how many items each cache holds.
const CACHED_ITEMS: usize = 1024;

/// The caches of all tables, by the id of the segment and the number of the block.
pub(super) struct Caches {
    indexes: Cache<(Keyspace, u64), Arc<Vec<BlockInfo>>, Size>,
    blocks: Cache<(Keyspace, u64, usize), Arc<Records>, Size>,
    charge: Charge,
}

impl Caches {
    /// Looks in one of the caches, and on a miss adds what `read` returns.
    fn get<K: Clone + Eq + Hash, V>(
        &self,
        cache: &Cache<K, Arc<V>, Size>,
        key: &K,
        read: impl FnOnce() -> io::Result<V>,
    ) -> io::Result<Arc<V>>
    where
        Size: Weighter<K, Arc<V>>,
    {
        let mut is_miss = false;
        let found = cache.get_or_insert_with(key, || {
            is_miss = true;
            read().map(Arc::new)
        });
        if is_miss {
            self.charge
                .set(self.indexes.weight() + self.blocks.weight());
        }
        found
    }
}

#[derive(Clone)]
struct Size;

impl<K> Weighter<K, Arc<Vec<BlockInfo>>> for Size {
    fn weight(&self, _: &K, index: &Arc<Vec<BlockInfo>>) -> u64 {
        ((index.len() + 1) * size_of::<BlockInfo>()) as u64
    }
}

impl<K> Weighter<K, Arc<Records>> for Size {
    fn weight(&self, _: &K, records: &Arc<Records>) -> u64 {
        let size = |record: &(u64, Bytes)| size_of_val(record) + record.1.len();
        records.iter().map(size).sum::<usize>() as u64
    }
}

impl Default for Caches {
    fn default() -> Self {
        let bytes = |size: CacheSize| size.bytes() as u64;
        Self {
            indexes: Cache::with_weighter(CACHED_ITEMS, bytes(CacheSize::SEGMENT_INDEXES), Size),
            blocks: Cache::with_weighter(CACHED_ITEMS, bytes(CacheSize::SEGMENT_BLOCKS), Size),
            charge: Part::Segments.charge(),
        }
    }
}

pub(super) struct Table {
    pub space: Keyspace,
    pub dir: PathBuf,
    caches: Arc<Caches>,
    state: RwLock<State>,
    /// The size of the current memtable, whose values the next one shares.
    pub memtable_charge: Charge,
    next_id: AtomicU64,
    /// Whether an earlier process or a failed flush may have left files behind.
    pub has_leftovers: AtomicBool,
    pub has_damaged_manifest: AtomicBool,
    /// The keys that could not be read.
    suspected: Mutex<KeyRanges>,
}

#[derive(Default)]
pub(super) struct State {
    pub current: Version,
    /// During a flush: the changes since it began.
    pub after_flush: Option<Memtable>,
}

/// The content of a table at one moment. Clones are cheap.
#[derive(Clone, Default)]
pub(super) struct Version {
    pub manifest: Arc<Manifest>,
    pub memtable: Memtable,
}

impl Table {
    pub(super) fn new(
        dir: PathBuf,
        space: Keyspace,
        manifest: Option<OpenedManifest>,
        caches: Arc<Caches>,
    ) -> Self {
        let has_leftovers = AtomicBool::new(manifest.is_some());
        let OpenedManifest {
            manifest,
            is_rebuilt,
            suspected,
        } = manifest.unwrap_or_default();
        let manifest = Arc::new(manifest);
        let last_id = manifest.segments.iter().map(|one| one.info.id).max();
        let memtable = Memtable::default();
        Self {
            space,
            dir,
            caches,
            memtable_charge: Part::Memtables.charge(),
            next_id: AtomicU64::new(last_id.unwrap_or(0) + 1),
            has_leftovers,
            has_damaged_manifest: AtomicBool::new(is_rebuilt),
            suspected: Mutex::new(suspected),
            state: RwLock::new(State {
                current: Version { manifest, memtable },
                after_flush: None,
            }),
        }
    }

    /// Creates the table's directory durably, unless it exists.
    pub(super) fn create_dir(&self) -> io::Result<()> {
        if self.dir.try_exists()? {
            return Ok(());
        }
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.dir)?;
        let mut parents = self.dir.ancestors().skip(1).take(2);
        parents.try_for_each(|dir| File::open(dir)?.sync_all())
    }

    pub(super) fn state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read()
    }

    pub(super) fn state_mut(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write()
    }

    pub(super) fn version(&self) -> Version {
        self.state().current.clone()
    }

    pub(super) fn suspected(&self) -> MutexGuard<'_, KeyRanges> {
        self.suspected.lock()
    }

    pub(super) fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn apply(&self, op: &Op) {
        let (keys, value) = match op {
            Op::Put { key, value, .. } => (*key..key.saturating_add(1), Some(value)),
            Op::Delete { key, .. } => (*key..key.saturating_add(1), None),
            Op::DeleteRange { keys, .. } => (keys.clone(), None),
        };

        let State {
            current,
            after_flush,
        } = &mut *self.state_mut();
        let last = current.manifest.segments.last();
        let is_append = value.is_some()
            && last.is_none_or(|last| last.info.keys.end <= keys.start)
            && !current.memtable.has_values(&keys);

        for memtable in std::iter::once(&mut current.memtable).chain(after_flush) {
            match value {
                Some(value) => memtable.put(keys.start, value.clone()),
                None => memtable.delete(keys.clone()),
            }
            if !is_append {
                memtable.hides_since.get_or_insert_with(Instant::now);
            }
        }
        self.memtable_charge.set(current.memtable.bytes);
    }

    pub(super) fn get(&self, key: u64) -> io::Result<Option<Bytes>> {
        let version = self.version();
        if let Some(value) = version.memtable.values.get(&key) {
            return Ok(Some(value.clone()));
        }

        let (_, Some(block)) = self.stored_around(&version, key)? else {
            return Ok(None);
        };
        let found = block.iter().find(|(found, _)| *found == key);
        // The caller may keep it for long, and a slice would keep the whole block.
        Ok(found.map(|(_, value)| Bytes::copy_from_slice(value)))
    }

    /// The first records of `keys` in the given order, up to `limit` and up to the one that reaches `max_bytes`.
    pub(super) fn scan(
        &self,
        mut keys: Range<u64>,
        order: Order,
        limit: usize,
        max_bytes: usize,
    ) -> io::Result<Records> {
        let version = self.version();
        let mut found = Vec::new();
        let mut bytes = 0;

        while !keys.is_empty() && found.len() < limit {
            let edge = match order {
                Order::Ascending => keys.start,
                Order::Descending => keys.end - 1,
            };
            let (around, block) = match self.stored_around(&version, edge) {
                Err(_) if version.memtable.values.contains_key(&edge) => (edge..edge + 1, None),
                around => around?,
            };

            let part = intersection(&around, &keys);
            let mut records: Box<dyn DoubleEndedIterator<Item = _>> = match block {
                Some(block) => Box::new(
                    version
                        .memtable
                        .applied_to(&block, part.clone())
                        .into_iter(),
                ),
                None => Box::new(version.memtable.values_in(part.clone())),
            };
            match order {
                Order::Ascending => keys.start = part.end,
                Order::Descending => {
                    records = Box::new(records.rev());
                    keys.end = part.start;
                }
            }

            for record in records.take(limit - found.len()) {
                bytes += record.1.len();
                found.push(record);
                if bytes >= max_bytes {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }

    /// A range with `key` in which all stored records that still count are in one block, and that block.
    fn stored_around(
        &self,
        version: &Version,
        key: u64,
    ) -> io::Result<(Range<u64>, Option<Arc<Records>>)> {
        let kept = match version.memtable.deleted.locate(key) {
            Ok(deleted) => return Ok((deleted, None)),
            Err(kept) => kept,
        };
        let around = match version.manifest.lost.locate(key) {
            Ok(lost) => return Err(self.failed(&lost, damaged("its block was damaged"))),
            Err(intact) => intersection(&kept, &intact),
        };

        let segment = match locate(&version.manifest.segments, key, |one| &one.info.keys) {
            Ok((_, segment)) => segment,
            Err(gap) => return Ok((intersection(&around, &gap), None)),
        };
        let around = intersection(&around, &segment.info.keys);

        let index = self
            .index(segment)
            .map_err(|error| self.failed(&segment.info.keys, error))?;
        let (number, block) = match locate(&index, key, |block| &block.keys) {
            Ok(found) => found,
            Err(gap) => return Ok((intersection(&around, &gap), None)),
        };

        let records = self
            .block(segment, number, block)
            .map_err(|error| self.failed(&block.keys, error))?;
        Ok((intersection(&around, &block.keys), Some(records)))
    }

    fn index(&self, segment: &Segment) -> io::Result<Arc<Vec<BlockInfo>>> {
        let read = || segment.read_index(&segment.open()?);
        let key = (self.space, segment.info.id);
        self.caches.get(&self.caches.indexes, &key, read)
    }

    fn block(
        &self,
        segment: &Segment,
        number: usize,
        block: &BlockInfo,
    ) -> io::Result<Arc<Records>> {
        let read = || block.decode(&block.read(&segment.open()?)?);
        let key = (self.space, segment.info.id, number);
        self.caches.get(&self.caches.blocks, &key, read)
    }

    /// Marks the keys as suspected, and names them in the error.
    fn failed(&self, keys: &Range<u64>, error: io::Error) -> io::Error {
        self.suspected().insert(keys.clone());
        let damage = Damage {
            space: self.space,
            keys: keys.clone(),
        };
        damage.into_error(error)
    }
}
