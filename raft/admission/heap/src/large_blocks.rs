//! Allocates the buffers of chunks and shards as mappings of their own, and reuses them.
//!
//! The C library gives each thread an arena, so one long upload would leave its peak of buffers
//! behind in every arena. Here, all threads share the freed blocks, and get the newest one, which
//! may still be in the processor's cache.
//!
//! Invariants:
//! - A block begins at a page, so it can be written to a disk without a copy.
//! - At most [`KEPT_BYTES_MAX`] are kept for reuse. The mapped total grows only while at most
//!   [`SPARE_BYTES_MAX`] are kept.

use std::alloc::{GlobalAlloc, Layout};
use std::ops::RangeInclusive;
use std::ptr;
use std::sync::{Mutex, MutexGuard, PoisonError};

const PAGE_BYTES: usize = 4 << 10;
const HUGE_PAGE_BYTES: usize = 2 << 20;

/// The sizes of the blocks that are served.
const SIZES: RangeInclusive<usize> = (512 << 10)..=(5 << 20);

/// The number of block capacities from one power of two to the next.
const CAPACITIES_PER_DOUBLING: usize = 4;

const KEPT_BYTES_MAX: usize = 128 << 20;
const KEPT_BLOCKS_MAX: usize = KEPT_BYTES_MAX / *SIZES.start();
const SPARE_BYTES_MAX: usize = 16 << 20;

/// The allocator for the layouts that [`LargeBlocks::serves`].
pub(crate) struct LargeBlocks(Mutex<KeptBlocks>);

/// The freed blocks, oldest first.
struct KeptBlocks {
    blocks: [MappedBlock; KEPT_BLOCKS_MAX],
    count: usize,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Clone, Copy)]
struct MappedBlock {
    address: usize,
    capacity: usize,
}

// SAFETY: A block is a private mapping that is aligned to a page and has room for every size of its
// capacity. It belongs either to one caller or to the list of kept blocks.
#[expect(unsafe_code, reason = "an allocator cannot be written in safe code")]
unsafe impl GlobalAlloc for LargeBlocks {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let capacity = capacity_for(layout.size());
        self.reuse(capacity).unwrap_or_else(|| map(capacity))
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let capacity = capacity_for(layout.size());
        let Some(block) = self.reuse(capacity) else { return map(capacity) };
        // SAFETY: The block has room for this size, and no other owner.
        unsafe { block.write_bytes(0, layout.size()) };
        block
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let capacity = capacity_for(layout.size());
        let mut kept = self.kept();
        let room = kept.bytes_max.saturating_sub(capacity);
        kept.shrink_to(room);
        kept.push(MappedBlock { address: block.expose_provenance(), capacity });
    }
}

impl LargeBlocks {
    pub(crate) const fn new() -> Self {
        let blocks = [MappedBlock { address: 0, capacity: 0 }; KEPT_BLOCKS_MAX];
        Self(Mutex::new(KeptBlocks { blocks, count: 0, bytes: 0, bytes_max: KEPT_BYTES_MAX }))
    }

    pub(crate) fn keep_at_most(&self, bytes: usize) {
        self.kept().bytes_max = bytes.min(KEPT_BYTES_MAX);
    }

    /// Unmaps all kept blocks.
    pub(crate) fn release(&self) {
        self.kept().shrink_to(0);
    }

    pub(crate) fn serves(layout: Layout) -> bool {
        SIZES.contains(&layout.size()) && layout.align() <= PAGE_BYTES
    }

    /// Returns true if a block of one layout is also a block of the other.
    pub(crate) fn are_alike(layouts: [Layout; 2]) -> bool {
        layouts.into_iter().all(Self::serves)
            && capacity_for(layouts[0].size()) == capacity_for(layouts[1].size())
    }

    /// Takes a kept block. If none fits, it makes room for a new one.
    fn reuse(&self, capacity: usize) -> Option<*mut u8> {
        let mut kept = self.kept();
        let newest = kept.blocks[..kept.count].iter().rposition(|it| it.capacity == capacity);
        if newest.is_none() {
            let bytes = kept.bytes.saturating_sub(capacity).max(SPARE_BYTES_MAX);
            kept.shrink_to(bytes);
        }
        newest.map(|index| ptr::with_exposed_provenance_mut(kept.remove(index).address))
    }

