//! Facts about the machine and the process, for a bug report. Those that the system does not
//! provide are left out.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use super::FILTER_VARIABLE;
use super::metrics::process;
use crate::{config, system, version};

/// Facts that are the content of a file.
const FILES: [(&str, &str); 5] = [
    ("host", "/proc/sys/kernel/hostname"),
    ("kernel", "/proc/sys/kernel/osrelease"),
    ("load_average", "/proc/loadavg"),
    ("cgroup_cpu_max", "/sys/fs/cgroup/cpu.max"),
    ("cgroup_memory_max", "/sys/fs/cgroup/memory.max"),
];

/// Facts that are the rest of the line of a file that starts with a prefix.
const LINES: [(&str, &str, &str); 7] = [
    ("distribution", "/etc/os-release", "PRETTY_NAME="),
    ("memory_total", "/proc/meminfo", "MemTotal:"),
    ("memory_available", "/proc/meminfo", "MemAvailable:"),
    ("process_memory_peak", "/proc/self/status", "VmHWM:"),
    ("limit_open_files", "/proc/self/limits", "Max open files"),
    ("limit_processes", "/proc/self/limits", "Max processes"),
    ("limit_memory", "/proc/self/limits", "Max address space"),
];

/// The facts by name. Reads a few small files.
pub fn collect(data_dir: &Path) -> BTreeMap<String, String> {
    let disk = process::disk(data_dir);
    let computed = [
        ("version", Some(version::with_commit())),
        ("os", Some(env::consts::OS.to_owned())),
        ("architecture", Some(env::consts::ARCH.to_owned())),
        ("cpus", Some(config::cpu_count().to_string())),
        (
            "machine_uptime_seconds",
            Some(system::uptime().as_secs().to_string()),
        ),
        ("disk_free_bytes", disk.map(|[free, _]| free.to_string())),
        ("disk_size_bytes", disk.map(|[_, size]| size.to_string())),
        ("environment_variables", Some(variable_names())),
        ("log_filter_override", env::var(FILTER_VARIABLE).ok()),
    ];
    let files = FILES.map(|(name, file)| (name, line_after(file, "")));
    let lines = LINES.map(|(name, file, prefix)| (name, line_after(file, prefix)));
    let facts = computed.into_iter().chain(files).chain(lines);
    facts
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}

/// The names of Hearth's environment variables that are set. Their values may be secrets.
fn variable_names() -> String {
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let mut names: Vec<_> = names.filter(|name| name.starts_with("HEARTH_")).collect();
    names.sort();
    names.join(" ")
}

/// The rest of the first line that starts with `prefix`, without quotes and padding.
fn line_after(file: &str, prefix: &str) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    let rest = text.lines().find_map(|line| line.strip_prefix(prefix))?;
    let words: Vec<_> = rest.trim_matches('"').split_whitespace().collect();
    Some(words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_that_cannot_be_read_are_left_out() {
        let facts = collect(Path::new("/no/such/directory"));
        assert_eq!(facts["os"], env::consts::OS);
        assert!(!facts.contains_key("disk_free_bytes"));
        assert!(collect(Path::new("/")).contains_key("disk_free_bytes"));
    }
}
