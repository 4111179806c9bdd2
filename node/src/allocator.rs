//! Tunes the C library's allocator, which both Rust and RocksDB use.
//!
//! By default glibc opens up to eight arenas per core, and memory freed in one arena is not reused
//! by another. While reading 64 MiB files, the largest node used 338 MiB with the default and 223
//! MiB with two arenas per core, at the same throughput. With one arena per core, creating files
//! took more CPU time.

use std::thread;

const ARENAS_PER_CORE: usize = 2;

/// Limits the number of malloc arenas. Must be called before any thread starts. Does nothing unless
/// the C library is glibc.
pub fn limit_arenas() {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    set_arenas(i32::try_from(cores.saturating_mul(ARENAS_PER_CORE)).unwrap_or(i32::MAX));
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(unsafe_code, reason = "glibc's allocator can only be tuned through FFI")]
fn set_arenas(arenas: i32) {
    // SAFETY: mallopt takes two numbers, keeps none of our memory, and no other thread runs yet.
    // Source: mallopt(3).
    let taken = unsafe { libc::mallopt(libc::M_ARENA_MAX, arenas) };
    // If the call fails, the process merely uses more memory.
    debug_assert_eq!(taken, 1, "glibc supports M_ARENA_MAX");
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn set_arenas(_arenas: i32) {}
