//! Sets and ends the holds of S3's object lock.
//!
//! Invariants:
//! - A held version is not deleted. Every deletion of a bucket's version calls [`release`].
//! - No command shortens or removes a retention of the mode `COMPLIANCE`.
//! - A version gets its hold in the command that writes it.

use super::object;
use crate::state::buckets::hold::{HoldTime, key_of};
use crate::state::buckets::object::ObjectName;
use crate::state::buckets::root_rules;
use crate::state::files::tree;
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, Entry, HoldChange, LegalHold, LockRule, RejectionCode, RetentionMode, SetHold,
    VersionHold, WantedRetention, WorkspaceRecord,
};

const DAY_MICROS: u64 = 86_400_000_000;

/// Rejects a rule that a root cannot have.
pub(crate) fn check_rule(rule: &LockRule, is_versioned: bool) -> Result<(), Stop> {
    if !is_versioned {
        return Err(invalid("only a versioned bucket can be locked"));
    }
    let periods = [rule.days, rule.years].into_iter().filter(|it| *it > 0).count();
    if periods != usize::from(rule.mode() != RetentionMode::Unspecified)
        || rule.total_days() > limits::DEFAULT_RETENTION_DAYS_MAX
    {
        return Err(invalid("a default retention needs a mode, and one period of up to 100 years"));
    }
    Ok(())
}

/// Rejects a change that would cut a locked bucket off from its versions. `None` is a deletion.
pub(crate) fn check_workspace(
    was: &WorkspaceRecord,
    new: Option<&WorkspaceRecord>,
) -> Result<(), Stop> {
    if was.is_locked && new.is_none_or(|new| new.roots != was.roots) {
        let detail = format!(
            "{} has object lock, so it keeps its folder; empty it and delete it through S3",
            was.slug
        );
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    Ok(())
}

/// Gives the version that this command writes the hold that it asks for, or the default.
pub(crate) fn begin(
    transaction: &mut Transaction<'_>,
    name: Option<&ObjectName>,
    wanted: Option<&HoldChange>,
) -> Result<(), Stop> {
    let Some((name, rule)) = name.zip(rule_of(transaction, name)?) else {
        return if wanted.is_some() { Err(not_locked()) } else { Ok(()) };
    };
    let wanted = wanted.copied().unwrap_or_default();
    let since = transaction.stamp();
    let mut hold = VersionHold { legal: wanted.legal, ..VersionHold::default() };
    if let Some(retention) = &wanted.retention {
        retain(transaction, &mut hold, retention, false)?;
    } else if rule.mode() != RetentionMode::Unspecified {
        let period = rule.total_days() * DAY_MICROS;
        let now = if transaction.clock() == 0 { since } else { transaction.clock() };
        // Clients see milliseconds, and must be able to send the same date back.
        let until = now.saturating_add(period).next_multiple_of(1_000);
        hold = VersionHold { mode: rule.mode, until, since, period, ..hold };
    }
    if hold != VersionHold::default() {
        transaction.put(&key_of(name, since), &hold);
    }
    Ok(())
}

/// Changes the hold of a version.
pub(crate) fn set(transaction: &mut Transaction<'_>, command: &SetHold) -> Result<Done, Stop> {
    let change = required(command.change.as_ref(), "change")?;
    let version = required(command.version.as_ref(), "version")?;
    let name = object::begin(transaction, version.path.as_ref(), version.is_folder)?;
    let name = rule_of(transaction, name.as_ref())?.and(name).ok_or_else(not_locked)?;
    let found = object::changeable(transaction, &name, version.id)?;
    let entry = Some(Entry { entry: tree::bytes_of(found.kept.entry()), ..Entry::default() });
    if found.kept.is_marker() {
        return Err(refuse(RejectionCode::VersionNotFound, "a delete marker cannot be held"));
    }
    if found.current.as_ref().is_some_and(|it| it.current.implicit) {
        return Err(invalid("this folder is no version; write its key first"));
    }
    let key = key_of(&name, found.id);
    let mut hold = transaction.get(&key)?.unwrap_or_default();
    if let Some(retention) = &change.retention {
        retain(transaction, &mut hold, retention, command.bypass_governance)?;
    }
    match change.legal() {
        LegalHold::Unspecified => {}
        LegalHold::Off if hold.legal() == LegalHold::On && !command.may_lift_legal_hold => {
            let detail = "only an administrator can lift a legal hold";
            return Err(refuse(RejectionCode::Forbidden, detail));
        }
        LegalHold::On | LegalHold::Off => hold.legal = change.legal,
    }
    transaction.put(&key, &hold);
    Ok(Done { entry, object: Some(found.kept.shown(found.id)), ..Done::default() })
}

/// Removes the hold of a version that is being deleted, or rejects the deletion.
pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
) -> Result<(), Stop> {
    let key = key_of(name, id);
    let Some(hold) = transaction.get(&key)? else { return Ok(()) };
    if hold.legal() == LegalHold::On {
        return Err(refuse(RejectionCode::Forbidden, "this version is under a legal hold"));
    }
    check_ending(&HoldTime::of(transaction)?, &hold, false)?;
    transaction.delete(&key);
    Ok(())
}

