//! Durability after a crash, a power cut, corruption or an operator error; and how a node starts
//! and stops.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod backup;
mod cli;
mod commands;
mod compaction;
mod damage;
mod full_disk;
mod kill;
mod load;
mod logs;
mod ownership;
mod power;
mod scheduling;
mod shutdown;
mod snapshots;
mod startup_errors;
mod support;
