//! Durability after a crash, a power cut, corruption or an operator error; and how a node starts
//! and stops.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod backup;
mod cli;
mod commands;
mod damage;
mod full_disk;
mod kill;
mod load;
mod logs;
mod ownership;
mod power;
mod refusals;
mod scheduling;
mod snapshots;
mod space;
mod stop;
mod tools;
