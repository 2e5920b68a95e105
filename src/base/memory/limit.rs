//! How much memory the machine, the container and the process limits allow.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use rustix::process::{Resource, getrlimit};

/// The smallest limit that is known, in bytes. It is read once, because that takes many files.
pub fn available() -> Option<usize> {
    static AVAILABLE: LazyLock<Option<usize>> = LazyLock::new(detect);
    *AVAILABLE
}

fn detect() -> Option<usize> {
    let of_process = [Resource::Data, Resource::As].map(|resource| getrlimit(resource).current);
    let of_system = of_system(|path| fs::read_to_string(path).ok());
    let smallest = of_process.into_iter().chain([of_system]).flatten().min()?;
    usize::try_from(smallest).ok()
}

/// The machine's memory, and the limits of this process's cgroup and its ancestors.
fn of_system(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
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
    let [groups, mounts] = ["/proc/self/cgroup", "/proc/self/mountinfo"]
        .map(|path| read(Path::new(path)).unwrap_or_default());
    let files = mounts
        .lines()
        .filter_map(|mount| limit_files(mount, &groups));
    let limits = files.flatten().filter_map(|path| limit_in(&read(&path)?));
    limits.chain(machine).min()
}

/// Most files have only the limit. In `memory.stat` it is one of many lines.
fn limit_in(text: &str) -> Option<u64> {
    let in_statistics = text
        .lines()
        .find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    in_statistics.unwrap_or(text).trim().parse().ok()
}

/// The files that limit this process's memory, if a line of `mountinfo` is a cgroup hierarchy. See cgroups(7).
fn limit_files(mount: &str, groups: &str) -> Option<Vec<PathBuf>> {
    let has = |list: &str, name: &str| list.split(',').any(|one| one == name);
    let (location, file_system) = mount.split_once(" - ")?;
    let (controller, names): (&str, &[&str]) = match file_system.split(' ').collect::<Vec<_>>()[..]
    {
        // Above `memory.high`, the kernel throttles the process.
        ["cgroup2", ..] => ("", &["memory.max", "memory.high"]),
        // Only the statistics show the limit of an ancestor that the container has not mounted, such as an ECS task.
        ["cgroup", _, options] if has(options, "memory") => {
            ("memory", &["memory.limit_in_bytes", "memory.stat"])
        }
        _ => return None,
    };
    let own = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        has(controllers, controller).then_some(Path::new(path))
    })?;
    // A container may have only its own subtree mounted.
    let unescape = |path: &str| PathBuf::from(path.replace("\\040", " ").replace("\\134", "\\"));
    let mut paths = location.split(' ').skip(3).map(unescape);
    let (subtree, mount_point) = (paths.next()?, paths.next()?);
    let enclosing = own.strip_prefix(subtree).ok()?.ancestors();
    let dirs = enclosing.map(|group| mount_point.join(group));
    Some(
        dirs.flat_map(|dir| names.iter().map(move |name| dir.join(name)))
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINE: Option<u64> = Some(2048 * 1024);

    /// The result if only the file `limited` has a limit, of 1000.
    fn found(mounts: &str, groups: &str, limited: &str) -> Option<u64> {
        of_system(|path| {
            let text = match path.to_str()? {
                "/proc/meminfo" => "MemTotal:        2048 kB\nMemFree: 1 kB\n",
                "/proc/self/cgroup" => groups,
                "/proc/self/mountinfo" => mounts,
                path if path == limited && path.ends_with(".stat") => {
                    "cache 5\nhierarchical_memory_limit 1000\nhierarchical_memsw_limit 7\n"
                }
                path if path == limited => "1000\n",
                path if path.ends_with("limit_in_bytes") => "9223372036854771712\n",
                _ => "max\n",
            };
            Some(text.to_owned())
        })
    }

    #[test]
    fn the_smallest_limit_of_the_machine_and_all_enclosing_cgroups_counts() {
        let mounts = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n30 22 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw\n";
        let with = |file: &str| found(mounts, "0::/slice/hearth\n", file);
        for group in ["/cg", "/cg/slice", "/cg/slice/hearth"] {
            assert_eq!(with(&format!("{group}/memory.max")), Some(1000));
            assert_eq!(with(&format!("{group}/memory.high")), Some(1000));
        }
        assert_eq!(with("/cg/slice/other/memory.max"), MACHINE);
    }

    #[test]
    fn nested_cgroups_of_version_1_count_on_a_host_and_in_a_container() {
        let groups = "5:cpu:/other\n4:blkio,memory:/pod\\x2d1/hearth\n0::/\n";
        for (subtree, group, expected) in [
            ("/", "/cg/pod\\x2d1/hearth", Some(1000)),
            ("/", "/cg/pod\\x2d1", Some(1000)),
            ("/", "/cg/other", MACHINE),
            ("/pod\\134x2d1", "/cg/hearth", Some(1000)),
            ("/pod\\134x2d1/hearth", "/cg", Some(1000)),
            ("/other", "/cg", MACHINE),
        ] {
            let mounts = format!("30 22 0:26 {subtree} /cg ro - cgroup cgroup rw,blkio,memory\n");
            let file = format!("{group}/memory.limit_in_bytes");
            assert_eq!(found(&mounts, groups, &file), expected, "{subtree} {group}");
            assert_eq!(
                found(&mounts, groups, &format!("{group}/memory.stat")),
                expected,
                "{subtree} {group}"
            );
        }
    }
}
