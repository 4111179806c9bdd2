//! Decides when the scrub works. A pass begins once per period and is spread over the first half of
//! it, which leaves the second half for pauses and outages. All times are in microseconds.

use skep_metadata::wire::meta::v1::{ChunkRecord, ScrubPass, ScrubRecord};

/// The longest interval between two comparisons of a group's replicas.
const COMPARISON_INTERVAL_MAX: u64 = 24 * 3_600 * 1_000_000;
/// If a device has lost records and the pass that followed could not read all shards, the pass is
/// repeated after this pause.
const REPEAT_PAUSE: u64 = 10 * 1_000_000;
/// The time after its start in which a pass still takes on new chunks. Their uploads may have been
/// under way when a device lost records.
const LATE_CHUNKS: u64 = 60 * 1_000_000;

/// The inputs that determine the scrub's next step.
#[derive(Clone, Copy, Debug)]
pub(super) struct ScrubSchedule {
    pub(super) now: u64,
    pub(super) period: u64,
    /// The time at which the cluster was created.
    pub(super) created_at: u64,
    /// The stamp of the last request for a scrub.
    pub(super) request: u64,
    /// The stamp of the last scrub request that was made because a device lost records.
    pub(super) loss_at: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScrubStep {
    Begin,
    Continue,
}

impl ScrubSchedule {
    /// Returns the step that is due after the recorded one.
    pub(super) fn next_step(&self, pass: &ScrubPass) -> Option<ScrubStep> {
        let half = self.period / 2;
        let (step, since, wait) = if self.request > pass.request {
            return Some(ScrubStep::Begin);
        } else if pass.number == 0 {
            (ScrubStep::Begin, self.created_at, half)
        } else if pass.finished_at != 0 && pass.completed_request < self.loss_at {
            (ScrubStep::Begin, pass.finished_at, REPEAT_PAUSE)
        } else if pass.finished_at != 0 {
            let wait = if pass.unread_shards > 0 { half } else { self.period };
            (ScrubStep::Begin, pass.started_at, wait)
        } else if pass.hurried {
            return Some(ScrubStep::Continue);
        } else {
            let share = u128::from(half) * u128::from(pass.done_bytes)
                / u128::from(pass.total_bytes.max(1));
            (ScrubStep::Continue, pass.started_at, u64::try_from(share).unwrap_or(half))
        };
        // Use the absolute difference, so that a start time from a clock that was far ahead does
        // not block the scrub.
        (self.now.abs_diff(since) >= wait).then_some(step)
    }

    /// Returns the start of the pass after `last`.
    pub(super) fn begin(&self, last: &ScrubPass, total_bytes: u64) -> ScrubPass {
        ScrubPass {
            number: last.number + 1,
            request: self.request.max(last.request),
            hurried: self.request > last.request || last.completed_request < self.loss_at,
            completed_request: last.completed_request,
            started_at: self.now,
            total_bytes,
            ..ScrubPass::default()
        }
    }

    pub(super) fn is_comparison_due(&self, record: &ScrubRecord) -> bool {
        let last = if record.compared_at == 0 { self.created_at } else { record.compared_at };
        self.request > record.compared_request
            || self.now.abs_diff(last) >= self.period.min(COMPARISON_INTERVAL_MAX)
    }
}

/// Returns true if a chunk is left to the next pass, so that this one ends under any write load.
/// Both times are stamps of the same group, so no wrong clock makes an old chunk look new.
pub(super) fn skips(pass: &ScrubPass, chunk: &ChunkRecord) -> bool {
    chunk.recorded_at > pass.start_stamp.saturating_add(LATE_CHUNKS)
}

/// Ends a pass that has reached the last chunk.
pub(super) fn finish(pass: &mut ScrubPass, now: u64) {
    (pass.finished_at, pass.total_bytes) = (now, pass.done_bytes);
    if pass.unread_shards == 0 {
        pass.completed_request = pass.request;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workers::loss::is_unchecked;

    fn at(now: u64) -> ScrubSchedule {
        ScrubSchedule { now, period: 1_000, created_at: 0, request: 0, loss_at: 0 }
    }

    #[test]
    fn a_loss_stays_open_until_a_later_pass_has_read_every_shard() {
        let after =
            |request, now| ScrubSchedule { request, loss_at: 7, period: u64::MAX, ..at(now) };
        let is_open =
            |pass| is_unchecked(7, &ScrubRecord { pass: Some(pass), ..Default::default() });
        let first = after(7, 10).begin(&ScrubPass::default(), 1);
        let mut second = after(8, 20).begin(&first, 1);
        assert!(is_open(first) && is_open(second), "another request checks nothing");
        second.unread_shards = 1;
        finish(&mut second, 30);
        assert!(is_open(second), "the damaged device may have been down");
        let later = after(8, 30 + REPEAT_PAUSE);
        assert_eq!(later.next_step(&second), Some(ScrubStep::Begin));
        let mut third = later.begin(&second, 1);
        assert!(third.hurried);
        finish(&mut third, later.now);
        assert_eq!(after(8, 9 * REPEAT_PAUSE).next_step(&third), None);
        assert!(!is_open(third) && !is_open(after(9, later.now).begin(&third, 1)));
    }

    #[test]
    fn no_clock_decides_which_chunks_a_pass_skips() {
        const HOUR: u64 = 3_600 * 1_000_000;
        let pass = ScrubPass { started_at: HOUR, start_stamp: 5 * HOUR, ..ScrubPass::default() };
        let chunk = |begun, recorded_at| ChunkRecord { begun, recorded_at, ..Default::default() };
        for begun in [0, 4 * HOUR, 9 * HOUR] {
            assert!(!skips(&pass, &chunk(begun, 4 * HOUR)), "it was recorded before the pass");
            assert!(skips(&pass, &chunk(begun, 6 * HOUR)), "it was recorded long after the start");
        }
    }

    #[test]
    fn passes_are_paced_unless_they_were_requested() {
        let due = |pass: ScrubPass| {
            (pass.started_at..).find_map(|now| Some((now, at(now).next_step(&pass)?)))
        };
        assert_eq!(due(ScrubPass::default()), Some((500, ScrubStep::Begin)));
        let begun = ScrubPass { done_bytes: 2, ..at(500).begin(&ScrubPass::default(), 10) };
        assert_eq!(due(begun), Some((600, ScrubStep::Continue)));
        assert_eq!(due(ScrubPass { hurried: true, ..begun }), Some((500, ScrubStep::Continue)));
        let done = ScrubPass { finished_at: 900, ..begun };
        assert_eq!(due(done), Some((1_500, ScrubStep::Begin)));
        assert_eq!(due(ScrubPass { unread_shards: 1, ..done }), Some((1_000, ScrubStep::Begin)));
        let requested = ScrubSchedule { request: 7, ..at(501) };
        assert_eq!(requested.next_step(&begun), Some(ScrubStep::Begin));
        assert!(requested.begin(&begun, 10).hurried);
    }
}
