//! Decides whether a version is *held*, by a retention or by a legal hold.
//!
//! Invariant: a retention ends only when the cluster time has passed its date, and the group has
//! also witnessed its whole period. So a clock that jumps ahead ends none.

use crate::keys::{HoldKey, StampKey, TerminatedName};
use crate::state::ages::Ages;
use crate::state::buckets::object::ObjectName;
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{LegalHold, LockRule, RetentionMode, VersionHold};

/// The time by which retentions are judged.
pub(crate) struct HoldTime {
    /// The cluster time, or 0 if it is unknown.
    pub(crate) clock: u64,
    /// The ages at the current stamp. Unlike those at the cluster time, they keep growing after a
    /// clock that was ahead has been corrected.
    ages: Ages,
}

impl HoldTime {
    pub(crate) fn of(transaction: &Transaction<'_>) -> Result<Self, StateError> {
        let ages = Ages::read(transaction.state(), transaction.stamp())?;
        Ok(Self { clock: transaction.clock(), ages })
    }

    /// Returns the microseconds of a retention that have yet to be witnessed.
    pub(crate) fn period_left(&self, hold: &VersionHold) -> u64 {
        hold.period.saturating_sub(self.ages.now().saturating_sub(self.ages.shifted(hold.since)))
    }

    /// Returns the mode of a retention, which is unspecified once it has ended.
    pub(crate) fn mode_in_force(&self, hold: &VersionHold) -> RetentionMode {
        let has_ended = self.clock >= hold.until && self.period_left(hold) == 0;
        if has_ended { RetentionMode::Unspecified } else { hold.mode() }
    }
}

impl LockRule {
    /// Returns the length of the default retention. Years have as many leap days as they can.
    #[must_use]
    pub fn total_days(&self) -> u64 {
        let years = u64::from(self.years);
        u64::from(self.days) + years * 365 + years.div_ceil(4)
    }
}

pub(crate) fn key_of(name: &ObjectName, id: u64) -> HoldKey {
    HoldKey { root: name.root, key: TerminatedName(name.key.clone()), id }
}

/// Predicts whether a hold would refuse the deletion of a version at the cluster time `clock`.
pub(crate) fn is_held(
    state: &dyn ReadState,
    name: &ObjectName,
    id: u64,
    clock: u64,
) -> Result<bool, StateError> {
    let Some(hold) = read::get(state, &key_of(name, id))? else { return Ok(false) };
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0).max(clock);
    let time = HoldTime { clock, ages: Ages::read(state, stamp)? };
    Ok(hold.legal() == LegalHold::On || time.mode_in_force(&hold) != RetentionMode::Unspecified)
}
