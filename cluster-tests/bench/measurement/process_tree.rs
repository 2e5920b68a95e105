//! The resource usage of a process and its descendants, from `/proc`.
//!
//! PostgreSQL has a process for each connection, and these come and go during a measurement.

use std::fs;

use crate::usage::{self, TICKS, Usage};

/// A process with all its descendants.
#[derive(Clone, Copy, Debug)]
pub struct ProcessTree {
    root: u32,
}

struct Process {
    pid: u32,
    parent: u32,
    /// Its CPU time in clock ticks, including that of the children that have exited.
    ticks: u64,
}

impl ProcessTree {
    /// `None` if there is no such process.
    pub fn of(root: u32) -> Option<Self> {
        Process::read(root).map(|_| Self { root })
    }

    /// The id of the process at its root.
    pub fn root(self) -> u32 {
        self.root
    }

    /// The usage so far. Descendants that have exited count for CPU time only.
    pub fn usage(self) -> Usage {
        let usage = |process: &Process| Usage {
            cpu: process.ticks * (1_000_000 / TICKS),
            sleeps: usage::sleeps(process.pid).unwrap_or_default(),
        };
        self.processes().iter().map(usage).sum()
    }

    /// The proportional set size in bytes, which counts a page that the processes share once.
    /// `None` unless the caller is root or owns the processes.
    pub fn memory(self) -> Option<u64> {
        proportional_set_size(self.root)?;

        let processes = self.processes();
        let sizes = processes
            .iter()
            .filter_map(|process| proportional_set_size(process.pid));
        Some(sizes.sum())
    }

    fn processes(self) -> Vec<Process> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let mut others: Vec<Process> = entries
            .filter_map(|entry| Process::read(entry.file_name().to_str()?.parse().ok()?))
            .collect();

        let mut tree: Vec<Process> = Process::read(self.root).into_iter().collect();
        let mut visited = 0;
        while let Some(parent) = tree.get(visited).map(|process| process.pid) {
            tree.extend(others.extract_if(.., |process| process.parent == parent));
            visited += 1;
        }
        tree
    }
}

impl Process {
    /// In proc_pid_stat(5), the parent is the 4th field and the CPU times are the 14th to 17th. The
    /// second is a name in parentheses that may have spaces.
    fn read(pid: u32) -> Option<Self> {
        let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();

        let times = fields.get(11..15)?.iter();
        Some(Self {
            pid,
            parent: fields.get(1)?.parse().ok()?,
            ticks: times.filter_map(|time| time.parse::<u64>().ok()).sum(),
        })
    }
}

fn proportional_set_size(pid: u32) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("Pss:"))?;
    let kib: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1024)
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn the_cpu_time_of_a_child_that_has_exited_is_counted() {
        // The child spins until it has used five clock ticks. Its parent then waits for its input to end.
        let spin = "while read -r s </proc/self/stat; set -- $s; [ ${14} -lt 5 ]; do :; done";
        let mut parent = Command::new("sh")
            .args(["-c", &format!("({spin}); echo; read -r _")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        parent.stdout.take().unwrap().read_exact(&mut [0]).unwrap();

        let usage = ProcessTree::of(parent.id()).unwrap().usage();
        let in_own_tree = ProcessTree::of(std::process::id()).unwrap().processes();
        parent.wait().unwrap();

        assert!(usage.cpu >= 50_000, "{usage:?}");
        assert!(in_own_tree.iter().any(|process| process.pid == parent.id()));
    }
}
