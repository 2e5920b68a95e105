//! Starts the servers and clients that the benchmarks share.

pub(crate) mod cluster;
pub(crate) mod contenders;
pub(crate) mod latency;
pub(crate) mod xmpp;

use std::path::PathBuf;

/// Creates a directory for a run's data next to the build, so that it is on the same disk.
pub(crate) fn scratch_dir() -> tempfile::TempDir {
    let beside = std::env::current_exe()
        .ok()
        .and_then(|me| me.parent().map(PathBuf::from))
        .expect("a program has a directory");
    tempfile::Builder::new()
        .prefix("bench-")
        .tempdir_in(beside)
        .expect("a directory for the run")
}
