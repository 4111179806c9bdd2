//! Allocates small objects with mimalloc and chunks with [`LargeBlocks`], and tunes the C library's
//! allocator for other buffers and for RocksDB.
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
use std::sync::atomic::{AtomicBool, Ordering};
use std::{ptr, thread};

use mimalloc::MiMalloc;

use crate::large_blocks::LargeBlocks;
use crate::tally::{Tag, charge, credit};

/// The size of the largest block that mimalloc serves, with its tag.
const SMALL_BYTES_MAX: usize = 1 << 10;

static HAS_RUN_OUT: AtomicBool = AtomicBool::new(false);

const ARENAS_PER_CORE: usize = 2;

/// Allocations up to this size always come from the heap, so their memory is reused.
const REUSED_BYTES_MAX: usize = 8 << 20;

/// The most free memory that glibc may keep at the ends of its arenas instead of returning it to
/// the kernel. Each arena may keep at least [`REUSED_BYTES_MAX`], so a machine with many cores can
/// exceed this total.
const KEPT_BYTES_MAX: usize = 256 << 20;

static LARGE_BLOCKS: LargeBlocks = LargeBlocks::new();

/// The global allocator. It chooses between three allocators by an object's size, and
/// appends a [`Tag`] to each block.
#[derive(Debug)]
pub struct Allocator;

// SAFETY: Each call is passed to an allocator that keeps the contract, with a layout that is longer
// by the tag. Callers must name the layout that a block was allocated with, so a block always
// returns to the allocator that it came from, and its tag is always found at the same offset.
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Some(whole) = with_tag(layout.size(), layout) else { return ptr::null_mut() };
        // SAFETY: The size is not zero.
        let block = unsafe { allocate(whole) };
        // SAFETY: The block has room for the tag.
        unsafe { tag(block, layout.size()) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let Some(whole) = with_tag(layout.size(), layout) else { return ptr::null_mut() };
        // SAFETY: The size is not zero.
        let block = unsafe { allocator_for(whole).alloc_zeroed(whole) };
        // SAFETY: The block has room for the tag.
        unsafe { tag(block, layout.size()) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let size = layout.size().wrapping_add(size_of::<Tag>());
        // SAFETY: `with_tag` accepted this size and alignment when the block was allocated.
        let whole = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        // SAFETY: The block was tagged at this offset.
        credit(unsafe { tag_of(block, layout.size()) }, layout.size());
        // SAFETY: The same layout chose the allocator that made the block.
        unsafe { free(block, whole) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        let (Some(old), Some(new)) = (with_tag(layout.size(), layout), with_tag(new_size, layout))
        else {
            return ptr::null_mut();
        };
        // SAFETY: The block was tagged at this offset.
        let old_tag = unsafe { tag_of(block, layout.size()) };
        // SAFETY: The block has the old layout, and the new size is not zero.
        let moved = unsafe { resize(block, old, new) };
        if !moved.is_null() {
            credit(old_tag, layout.size());
        }
        // SAFETY: The new block has room for the tag.
        unsafe { tag(moved, new_size) }
    }
}

/// Returns the layout for `size` bytes and a tag, aligned like `aligned`.
fn with_tag(size: usize, aligned: Layout) -> Option<Layout> {
    // The sum cannot wrap, because no size exceeds `isize::MAX`.
    Layout::from_size_align(size.wrapping_add(size_of::<Tag>()), aligned.align()).ok()
}

fn is_small(whole: Layout) -> bool {
    whole.size() <= SMALL_BYTES_MAX
}

fn allocator_for(whole: Layout) -> &'static dyn GlobalAlloc {
    if is_small(whole) {
        &MiMalloc
    } else if LargeBlocks::serves(whole) {
        &LARGE_BLOCKS
    } else {
        &System
    }
}

/// Takes a block from the allocator for its size. The call for a small block is direct.
///
/// # Safety
/// The requirements are those of [`GlobalAlloc::alloc`].
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
#[inline]
unsafe fn allocate(whole: Layout) -> *mut u8 {
    if is_small(whole) {
        // SAFETY: The caller guarantees that the size is not zero.
        unsafe { MiMalloc.alloc(whole) }
    } else {
        // SAFETY: The size is not zero.
        unsafe { allocator_for(whole).alloc(whole) }
    }
}

/// Returns a block to the allocator for its size.
///
/// # Safety
/// The requirements are those of [`GlobalAlloc::dealloc`].
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
#[inline]
unsafe fn free(block: *mut u8, whole: Layout) {
    if is_small(whole) {
        // SAFETY: All small blocks come from mimalloc.
        unsafe { MiMalloc.dealloc(block, whole) }
    } else {
        // SAFETY: The same layout chose the allocator that made the block.
        unsafe { allocator_for(whole).dealloc(block, whole) }
    }
}

