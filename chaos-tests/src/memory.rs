//! Measures a process's memory usage through `/proc`.

use std::cell::Cell;
use std::fs;

/// Tracks the peak resident size of one process.
#[derive(Debug)]
pub struct MemoryTracker {
    pid: i32,
    base: Cell<u64>,
}

impl MemoryTracker {
    /// Creates a tracker for the given process.
    pub fn of(pid: i32) -> Self {
        Self { pid, base: Cell::new(0) }
    }

    /// Resets the peak and records the current resident size as the baseline.
    ///
    /// # Panics
    /// If the process has exited.
    pub fn begin(&self) {
        // Writing 5 resets the peak resident size. Source: Linux
        // `Documentation/filesystems/proc.rst`.
        fs::write(format!("/proc/{}/clear_refs", self.pid), "5").expect("the process is ours");
        self.base.set(self.field("VmRSS"));
    }

    /// Returns the peak resident size above the baseline, in bytes.
    pub fn extra(&self) -> u64 {
        self.field("VmHWM").saturating_sub(self.base.get())
    }

    fn field(&self, name: &str) -> u64 {
        let status =
            fs::read_to_string(format!("/proc/{}/status", self.pid)).expect("the process runs");
        let line = status.lines().find(|line| line.starts_with(name)).expect("the field exists");
        line.split_whitespace()
            .nth(1)
            .and_then(|kibibytes| kibibytes.parse::<u64>().ok())
            .expect("a number of KiB")
            << 10
    }
}
