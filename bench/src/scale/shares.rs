//! Holds each node to an equal share of a processor, with cgroups of version 1 or 2.
//!
//! Invariant: only groups that the benchmark made are written to or removed.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::fault::Fault;
use crate::processes;

/// The smallest quota that the kernel accepts.
const QUOTA_MICROS: u32 = 1_000;
/// A group's name consists of this, the benchmark's process id and a number.
const PREFIX: &str = "skep-bench.tmp-";
/// How long killed processes may keep their groups busy.
const EMPTY_WAIT_MAX: Duration = Duration::from_secs(10);
const ADVICE: &str = "--scale holds each node to a share of a processor. Run it as root with a \
    writable /sys/fs/cgroup, or under `systemd-run --user --scope -p CPUWeight=100`. The rows \
    `costs`, `idle` and `footprint` need no cgroup";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CgroupVersion {
    One,
    Two,
}

/// One group for each node. Drop it after the nodes, because only empty groups can be removed.
#[derive(Debug)]
pub(super) struct CpuShares {
    version: CgroupVersion,
    groups: Vec<PathBuf>,
    /// A node gets one part in this many of a core.
    pub(super) slowdown: u32,
}

/// Keeps the limits in force until it is dropped.
#[derive(Debug)]
pub(super) struct HeldShares<'a>(&'a CpuShares);

impl CpuShares {
    pub(super) fn create(nodes: u16, slowdown: u32) -> Result<Self, Fault> {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        Self::create_in(&read("/proc/self/mountinfo"), &read("/proc/self/cgroup"), nodes, slowdown)
            .map_err(|fault| fault.at("no cgroup can be made").advise(ADVICE))
    }

    fn create_in(
        mounts: &str,
        memberships: &str,
        nodes: u16,
        slowdown: u32,
    ) -> Result<Self, Fault> {
        let (version, parent) = [CgroupVersion::One, CgroupVersion::Two]
            .into_iter()
            .find_map(|version| Some((version, parent_group(version, mounts, memberships)?)))
            .ok_or_else(|| Fault::new("the controller `cpu` is not available to this process"))?;
        remove_leftovers(&parent);
        let mut shares = Self { version, groups: Vec::new(), slowdown };
        for number in 0..nodes {
            let group = parent.join(format!("{PREFIX}{}-{number}", std::process::id()));
            fs::create_dir(&group).map_err(|error| Fault::io("create", group.display(), error))?;
            shares.groups.push(group);
        }
        // A kernel without quotas fails here, before any cluster starts.
        drop(shares.hold(&[])?);
        Ok(shares)
    }

    /// Moves each process into a group of its own, and limits the groups.
    pub(super) fn hold(&self, pids: &[u32]) -> Result<HeldShares<'_>, Fault> {
        assert!(pids.len() <= self.groups.len(), "each node needs a group");
        let held = HeldShares(self);
        for (group, pid) in self.groups.iter().zip(pids) {
            write(group, "cgroup.procs", &pid.to_string())?;
        }
        self.set_quota(Some(QUOTA_MICROS))?;
        Ok(held)
    }

    fn set_quota(&self, micros: Option<u32>) -> Result<(), Fault> {
        let quota = micros.map(|micros| micros.to_string());
        let quota = quota.as_deref();
        let period = QUOTA_MICROS * self.slowdown;
        self.groups.iter().try_for_each(|group| match self.version {
            CgroupVersion::One => {
                write(group, "cpu.cfs_period_us", &period.to_string())?;
                write(group, "cpu.cfs_quota_us", quota.unwrap_or("-1"))
            }
            CgroupVersion::Two => {
                write(group, "cpu.max", &format!("{} {period}", quota.unwrap_or("max")))
            }
        })
    }
}

impl Drop for HeldShares<'_> {
    fn drop(&mut self) {
        let _stays_limited = self.0.set_quota(None);
    }
}

