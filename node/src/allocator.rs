//! Allocates small objects with mimalloc, and tunes the C library's allocator for buffers and for
//! RocksDB.
//!
//! A request allocates hundreds of small objects, for which glibc took a fifth of a node's CPU
//! time. mimalloc is much faster at that, but keeps too much memory if it also serves buffers.
//!
//! By default glibc opens up to eight arenas per core, and memory freed in one arena is not reused
//! by another. While reading 64 MiB files, the largest node used 338 MiB with the default and 223
//! MiB with two arenas per core, at the same throughput. With one arena per core, creating files
//! took more CPU time.
//!
//! By default glibc also returns the buffers of chunks and shards to the kernel soon after they are
//! freed. The kernel must then map and clear fresh pages for the next chunk, which took up to a
//! third of the CPU time of large transfers.

use std::alloc::{GlobalAlloc, Layout, System};
use std::{ptr, thread};

use mimalloc::MiMalloc;

/// The size of the largest object that mimalloc serves.
const SMALL_BYTES_MAX: usize = 1 << 10;

const ARENAS_PER_CORE: usize = 2;

/// Allocations up to this size always come from the heap, so the memory of chunks is reused.
const REUSED_BYTES_MAX: usize = 8 << 20;

/// The total free memory that glibc may keep at the ends of its arenas instead of returning it to
/// the kernel. Each arena may keep at least [`REUSED_BYTES_MAX`], so a machine with many cores can
/// exceed this total.
const KEPT_BYTES_MAX: usize = 256 << 20;

/// The global allocator, which chooses between mimalloc and the C library by an object's size.
#[derive(Debug)]
pub struct BySize;

// SAFETY: Each call is passed to an allocator that keeps the contract. Callers must name the size
// that a block was allocated with, so a block always returns to the allocator that it came from.
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
unsafe impl GlobalAlloc for BySize {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller's guarantees are passed on unchanged.
        unsafe { allocator_for(layout.size()).alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller's guarantees are passed on unchanged.
        unsafe { allocator_for(layout.size()).alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: The same size chose the allocator that made the block.
        unsafe { allocator_for(layout.size()).dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, old: Layout, new_size: usize) -> *mut u8 {
        if (old.size() <= SMALL_BYTES_MAX) == (new_size <= SMALL_BYTES_MAX) {
            // SAFETY: Both sizes belong to the allocator that made the block.
            return unsafe { allocator_for(new_size).realloc(block, old, new_size) };
        }
        let Ok(new) = Layout::from_size_align(new_size, old.align()) else {
            return ptr::null_mut();
        };
        // SAFETY: The caller guarantees that the new size is not zero.
        let moved = unsafe { self.alloc(new) };
        if !moved.is_null() {
            // SAFETY: The blocks are separate, and both have at least this length.
            unsafe { ptr::copy_nonoverlapping(block, moved, old.size().min(new_size)) };
            // SAFETY: The block has this layout, and the caller no longer uses it.
            unsafe { self.dealloc(block, old) };
        }
        moved
    }
}

fn allocator_for(size: usize) -> &'static dyn GlobalAlloc {
    if size <= SMALL_BYTES_MAX { &MiMalloc } else { &System }
}

/// Tunes the C library's allocator. Must be called before any thread starts. Does nothing unless
/// that library is glibc.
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

#[cfg(test)]
mod tests {
    use super::{BySize, SMALL_BYTES_MAX};

    #[global_allocator]
    static ALLOCATOR: BySize = BySize;

    #[test]
    fn a_block_keeps_its_bytes_when_it_changes_its_allocator() {
        let sizes = [1, SMALL_BYTES_MAX, SMALL_BYTES_MAX + 1, 1 << 20];
        let pattern = |size| (0..=250_u8).cycle().take(size);
        for (from, to) in sizes.into_iter().flat_map(|from| sizes.map(|to| (from, to))) {
            let mut block: Vec<u8> = pattern(from).collect();
            block.truncate(to);
            block.shrink_to_fit();
            block.reserve_exact(to - block.len());
            assert!(block.into_iter().eq(pattern(from.min(to))), "from {from} to {to} bytes");
        }
    }
}
