//! A full disk, with a service manager that keeps restarting the node.

use cluster_tests::node::serve;
use cluster_tests::small_disk::SmallDisk;
use cluster_tests::{Client, Node, skip};

use super::support::failure_message;

const PROPERTIES: &str = "/plugins/restapi/v1/system/properties";

/// Stores a large property. Returns whether that was acknowledged.
fn store(client: &Client, n: u32) -> bool {
    let body = format!(
        r#"{{"@key":"test.p{n}","@value":"{}"}}"#,
        "x".repeat(12_000)
    );
    let body = Some(("application/json", body.as_bytes()));
    client
        .try_absolute("POST", PROPERTIES, body)
        .is_ok_and(|response| response.status < 300)
}

#[test]
#[ignore = "needs root"]
fn starts_on_a_full_disk_lose_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let disk = match SmallDisk::mount(&data, 32) {
        Ok(disk) => disk,
        Err(why) => return skip(format!("no small disk can be made here ({why})")),
    };
    let node = Node::start_on(&data);
    let client = node.client();
    assert!((0..40).all(|n| store(&client, n)));
    disk.fill();
    let acknowledged = (40..1000).find(|n| !store(&client, *n));
    let acknowledged = acknowledged.expect("the full disk refuses a write at last");
    node.kill();
    for spared in [0, 0, 1, 60, 500, 1000] {
        disk.free_kibibytes(spared);
        let output = failure_message(serve(&data));
        assert!(
            output.contains("free up disk space and start again")
                && output.contains(data.to_str().unwrap()),
            "{output}"
        );
    }
    disk.free_all();
    let node = Node::start_on(&data);
    let client = node.client().json();
    for n in 0..acknowledged {
        let response = client.get(&format!("/system/properties/test.p{n}"));
        assert_eq!(response.status, 200, "{n} of {acknowledged}");
    }
    node.kill();
}
