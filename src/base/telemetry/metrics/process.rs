//! Metrics of the process from `/proc`. Values that cannot be read are left out.

use std::fs;
use std::path::Path;
use std::str::FromStr;

use super::instruments::to_f64;
use super::{Page, catalog};
use crate::memory::{self, Breakdown};

/// Clock ticks per second in `/proc`. It is 100 on every architecture.
const TICKS_PER_SECOND: f64 = 100.0;

/// Writes the process metrics. Reads a few small files in `/proc`.
pub fn write(page: &mut Page) {
    let [stat, status, limits, machine] =
        ["self/stat", "self/status", "self/limits", "stat"].map(read);
    let of_status = |key: &str| number_after(&status, key);
    let memory = Breakdown::now();
    for (part, bytes) in memory.parts {
        page.count(catalog::MEMORY_BYTES, [part], bytes);
    }
    let values = [
        (catalog::PROCESS_CPU_SECONDS_TOTAL, cpu_seconds(&stat)),
        (
            catalog::PROCESS_RESIDENT_MEMORY_BYTES,
            memory.resident.map(to_f64),
        ),
        (
            catalog::MEMORY_LIMIT_BYTES,
            memory::available().map(|bytes| to_f64(bytes as u64)),
        ),
        (
            catalog::PROCESS_OPEN_FDS,
            fs::read_dir("/proc/self/fd")
                .ok()
                .map(|files| to_f64(files.count() as u64)),
        ),
        (
            catalog::PROCESS_MAX_FDS,
            number_after(&limits, "Max open files"),
        ),
        (catalog::PROCESS_THREADS, of_status("Threads:")),
        (
            catalog::PROCESS_START_TIME_SECONDS,
            start_time(&stat, &machine),
        ),
    ];
    for (metric, value) in values {
        if let Some(value) = value {
            page.value(metric, [], value);
        }
    }
}

/// The resident memory, in bytes.
pub fn memory() -> Option<u64> {
    resident().map(|[all, _]| all)
}

/// The resident memory, and how much of it is mapped files, in bytes.
pub(crate) fn resident() -> Option<[u64; 2]> {
    let status = read("self/status");
    let bytes = |key| number_after(&status, key).map(|kib| kib as u64 * 1024);
    Some([bytes("VmRSS:")?, bytes("RssFile:").unwrap_or(0)])
}

/// The CPU time used so far, in seconds.
pub fn cpu_time() -> Option<f64> {
    cpu_seconds(&read("self/stat"))
}

/// The free space and total size of the file system that holds this path, in bytes.
pub fn disk(path: &Path) -> Option<[u64; 2]> {
    let disk = rustix::fs::statvfs(path).ok()?;
    Some([disk.f_bavail, disk.f_blocks].map(|blocks| blocks.saturating_mul(disk.f_frsize)))
}

/// The free and total inodes of the file system that holds this path. The total is 0 if it has no limit.
pub fn inodes(path: &Path) -> Option<[u64; 2]> {
    let disk = rustix::fs::statvfs(path).ok()?;
    Some([disk.f_favail, disk.f_files])
}

/// The nice value, from -20 to 19 (nice(2)).
pub fn niceness() -> Option<i32> {
    field(&read("self/stat"), 19)
}

fn read(file: &str) -> String {
    fs::read_to_string(format!("/proc/{file}")).unwrap_or_default()
}

/// The first number after `key` at the start of a line.
fn number_after(text: &str, key: &str) -> Option<f64> {
    text.lines()
        .find_map(|line| line.strip_prefix(key))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

/// A field of `stat`, numbered as in proc(5). The second field is a name that may contain spaces
/// and parentheses.
fn field<T: FromStr>(stat: &str, number: usize) -> Option<T> {
    let after_name = stat.rsplit_once(')')?.1;
    after_name
        .split_whitespace()
        .nth(number.checked_sub(3)?)?
        .parse()
        .ok()
}

fn cpu_seconds(stat: &str) -> Option<f64> {
    Some((field::<f64>(stat, 14)? + field::<f64>(stat, 15)?) / TICKS_PER_SECOND)
}

fn start_time(stat: &str, machine: &str) -> Option<f64> {
    Some(number_after(machine, "btime")? + field::<f64>(stat, 22)? / TICKS_PER_SECOND)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_after_a_name_with_parentheses() {
        let stat = "7 (a ) b) S 1 7 7 0 -1 4194560 100 0 0 0 250 50 0 0 20 0 9 0 1234 1000 200 18446744073709551615";
        assert_eq!(cpu_seconds(stat), Some(3.0));
        assert_eq!(start_time(stat, "cpu 1 2\nbtime 1000\n"), Some(1012.34));
        assert_eq!((cpu_seconds(""), start_time(stat, "")), (None, None));
    }

    #[test]
    fn this_process_is_described() {
        assert!(memory().unwrap() > 1_000_000);
        let [free, size] = disk(Path::new("/")).unwrap();
        assert!(free <= size && size > 0);
        let mut page = Page::default();
        write(&mut page);
        let text = page.finish();
        let value = |name: &str| number_after(&text, &format!("{name} ")).unwrap();
        assert!(
            value("process_resident_memory_bytes") > 1e6
                && value("process_threads") >= 1.0
                && value("process_open_fds") > 2.0
        );
        assert!(value("process_max_fds") >= value("process_open_fds"));
        assert!(value("process_start_time_seconds") > 1.7e9, "{text}");
        assert!(value("process_cpu_seconds_total") < 1e6, "{text}");
    }
}
