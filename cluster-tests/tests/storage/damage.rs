//! Damaged files of a stopped node. The node must refuse to start, or have everything that was
//! acknowledged.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use cluster_tests::metrics::Scrape;
use cluster_tests::node::serve;
use cluster_tests::{Node, wait_for};

use super::load::Load;
use super::support::{
    SeededRng, StoredState, copy, failure_message, serve_with, state, stored_state,
};

/// A data directory after a crash, with a snapshot, a log and audit entries, and its contents.
fn filled(rng: &mut SeededRng, dir: &Path) -> StoredState {
    let data = dir.join("data");
    let start = || {
        let command = serve_with(&data, "snapshot_log_entries = 150\nkept_log_bytes = 4000\n");
        Node::spawn(command, &data)
    };
    let node = start();
    let mut load = Load::new(4, rng, &node);
    load.run(node, Duration::from_millis(1500), Node::kill);
    let node = start();
    load.check_and_retry(&node);
    grow_log(&node, 40);
    // All writers have received their responses, so every part of the log matters.
    let node = load.run(node, Duration::from_millis(500), |node| node);
    node.kill();
    let looked_at = dir.join("looked-at");
    copy(&data, &looked_at);
    let held = stored_state(&looked_at);
    assert!(held.audited >= load.acknowledged());
    held
}

/// The complete snapshots in a data directory, and their copies.
fn snapshots(data: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(data.join("snapshots"))
        .unwrap()
        .map(|file| file.unwrap().path());
    let mut whole: Vec<_> = files
        .filter(|file| {
            file.extension()
                .is_some_and(|extension| extension == "snapshot" || extension == "copy")
        })
        .collect();
    whole.sort();
    whole
}

/// Writes until the log has several segments and a snapshot has replaced its start, so that data
/// would be missing without the snapshot.
fn grow_log(node: &Node, writes: u32) {
    let client = node.client();
    client
        .body("POST", "/users", r#"{"username":"fat","password":"p"}"#)
        .assert_status(201);
    let value = "x".repeat(3500);
    let properties: Vec<_> = (0..8)
        .map(|i| format!(r#"{{"key":"k{i}","value":"{value}"}}"#))
        .collect();
    let user = format!(
        r#"{{"username":"fat","properties":[{}]}}"#,
        properties.join(",")
    );
    let write = || {
        client.body("PUT", "/users/fat", &user).assert_status(200);
    };
    (0..writes).for_each(|_| write());
    // A node that was killed between a snapshot and its purge only purges after the next snapshot.
    wait_for("the log to be purged", Duration::from_secs(60), || {
        let purged = Scrape::of(&node.address).value("hearth_raft_purged_index");
        if purged.is_some_and(|index| index > 0.0) {
            return Ok(());
        }
        (0..5).for_each(|_| write());
        Err(format!("{purged:?}"))
    });
}

/// The result of a start on a damaged directory.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum StartOutcome {
    /// It refused with one line.
    Refused(String),
    /// It started and has all data.
    Intact,
    Wrong(String),
}

/// Starts a node on a directory that may be damaged.
fn start(data: &Path, before: &StoredState) -> StartOutcome {
    let mut process = state(data)
        .stderr(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let since = Instant::now();
    let status = loop {
        match process.try_wait().unwrap() {
            Some(status) => break status,
            None if since.elapsed() > Duration::from_secs(30) => {
                process.kill().unwrap();
                process.wait().unwrap();
                return StartOutcome::Wrong("it hangs".into());
            }
            None => std::thread::sleep(Duration::from_millis(5)),
        }
    };
    let output = std::io::read_to_string(process.stderr.take().unwrap()).unwrap();
    if status.success() {
        let now = stored_state(data);
        return if now == *before {
            StartOutcome::Intact
        } else {
            StartOutcome::Wrong(format!("{now:?}"))
        };
    }
    if status.code() != Some(1) || output.lines().count() != 1 {
        return StartOutcome::Wrong(format!("{status}: {output}"));
    }
    StartOutcome::Refused(output)
}

/// All files with data.
fn targets(data: &Path) -> Vec<PathBuf> {
    let files = super::support::files(data)
        .into_iter()
        .filter(|(_, bytes)| !bytes.is_empty());
    files.map(|(name, _)| PathBuf::from(name)).collect()
}

fn pick<'a>(files: &[&'a PathBuf], rng: &mut SeededRng) -> &'a Path {
    files[usize::try_from(rng.below(files.len() as u64)).unwrap()]
}

fn corrupt(file: &Path, rng: &mut SeededRng) -> String {
    let mut bytes = fs::read(file).unwrap();
    // The file is longer than its contents. Damage after them has no effect.
    let used = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .unwrap_or_default();
    let length = used as u64 + 1;
    let at = usize::try_from(rng.below(length)).unwrap();
    let what = match rng.below(4) {
        0 => {
            bytes.truncate(at);
            "cut"
        }
        1 => {
            let end = (at + 4096).min(bytes.len());
            bytes[at..end].fill(0);
            "4096 bytes zeroed"
        }
        _ => {
            bytes[at] ^= 1 << rng.below(8);
            "a bit flipped"
        }
    };
    fs::write(file, &bytes).unwrap();
    format!(
        "{} of {length}, {what} at {at}",
        file.file_name().unwrap().display()
    )
}