/// Counts a new block and writes its tag.
///
/// # Safety
/// The block is null, or has room for a tag after `size` bytes.
#[expect(unsafe_code, reason = "the tag lies behind the bytes that the block's owner knows")]
unsafe fn tag(block: *mut u8, size: usize) -> *mut u8 {
    if block.is_null() {
        HAS_RUN_OUT.store(true, Ordering::Relaxed);
    } else {
        // SAFETY: The caller guarantees the room.
        unsafe { block.wrapping_add(size).cast::<Tag>().write_unaligned(charge(size)) };
    }
    block
}

/// Reads a block's tag.
///
/// # Safety
/// The block is live, and [`tag`] was last called for it with this size.
#[expect(unsafe_code, reason = "the tag lies behind the bytes that the block's owner knows")]
unsafe fn tag_of(block: *mut u8, size: usize) -> Tag {
    // SAFETY: The caller guarantees that these bytes belong to the block and are initialised.
    unsafe { block.wrapping_add(size).cast::<Tag>().read_unaligned() }
}

/// Resizes a block. A small one is always moved, which costs less than mimalloc's `realloc`.
///
/// # Safety
/// The requirements are those of [`GlobalAlloc::realloc`].
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
unsafe fn resize(block: *mut u8, old: Layout, new: Layout) -> *mut u8 {
    if LargeBlocks::are_alike([old, new]) {
        return block;
    }
    if !is_small(old) && !is_small(new) && !LargeBlocks::serves(old) && !LargeBlocks::serves(new) {
        // SAFETY: Both sizes belong to the allocator that made the block.
        return unsafe { allocator_for(old).realloc(block, old, new.size()) };
    }
    // SAFETY: The caller guarantees that the new size is not zero.
    let moved = unsafe { allocate(new) };
    if !moved.is_null() {
        // SAFETY: The blocks are separate, and both have at least this length.
        unsafe { ptr::copy_nonoverlapping(block, moved, old.size().min(new.size())) };
        // SAFETY: The block has this layout, and the caller no longer uses it.
        unsafe { free(block, old) };
    }
    moved
}

/// Returns true if an allocation has ever failed in this process.
#[must_use]
pub fn has_run_out() -> bool {
    HAS_RUN_OUT.load(Ordering::Relaxed)
}

/// Gives up the reserve that [`tune`] asks of glibc, which counts against a limit on the heap. Must
/// be called before any thread starts.
pub fn keep_no_reserve() {
    set_limits(1, 128 << 10);
    trim();
}

/// Returns the free pages of mimalloc and glibc to the kernel.
#[expect(unsafe_code, reason = "the allocators can only be trimmed through FFI")]
pub(crate) fn trim() {
    // SAFETY: mimalloc is linked, and `mimalloc.h` declares this. It releases only free memory.
    unsafe extern "C" {
        safe fn mi_collect(force: bool);
    }
    mi_collect(true);
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: The call takes a number, and releases only free memory.
    unsafe {
        libc::malloc_trim(0);
    }
}

pub(crate) fn release_large_blocks() {
    LARGE_BLOCKS.release();
}

/// Tunes the allocators for Linux and glibc. Must be called before any thread starts.
pub fn tune() {
    #[cfg(target_os = "linux")]
    crate::large_blocks::allow_huge_pages();
    limit_reserve(KEPT_BYTES_MAX);
}

/// Sets the free memory that glibc keeps, and half as much for large blocks. Returns what it set.
pub(crate) fn limit_reserve(kept_bytes: usize) -> usize {
    let kept_bytes = kept_bytes.clamp(2 * REUSED_BYTES_MAX, KEPT_BYTES_MAX);
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let mut arenas = cores.saturating_mul(ARENAS_PER_CORE);
    if kept_bytes < KEPT_BYTES_MAX {
        // A small container can have all the cores of a large machine.
        arenas = arenas.min(kept_bytes / REUSED_BYTES_MAX);
    }
    set_limits(arenas, (kept_bytes / arenas).max(REUSED_BYTES_MAX));
    LARGE_BLOCKS.keep_at_most(kept_bytes / 2);
    kept_bytes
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
    use super::{Allocator, SMALL_BYTES_MAX};

    #[global_allocator]
    static ALLOCATOR: Allocator = Allocator;

    #[test]
    fn a_block_keeps_its_bytes_when_it_changes_its_allocator() {
        let sizes = [1, SMALL_BYTES_MAX - 4, SMALL_BYTES_MAX - 3, 1_000_000, 1 << 20, 2 << 20];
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
