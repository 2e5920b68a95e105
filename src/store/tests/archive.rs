//! Benchmark of a very large archive: startup time, page reads and memory.

use std::path::PathBuf;
use std::time::Instant;

use hearth_base::worker::run_unregistered;
use hearth_state::Mark;

use crate::engine::{Batch, LedgerReader, LogEngine, Op, Order, SledEngine, Space};
use crate::index::{ArchiveIndex, FindByMark, Indexer};
use crate::index_keys;
use crate::tables::Ledgers;
use crate::testing::Dice;
use crate::writer::Writer;

const CACHE: u64 = 64 << 20;
const EACH: u64 = 200;
const PAGES: u64 = 4_000;
const PAGE: usize = 50;

fn mark(user: u64, contact: u64) -> Mark {
    let mut mark = [0; 16];
    mark[..8].copy_from_slice(&user.to_be_bytes());
    mark[8..].copy_from_slice(&contact.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    Mark(mark)
}

/// The resident memory of this process in MB.
fn memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS"));
    let kilobytes = line.unwrap().split_whitespace().nth(1).unwrap();
    kilobytes.parse::<u64>().unwrap() / 1024
}

/// Writes messages of 300 bytes, each from a user to one of their few contacts.
fn fill(engine: &mut SledEngine, messages: u64, together: u64, dice: &mut Dice) {
    let users = messages / EACH;
    for first in (1..=messages).step_by(usize::try_from(together).unwrap()) {
        let put = |key| {
            let from = 1 + dice.roll(users);
            let to = 1 + (from + dice.roll(20)) % users;
            let marks = [mark(from, 0), mark(from, to), mark(to, 0), mark(to, from)];
            let value = index_keys::append(vec![b'x'; 300], &marks).into();
            Op::Put {
                space: Space::Archive,
                key,
                value,
            }
        };
        let ops: Vec<_> = (first..first + together).map(put).collect();
        engine.write(Batch { ops }).unwrap();
    }
    engine.sync().unwrap();
}

/// Reads one page of a random user's messages from a random offset, and returns their count.
fn page(ledgers: &Ledgers, index: &ArchiveIndex, messages: u64, dice: &mut Dice) -> usize {
    let start = 1 + dice.roll(messages);
    let own = mark(1 + dice.roll(messages / EACH), 0);
    let ids = index.find(own, start..messages + 1, Order::Ascending, PAGE);
    let read = |id| ledgers.get(Space::Archive, id).unwrap().unwrap().len();
    ids.unwrap()
        .into_iter()
        .map(read)
        .filter(|size| *size > 300)
        .count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes; HEARTH_ARCHIVE_MESSAGES says how many"]
async fn an_archive_of_very_many_messages() {
    let number = |name, default| {
        let given = std::env::var(name).ok();
        given.map_or(default, |text| text.parse::<u64>().unwrap())
    };
    let messages = number("HEARTH_ARCHIVE_MESSAGES", 1_000_000);
    // Batches are large under load, and have one message on a quiet server.
    let together = number("HEARTH_ARCHIVE_TOGETHER", 500);
    let temporary = tempfile::tempdir().unwrap();
    // A second run in the same directory measures a restart.
    let dir = std::env::var_os("HEARTH_ARCHIVE_DIR");
    let dir = dir.map_or(temporary.path().to_owned(), PathBuf::from);
    let mut dice = Dice(1);
    let tell = |what: &str, since: Instant| {
        let seconds = since.elapsed().as_secs_f64();
        eprintln!("{what}: {seconds:.2} s; {} MB of memory", memory());
    };

    if !SledEngine::exists(&dir) {
        let since = Instant::now();
        let mut engine = SledEngine::open(&dir, CACHE).unwrap();
        fill(&mut engine, messages, together, &mut dice);
        tell(&format!("{messages} messages are written"), since);
    }
    let since = Instant::now();
    let engine = SledEngine::open(&dir, CACHE).unwrap();
    tell("the log is open", since);
    let ledgers = Ledgers::new(engine.reader());
    let writer = Writer::start(engine).unwrap();
    let index = ArchiveIndex::new(&dir.join("index"), ledgers.clone());
    index.set_archived(1..messages + 1);
    let indexer = tokio::spawn(run_unregistered(Indexer::new(
        index.clone(),
        writer.clone(),
    )));
    while !index.is_ready().await {}
    tell("the index is ready", since);

    for _ in 0..4 {
        let (since, mut times, mut found) = (Instant::now(), Vec::new(), 0);
        for _ in 0..PAGES {
            let since = Instant::now();
            found += page(&ledgers, &index, messages, &mut dice);
            times.push(since.elapsed());
        }
        times.sort_unstable();
        let [half, most] = [50, 99].map(|percent| times[times.len() * percent / 100]);
        let what =
            format!("{PAGES} pages with {found} messages, half in {half:?}, 99 % in {most:?}");
        tell(&what, since);
    }
    indexer.abort();
    let _ = indexer.await;
    index.close();
    writer.stop().await.unwrap();
}