    fn kept(&self) -> MutexGuard<'_, KeptBlocks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KeptBlocks {
    fn push(&mut self, block: MappedBlock) {
        self.blocks[self.count] = block;
        self.count += 1;
        self.bytes += block.capacity;
    }

    fn remove(&mut self, index: usize) -> MappedBlock {
        let block = self.blocks[index];
        self.blocks.copy_within(index + 1..self.count, index);
        self.count -= 1;
        self.bytes -= block.capacity;
        block
    }

    #[expect(unsafe_code, reason = "memory can only be unmapped through FFI")]
    fn shrink_to(&mut self, bytes: usize) {
        while self.bytes > bytes {
            let MappedBlock { address, capacity } = self.remove(0);
            let block = ptr::with_exposed_provenance_mut(address);
            // SAFETY: `map` made this mapping with this length, and nobody uses a kept block.
            unsafe { libc::munmap(block, mapped_length(capacity)) };
        }
    }
}

/// Rounds a size up. The page on top is for the tag of a buffer whose size is a power of two.
fn capacity_for(size: usize) -> usize {
    let bytes = size - PAGE_BYTES;
    bytes.next_multiple_of((1_usize << bytes.ilog2()) / CAPACITIES_PER_DOUBLING) + PAGE_BYTES
}

/// Linux aligns a mapping to huge pages if its length is a multiple of theirs. The excess is never
/// touched, so it takes no memory.
fn mapped_length(capacity: usize) -> usize {
    if capacity < HUGE_PAGE_BYTES { capacity } else { capacity.next_multiple_of(HUGE_PAGE_BYTES) }
}

/// Returns a new block of zeros, or null.
#[expect(unsafe_code, reason = "memory can only be mapped through FFI")]
fn map(capacity: usize) -> *mut u8 {
    let (access, kind) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANON);
    let length = mapped_length(capacity);
    // SAFETY: The kernel chooses an unused address.
    let block = unsafe { libc::mmap(ptr::null_mut(), length, access, kind, -1, 0) };
    if block == libc::MAP_FAILED {
        return ptr::null_mut();
    }
    #[cfg(target_os = "linux")]
    if capacity >= HUGE_PAGE_BYTES {
        // SAFETY: The range is within the mapping, and the advice does not change its contents.
        unsafe { libc::madvise(block, capacity, libc::MADV_HUGEPAGE) };
    }
    block.cast()
}

/// Allows huge pages for these blocks alone. mimalloc turns them off for the whole process, and
/// before Linux 6.18 they stay off.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "no safe wrapper offers this flag")]
pub(crate) fn allow_huge_pages() {
    // Source: `PR_THP_DISABLE_EXCEPT_ADVISED` in `linux/prctl.h`.
    let [disable, except_advised, unused]: [libc::c_ulong; 3] = [1, 2, 0];
    // SAFETY: This option takes only numbers.
    unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, disable, except_advised, unused, unused) };
}

#[cfg(test)]
#[expect(unsafe_code, reason = "the tests call an allocator")]
mod tests {
    use super::*;

    #[test]
    fn a_capacity_has_room_and_wastes_at_most_a_quarter() {
        for size in SIZES.step_by(1_021) {
            assert!((size..=size + size / 4).contains(&capacity_for(size)), "{size} bytes");
        }
    }

    #[test]
    fn freed_blocks_are_reused_cleared_and_bounded() {
        let (blocks, layout) = (LargeBlocks::new(), Layout::new::<[u8; 512 << 10]>());
        // SAFETY: The layout is served.
        let allocate = || unsafe { blocks.alloc_zeroed(layout) };
        let used = [(); 2 * KEPT_BLOCKS_MAX].map(|()| allocate());
        for block in used {
            assert!(!block.is_null() && block.addr().is_multiple_of(PAGE_BYTES));
            // SAFETY: The block is live.
            unsafe { block.write(7) };
            // SAFETY: The block has this layout.
            unsafe { blocks.dealloc(block, layout) };
        }
        assert!(blocks.kept().bytes <= KEPT_BYTES_MAX);
        let reused = allocate();
        // SAFETY: The block is live.
        let first = unsafe { reused.read() };
        assert_eq!((used.last(), first), (Some(&reused), 0));
        let (before, other) = (blocks.kept().bytes, capacity_for(4 << 20));
        assert_eq!(blocks.reuse(other), None);
        assert!(blocks.kept().bytes + other <= before, "other sizes make room");
    }
}
