//! Runs the traffic generator for the stress test. The arguments are a seed and the nodes' API addresses.
//!
//! The clients stop at the first line of standard input. At its end, the history is printed and checked.

use std::io;
use std::time::Duration;

use cluster_tests::SeededRng;
use cluster_tests::node::SECRET;
use cluster_tests::rest::Client;
use cluster_tests::traffic::{Plan, Traffic};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let seed = arguments
        .next()
        .ok_or("usage: traffic SEED ADDRESS...")?
        .parse()?;
    let addresses: Vec<String> = arguments.collect();
    let plan = Plan {
        name: "register".to_owned(),
        clients: 6,
        keys: 2,
        pause: Duration::from_millis(600),
    };
    let traffic = Traffic::start(&addresses, &plan, SeededRng::seeded(seed));
    io::stdin().read_line(&mut String::new())?;
    let record = traffic.stop();
    for operation in &record.history.operations {
        println!("{} {operation}", operation.key);
    }
    io::read_to_string(io::stdin())?;
    let client = |address: &String| Client::new(address).header("Authorization", SECRET).json();
    record.check(&addresses.iter().map(client).collect::<Vec<_>>());
    Ok(())
}
