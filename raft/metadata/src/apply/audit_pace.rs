//! Slows the accounts that keep adding to a full audit log, which drops no line before its time.
//!
//! Each account has a leaky bucket of lines, so one busy account does not slow the others.

use crate::keys::{AuditPauseKey, LimitsKey};
use crate::level::Level;
use crate::state::limits;
use crate::state::rejection::{Stop, refuse_with};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{Command, RejectionCode, command, outcome};

const SECOND: u64 = 1_000_000;

/// Rejects a command if its account's bucket is full. The rejection's value is the seconds left.
pub(super) fn check(transaction: &Transaction<'_>, command: &Command) -> Result<(), Stop> {
    let Some((_, empty_at)) = bucket(transaction, command)? else { return Ok(()) };
    let owed_seconds = (empty_at - transaction.stamp()) / SECOND;
    match owed_seconds.saturating_sub(limits::FULL_AUDIT_BURST_SECONDS) {
        0 => Ok(()),
        seconds => {
            let detail =
                format!("your changes are filling the audit log; try again in {seconds} s");
            Err(refuse_with(RejectionCode::TooFrequent, detail, seconds))
        }
    }
}

/// Adds the lines of the command that has just run to its account's bucket.
pub(super) fn count(
    transaction: &mut Transaction<'_>,
    command: &Command,
    outcome: &outcome::What,
) -> Result<(), StateError> {
    if matches!(outcome, outcome::What::Rejection(it) if it.code() == RejectionCode::TooFrequent) {
        return Ok(());
    }
    let Some((key, empty_at)) = bucket(transaction, command)? else { return Ok(()) };
    let lines = if let outcome::What::Done(done) = outcome { done.steps.len().max(1) } else { 1 };
    let cost = lines as u64 * SECOND / limits::FULL_AUDIT_LINES_PER_SECOND;
    transaction.put(&key, &(empty_at + cost));
    Ok(())
}

/// Returns the bucket that a command fills, if any, and the stamp at which it will be empty.
fn bucket(
    transaction: &Transaction<'_>,
    command: &Command,
) -> Result<Option<(AuditPauseKey, u64)>, StateError> {
    let Some(account) = transaction.account() else { return Ok(None) };
    if transaction.level() < Level::TWO
        || !matches!(command.what, Some(command::What::Tree(_)))
        || !transaction.get(&LimitsKey {})?.is_some_and(|limits| limits.audit_is_full)
    {
        return Ok(None);
    }
    let key = AuditPauseKey { account };
    let empty_at = transaction.get(&key)?.unwrap_or(0).max(transaction.stamp());
    Ok(Some((key, empty_at)))
}
