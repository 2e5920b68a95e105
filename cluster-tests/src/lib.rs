//! Starts the real `hearth` binary and tests it from outside.
//!
//! This is a test harness, so it panics when a test must fail.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(
    clippy::disallowed_types,
    reason = "the rule is for the server's locks"
)]

pub mod browser;
pub mod cluster;
pub mod history;
pub mod http;
pub mod metrics;
pub mod node;
pub mod ports;
pub mod power;
pub mod proxy;
pub mod rest;
pub mod rng;
pub mod skipped;
pub mod small_disk;
pub mod traffic;
pub mod wait;
pub mod xmpp;

pub use cluster::Cluster;
pub use node::{Launched, Node, PASSWORD};
pub use rest::{Client, Response};
pub use rng::SeededRng;
pub use skipped::skip;
pub use traffic::{Plan, Record, Traffic};
pub use wait::wait_for;
