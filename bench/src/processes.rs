//! Reads the CPU time, memory usage and disk writes of processes from `/proc`.

use std::fs;
use std::ops::Sub;

/// The unit of CPU times in `/proc`, which is fixed for user space on Linux. Source: proc(5),
/// `sysconf(_SC_CLK_TCK)`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Counters of a set of processes, summed.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Counters {
    /// User and system time of all threads, seconds.
    pub cpu_seconds: f64,
    /// The bytes sent to the block layer, excluding cancelled writes.
    pub written_bytes: u64,
}

impl Sub for Counters {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self {
            cpu_seconds: (self.cpu_seconds - before.cpu_seconds).max(0.0),
            written_bytes: self.written_bytes.saturating_sub(before.written_bytes),
        }
    }
}

/// Sums the counters of the given processes. An exited process counts as zero.
pub fn counters(pids: &[u32]) -> Counters {
    let mut sum = Counters::default();
    for pid in pids {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
        sum.cpu_seconds += cpu_seconds(&stat).unwrap_or(0.0);
        sum.written_bytes += written_bytes(&io).unwrap_or(0);
    }
    sum
}

/// Returns the bytes that the processes have read from files, also through the page cache.
pub(crate) fn read_bytes(pids: &[u32]) -> u64 {
    let of = |pid: &u32| {
        let io = fs::read_to_string(format!("/proc/{pid}/io")).ok()?;
        io.lines().find_map(|line| line.strip_prefix("rchar:"))?.trim().parse::<u64>().ok()
    };
    pids.iter().filter_map(of).sum()
}

/// Returns the user and system time of each process.
pub(crate) fn cpu_seconds_of_each(pids: &[u32]) -> Vec<f64> {
    pids.iter().map(|pid| counters(&[*pid]).cpu_seconds).collect()
}

/// Returns false if the process has ended, even if its parent has not yet noticed.
pub(crate) fn is_running(pid: u32) -> bool {
    status_bytes(pid, "VmRSS:").is_some()
}

/// Resets each process's peak resident size to its current size. Requires the same user or root.
pub fn reset_peaks(pids: &[u32]) {
    for pid in pids {
        // On failure the peak covers the process's whole life, which is still an upper bound.
        let _refused = fs::write(format!("/proc/{pid}/clear_refs"), "5");
    }
}

/// Returns the largest peak resident size among the processes, in bytes.
pub fn peak_resident_bytes(pids: &[u32]) -> u64 {
    pids.iter().filter_map(|pid| status_bytes(*pid, "VmHWM:")).max().unwrap_or(0)
}

/// Returns the largest current resident size among the processes, in bytes.
pub fn resident_bytes(pids: &[u32]) -> u64 {
    pids.iter().filter_map(|pid| status_bytes(*pid, "VmRSS:")).max().unwrap_or(0)
}

/// Like [`resident_bytes`], without the pages of mapped files, which belong to the page cache.
pub(crate) fn anonymous_bytes(pids: &[u32]) -> u64 {
    pids.iter().filter_map(|pid| status_bytes(*pid, "RssAnon:")).max().unwrap_or(0)
}

fn status_bytes(pid: u32, field: &str) -> Option<u64> {
    kibibytes(&fs::read_to_string(format!("/proc/{pid}/status")).ok()?, field)
}

fn kibibytes(status: &str, field: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// Sums fields 14 and 15 of `stat`. The parenthesised command before them may contain any
/// character.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let (_pid_and_command, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace().skip(11);
    let ticks = fields.next()?.parse::<u32>().ok()?.checked_add(fields.next()?.parse().ok()?)?;
    Some(f64::from(ticks) / TICKS_PER_SECOND)
}

fn written_bytes(io: &str) -> Option<u64> {
    let value = |name: &str| {
        io.lines().find_map(|line| line.strip_prefix(name))?.trim().parse::<u64>().ok()
    };
    Some(value("write_bytes:")?.saturating_sub(value("cancelled_write_bytes:").unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::{counters, cpu_seconds, kibibytes, written_bytes};

    #[test]
    fn proc_files_are_parsed() {
        let stat = "42 (a) b) S 1 42 42 0 -1 4194560 1 0 0 0 150 50 0 0 20 0 9 0 100 1 1";
        assert_eq!(cpu_seconds(stat), Some(2.0));
        assert_eq!(
            written_bytes("rchar: 1\nwrite_bytes: 8192\ncancelled_write_bytes: 4096\n"),
            Some(4096)
        );
        assert_eq!(kibibytes("VmPeak:\t 9 kB\nVmHWM:\t     12 kB\n", "VmHWM:"), Some(12 * 1024));
    }

    #[test]
    fn a_killed_child_is_not_running_before_it_is_reaped() {
        use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        assert!(super::is_running(child.id()));
        child.kill().unwrap();
        let unreaped = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&child)), unreaped).unwrap();
        assert!(!super::is_running(child.id()));
        child.wait().unwrap();
    }

    #[test]
    fn a_live_process_has_counters_and_a_dead_one_has_none() {
        assert!(super::resident_bytes(&[std::process::id()]) > 0);
        assert_eq!(counters(&[u32::MAX]).written_bytes, 0);
    }
}
