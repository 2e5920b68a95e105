//! How much memory the machine, the container and the process limits allow.

use std::fs;
use std::path::Path;

use rustix::process::{Resource, getrlimit};

/// The smallest limit that is known, in bytes.
pub fn available() -> Option<usize> {
    let of_process = [Resource::Data, Resource::As].map(|resource| getrlimit(resource).current);
    let of_system = of_system(|path| fs::read_to_string(path).ok());
    let smallest = of_process.into_iter().chain([of_system]).flatten().min()?;
    usize::try_from(smallest).ok()
}

/// The machine's memory, and the limits of this process's cgroup and its ancestors.
fn of_system(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let number = |path: &Path| read(path)?.trim().parse::<u64>().ok();
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
        let kib = text
            .lines()
            .find_map(|line| line.strip_prefix("MemTotal:"))?;
        kib.trim()
            .trim_end_matches(" kB")
            .parse::<u64>()
            .ok()?
            .checked_mul(1024)
    });
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let own = groups
        .lines()
        .find_map(|line| line.strip_prefix("0::/"))
        .unwrap_or_default();
    let root = Path::new("/sys/fs/cgroup");
    let version_2 = Path::new(own)
        .ancestors()
        .map(|group| number(&root.join(group).join("memory.max")));
    let version_1 = number(&root.join("memory/memory.limit_in_bytes"));
    version_2.chain([version_1, machine]).flatten().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_limit_of_the_machine_and_all_enclosing_cgroups_counts() {
        let with = |slice: &'static str| {
            of_system(move |path| {
                let text = match path.to_str()? {
                    "/proc/meminfo" => "MemTotal:        2048 kB\nMemFree: 1 kB\n",
                    "/proc/self/cgroup" => "0::/system.slice/hearth.service\n",
                    "/sys/fs/cgroup/system.slice/hearth.service/memory.max" => "max\n",
                    "/sys/fs/cgroup/system.slice/memory.max" => slice,
                    _ => return None,
                };
                Some(text.to_owned())
            })
        };
        assert_eq!(
            [with("max\n"), with("1000\n")],
            [Some(2048 * 1024), Some(1000)]
        );
    }
}
