//! Returns free memory to the kernel.
//!
//! glibc returns only the ends of its arenas by itself, and no arena reuses what another has freed.
//! A few large batches thus left hundreds of MiB behind. Memory that has been returned must be
//! mapped and cleared again, so a busy process does that only after it has grown a lot.

use std::time::Duration;
use std::{fs, io, thread};

use crate::allocator::{limit_reserve, release_large_blocks, trim};

const TICK: Duration = Duration::from_millis(100);
/// The number of ticks after which a quiet process returns all that it can.
const QUIET_TICKS: usize = 50;
/// The processor time in those ticks below which a process is quiet, in hundredths of a second.
const QUIET_CENTISECONDS: usize = 50;

/// Lets the allocators keep about `kept_bytes` of free memory, and starts the thread that returns
/// the rest. Must be called before any other thread starts.
///
/// # Errors
/// The thread cannot be started.
pub fn keep_at_most(kept_bytes: usize) -> io::Result<()> {
    let kept_bytes = limit_reserve(kept_bytes);
    thread::Builder::new().name("skep-trim".to_owned()).spawn(move || watch(kept_bytes)).map(drop)
}

fn watch(kept_bytes: usize) {
    let mut lowest = anonymous_bytes();
    loop {
        let worked_before = processor_centiseconds();
        for _ in 0..QUIET_TICKS {
            thread::sleep(TICK);
            let now = anonymous_bytes();
            lowest = lowest.min(now);
            if now - lowest > kept_bytes {
                trim();
                lowest = anonymous_bytes();
            }
        }
        if processor_centiseconds().saturating_sub(worked_before) < QUIET_CENTISECONDS {
            release_large_blocks();
            trim();
        }
    }
}

/// Returns the process's memory without its mapped files, or 0 if that is unknown.
fn anonymous_bytes() -> usize {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
    line.and_then(|line| line.trim_end_matches("kB").trim().parse::<usize>().ok()).unwrap_or(0)
        << 10
}

/// Returns the sum of `utime` and `stime`. Source: `proc_pid_stat(5)`.
fn processor_centiseconds() -> usize {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let after_name = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    after_name.skip(11).take(2).filter_map(|field| field.parse::<usize>().ok()).sum()
}
