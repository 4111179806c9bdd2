//! Finds the memory that this process may use, from which unset sizes follow.

use std::fs;
use std::path::Path;

/// Returns the machine's memory, or the limit of this process's container if that is lower.
pub(super) fn usable_bytes(root: &Path) -> Option<u64> {
    let figures = fs::read_to_string(root.join("proc/meminfo")).ok()?;
    let total = figures.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let total_kib: u64 = total.trim().strip_suffix(" kB")?.parse().ok()?;
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let limits = groups.lines().filter_map(|line| lowest_limit(&root.join("sys/fs/cgroup"), line));
    limits.chain([total_kib.saturating_mul(1024)]).min()
}

/// Returns the lowest limit of a cgroup and its parents. A container sees its own group at the top.
fn lowest_limit(mount: &Path, membership: &str) -> Option<u64> {
    let (controllers, group) = membership.split_once(':')?.1.split_once(":/")?;
    let names: &[&str] = match controllers {
        "" => &["memory.max", "memory.high"],
        "memory" => &["memory.limit_in_bytes"],
        _other => &[],
    };
    let folders = Path::new(group).ancestors().map(|it| mount.join(controllers).join(it));
    let files = folders.flat_map(|folder| names.iter().map(move |name| folder.join(name)));
    files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_of_the_memory_and_all_limits_counts() {
        let root = tempfile::tempdir().unwrap();
        assert_eq!(usable_bytes(root.path()), None);
        for (file, text, usable) in [
            ("proc/meminfo", "MemTotal:       8 kB\nMemFree: 1 kB\n", 8192),
            ("proc/self/cgroup", "5:cpu:/a\n4:memory:/outside\n0::/a/b\n", 8192),
            ("sys/fs/cgroup/a/b/memory.max", "max\n", 8192),
            ("sys/fs/cgroup/memory.max", "9000\n", 8192),
            ("sys/fs/cgroup/a/memory.max", "800\n", 800),
            ("sys/fs/cgroup/a/b/memory.high", "700\n", 700),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "600\n", 600),
        ] {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            assert_eq!(usable_bytes(root.path()), Some(usable), "{file}");
        }
    }
}
