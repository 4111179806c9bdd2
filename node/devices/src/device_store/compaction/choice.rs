//! Chooses the next segment to compact.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use skep_raft::workers::QueuePart;

use super::plan::CompactionPlan;
use crate::device_store::limits::{
    COMPACTION_INTERVAL, COMPACTION_RETRY_PAUSE, RECLAIMED_BYTES_MIN,
};
use crate::device_store::segment::SegmentClass;
use crate::device_store::shared::DeviceContext;

/// The statistics of a segment that are available without reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SegmentCandidate {
    number: u64,
    /// The segment's disk usage.
    allocated_bytes: u64,
    /// The bytes that compaction would have to copy.
    kept_bytes: u64,
    /// True for the newest segment of a class, which may still receive appends.
    is_newest: bool,
}

impl SegmentCandidate {
    /// Returns whether the segment is entirely dead, or frees enough space for what it copies.
    fn is_worth_compacting(self, threshold: CompactionThreshold) -> bool {
        let freed = self.allocated_bytes.saturating_sub(self.kept_bytes);
        let is_dead = self.kept_bytes == 0 && !self.is_newest;
        is_dead
            || (freed * threshold.copied_per_freed > self.kept_bytes
                && freed >= threshold.reclaimed_min)
    }
}

/// The gain from which a segment is compacted.
#[derive(Clone, Copy, Debug)]
struct CompactionThreshold {
    reclaimed_min: u64,
    /// The number of bytes that may be copied to free one.
    copied_per_freed: u64,
}

/// The value of [`CompactionThreshold::copied_per_freed`] on a full disk. Otherwise up to half of
/// it could stay dead, while writes fail.
const COPIED_PER_FREED_WHEN_FULL: u64 = 16;

/// The ratio of room to dead space below which a disk without hole punching is compacted like a
/// full one. Otherwise a purge of scattered files would make room for one shard at a time.
const ROOM_PER_DEAD_BYTE_MIN: u64 = 8;

/// The tombstones in a segment that were still needed at its last scan.
#[derive(Clone, Copy, Debug)]
struct Tombstones {
    bytes: u64,
    /// The number of segments that had been removed at the time of that scan. A tombstone becomes
    /// obsolete only when a segment is removed, so the scan stays valid until this number changes.
    removed: u64,
}

/// Chooses segments to compact, and remembers those to skip for now.
pub(super) struct SegmentPicker {
    threshold: CompactionThreshold,
    tombstones: BTreeMap<u64, Tombstones>,
    /// The time of each segment's last failed compaction.
    failed: BTreeMap<u64, Instant>,
    retry_pause: Duration,
    /// The number of compactions of each segment that have failed to read it.
    read_failures: BTreeMap<u64, u64>,
    /// The segments that are worth compacting.
    queue: QueuePart,
}

impl SegmentPicker {
    /// Creates a picker for a thread that runs once in `interval`. If that is shorter than usual,
    /// so is the pause after a failure.
    pub(super) fn new(segment_bytes: u64, interval: Duration, queue: QueuePart) -> Self {
        let pace = interval.div_duration_f64(COMPACTION_INTERVAL).min(1.0);
        Self {
            threshold: CompactionThreshold {
                reclaimed_min: RECLAIMED_BYTES_MIN.min(segment_bytes / 8),
                copied_per_freed: 1,
            },
            tombstones: BTreeMap::new(),
            failed: BTreeMap::new(),
            retry_pause: COMPACTION_RETRY_PAUSE.mul_f64(pace),
            read_failures: BTreeMap::new(),
            queue,
        }
    }

    /// Skips a segment for a while after its compaction failed.
    pub(super) fn postpone(&mut self, number: u64) {
        self.failed.insert(number, Instant::now());
    }

    /// Counts a failure to read a segment, and returns their number.
    pub(super) fn count_read_failure(&mut self, number: u64) -> u64 {
        let count = self.read_failures.entry(number).or_default();
        *count += 1;
        *count
    }

    /// Returns the segment whose compaction is unfinished, or else one that recovery could not
    /// read, or else the oldest one that is worth compacting. A segment is returned only if the
    /// disk has room for copies of its live records.
    pub(super) fn next(&mut self, shared: &DeviceContext) -> io::Result<Option<u64>> {
        let space = shared.files.space(&shared.folder)?;
        let room_min = shared.allocation().reclaimable_bytes * ROOM_PER_DEAD_BYTE_MIN;
        let is_full = shared.reserve.is_reached(space)
            || (!shared.segments.frees_holes && shared.reserve.available(space) < room_min);
        self.threshold.copied_per_freed = if is_full { COPIED_PER_FREED_WHEN_FULL } else { 1 };
        let candidates = self.candidates(shared);
        let worthy =
            candidates.iter().filter(|candidate| candidate.is_worth_compacting(self.threshold));
        self.queue.set(worthy.clone().count());
        self.failed.retain(|_number, at| at.elapsed() < self.retry_pause);
        self.read_failures.retain(|number, _count| shared.segments.exists(*number));
        let can_begin = |candidate: &&SegmentCandidate| {
            !self.failed.contains_key(&candidate.number)
                && shared.reserve.admits_copies(space, candidate.kept_bytes)
        };
        if let Some(begun) = shared.segments.emptying() {
            let begun = candidates.iter().find(|candidate| candidate.number == begun);
            return Ok(begun.filter(can_begin).map(|candidate| candidate.number));
        }
        let unread = candidates.iter().filter(|it| shared.segments.is_unread(it.number));
        // Unreadable segments come last, or the retries of a few would leave no time for others.
        let numbers = unread.chain(worthy).filter(can_begin).map(|candidate| candidate.number);
        Ok(numbers.min_by_key(|number| self.read_failures.get(number)))
    }

    fn candidates(&mut self, shared: &DeviceContext) -> Vec<SegmentCandidate> {
        let removed = shared.segments.removed();
        self.tombstones.retain(|number, tombstones| {
            tombstones.removed == removed && shared.segments.exists(*number)
        });
        let allocated = shared.allocation();
        let mut found = Vec::new();
        for class in [SegmentClass::Large, SegmentClass::Small] {
            let numbers = shared.segments.numbers(class);
            let newest = numbers.last().copied();
            for number in numbers {
                let live = shared.index.live_in(number);
                let tombstones =
                    self.tombstones.get(&number).map_or(0, |tombstones| tombstones.bytes);
                found.push(SegmentCandidate {
                    number,
                    allocated_bytes: allocated.segments.get(&number).copied().unwrap_or(0),
                    kept_bytes: live.stored_bytes(class) + tombstones,
                    is_newest: newest == Some(number),
                });
            }
        }
        found.sort_by_key(|candidate| candidate.number);
        found
    }

    /// Returns whether the segment holds too many needed tombstones to be worth compacting. Such a
    /// segment is reconsidered after another segment is removed.
    pub(super) fn is_futile(
        &mut self,
        number: u64,
        plan: &CompactionPlan<'_>,
        shared: &DeviceContext,
    ) -> bool {
        let removed = shared.segments.removed();
        self.tombstones.insert(number, Tombstones { bytes: plan.tombstone_bytes, removed });
        let is_begun = shared.segments.emptying() == Some(number);
        let again =
            self.candidates(shared).into_iter().find(|candidate| candidate.number == number);
        !is_begun && again.is_some_and(|candidate| !candidate.is_worth_compacting(self.threshold))
    }
}
