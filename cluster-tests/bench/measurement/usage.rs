//! A process's resource usage from `/proc`. Unlike rates, it depends little on other processes.

use std::fs;
use std::iter::Sum;
use std::ops::{Add, Sub};

/// Clock ticks per second in `/proc`, the same on every Linux that Rust runs on.
pub(crate) const TICKS: u64 = 100;

/// Usage since the process started, or between two samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// CPU time in microseconds, with a resolution of 10 ms.
    pub cpu: u64,
    /// Voluntary context switches.
    pub sleeps: u64,
}

impl Usage {
    /// The usage of the process so far; zero where it cannot be read.
    pub fn of(pid: u32) -> Self {
        Self {
            cpu: cpu(pid).unwrap_or_default(),
            sleeps: sleeps(pid).unwrap_or_default(),
        }
    }
}

impl Sub for Usage {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_sub(earlier.cpu),
            sleeps: self.sleeps.saturating_sub(earlier.sleeps),
        }
    }
}

impl Add for Usage {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            cpu: self.cpu + other.cpu,
            sleeps: self.sleeps + other.sleeps,
        }
    }
}

impl Sum for Usage {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Self::add)
    }
}

/// CPU time of this thread, in microseconds.
pub fn of_this_thread() -> f64 {
    let status = fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let nanos = status.split_whitespace().next();
    nanos.and_then(|nanos| nanos.parse().ok()).unwrap_or(0.0) / 1000.0
}

/// CPU time of the process's running threads whose name contains `name`, in microseconds.
pub fn of_threads_named(pid: u32, name: &str) -> u64 {
    let of = |task: fs::DirEntry| {
        let own_name = fs::read_to_string(task.path().join("comm")).ok()?;
        if !own_name.contains(name) {
            return None;
        }

        let status = fs::read_to_string(task.path().join("schedstat")).ok()?;
        status.split_whitespace().next()?.parse::<u64>().ok()
    };

    let tasks = fs::read_dir(format!("/proc/{pid}/task"));
    let nanos: u64 = tasks.into_iter().flatten().flatten().filter_map(of).sum();
    nanos / 1000
}

/// The resident memory of a process, in bytes.
pub fn memory(pid: u32) -> u64 {
    status_bytes(pid, "VmRSS:")
}

/// A size in the process's `status` file.
pub fn status_bytes(pid: u32, key: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(key));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or_default() * 1024
}

/// User and system time are the 14th and 15th field; the second is a name in parentheses that may
/// have spaces.
fn cpu(pid: u32) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = text.rsplit_once(')')?.1.split_whitespace().skip(11);
    let mut ticks = || fields.next()?.parse::<u64>().ok();
    Some((ticks()? + ticks()?) * (1_000_000 / TICKS))
}

pub(crate) fn sleeps(pid: u32) -> Option<u64> {
    let of = |task: fs::DirEntry| {
        let status = fs::read_to_string(task.path().join("status")).ok()?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        line.trim().parse::<u64>().ok()
    };
    Some(
        fs::read_dir(format!("/proc/{pid}/task"))
            .ok()?
            .flatten()
            .filter_map(of)
            .sum(),
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn cpu_time_and_context_switches_are_counted() {
        let before = Usage::of(std::process::id());
        std::thread::sleep(Duration::from_millis(1));
        let begin = Instant::now();
        while (Usage::of(std::process::id()) - before).cpu == 0 {
            assert!(begin.elapsed() < Duration::from_secs(60));
        }
        assert!((Usage::of(std::process::id()) - before).sleeps > 0);
    }
}