/// Ends a retention of the mode `GOVERNANCE`, in the command that goes on to delete its version.
pub(crate) fn bypass_governance(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
    id: u64,
) -> Result<(), Stop> {
    let key = key_of(name, id);
    let governed = transaction.get(&key)?.filter(|it| it.mode() == RetentionMode::Governance);
    if let Some(VersionHold { legal, .. }) = governed {
        transaction.put(&key, &VersionHold { legal, ..VersionHold::default() });
    }
    Ok(())
}

/// Replaces a retention. Anything but a later date in the same mode counts as ending the old one.
fn retain(
    transaction: &Transaction<'_>,
    hold: &mut VersionHold,
    wanted: &WantedRetention,
    may_bypass: bool,
) -> Result<(), Stop> {
    let time = HoldTime::of(transaction)?;
    if time.clock == 0 {
        return Err(refuse(RejectionCode::TooFrequent, "the cluster does not know the time yet"));
    }
    let mut period = wanted.until.saturating_sub(time.clock.saturating_sub(wanted.clock_lead));
    if wanted.mode() == hold.mode() && wanted.until >= hold.until {
        // If the clock has jumped ahead, even a later date can be nearer than the period's end.
        period = period.max(time.period_left(hold));
    } else {
        check_ending(&time, hold, may_bypass)?;
    }
    *hold = VersionHold { legal: hold.legal, ..VersionHold::default() };
    if wanted.mode() != RetentionMode::Unspecified {
        let since = transaction.stamp();
        *hold = VersionHold { mode: wanted.mode, until: wanted.until, since, period, ..*hold };
    }
    Ok(())
}

/// Rejects the end of a retention that is still in force.
fn check_ending(time: &HoldTime, hold: &VersionHold, may_bypass: bool) -> Result<(), Stop> {
    let who = match time.mode_in_force(hold) {
        RetentionMode::Unspecified => return Ok(()),
        RetentionMode::Governance if may_bypass => return Ok(()),
        RetentionMode::Governance => "only an administrator who bypasses GOVERNANCE",
        RetentionMode::Compliance => "nobody",
    };
    let left = time.period_left(hold).max(hold.until.saturating_sub(time.clock));
    let seconds = left.div_ceil(1_000_000);
    let detail =
        format!("object lock protects this version for {seconds} s more; {who} can end that");
    Err(refuse(RejectionCode::Forbidden, detail))
}

fn rule_of(
    transaction: &Transaction<'_>,
    name: Option<&ObjectName>,
) -> Result<Option<LockRule>, Stop> {
    let Some(name) = name else { return Ok(None) };
    Ok(root_rules::of(transaction.state(), name.root)?.lock)
}

fn not_locked() -> Stop {
    invalid("the bucket has no object lock")
}
