//! Generates load, measures resource usage, and summarises the results.
//!
//! This is a library so that its unit tests do not compile all benchmarks a second time.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod load;
pub mod process_tree;
pub mod stats;
pub mod table;
pub mod usage;
