//! Enforces the *allowance* of a part: its share of a spread datasource's quota.
//!
//! Invariant: an allowance rises only in the round in which it was last lowered. A gateway that has
//! lowered all allowances thus knows their sum, because no earlier round can add to it any more.

use crate::keys::{LimitsKey, TotalsKey};
use crate::state::read;
use crate::state::rejection::{Stop, refuse, required};
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::set_allowance::Step;
use crate::wire::meta::v1::{
    Allowance, AllowanceAnswer, DatasourceLimits, DatasourceRecord, Done, GroupTotals, Rejection,
    RejectionCode, SetAllowance,
};

impl Rejection {
    /// Returns true if the command might succeed with a larger allowance.
    #[must_use]
    pub fn exceeds_allowance(&self) -> bool {
        self.code() == RejectionCode::QuotaExceeded && (self.value != 0 || self.entries_wanted != 0)
    }
}

impl DatasourceLimits {
    /// Returns the step that tells a part the quota that it shares, or `None` if it knows that.
    #[must_use]
    pub fn reset_for(&self, record: &DatasourceRecord) -> Option<Step> {
        let quota =
            Allowance { round: 0, stored_bytes: record.quota_bytes, entries: record.quota_entries };
        (record.has_divided_quota() && !self.shares(&quota)).then_some(Step::Reset(quota))
    }

    fn shares(&self, quota: &Allowance) -> bool {
        self.allowance.is_some()
            && (self.stored_bytes_max, self.entries_max) == (quota.stored_bytes, quota.entries)
    }
}

/// The rest of a part's allowance after a command. A part does not know the usage of the others, so
/// only this much of the quota is certain to be free.
#[derive(Clone, Copy)]
pub(in crate::state) struct PartRoom {
    left_bytes: u64,
    added_bytes: u64,
}

impl PartRoom {
    /// Takes the stored bytes before and after the command. `None` without a shared byte quota.
    pub(in crate::state) fn of(limits: &DatasourceLimits, was: u64, is: u64) -> Option<Self> {
        let allowance = limits.allowance.filter(|_| limits.stored_bytes_max != 0)?;
        let left_bytes = allowance.stored_bytes.saturating_sub(is);
        Some(Self { left_bytes, added_bytes: is.saturating_sub(was) })
    }

    /// Returns the bytes to ask for, if the command leaves less than `free_bytes`.
    pub(in crate::state) fn wanted_to_leave(self, free_bytes: u64) -> Option<u64> {
        (self.left_bytes < free_bytes).then_some(self.added_bytes.saturating_add(free_bytes))
    }
}

/// Takes one step of a division.
pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetAllowance) -> Result<Done, Stop> {
    let mut limits = transaction.get(&LimitsKey {})?.unwrap_or_default();
    let was = limits.allowance.unwrap_or_default();
    let is = match *required(command.step.as_ref(), "step")? {
        Step::Reset(quota) if limits.shares(&quota) => was,
        Step::Reset(quota) => {
            (limits.stored_bytes_max, limits.entries_max) = (quota.stored_bytes, quota.entries);
            Allowance { round: was.round.saturating_add(1), ..Allowance::default() }
        }
        Step::Lower(to) if to.round > was.round => Allowance {
            round: to.round,
            stored_bytes: to.stored_bytes.min(was.stored_bytes),
            entries: to.entries.min(was.entries),
        },
        Step::Raise(to) if to.round == was.round => to,
        Step::Lower(_) | Step::Raise(_) => {
            return Err(refuse(RejectionCode::Stale, "another division of the quota has begun"));
        }
    };
    limits.awaits_raise = matches!(command.step, Some(Step::Lower(_)));
    transaction.put(&LimitsKey {}, &DatasourceLimits { allowance: Some(is), ..limits });
    let used = transaction.totals();
    let numbers = vec![is.stored_bytes.max(used.stored_bytes), is.entries.max(used.entries)];
    Ok(Done { numbers, ..Done::default() })
}

/// Rejects a command that has increased the usage from `was` to beyond the allowance.
pub(crate) fn check(
    transaction: &Transaction<'_>,
    limits: &DatasourceLimits,
    was: &GroupTotals,
) -> Result<(), Stop> {
    let Some(allowance) = limits.allowance else { return Ok(()) };
    let is = transaction.totals();
    let entries = is.entries.saturating_sub(transaction.bins_made());
    let bytes_wanted = is.stored_bytes.saturating_sub(was.stored_bytes);
    let entries_wanted = entries.saturating_sub(was.entries);
    let counters = [
        (
            "stored bytes",
            limits.stored_bytes_max,
            bytes_wanted,
            is.stored_bytes > allowance.stored_bytes,
        ),
        ("entries", limits.entries_max, entries_wanted, entries > allowance.entries),
    ];
    for (what, quota, wanted, is_over) in counters {
        if quota != 0 && wanted != 0 && is_over {
            let detail = format!(
                "the datasource has no room for {wanted} more {what}; its quota is {quota}"
            );
            return Err(Stop::Refused(Rejection {
                code: RejectionCode::QuotaExceeded.into(),
                detail,
                value: bytes_wanted,
                entries_wanted: u32::try_from(entries_wanted).unwrap_or(u32::MAX),
                ..Rejection::default()
            }));
        }
    }
    Ok(())
}

/// Reads the limits of a part and its usage.
pub(crate) fn answer(state: &dyn ReadState) -> Result<AllowanceAnswer, StateError> {
    let GroupTotals { stored_bytes, entries, .. } =
        read::get(state, &TotalsKey {})?.unwrap_or_default();
    Ok(AllowanceAnswer { limits: read::get(state, &LimitsKey {})?, stored_bytes, entries })
}
