//! Measures how old something is, for every rule that deletes users' data by age.
//!
//! Stamps follow the wall clock, and a node that starts cannot tell a long downtime from a clock
//! that is ahead. So whenever stamps advance further than the leader's monotonic clock has, the
//! group records the excess as a *gap*, and leaves it out of all ages.
//!
//! Invariant: downtime and wrong clocks can only lengthen retention.

use crate::keys::TimeGapsKey;
use crate::level::Level;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{Batch, TimeGap};

/// The ages of a group's stamps at one moment.
#[derive(Clone, Debug)]
pub struct Ages {
    now: u64,
    gaps: Vec<TimeGap>,
}

impl Ages {
    /// Reads a group's gaps. `now` is the cluster time, or 0 if nothing is to count as old.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn read(state: &dyn ReadState, now: u64) -> Result<Self, StateError> {
        Ok(Self { now, gaps: read::get(state, &TimeGapsKey {})?.unwrap_or_default().gaps })
    }

    /// Returns the cluster time.
    #[must_use]
    pub fn now(&self) -> u64 {
        self.now
    }

    /// Returns the newest stamp that is at least `age_micros` old, or 0 if none is.
    #[must_use]
    pub fn cutoff(&self, age_micros: u64) -> u64 {
        let (mut until, mut left) = (self.now, age_micros);
        for gap in self.gaps.iter().rev().filter(|gap| gap.from < self.now) {
            let witnessed = until.saturating_sub(gap.until);
            if witnessed >= left {
                break;
            }
            (until, left) = (gap.from, left - witnessed);
        }
        until.saturating_sub(left)
    }

    /// Moves a stamp forward by the gaps after it, so that its distance from now is its age.
    #[must_use]
    pub fn shifted(&self, stamp: u64) -> u64 {
        let later = self.gaps.iter().rev().take_while(|gap| gap.until > stamp);
        later.map(|gap| gap.until - gap.from.max(stamp)).fold(stamp, u64::saturating_add)
    }
}

impl Transaction<'_> {
    /// Returns the ages of stamps for the current command.
    pub(crate) fn ages(&self) -> Result<Ages, StateError> {
        if self.level() < Level::TWO {
            return Ok(Ages { now: self.clock(), gaps: Vec::new() });
        }
        Ages::read(self.state(), self.clock())
    }
}

/// Records a gap if the step from the stamp `before` to the current one was not witnessed.
pub(crate) fn record_gap(
    transaction: &mut Transaction<'_>,
    batch: &Batch,
    before: u64,
) -> Result<(), StateError> {
    if transaction.level() < Level::TWO || before == 0 || batch.stamp_min == 0 {
        return Ok(());
    }
    // A leader sets `stamp_min` to the last stamp plus half of the monotonic time since then.
    let witnessed = batch.stamp_min.saturating_sub(before).saturating_mul(2);
    let gap = TimeGap { from: before.saturating_add(witnessed), until: transaction.stamp() };
    if gap.until.saturating_sub(gap.from) < limits::TIME_GAP_SECONDS_MIN * 1_000_000 {
        return Ok(());
    }
    let mut record = transaction.get(&TimeGapsKey {})?.unwrap_or_default();
    record.gaps.push(gap);
    if record.gaps.len() > limits::TIME_GAPS_MAX
        && let [oldest, next, ..] = record.gaps.as_mut_slice()
    {
        // Moving a gap to a later time makes no stamp older.
        next.from -= oldest.until - oldest.from;
        record.gaps.remove(0);
    }
    transaction.put(&TimeGapsKey {}, &record);
    transaction.keep();
    Ok(())
}
