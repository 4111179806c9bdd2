//! Limits the number of compilers that run at once, so that they fit into the free memory.

use std::num::NonZeroUsize;
use std::path::Path;
use std::process::Command;
use std::{env, fs, thread};

use crate::machine;

/// Cargo's variable for the number of jobs. The user's value always wins.
pub(crate) const VARIABLE: &str = "CARGO_BUILD_JOBS";
const MIB: u64 = 1 << 20;

/// The peak memory of the compilers of one kind of build.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peaks {
    /// The largest ones that can run side by side, in descending order.
    largest_mib: &'static [u64],
    /// A bound for each of the others.
    other_mib: u64,
}

impl Peaks {
    pub(crate) const OPTIMISED: Self =
        Self { largest_mib: &[5300, 3900, 3000, 2700], other_mib: 1000 };
    pub(crate) const UNOPTIMISED: Self =
        Self { largest_mib: &[3200, 3000, 2400, 2000], other_mib: 1300 };
    pub(crate) const ROCKSDB: Self = Self { largest_mib: &[], other_mib: 2100 };

    /// Returns the memory that the largest compiler needs.
    pub(crate) fn largest_bytes(self) -> u64 {
        self.largest_mib.first().unwrap_or(&self.other_mib) * MIB
    }

    /// Returns the number of jobs for this machine, as it is now.
    pub(crate) fn jobs(self) -> usize {
        let chosen = env::var(VARIABLE).ok().and_then(|text| text.parse::<NonZeroUsize>().ok());
        if let Some(chosen) = chosen {
            return chosen.get();
        }
        free_bytes().map_or_else(cores, |free| self.jobs_within(free, cores()))
    }

    /// Lowers the jobs of a cargo command if memory is short, and otherwise leaves them to cargo.
    pub(crate) fn limit_jobs(self, cargo: &mut Command) {
        let jobs = self.jobs();
        if jobs < cores() {
            cargo.env(VARIABLE, jobs.to_string());
        }
    }

    fn jobs_within(self, free_bytes: u64, cores: usize) -> usize {
        let peaks = self.largest_mib.iter().copied().chain(std::iter::repeat(self.other_mib));
        let sums = peaks.take(cores).scan(0, |sum, peak| {
            *sum += peak * MIB;
            Some(*sum)
        });
        sums.take_while(|sum| *sum <= free_bytes).count().max(1)
    }
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the available memory, or the limit of this process's container if that is lower.
pub(crate) fn free_bytes() -> Option<u64> {
    let available = machine::available_bytes(&fs::read_to_string("/proc/meminfo").ok()?)?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = cgroup_limit(Path::new("/sys/fs/cgroup"), &groups);
    Some(limit.map_or(available, |limit| limit.min(available)))
}

/// Returns the lowest memory limit of a process's cgroups and their parents, in version 1 or 2.
fn cgroup_limit(mount: &Path, groups: &str) -> Option<u64> {
    let lowest = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let file = match controllers {
            "" => "memory.max",
            "memory" => "memory.limit_in_bytes",
            _other => return None,
        };
        let files =
            Path::new(group).ancestors().map(|it| mount.join(controllers).join(it).join(file));
        files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()).min()
    };
    groups.lines().filter_map(lowest).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn the_largest_compilers_must_fit_together() {
        let peaks = Peaks { largest_mib: &[6 << 10, 4 << 10], other_mib: 1 << 10 };
        let jobs = [2, 9, 10, 12, 64].map(|free| peaks.jobs_within(free * GIB, 8));
        assert_eq!(jobs, [1, 1, 2, 4, 8]);
    }

    #[test]
    fn the_lowest_limit_of_any_parent_group_counts() {
        let mount = tempfile::tempdir().unwrap();
        let files = [
            ("a/b/memory.max", "max\n"),
            ("a/memory.max", "800\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ];
        for (file, text) in files {
            let file = mount.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        assert_eq!(cgroup_limit(mount.path(), "0::/a/b\n"), Some(800));
        // Inside a container, the group's own folder is mounted as the top.
        assert_eq!(cgroup_limit(mount.path(), "5:cpu:/a\n4:memory:/outside/x\n"), Some(700));
        assert_eq!(cgroup_limit(mount.path(), "0::/\n"), None);
    }
}