impl Drop for CpuShares {
    fn drop(&mut self) {
        let begun = Instant::now();
        for group in &self.groups {
            while fs::remove_dir(group).is_err_and(|error| error.kind() == ErrorKind::ResourceBusy)
                && begun.elapsed() < EMPTY_WAIT_MAX
            {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}

fn write(group: &Path, name: &str, value: &str) -> Result<(), Fault> {
    let path = group.join(name);
    fs::write(&path, value).map_err(|error| Fault::io("write", path.display(), error))
}

/// Returns the folder in which new groups get the controller `cpu`.
fn parent_group(version: CgroupVersion, mounts: &str, memberships: &str) -> Option<PathBuf> {
    let has_cpu = |list: &str| list.split([',', ' ', '\n']).any(|word| word == "cpu");
    let is_one = version == CgroupVersion::One;
    let own = memberships.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let is_wanted = if is_one { has_cpu(controllers) } else { controllers.is_empty() };
        is_wanted.then_some(Path::new(path))
    })?;
    let folder = mounts.lines().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let (kind, options) = file_system.split_once(' ')?;
        let is_wanted =
            if is_one { kind == "cgroup" && has_cpu(options) } else { kind == "cgroup2" };
        // In a container, only a subtree may be mounted.
        let mut fields = mount.split(' ').skip(3);
        let below = own.strip_prefix(fields.next()?).ok()?;
        is_wanted.then_some(Path::new(fields.next()?).join(below))
    })?;
    // In version 2, only the root can have both processes and children with controllers. Elsewhere,
    // the new groups lie beside this process's own.
    let passes_cpu_on = |group: &&Path| {
        is_one
            || fs::read_to_string(group.join("cgroup.subtree_control")).is_ok_and(|it| has_cpu(&it))
    };
    folder.ancestors().take(2).find(passes_cpu_on).map(Path::to_path_buf)
}

/// Removes the empty groups of benchmarks that were killed.
fn remove_leftovers(parent: &Path) {
    let maker = |name: &str| name.strip_prefix(PREFIX)?.split_once('-')?.0.parse().ok();
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_gone = |pid| pid == std::process::id() || !processes::is_running(pid);
        if entry.file_name().to_str().and_then(maker).is_some_and(is_gone) {
            let _still_in_use = fs::remove_dir(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_one_uses_the_own_group_of_the_right_controller() {
        let mounts = "1 0 0:1 / /c/set rw - cgroup cgroup rw,cpuset\n\
                      2 0 0:2 /box /c/cpu rw shared:1 - cgroup cgroup rw,cpu,cpuacct\n";
        let own = "2:cpuset:/\n1:cpu,cpuacct:/box/job\n0::/\n";
        assert_eq!(parent_group(CgroupVersion::One, mounts, own), Some("/c/cpu/job".into()));
        assert_eq!(parent_group(CgroupVersion::Two, mounts, own), None);
    }

    #[test]
    fn version_two_limits_new_groups_beside_the_own_one() {
        let root = tempfile::tempdir().unwrap();
        let slice = root.path().join("slice");
        let leftover = slice.join(format!("{PREFIX}{}-0", u32::MAX));
        let running = slice.join(format!("{PREFIX}{}-0", std::os::unix::process::parent_id()));
        for folder in [&slice.join("own"), &leftover, &running] {
            fs::create_dir_all(folder).unwrap();
        }
        let mounts = format!("1 0 0:1 / {} rw - cgroup2 cgroup2 rw\n", root.path().display());
        let create = || CpuShares::create_in(&mounts, "0::/slice/own\n", 2, 27);
        write(&slice, "cgroup.subtree_control", "cpuset memory\n").unwrap();
        assert!(create().unwrap_err().to_string().contains("not available"));

        write(&slice, "cgroup.subtree_control", "memory cpu\n").unwrap();
        let shares = create().unwrap();
        assert!(!leftover.exists() && running.exists());
        let read = |name| fs::read_to_string(shares.groups[1].join(name)).unwrap();
        let held = shares.hold(&[7, 8]).unwrap();
        assert_eq!([read("cgroup.procs"), read("cpu.max")], ["8", "1000 27000"]);
        drop(held);
        assert_eq!(read("cpu.max"), "max 27000");
        assert_eq!(fs::read_dir(slice.join("own")).unwrap().count(), 0);
    }
}