fn damaged(rounds: u32) {
    let mut rng = SeededRng::new("damaged");
    let dir = tempfile::tempdir().unwrap();
    let before = filled(&mut rng, dir.path());
    let data = dir.path().join("data");
    let files = targets(&data);
    let (mut wrong, mut refused) = (Vec::new(), 0);
    for round in 0..rounds {
        let copied = dir.path().join("copy");
        copy(&data, &copied);
        // Most damage hits the log.
        let of_log: Vec<_> = files
            .iter()
            .filter(|file| file.starts_with("log/db") || file.starts_with("log/journal"))
            .collect();
        let file = if round % 2 == 0 {
            pick(&of_log, &mut rng)
        } else {
            pick(&files.iter().collect::<Vec<_>>(), &mut rng)
        };
        let how = corrupt(&copied.join(file), &mut rng);
        let outcome = start(&copied, &before);
        match &outcome {
            StartOutcome::Wrong(_) => wrong.push(format!("{how}: {outcome:?}")),
            StartOutcome::Refused(_) => refused += 1,
            StartOutcome::Intact => {}
        }
        if std::env::var_os("HEARTH_TEST_LOG").is_some() {
            eprintln!("{how}: {outcome:?}");
        }
        fs::remove_dir_all(&copied).unwrap();
    }
    eprintln!("{refused} of {rounds} refused, {} wrong", wrong.len());
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_sample_of_damage_is_refused_or_harmless() {
    damaged(8);
}

#[test]
#[ignore = "slow"]
fn damage_is_refused_or_harmless() {
    damaged(40);
}

#[test]
#[ignore = "slow"]
fn damage_is_refused_or_harmless_many_times() {
    damaged(1000);
}

/// The sizes of a segment of sled's file and of its header.
const SEGMENT: usize = 512 << 10;
const SEGMENT_HEADER: usize = 20;

/// The offsets of the two newest segments, which have the last writes. A header has a checksum and
/// the segment's number, as its complement. Free segments have none.
fn newest_segments(bytes: &[u8]) -> [usize; 2] {
    let number = |head: &[u8]| i64::from_le_bytes(head[4..12].try_into().unwrap()) ^ i64::MAX;
    let heads = (0..bytes.len())
        .step_by(SEGMENT)
        .filter_map(|at| Some((bytes.get(at..at + SEGMENT_HEADER)?, at)));
    let mut used: Vec<_> = heads
        .filter(|(head, _)| head.iter().any(|byte| *byte != 0))
        .map(|(head, at)| (number(head), at))
        .collect();
    used.sort_unstable();
    let [.., (_, second), (_, first)] = used[..] else {
        panic!("the log has two segments")
    };
    [first, second]
}

/// Cuts off the last writes.
fn cut_newest(db: &Path) {
    let bytes = fs::read(db).unwrap();
    let [first, second] = newest_segments(&bytes);
    fs::write(db, &bytes[..first.min(second)]).unwrap();
}

/// Copies the header of the newest segment to the one before it.
fn duplicate_segment_header(db: &Path) {
    let mut bytes = fs::read(db).unwrap();
    let [first, second] = newest_segments(&bytes);
    bytes.copy_within(first..first + SEGMENT_HEADER, second);
    fs::write(db, bytes).unwrap();
}

/// Each error is one line with words that an operator understands.
#[test]
#[ignore = "long"]
fn a_damaged_file_is_reported_in_one_line() {
    let mut rng = SeededRng::new("one line");
    let dir = tempfile::tempdir().unwrap();
    filled(&mut rng, dir.path());
    let (data, corrupted) = (dir.path().join("data"), dir.path().join("bent"));
    let assert_refused = |change: &dyn Fn(&Path), words: &str| {
        copy(&data, &corrupted);
        change(&corrupted);
        let output = failure_message(serve(&corrupted));
        assert!(
            output.starts_with("hearth: ") && output.contains(words),
            "{output}"
        );
        let again = failure_message(serve(&corrupted));
        assert!(
            again.contains(words),
            "the second start reports a different error: {again}"
        );
        fs::remove_dir_all(&corrupted).unwrap();
    };
    let cut = |file: PathBuf, keep: u64| {
        fs::OpenOptions::new()
            .write(true)
            .open(file)
            .unwrap()
            .set_len(keep)
            .unwrap()
    };
    let length = |file: &Path| fs::metadata(file).unwrap().len();

    assert_refused(&|dir| cut_newest(&dir.join("log/db")), "is damaged");
    assert_refused(&|dir| cut(dir.join("log/db"), 0), "is damaged");
    // sled panics on this one: two segments claim the same position.
    assert_refused(
        &|dir| duplicate_segment_header(&dir.join("log/db")),
        "is damaged (sled at",
    );
    for file in ["log/synced", "log/journal"] {
        assert_refused(
            &|dir| fs::remove_file(dir.join(file)).unwrap(),
            "is damaged",
        );
    }
    assert_refused(
        &|dir| {
            snapshots(dir)
                .iter()
                .for_each(|file| cut(file.clone(), length(file) - 1))
        },
        "the snapshot is truncated",
    );
    assert_refused(
        &|dir| {
            snapshots(dir)
                .iter()
                .for_each(|file| fs::remove_file(file).unwrap())
        },
        "snapshot",
    );
    assert_refused(&|dir| cut(dir.join("node.json"), 20), "node.json");
    assert_refused(
        &|dir| fs::write(dir.join("node.json"), "{}").unwrap(),
        "node.json",
    );
    assert_refused(
        &|dir| fs::remove_file(dir.join("node.json")).unwrap(),
        "its node.json is missing",
    );
    assert_refused(
        &|dir| fs::remove_dir_all(dir.join("log")).unwrap(),
        "its log is gone",
    );
    assert_refused(
        &|dir| fs::remove_file(dir.join("log/db")).unwrap(),
        "its log is gone",
    );
    Node::start_on(&data).stop();
}
