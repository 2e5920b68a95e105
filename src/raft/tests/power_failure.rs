//! Simulates power failures of the sled engine.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hearth_base::sync::Mutex;
use hearth_store::engine::{Keyspace, LogEngine, Op, SledEngine};
use hearth_store::testing::{SYNC_OBSERVER, SeededRng};

use super::journal::with_journal;
use super::sled::{CACHE, copy, everything, put, write};

/// Appends to the log and the audit table, sometimes with a purge, a truncation or a message.
fn batch(rng: &mut SeededRng, ends: &mut [u64; 2]) -> Vec<Op> {
    let mut ops = Vec::new();
    for (space, end) in [Keyspace::Log, Keyspace::Audit].into_iter().zip(&mut *ends) {
        for _ in 0..rng.below(60) {
            ops.push(put(
                space,
                *end,
                vec![1; usize::try_from(rng.below(300)).unwrap()],
            ));
            *end += 1;
        }
    }
    match rng.below(8) {
        0 => ops.push(Op::DeleteRange {
            space: Keyspace::Log,
            keys: 0..rng.below(ends[0] + 1),
        }),
        1 => ops.push(put(Keyspace::Archive, rng.below(9), vec![2; 9000])),
        2 => {
            ends[0] -= rng.below(10).min(ends[0]);
            ops.push(Op::DeleteRange {
                space: Keyspace::Log,
                keys: ends[0]..u64::MAX,
            });
        }
        _ => {}
    }
    ops.push(put(Keyspace::Meta, 2, ends[0].to_string()));
    ops
}

/// A file at two consecutive syncs, to simulate a power failure between them.
struct SyncInterval {
    before: Vec<u8>,
    after: Vec<u8>,
    /// The sectors that were written in between.
    written: Vec<usize>,
}

const SECTOR: usize = 512;
/// sled's segment size. Each segment starts with a header.
const SEGMENT: usize = 512 * 1024;

impl SyncInterval {
    fn new(before: Vec<u8>, after: Vec<u8>) -> Self {
        let old = |n: usize| before.chunks(SECTOR).nth(n).unwrap_or(&[]);
        let written = after
            .chunks(SECTOR)
            .enumerate()
            .filter(|(n, now)| old(*n) != *now)
            .map(|(n, _)| n)
            .collect();
        Self {
            before,
            after,
            written,
        }
    }

    /// The sectors that a power failure may leave: either a prefix or a random subset.
    fn random_survivors(&self, rng: &mut SeededRng) -> Vec<usize> {
        let mut sectors = self.written.clone();
        let first = rng.below(sectors.len() as u64 + 1);
        match rng.below(2) {
            0 => sectors.truncate(usize::try_from(first).unwrap()),
            _ => sectors.retain(|_| rng.below(8) > 0),
        }
        sectors
    }

    /// The worst cases, because recovery starts from the segment headers: one of several new headers
    /// is lost, or all of them.
    fn survivors_without_headers(&self) -> Vec<Vec<usize>> {
        let mut headers = self.written.clone();
        headers.retain(|sector| (sector * SECTOR).is_multiple_of(SEGMENT));
        if headers.len() < 2 {
            return Vec::new();
        }
        let without = |lost: &[usize]| {
            let kept = self.written.iter().filter(|sector| !lost.contains(sector));
            kept.copied().collect()
        };
        let losses = headers.chunks(1).chain([&headers[..]]);
        losses.map(without).collect()
    }

    /// The file if only these of the written sectors reached the disk.
    fn file_with(&self, sectors: &[usize]) -> Vec<u8> {
        let mut left = self.before.clone();
        left.resize(self.after.len().max(self.before.len()), 0);
        for sector in sectors {
            let range = sector * SECTOR..(sector * SECTOR + SECTOR).min(self.after.len());
            left[range.clone()].copy_from_slice(&self.after[range]);
        }
        left
    }
}

/// The content of each observed file at each of its syncs.
static SYNCED: Mutex<BTreeMap<PathBuf, Vec<Vec<u8>>>> = Mutex::new(BTreeMap::new());

fn record_sync(descriptor: i32) {
    let path = fs::read_link(format!("/proc/self/fd/{descriptor}")).unwrap();
    if let Some(contents) = SYNCED.lock().get_mut(&path) {
        contents.push(fs::read(path).unwrap());
    }
}

