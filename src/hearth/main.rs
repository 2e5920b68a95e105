//! The `hearth` binary.

use std::process::ExitCode;

#[cfg(not(panic = "unwind"))]
compile_error!(
    "build with `panic = \"unwind\"`, or a panic on one connection stops the whole node"
);

/// A write allocates a few hundred times on four threads, and frees on another than it allocated:
/// the system's allocator took a sixth of all processor time for that, this one takes a third of
/// it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    hearth::run()
}
