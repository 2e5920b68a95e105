//! Benchmark of a very large archive: startup time, page reads and memory.

use std::path::PathBuf;
use std::time::Instant;

use hearth_base::worker::run_unregistered;
use hearth_state::IndexKey;

use crate::engine::{Batch, Keyspace, LogEngine, Op, Order, SledEngine, TableReader};
use crate::index::{ArchiveIndex, FindByIndexKey, Indexer};
use crate::index_keys;
use crate::tables::Tables;
use crate::testing::SeededRng;
use crate::writer::Writer;

const CACHE: u64 = 64 << 20;
const MESSAGES_PER_USER: u64 = 200;
const PAGES: u64 = 4_000;
const PAGE_SIZE: usize = 50;

fn index_key(user: u64, contact: u64) -> IndexKey {
    let mut index_key = [0; 16];
    index_key[..8].copy_from_slice(&user.to_be_bytes());
    index_key[8..].copy_from_slice(&contact.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    IndexKey(index_key)
}

/// The resident memory of this process in MB.
fn memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS"));
    let kilobytes = line.unwrap().split_whitespace().nth(1).unwrap();
    kilobytes.parse::<u64>().unwrap() / 1024
}

/// Writes messages of 300 bytes, each from a user to one of their few contacts.
fn fill(engine: &mut SledEngine, messages: u64, batch_size: u64, rng: &mut SeededRng) {
    let users = messages / MESSAGES_PER_USER;
    for first in (1..=messages).step_by(usize::try_from(batch_size).unwrap()) {
        let put = |key| {
            let from = 1 + rng.below(users);
            let to = 1 + (from + rng.below(20)) % users;
            let marks = [
                index_key(from, 0),
                index_key(from, to),
                index_key(to, 0),
                index_key(to, from),
            ];
            let value = index_keys::append(vec![b'x'; 300], &marks).into();
            Op::Put {
                space: Keyspace::Archive,
                key,
                value,
            }
        };
        let ops: Vec<_> = (first..first + batch_size).map(put).collect();
        engine.write(Batch { ops }).unwrap();
    }
    engine.sync().unwrap();
}

/// Reads one page of a random user's messages from a random offset, and returns their count.
fn page(tables: &Tables, index: &ArchiveIndex, messages: u64, rng: &mut SeededRng) -> usize {
    let start = 1 + rng.below(messages);
    let own = index_key(1 + rng.below(messages / MESSAGES_PER_USER), 0);
    let ids = index.find(own, start..messages + 1, Order::Ascending, PAGE_SIZE);
    let read = |id| tables.get(Keyspace::Archive, id).unwrap().unwrap().len();
    ids.unwrap()
        .into_iter()
        .map(read)
        .filter(|size| *size > 300)
        .count()
}

/// `HEARTH_ARCHIVE_MESSAGES` says how many.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn an_archive_of_very_many_messages() {
    let number = |name, default| {
        let value = std::env::var(name).ok();
        value.map_or(default, |text| text.parse::<u64>().unwrap())
    };
    let messages = number("HEARTH_ARCHIVE_MESSAGES", 1_000_000);
    // Batches are large under load, and have one message on a quiet server.
    let batch_size = number("HEARTH_ARCHIVE_TOGETHER", 500);
    let temporary = tempfile::tempdir().unwrap();
    // A second run in the same directory measures a restart.
    let dir = std::env::var_os("HEARTH_ARCHIVE_DIR");
    let dir = dir.map_or(temporary.path().to_owned(), PathBuf::from);
    let mut rng = SeededRng(1);
    let report = |what: &str, started: Instant| {
        let seconds = started.elapsed().as_secs_f64();
        eprintln!("{what}: {seconds:.2} s; {} MB of memory", memory());
    };

    if !SledEngine::exists(&dir) {
        let started = Instant::now();
        let mut engine = SledEngine::open(&dir, CACHE).unwrap();
        fill(&mut engine, messages, batch_size, &mut rng);
        report(&format!("{messages} messages are written"), started);
    }
    let started = Instant::now();
    let engine = SledEngine::open(&dir, CACHE).unwrap();
    report("the log is open", started);
    let tables = Tables::new(engine.reader());
    let writer = Writer::start(engine).unwrap();
    let index = ArchiveIndex::new(&dir.join("index"), tables.clone());
    index.set_archived(1..messages + 1);
    let indexer = tokio::spawn(run_unregistered(Indexer::new(
        index.clone(),
        writer.clone(),
    )));
    while !index.is_ready().await {}
    report("the index is ready", started);

    for _ in 0..4 {
        let (started, mut times, mut found) = (Instant::now(), Vec::new(), 0);
        for _ in 0..PAGES {
            let started = Instant::now();
            found += page(&tables, &index, messages, &mut rng);
            times.push(started.elapsed());
        }
        times.sort_unstable();
        let [p50, p99] = [50, 99].map(|percent| times[times.len() * percent / 100]);
        let what = format!("{PAGES} pages with {found} messages, half in {p50:?}, 99 % in {p99:?}");
        report(&what, started);
    }
    indexer.abort();
    let _ = indexer.await;
    index.close();
    writer.stop().await.unwrap();
}
