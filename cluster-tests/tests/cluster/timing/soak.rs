//! Half an hour of faults: no data is lost, and neither memory nor disk usage grows without bound.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::traffic::Audit;
use cluster_tests::{Cluster, SeededRng};
use serde_json::json;

use super::CONFIG;
use super::chaos::round;

/// `HEARTH_SOAK_S` seconds, or half an hour.
fn span() -> Duration {
    Duration::from_secs(std::env::var("HEARTH_SOAK_S").map_or(1800, |text| {
        text.parse().expect("HEARTH_SOAK_S is a number")
    }))
}

const ROUND: Duration = Duration::from_secs(60);

/// This node is never killed, so its memory covers the whole time.
const SPARED: usize = 0;

/// The disk space that an audit log entry may take permanently, in bytes.
const BYTES_PER_AUDIT_ENTRY: u64 = 4096;

/// The memory from which the nodes size their caches, so that [`warm_up`] can fill them.
const AVAILABLE_MEMORY_BYTES: u64 = 1 << 30;

/// How many idempotency keys a cluster remembers.
const REMEMBERED_KEYS: usize = 100_000;

const WARM_UP_CLIENTS: usize = 50;

/// Fills the caches and the window of idempotency keys. They are bounded, but under the traffic of
/// the rounds they would grow for twenty minutes, which looks like a leak.
fn warm_up(cluster: &Cluster) {
    std::thread::scope(|scope| {
        for first in 0..WARM_UP_CLIENTS {
            let client = cluster.client(SPARED);

            scope.spawn(move || {
                for number in (first..REMEMBERED_KEYS).step_by(WARM_UP_CLIENTS) {
                    let key = format!("warm-up-{number}");
                    let keyed = client.clone().header("Idempotency-Key", &key);
                    let body = json!({"key": "warm-up", "value": key}).to_string();

                    retry_while_unavailable(|| keyed.body("POST", "/system/properties", &body))
                        .assert_status(201);
                }
            });
        }
    });
}

/// Sizes at the end of a round, in bytes.
struct Sample {
    memory: u64,
    disk: Vec<u64>,
    audited: u64,
}

fn measure(cluster: &Cluster) -> Sample {
    let disk = (0..cluster.size())
        .map(|node| size(&cluster.data(node)))
        .collect();
    let audited = Audit::read(&cluster.client(SPARED)).entries.len() as u64;
    Sample {
        memory: resident(cluster.node(SPARED).pid()),
        disk,
        audited,
    }
}

/// The resident memory of a process without the pages of its executable, in bytes.
fn resident(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status
        .lines()
        .find(|line| line.starts_with("RssAnon:"))
        .unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<u64>()
        .unwrap()
        * 1024
}

fn size(path: &Path) -> u64 {
    let Ok(found) = path.symlink_metadata() else {
        return 0;
    };
    if !found.is_dir() {
        return found.len();
    }
    std::fs::read_dir(path)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| size(&entry.path()))
        .sum()
}

fn mean(values: impl Iterator<Item = u64>) -> u64 {
    let values: Vec<_> = values.collect();
    values.iter().sum::<u64>() / values.len() as u64
}

#[test]
#[ignore = "slow"]
fn soak() {
    let mut rng = SeededRng::new("soak");
    let config = format!("{CONFIG}[limits]\navailable_memory_bytes = {AVAILABLE_MEMORY_BYTES}\n");
    let mut cluster = Cluster::start(3, &config, rng.split());
    warm_up(&cluster);

    let (since, mut measures) = (Instant::now(), Vec::new());
    while since.elapsed() < span() {
        let number = measures.len();
        eprintln!("round {number}, {} s", since.elapsed().as_secs());
        round(
            &mut cluster,
            &mut rng,
            &format!("s{number}"),
            ROUND.min(span()),
            &[SPARED],
        );
        let now = measure(&cluster);
        eprintln!(
            "memory {} KiB, disk {:?} KiB, {} audit entries",
            now.memory >> 10,
            now.disk.iter().map(|d| d >> 10).collect::<Vec<_>>(),
            now.audited
        );
        measures.push(now);
    }
    let third = measures.len() / 3;
    assert!(third > 0, "too short to compare");
    let (first, last) = (&measures[..third], &measures[measures.len() - third..]);
    let memory = [first, last].map(|part| mean(part.iter().map(|measure| measure.memory)));
    assert!(
        memory[1] < memory[0] + memory[0] / 4 + (16 << 20),
        "memory grew from {} to {} bytes",
        memory[0],
        memory[1]
    );
    let audited = [first, last].map(|part| mean(part.iter().map(|measure| measure.audited)));
    for node in 0..cluster.size() {
        let disk = [first, last].map(|part| mean(part.iter().map(|measure| measure.disk[node])));
        let allowed =
            disk[0] + disk[0] / 2 + (16 << 20) + (audited[1] - audited[0]) * BYTES_PER_AUDIT_ENTRY;
        assert!(
            disk[1] < allowed,
            "the disk of node {node} grew from {} to {} bytes",
            disk[0],
            disk[1]
        );
    }
}
