//! Tries sled's recovery in a child process, under limits of CPU time and memory.
//!
//! sled verifies only the newest segments of its file. After damage to an older one its tree can mix old and new pages,
//! and then a lookup may never return, and allocate without end. A thread could not be stopped.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use hearth_base::telemetry::metrics::process::memory;
use rustix::time::{ClockId, clock_gettime};

use super::{bounded_reads, open_sled};
use crate::engine::{Keyspace, damaged};

/// The first argument of the child process.
const COMMAND: &str = "--try-log-recovery";

/// The CPU time that opening the file, or reading one record, may take. Measured: under 0.01 s for each MiB.
const CPU_TIME: Duration = Duration::from_secs(4);
const CPU_TIME_PER_MIB: Duration = Duration::from_millis(100);
/// The memory that it may take, besides the length of the file.
const MEMORY_BYTES: u64 = 128 << 20;
/// Each page is read once, so a larger cache would not help.
const CACHE_BYTES: u64 = 1 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The exit statuses of the child, which explains a failure on its standard error.
const DAMAGED: i32 = 70;
const EXCEEDED: i32 = 71;
const DISK_FULL: i32 = 72;
const FORBIDDEN: i32 = 73;
const FAILED: i32 = 74;

static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
static RECORDS_READ: AtomicU64 = AtomicU64::new(0);

/// Call first in `main`. In a child process, it runs the trial and exits. A program that does not call it has no trials.
pub fn init_recovery_trials() {
    match &Vec::from_iter(std::env::args_os().skip(1))[..] {
        [command, dir, parent] if command == COMMAND => child(dir.into(), parent),
        _ => drop(std::env::current_exe().map(|program| PROGRAM.set(program))),
    }
}

/// Why a trial has failed.
pub(super) enum TrialError {
    Exceeded(io::Error),
    Other(io::Error),
}

impl From<TrialError> for io::Error {
    fn from(error: TrialError) -> Self {
        match error {
            TrialError::Exceeded(error) | TrialError::Other(error) => error,
        }
    }
}

/// Lets sled recover the store in `dir`, and read its log. Blocks.
pub(super) fn run(dir: &Path) -> Result<(), TrialError> {
    let Some(program) = PROGRAM.get() else {
        return Ok(());
    };

    let mut command = Command::new(program);
    command.arg(COMMAND).arg(dir).arg(process::id().to_string());
    let output = match command.stdin(Stdio::null()).output() {
        Ok(output) => output,
        Err(error) => {
            tracing::warn!(%error, "cannot start a process, so the log is recovered without limits");
            return Ok(());
        }
    };

    let reason = String::from_utf8_lossy(&output.stderr)
        .trim()
        .replace('\n', " ");
    let error = match output.status.code() {
        Some(0) => return Ok(()),
        Some(EXCEEDED) => return Err(TrialError::Exceeded(damaged(reason))),
        Some(DAMAGED) => io::Error::new(io::ErrorKind::InvalidData, reason),
        Some(DISK_FULL) => io::Error::new(io::ErrorKind::StorageFull, reason),
        Some(FORBIDDEN) => io::Error::new(io::ErrorKind::PermissionDenied, reason),
        Some(FAILED) => io::Error::other(reason),
        // A signal, as from the kernel when memory is short, says nothing about the file.
        _ => io::Error::other(format!(
            "the recovery of the log ended with {} {reason}",
            output.status
        )),
    };
    Err(TrialError::Other(error))
}

fn child(dir: PathBuf, parent: &OsString) -> ! {
    // An orphan would write to the copy of the next start.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL));
    if *parent != *std::os::unix::process::parent_id().to_string() {
        exit(FAILED, "the node has ended");
    }

    // That is how sled reports most damage, but it also unwraps some errors of the system.
    std::panic::set_hook(Box::new(|info| {
        let place = info.location().map(|at| {
            let file = at.file().rsplit('/').next().unwrap_or_default();
            format!(" at {file}:{}", at.line())
        });
        let words = info.payload_as_str().unwrap_or_default().split_whitespace();
        let message = Vec::from_iter(words).join(" ");

        let text = format!("sled{}: {message}", place.unwrap_or_default());
        exit(
            if text.contains("Os { code") {
                FAILED
            } else {
                DAMAGED
            },
            text,
        )
    }));

    let length = dir.join("db").metadata().map_or(0, |file| file.len());
    if let Err(error) = thread::Builder::new().spawn(move || enforce_limits(length)) {
        exit(FAILED, error);
    }

    match read_log(&dir) {
        Ok(()) => process::exit(0),
        Err(error) => match error.kind() {
            io::ErrorKind::InvalidData => exit(DAMAGED, error),
            io::ErrorKind::StorageFull => exit(DISK_FULL, error),
            io::ErrorKind::PermissionDenied => exit(FORBIDDEN, error),
            _ => exit(FAILED, error),
        },
    }
}

/// Leaves out the tables, which a store has in sled before format 4, and which can be large.
fn read_log(dir: &Path) -> io::Result<()> {
    let db = open_sled(dir, CACHE_BYTES)?;

    let mut previous = None;
    for found in bounded_reads::scan(&db, ..[Keyspace::TABLES[0] as u8]) {
        let key = Some(found?.0);
        if key <= previous {
            return Err(damaged("the records of the log are out of order"));
        }
        previous = key;
        RECORDS_READ.fetch_add(1, Ordering::Relaxed);
    }
    Ok(())
}

/// Counts CPU time rather than waiting, so that neither a slow disk nor a busy machine looks like damage.
fn enforce_limits(length: u64) -> ! {
    let cpu_time =
        || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let max_time = CPU_TIME + CPU_TIME_PER_MIB * u32::try_from(length >> 20).unwrap_or(u32::MAX);
    let max_memory = memory().unwrap_or(0) + MEMORY_BYTES + length;

    let mut records = 0;
    let mut last_progress = Duration::ZERO;
    loop {
        thread::sleep(POLL_INTERVAL);

        let read = RECORDS_READ.load(Ordering::Relaxed);
        if read > records {
            records = read;
            last_progress = cpu_time();
        }

        if cpu_time().saturating_sub(last_progress) > max_time {
            exit(
                EXCEEDED,
                format!(
                    "sled makes no progress in {} s of CPU time",
                    max_time.as_secs()
                ),
            );
        }
        if memory().is_some_and(|used| used > max_memory) {
            exit(
                EXCEEDED,
                format!(
                    "sled needs more than {} MiB to recover the log",
                    max_memory >> 20
                ),
            );
        }
    }
}

fn exit(status: i32, reason: impl std::fmt::Display) -> ! {
    eprintln!("{reason}");
    process::exit(status)
}
