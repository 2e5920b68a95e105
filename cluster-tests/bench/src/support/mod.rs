//! Starts the servers and clients that the benchmarks share.

pub mod cluster;
pub mod contenders;
pub mod slapd;
pub mod xmpp;

use std::path::PathBuf;

/// Creates a directory for a run's data next to the build, so that it is on the same disk.
pub fn scratch_dir() -> tempfile::TempDir {
    let beside = std::env::current_exe()
        .ok()
        .and_then(|me| me.parent().map(PathBuf::from))
        .expect("a program has a directory");
    tempfile::Builder::new()
        .prefix("bench-")
        .tempdir_in(beside)
        .expect("a directory for the run")
}