/// Writes batches and simulates power failures between syncs. Only whole batches may survive,
/// including all that were durable.
fn cut_power(
    create: fn(&Path) -> SledEngine,
    seed: u64,
    rounds: u64,
    mut batch: impl FnMut(&mut SeededRng) -> Vec<Op>,
) {
    let dir = tempfile::tempdir().unwrap();
    let (store, left) = (dir.path().join("store"), dir.path().join("left"));
    let mut engine = create(&store);
    let mut rng = SeededRng(seed);
    let file = |name: &str| fs::read(store.join(name)).unwrap();
    let journal = || fs::read(store.join("journal")).unwrap_or_default();
    let db = store.join("db").canonicalize().unwrap();

    engine.disable_defragmentation();
    SYNC_OBSERVER.get_or_init(|| record_sync);
    SYNCED.lock().insert(db.clone(), vec![file("db")]);

    for _ in 0..rounds {
        let synced = file("synced");
        let old_journal = journal();
        let mut states = vec![everything(&*engine.reader())];
        for _ in 0..=rng.below(3) {
            write(&mut engine, batch(&mut rng));
            states.push(everything(&*engine.reader()));
        }
        engine.sync().unwrap();

        let versions_of_db = {
            let mut all = SYNCED.lock();
            let newest = Vec::from_iter(all[&db].last().cloned());
            all.insert(db.clone(), newest).unwrap()
        };
        let (name, files) = match journal() {
            new if new == old_journal => ("db", versions_of_db),
            new => ("journal", vec![old_journal, new]),
        };

        let interval = |pair: &[Vec<u8>]| SyncInterval::new(pair[0].clone(), pair[1].clone());
        let intervals: Vec<SyncInterval> = files.windows(2).map(interval).collect();
        let mut cuts = Vec::new();
        for _ in 0..3 {
            let interval = &intervals[usize::try_from(rng.below(intervals.len() as u64)).unwrap()];
            cuts.push((interval, interval.random_survivors(&mut rng)));
        }
        for interval in &intervals {
            let worst = interval.survivors_without_headers();
            cuts.extend(worst.into_iter().map(|sectors| (interval, sectors)));
        }
        for (interval, sectors) in cuts {
            copy(&store, &left);
            fs::write(left.join(name), interval.file_with(&sectors)).unwrap();
            fs::write(left.join("synced"), &synced).unwrap();
            let found = everything(&*SledEngine::open(&left, CACHE).unwrap().reader());
            assert!(
                states.contains(&found),
                "seed {seed}: {} records are in none of {} states",
                found.len(),
                states.len()
            );
            fs::remove_dir_all(&left).unwrap();
        }
    }
    SYNCED.lock().remove(&db);
}

fn without_journal(dir: &Path) -> SledEngine {
    SledEngine::open(dir, CACHE).unwrap()
}

#[test]
fn a_power_cut_leaves_only_whole_batches() {
    for seed in 0..3 {
        let mut ends = [0, 0];
        cut_power(without_journal, seed, 40, |rng| batch(rng, &mut ends));
    }
}

#[test]
fn a_power_cut_leaves_only_whole_batches_of_the_journal() {
    let mut ends = [0, 0];
    cut_power(with_journal, 3, 25, |rng| batch(rng, &mut ends));
}

/// Mixes megabyte-sized appends, overwrites and deletions with small ones.
#[test]
#[ignore = "slow"]
fn a_power_cut_leaves_only_whole_batches_of_any_size() {
    let mut ends = [0, 0];
    cut_power(with_journal, 7, 8, |rng| {
        let mut ops = batch(rng, &mut ends);
        let size = usize::try_from(rng.below(2_000_000)).unwrap();
        match rng.below(3) {
            0 => ops.push(put(Keyspace::Archive, rng.below(9), vec![3; size])),
            1 => ops.push(Op::DeleteRange {
                space: Keyspace::Archive,
                keys: 0..9,
            }),
            _ => {
                ops = vec![put(Keyspace::Log, ends[0], vec![4; size])];
                ends[0] += 1;
            }
        }
        ops
    });
}

/// sled flushes a part of a segment before a deletion, and to read a leaf that has left its small
/// cache. The next segment's header then counts that part as durable.
#[test]
fn a_power_cut_between_deletions_and_appends_leaves_the_store_intact() {
    let mut end = 0;
    cut_power(without_journal, 1, 16, |rng| {
        if end > 0 && rng.below(2) == 0 {
            let (space, key) = (Keyspace::Log, rng.below(end));
            return vec![Op::Delete { space, key }];
        }
        let size = usize::try_from(rng.below(500_000)).unwrap();
        end += 1;
        vec![put(Keyspace::Log, end - 1, vec![1; size])]
    });
}
