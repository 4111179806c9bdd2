//! Counts the bytes that a piece of work has allocated and that nobody has freed yet.
//!
//! Each block carries the *tag* of the tally under which it was allocated, so it is credited to
//! that tally on whichever thread it is freed. A tag names a counter in a fixed table, and a
//! generation, because blocks can outlive their tally while its counter is reused.
//!
//! The allocator calls [`charge`] and [`credit`], so they must not allocate, lock or panic.

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicU32};
use std::sync::{Mutex, PoisonError};

/// The mark that a block carries.
pub(crate) type Tag = u32;

/// The tag of blocks that nobody counts. Its counter is never handed out.
const UNCOUNTED: Tag = 0;

/// The number of tallies that can exist at once, which exceeds any node's requests and sockets.
const COUNTERS_MAX: u32 = 1 << 20;

/// The table of counters. The kernel maps only the pages that have been used.
static COUNTERS: [Counter; COUNTERS_MAX as usize] =
    [const { Counter { tag: AtomicU32::new(UNCOUNTED), bytes: AtomicIsize::new(0) } }; _];

static SPARE_TAGS: Mutex<SpareTags> = Mutex::new(SpareTags { returned: Vec::new(), unused: 1 });

thread_local! {
    /// The tag for the blocks that this thread allocates.
    static CURRENT: Cell<Tag> = const { Cell::new(UNCOUNTED) };
    /// The change to the current tag's counter that this thread has not added to it yet.
    static PENDING: Cell<isize> = const { Cell::new(0) };
}

struct Counter {
    tag: AtomicU32,
    /// This is briefly negative if a block is freed before its allocation has been added.
    bytes: AtomicIsize,
}

struct SpareTags {
    returned: Vec<Tag>,
    /// The first counter that has never been used.
    unused: Tag,
}

/// The count for one piece of work. It stays at zero unless [`crate::Allocator`] is the global
/// allocator.
#[derive(Debug)]
pub struct Tally(Tag);

impl Default for Tally {
    fn default() -> Self {
        let mut spare = SPARE_TAGS.lock().unwrap_or_else(PoisonError::into_inner);
        let tag = match spare.returned.pop() {
            Some(tag) => tag,
            None if spare.unused == COUNTERS_MAX => return Self(UNCOUNTED),
            None => {
                spare.unused += 1;
                spare.unused - 1
            }
        };
        counter_of(tag).bytes.store(0, Relaxed);
        counter_of(tag).tag.store(tag, Relaxed);
        Self(tag)
    }
}

impl Tally {
    /// Runs `work`, and counts the blocks that it allocates on this thread.
    pub fn count<T>(&self, work: impl FnOnce() -> T) -> T {
        let _scope = Scope::enter(self.0);
        work()
    }

    /// Returns the bytes held, without those of the calls to [`Tally::count`] that still run.
    #[must_use]
    pub fn bytes(&self) -> usize {
        usize::try_from(counter_of(self.0).bytes.load(Relaxed)).unwrap_or(0)
    }
}

impl Drop for Tally {
    fn drop(&mut self) {
        if self.0 != UNCOUNTED {
            let next_generation = self.0.wrapping_add(COUNTERS_MAX);
            let mut spare = SPARE_TAGS.lock().unwrap_or_else(PoisonError::into_inner);
            spare.returned.push(next_generation);
        }
    }
}

/// Runs `work` without counting its allocations. It is for memory that has a budget of its own.
pub fn uncounted<T>(work: impl FnOnce() -> T) -> T {
    let _scope = Scope::enter(UNCOUNTED);
    work()
}

/// Measures by how much the current thread's memory grows during one piece of synchronous work,
/// which must not enter or leave a tally.
#[derive(Clone, Copy, Debug)]
pub struct ThreadGrowth(isize);

impl ThreadGrowth {
    /// Starts measuring.
    #[must_use]
    pub fn from_now() -> Self {
        Self(PENDING.get())
    }

    /// Returns the growth so far.
    #[must_use]
    pub fn bytes(self) -> usize {
        usize::try_from(PENDING.get().wrapping_sub(self.0)).unwrap_or(0)
    }
}

/// The thread's earlier state, which is put back on drop.
struct Scope {
    outer: Tag,
    outer_pending: isize,
}

impl Scope {
    fn enter(tag: Tag) -> Self {
        Self { outer: CURRENT.replace(tag), outer_pending: PENDING.replace(0) }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        add(CURRENT.replace(self.outer), PENDING.replace(self.outer_pending));
    }
}

/// Counts a new block, and returns its tag.
#[inline]
pub(crate) fn charge(bytes: usize) -> Tag {
    PENDING.set(PENDING.get().wrapping_add_unsigned(bytes));
    CURRENT.get()
}

/// Counts a block as freed.
#[inline]
pub(crate) fn credit(tag: Tag, bytes: usize) {
    if tag == CURRENT.get() {
        PENDING.set(PENDING.get().wrapping_sub_unsigned(bytes));
    } else {
        add(tag, 0_isize.wrapping_sub_unsigned(bytes));
    }
}

/// Changes a counter, unless another tally has it by now. If the counter is handed on between the
/// two steps, or its generations have wrapped around, that tally counts one block too few.
#[inline]
fn add(tag: Tag, bytes: isize) {
    if tag != UNCOUNTED && counter_of(tag).tag.load(Relaxed) == tag {
        counter_of(tag).bytes.fetch_add(bytes, Relaxed);
    }
}

#[inline]
fn counter_of(tag: Tag) -> &'static Counter {
    &COUNTERS[(tag % COUNTERS_MAX) as usize]
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::{Tally, uncounted};

    fn block(bytes: usize) -> Vec<u8> {
        black_box(vec![0; bytes])
    }

    #[test]
    fn a_block_counts_until_any_thread_frees_it() {
        let tally = Tally::default();
        let (small, large) = tally.count(|| {
            drop(block(5_000));
            (block(10), block(1 << 20))
        });
        assert_eq!(tally.bytes(), 10 + (1 << 20));
        std::thread::spawn(move || drop(large)).join().expect("it does not panic");
        assert_eq!(tally.bytes(), 10);
        Tally::default().count(|| drop(small));
        assert_eq!(tally.bytes(), 0);
    }

    #[test]
    fn only_the_innermost_tally_counts() {
        let (outer, inner) = (Tally::default(), Tally::default());
        let _blocks = outer
            .count(|| [block(1), inner.count(|| block(20)), uncounted(|| block(300)), block(4)]);
        assert_eq!([outer.bytes(), inner.bytes()], [5, 20]);
    }

    #[test]
    fn a_block_that_grows_moves_to_the_tally_that_grew_it() {
        for (from, to) in [(10, 100), (10, 5_000), (5_000, 9_000)] {
            let (first, second) = (Tally::default(), Tally::default());
            let mut grown = first.count(|| block(from));
            second.count(|| grown.reserve_exact(to - from));
            assert_eq!([first.bytes(), second.bytes()], [0, to]);
        }
    }

    #[test]
    fn a_block_that_outlives_its_tally_is_not_credited_to_the_next() {
        let cached = Tally::default().count(|| block(700));
        let next = Tally::default();
        let _held = next.count(|| block(1_000));
        drop(cached);
        assert_eq!(next.bytes(), 1_000);
    }
}
