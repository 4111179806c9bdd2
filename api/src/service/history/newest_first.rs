//! Plans the reading of the feed's newest changes with a limited number of pages.
//!
//! The feed can only be read forwards, and a log entry holds between no and thousands of changes.
//! So it is read in growing windows, from the newest back. If a window proves too dense for the
//! pages that are left, its newer part is read first.

use skep_metadata::wire::meta::v1::ChangesPage;

/// The number of log entries in the newest window.
const FIRST_WINDOW: u64 = 1_024;

/// A place in the feed: a log index, and the number of a change within that entry.
pub(super) type Position = (u64, u32);

/// The changes after a position, up to and including the log entry `end`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    pub(super) after: Position,
    pub(super) end: u64,
}

/// The plan for the pages that are left.
#[derive(Debug)]
pub(super) struct NewestFirst {
    /// The unread parts of the feed, oldest first.
    unread: Vec<Window>,
    /// The greatest number of log entries in the next window.
    width: u64,
    pages_left: u32,
}

impl NewestFirst {
    /// Starts with a feed that ends at the log entry `end`.
    pub(super) fn new(end: u64, pages: u32) -> Self {
        let all = Window { after: (0, u32::MAX), end };
        Self { unread: vec![all], width: FIRST_WINDOW, pages_left: pages }
    }

    /// Returns the window whose first page is to be read next, and then passed to `advance`.
    pub(super) fn next_window(&mut self) -> Option<Window> {
        self.pages_left = self.pages_left.checked_sub(1)?;
        let Window { after, end } = self.unread.pop()?;
        let start = end.saturating_sub(self.width);
        if (start, u32::MAX) <= after {
            return Some(Window { after, end });
        }
        self.unread.push(Window { after, end: start });
        Some(Window { after: (start, u32::MAX), end })
    }

    /// Notes how much of the window its first page has covered.
    pub(super) fn advance(&mut self, window: Window, page: &ChangesPage) {
        if page.too_old {
            // The page says where the feed begins. Nothing before that is kept.
            self.unread.clear();
        }
        if !(page.more || page.too_old) || page.last_index > window.end {
            self.width = self.width.saturating_mul(4);
            return;
        }
        self.unread.push(Window { after: (page.last_index, page.last_sub), end: window.end });
        if page.more {
            let entries_per_page = page.last_index - window.after.0;
            self.width = entries_per_page.saturating_mul((self.pages_left / 2).into()).max(1);
        }
    }

    /// Returns the newest log entry that may have unread changes, or `None` if all are read.
    pub(super) fn gap(&self) -> Option<u64> {
        self.unread.last().map(|window| window.end)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// Makes a feed from runs of log entries, each with the same number of changes.
    fn feed(runs: &[(usize, u32)]) -> Vec<Position> {
        let sizes = runs.iter().flat_map(|&(entries, size)| std::iter::repeat_n(size, entries));
        (1..).zip(sizes).flat_map(|(index, size)| (0..size).map(move |sub| (index, sub))).collect()
    }

    /// Reads 16 pages of 1,000 changes. Returns how many changes are newer than the gap, and
    /// whether nothing is left.
    fn read(feed: &[Position], begin: Position) -> (usize, bool) {
        let mut plan = NewestFirst::new(feed.last().map_or(0, |last| last.0), 16);
        let mut seen = Vec::new();
        while let Some(window) = plan.next_window() {
            let too_old = window.after < begin;
            let rest = &feed[feed.partition_point(|row| *row <= window.after)..];
            let rows = &rest[..if too_old { 0 } else { rest.len().min(1_000) }];
            let start = window.after.max(begin);
            let (last_index, last_sub) = rows.last().copied().unwrap_or(start);
            let more = !too_old && rest.len() > rows.len();
            seen.extend(rows.iter().copied().filter(|row| row.0 <= window.end));
            let page = ChangesPage { last_index, last_sub, more, too_old, ..Default::default() };
            plan.advance(window, &page);
        }
        let is_newer = |row: &Position| *row > begin && plan.gap().is_none_or(|gap| row.0 > gap);
        seen.retain(is_newer);
        seen.sort_unstable();
        let expected: Vec<_> = feed.iter().copied().filter(is_newer).collect();
        assert!(seen == expected, "each change after the gap is read once");
        (seen.len(), plan.gap().is_none())
    }

    #[test]
    fn changes_after_large_batches_are_found() {
        for size in [100, 500, 10_000] {
            for later in [1, 5, 100] {
                let feed = feed(&[(2_000, 1), (100_000 / size as usize, size), (later, 1)]);
                let (count, _) = read(&feed, (0, 0));
                assert!(count >= later, "{count} of {later} after batches of {size}");
            }
        }
    }

    #[test]
    fn a_short_or_sparse_feed_is_read_whole() {
        assert_eq!(read(&[], (0, 0)), (0, true));
        assert_eq!(read(&feed(&[(12_000, 1)]), (0, 0)), (12_000, true));
        assert_eq!(read(&feed(&[(1, 10_000), (3, 1)]), (0, 0)), (10_003, true));
        assert_eq!(read(&feed(&[(10, 1), (1_000_000, 0), (1, 1)]), (0, 0)), (11, true));
        assert_eq!(read(&feed(&[(50_000, 1)]), (47_000, 0)), (3_000, true));
    }

    #[test]
    fn half_of_the_pages_reach_back_from_the_end_of_a_long_feed() {
        let (count, is_whole) = read(&feed(&[(100_000, 1)]), (0, 0));
        assert!(count >= 8_000 && !is_whole, "{count}");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn no_change_after_the_gap_is_missed_or_repeated(
            runs in prop::collection::vec(
                prop_oneof![(1..3_000_usize, 0..3_u32), (1..9_usize, 0..3_000_u32)],
                0..6,
            ),
            begin in (0..3_000_u64, 0..3_u32),
        ) {
            read(&feed(&runs), begin);
        }
    }
}
