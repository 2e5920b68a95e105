//! A standalone node that is killed and paused under traffic.

use std::time::Duration;

use cluster_tests::node::serve_at;
use cluster_tests::ports::free_address;
use cluster_tests::{Node, Plan, SeededRng, Traffic};

#[test]
#[ignore = "long"]
fn a_standalone_node_executes_each_write_once_whatever_fails() {
    let mut rng = SeededRng::new("alone");
    let dir = tempfile::tempdir().unwrap();
    let address = free_address();
    let mut node = Node::spawn(serve_at(dir.path(), &address), dir.path());
    let plan = Plan {
        name: "t".into(),
        clients: 8,
        keys: 3,
        pause: Duration::from_millis(5),
    };
    let traffic = Traffic::start(std::slice::from_ref(&address), &plan, rng.split());
    for round in 0..6 {
        std::thread::sleep(rng.duration(Duration::from_secs(1)));
        if round % 3 == 2 {
            node.pause();
            std::thread::sleep(rng.duration(Duration::from_millis(500)));
            node.resume();
        } else {
            node.kill();
            node = Node::spawn(serve_at(dir.path(), &address), dir.path());
        }
    }
    traffic.stop().check(&[node.client().json()]);
}
