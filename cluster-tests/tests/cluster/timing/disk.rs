//! A node with a full disk stops or refuses writes, and recovers once there is space.

use std::time::{Duration, Instant};

use cluster_tests::small_disk::SmallDisk;
use cluster_tests::{Cluster, Plan, SeededRng, Traffic, skip, wait_for};

use super::CONFIG;
use super::chaos::check;
use crate::WAIT_TIMEOUT;

#[test]
#[ignore = "needs root"]
fn a_full_disk_stops_one_node_and_loses_nothing() {
    let mut rng = SeededRng::new("disk");
    let mut cluster = Cluster::planned(3, CONFIG, rng.split());
    let disk = match SmallDisk::mount(&cluster.data(2), 48) {
        Ok(disk) => disk,
        Err(why) => return skip(format!("no small disk can be made here ({why})")),
    };
    cluster.start_all();
    let since = Instant::now();
    let plan = Plan {
        name: "t".into(),
        clients: 9,
        keys: 4,
        pause: Duration::from_millis(10),
    };
    let traffic = Traffic::start(&cluster.addresses(), &plan, rng.split());
    std::thread::sleep(Duration::from_secs(2));
    disk.fill();
    // The node exits or serves nothing, and the others keep serving.
    let log = wait_for(
        "the node with the full disk to stop or refuse",
        WAIT_TIMEOUT,
        || {
            let crashed = cluster.crashed();
            let response = cluster
                .client(2)
                .timeout(Duration::from_secs(5))
                .try_absolute("GET", "/plugins/restapi/v1/system/readiness", None);
            match (crashed.first(), response) {
                (Some((node, log)), _) => Ok(format!("node {node} stopped: {log}")),
                (None, Ok(response)) if response.status == 503 => Ok("it refuses".into()),
                (None, other) => Err(format!("{other:?}")),
            }
        },
    );
    assert!(!log.contains("panicked"), "{log}");
    std::thread::sleep(Duration::from_secs(3));
    cluster.kill(2);
    disk.free_all();
    cluster.restart(2);
    let record = traffic.stop();
    let most = plan.clients as u64 * since.elapsed().as_secs() * 100 * 2;
    check(&cluster, record);
    let response = cluster
        .client(0)
        .absolute("GET", "/hearth/v1/cluster", None);
    let committed = response.value()["committed"].as_u64().unwrap();
    assert!(
        committed < most,
        "{committed} entries, of which clients can have caused {most}"
    );
    drop(cluster);
    drop(disk);
}
