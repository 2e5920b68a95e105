//! Power cuts of a standalone node under load.

use std::fs;
use std::time::Duration;

use cluster_tests::power::{Disk, many_rooms};
use cluster_tests::{Node, skip, wait_for};

use super::load::Load;
use super::support::{SeededRng, serve_with, stored_state};

/// Cuts the power of a node several times, mostly under load. Returns the reason if this machine
/// cannot do that.
fn cut(times: u32, load_for: Duration) -> Result<(), String> {
    let mut rng = SeededRng::new("power");
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let mut disk = Disk::mount(&data)?;
    // Frequent snapshots, so that old files are deleted all the time.
    let start = || {
        Node::spawn(
            serve_with(&data, "snapshot_log_entries = 150\nkept_log_bytes = 4000\n"),
            &data,
        )
    };
    let mut node = start();
    let mut load = Load::new(4, &mut rng, &node);
    for _ in 0..times {
        let time = load_for.mul_f64(0.5) + Duration::from_millis(rng.below(500));
        let mut lose_power = |node: Node| {
            node.kill();
            disk.lose_power();
        };
        if rng.below(3) > 0 {
            load.run(node, time, lose_power);
        } else {
            // No client writes any more, but the node may still delete old files.
            let node = load.run(node, time, |node| node);
            std::thread::sleep(Duration::from_millis(rng.below(300)));
            lose_power(node);
        }
        node = start();
        load.check_and_retry(&node);
    }
    node.kill();
    assert_eq!(stored_state(&data).audited, load.acknowledged());
    eprintln!(
        "{} changes acknowledged over {times} power cuts",
        load.acknowledged()
    );
    Ok(())
}

fn cut_or_skip(times: u32, load_for: Duration) {
    if let Err(why) = cut(times, load_for) {
        skip(format!("no power can be cut here ({why})"));
    }
}

/// How much of a large request must be on its way to the disk when the power is cut, in bytes.
const IN_FLIGHT_BYTES: u64 = 6 << 20;

/// Cuts the power while a node writes one large entry.
fn cut_a_large_request() -> Result<(), String> {
    let mut rng = SeededRng::new("large request");
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let mut disk = Disk::mount(&data)?;
    let node = Node::start_on(&data);
    let mut load = Load::new(4, &mut rng, &node);
    let node = load.run(node, Duration::from_secs(1), |node| node);
    let length = || fs::metadata(data.join("log/db")).unwrap().len();
    let (client, rooms, before) = (node.client(), many_rooms("room", 5000), length());
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let body = Some(("application/json", rooms.as_bytes()));
            client.try_absolute("POST", "/plugins/restapi/v1/chatrooms/bulk", body)
        });
        wait_for(
            "the request to reach the disk",
            Duration::from_secs(60),
            || {
                let grown = length().saturating_sub(before);
                if grown < IN_FLIGHT_BYTES {
                    return Err(format!("{grown} bytes"));
                }
                Ok(())
            },
        );
        node.kill();
    });
    disk.lose_power();
    let node = Node::start_on(&data);
    load.check_and_retry(&node);
    node.kill();
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn a_power_cut_during_a_large_request_loses_no_earlier_write() {
    if let Err(why) = cut_a_large_request() {
        skip(format!("no power can be cut here ({why})"));
    }
}

#[test]
#[ignore = "needs root"]
fn acknowledged_writes_survive_two_power_cuts() {
    cut_or_skip(2, Duration::from_secs(1));
}

#[test]
#[ignore = "slow"]
fn acknowledged_writes_survive_many_power_cuts() {
    cut_or_skip(30, Duration::from_secs(3));
}
