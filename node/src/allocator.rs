//! Tunes the C library's allocator, which both Rust and RocksDB use.
//!
//! By default glibc opens up to eight arenas per core, and memory freed in one arena is not reused
//! by another. While reading 64 MiB files, the largest node used 338 MiB with the default and 223
//! MiB with two arenas per core, at the same throughput. With one arena per core, creating files
//! took more CPU time.
//!
//! By default glibc also returns the buffers of chunks and shards to the kernel soon after they are
//! freed. The kernel must then map and clear fresh pages for the next chunk, which took up to a
//! third of the CPU time of large transfers.

use std::thread;

const ARENAS_PER_CORE: usize = 2;

/// Allocations up to this size always come from the heap, so the memory of chunks is reused.
const REUSED_BYTES_MAX: usize = 8 << 20;

/// The total free memory that glibc may keep at the ends of its arenas instead of returning it to
/// the kernel. Each arena may keep at least [`REUSED_BYTES_MAX`], so a machine with many cores can
/// exceed this total.
const KEPT_BYTES_MAX: usize = 256 << 20;

/// Tunes the allocator. Must be called before any thread starts. Does nothing unless the C library
/// is glibc.
pub fn tune() {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let arenas = cores.saturating_mul(ARENAS_PER_CORE);
    set_limits(arenas, (KEPT_BYTES_MAX / arenas).max(REUSED_BYTES_MAX));
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "glibc's allocator can only be tuned through FFI")]
fn set_limits(arenas: usize, kept_bytes_per_arena: usize) {
    let settings = [
        (libc::M_ARENA_MAX, arenas),
        (libc::M_MMAP_THRESHOLD, REUSED_BYTES_MAX),
        (libc::M_TRIM_THRESHOLD, kept_bytes_per_arena),
        // Without this, glibc unmaps an arena's newest heap as soon as it is empty.
        (libc::M_TOP_PAD, kept_bytes_per_arena),
    ];
    for (setting, value) in settings {
        // SAFETY: mallopt takes two numbers, keeps none of our memory, and no other thread runs
        // yet. Source: mallopt(3).
        let taken = unsafe { libc::mallopt(setting, i32::try_from(value).unwrap_or(i32::MAX)) };
        // If the call fails, the process merely uses more memory or CPU time.
        debug_assert_eq!(taken, 1, "glibc supports the setting {setting}");
    }
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn set_limits(_arenas: usize, _kept_bytes_per_arena: usize) {}
