//! Power cuts of one node or of all. A quorum has synced every acknowledged write, so none is lost.

use std::thread;
use std::time::Duration;

use cluster_tests::power::{Disk, many_rooms};
use cluster_tests::{Cluster, Plan, SeededRng, Traffic, skip, wait_for};

use super::CONFIG;
use super::chaos::check;
use crate::WAIT_TIMEOUT;

/// The longest traffic between two cuts.
const MAX_TIME_BETWEEN_CUTS: Duration = Duration::from_secs(4);
/// The longest time from the beginning of a large request to the cut.
const MAX_CUT_DELAY: Duration = Duration::from_secs(2);

/// How many rooms a large request makes.
const ROOMS: u32 = 2000;
/// How many large requests there are. More would fill the disks.
const LARGE_REQUESTS: u32 = 6;

/// Cuts the power of a cluster under traffic several times. Returns the reason if this machine
/// cannot do that.
fn cut(name: &str, times: u32) -> Result<(), String> {
    let mut rng = SeededRng::new(name);
    let mut cluster = Cluster::planned(3, CONFIG, rng.split());
    let mut disks = (0..3)
        .map(|node| Disk::mount(&cluster.data(node)))
        .collect::<Result<Vec<_>, _>>()?;
    cluster.start_all();
    let plan = Plan {
        name: "t".into(),
        clients: 9,
        keys: 4,
        pause: Duration::from_millis(10),
    };
    let traffic = Traffic::start(&cluster.addresses(), &plan, rng.split());
    let mut made = Vec::new();
    for time in 0..times {
        thread::sleep(rng.duration(MAX_TIME_BETWEEN_CUTS));
        if time < LARGE_REQUESTS {
            let client = cluster.client(usize::try_from(rng.below(3)).unwrap());
            made.push(thread::spawn(move || {
                let rooms = many_rooms(&format!("large{time}-"), ROOMS);
                let body = Some(("application/json", rooms.as_bytes()));
                let path = "/plugins/restapi/v1/chatrooms/bulk";
                let response = client.try_absolute("POST", path, body);
                response.is_ok_and(|response| response.status / 100 == 2)
            }));
            thread::sleep(rng.duration(MAX_CUT_DELAY));
        }
        let victims = match time % 3 {
            0 => vec![0, 1, 2],
            1 => vec![wait_for("a leader", WAIT_TIMEOUT, || cluster.leader(&[0]))],
            _ => vec![usize::try_from(rng.below(3)).unwrap()],
        };
        victims.iter().for_each(|node| cluster.kill(*node));
        victims.iter().for_each(|node| disks[*node].lose_power());
        cluster.start_all();
    }
    check(&cluster, traffic.stop());
    for (time, made) in made.into_iter().enumerate() {
        let last = format!("/chatrooms/large{time}-{}", ROOMS - 1);
        let is_there = cluster.client(0).get(&last).status == 200;
        assert!(is_there || !made.join().unwrap(), "request {time} is lost");
    }
    drop(cluster);
    drop(disks);
    Ok(())
}

fn cut_or_skip(name: &str, times: u32) {
    if let Err(why) = cut(name, times) {
        skip(format!("no power can be cut here ({why})"));
    }
}

#[test]
#[ignore = "needs root"]
fn acknowledged_writes_survive_power_cuts_of_all_nodes_and_of_the_leader() {
    cut_or_skip("power", 2);
}

#[test]
#[ignore = "slow"]
fn acknowledged_writes_survive_many_power_cuts() {
    cut_or_skip("many power cuts", 30);
}
