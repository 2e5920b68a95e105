//! A deterministic simulation of whole clusters.
//!
//! The real cluster code and the real state run on real Raft. Time, randomness, disks and the
//! network are simulated, so a rare fault shows up within seconds and its seed reproduces it.
//!
//! ```text
//! simulation   runs many seeds                   run        one simulation: plan, faults, final checks
//! nemesis      injects faults                    operator   removes nodes
//! maintenance  restarts nodes in turn            placement  checks voters and leader by zone
//! promises     tries what the status promises    status     collects that status
//! failover     times an election after a restart
//! skipping     upgrades from a format that is not served
//! clients      read and write meanwhile          checker    reports broken invariants
//! world        hosts with their disks            server     a process with all the cluster code
//! process      implements the traits of          machine    Raft's state machine
//!              `raft_group`                      disk       storage that loses unsynced writes
//! net, link    calls that get lost or come late  rng, flag  helpers
//! runtime      the executor, with virtual time   clocks     steps wall clocks, and checks cluster time
//! ```
//!
//! Everything runs on one thread in virtual time, so nothing here may use threads, or tokio's
//! clock, network or tasks.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

mod checker;
mod clients;
mod clocks;
mod disk;
mod failover;
mod flag;
mod link;
mod machine;
mod maintenance;
mod nemesis;
mod net;
mod operator;
mod placement;
mod process;
mod promises;
mod rng;
mod run;
mod runtime;
mod server;
mod simulation;
mod skipping;
mod status;
mod types;
mod world;
