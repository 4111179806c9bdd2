//! Exactly-once execution of proposals.
//!
//! A proposal carries its session, its sequence number, and the lowest number that the sender still
//! awaits an outcome for. Outcomes from that number on are stored, and returned again on a retry.
//!
//! Invariants, as in the `sessions` model:
//! - No (session, number) pair takes effect twice.
//! - While a session is open, every outcome that its sender still awaits is retained.
//! - A proposal for an unknown session never opens that session implicitly.

use super::answers::KeptAnswers;
use super::audit::AuditedState;
use super::entry_shares::EntryShares;
use super::{audit, audit_pace, pace};
use crate::command;
use crate::keys::{AnswerKey, SessionKey};
use crate::state::contents::new_instances;
use crate::state::files::{if_header, lock, quota};
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{idempotent, limits};
use crate::store::StateError;
use crate::wire::meta::v1::command::What as CommandKind;
use crate::wire::meta::v1::outcome::What;
use crate::wire::meta::v1::{Command, Outcome, Proposal};

/// Applies a proposal at most once. A retry returns the stored outcome.
pub(super) fn apply(
    transaction: &mut Transaction<'_>,
    shares: &mut EntryShares,
    answers: &mut KeptAnswers,
    proposal: &Proposal,
) -> Result<Outcome, StateError> {
    let empty = Command::default();
    let command = proposal.command.as_ref().unwrap_or(&empty);
    if proposal.session == 0 {
        return execute(transaction, command);
    }
    let key = SessionKey { session: proposal.session };
    let Some(mut session) = transaction.get(&key)? else {
        return Ok(outcome(transaction, What::SessionExpired(true)));
    };
    answers.adopt(transaction, &key, &mut session)?;
    if proposal.lowest_unanswered > session.lowest_unanswered {
        // The sender has received these outcomes. None is kept beyond the window.
        let window_end = session.lowest_unanswered.saturating_add(limits::SESSION_WINDOW);
        let received = session.lowest_unanswered..proposal.lowest_unanswered.min(window_end);
        answers.forget(transaction, &key, &session, received)?;
        session.lowest_unanswered = proposal.lowest_unanswered;
    }
    session.used_at = transaction.stamp();
    transaction.put(&key, &session);
    transaction.keep();
    if proposal.number < session.lowest_unanswered {
        return Ok(outcome(transaction, What::GivenUp(true)));
    }
    let kept = AnswerKey { session: proposal.session, number: proposal.number };
    if let Some(answer) = answers.find(transaction, &session, &kept)? {
        return Ok(answer);
    }
    if proposal.number - session.lowest_unanswered >= limits::SESSION_WINDOW {
        return Ok(outcome(transaction, What::Busy(true)));
    }
    let (account, reads_before) = (command.charged_account(), transaction.entry_reads());
    let has_had_share = account.is_some_and(|account| shares.is_used_up(transaction, account));
    let answer = if has_had_share || transaction.is_full() {
        outcome(transaction, What::Busy(true))
    } else {
        execute(transaction, command)?
    };
    // If the command has closed its own session, no retry can read the outcome, so do not store it.
    if transaction.get(&key)?.is_some() {
        answers.keep(transaction, &session, &kept, &answer)?;
    }
    if let Some(account) = account {
        shares.charge(account, transaction.entry_reads() - reads_before);
    }
    Ok(answer)
}

/// Runs a command atomically, rolling it back if it is rejected, and audits the outcome.
pub(super) fn execute(
    transaction: &mut Transaction<'_>,
    command: &Command,
) -> Result<Outcome, StateError> {
    transaction.keep();
    let totals = transaction.totals();
    transaction.set_caller(command)?;
    let mut before = AuditedState::default();
    let reads_max = reads_max(transaction, command);
    let work = |it: &mut Transaction<'_>| execute_once(it, command, &mut before);
    let what = match transaction.with_read_limit(reads_max, work) {
        Ok(what) => what,
        Err(Stop::Refused(rejection)) => {
            transaction.roll_back();
            assert_eq!(transaction.totals(), totals, "a rejected command changed the totals");
            What::Rejection(rejection)
        }
        Err(Stop::Failed(error)) => return Err(error),
    };
    audit::record_outcome(transaction, command, &what, &before)?;
    pace::count(transaction, &what)?;
    audit_pace::count(transaction, command, &what)?;
    transaction.keep();
    Ok(outcome(transaction, what))
}

/// Returns the number of reads that a command may make. The cluster's own upkeep must never be
/// refused, so it limits the size of its steps itself.
fn reads_max(transaction: &Transaction<'_>, command: &Command) -> usize {
    let is_large = matches!(&command.what, Some(CommandKind::Tree(tree)) if pace::is_large(tree));
    let user = &transaction.actor().user;
    match transaction.account() {
        Some(account) if !user.is_empty() && *user != account.0.as_slice() => {
            limits::EXTERNAL_READS_MAX
        }
        None if !is_large => usize::MAX,
        Some(_) | None => limits::READS_MAX,
    }
}

/// Runs a command subject to its conditions, fence and quotas. Returns the stored result instead if
/// it has already run under its idempotency key. `before` gets the rights that it may change.
fn execute_once(
    transaction: &mut Transaction<'_>,
    command: &Command,
    before: &mut AuditedState,
) -> Result<What, Stop> {
    new_instances::check(transaction, command)?;
    if let Some(asked) = &command.idempotency
        && let Some(done) = idempotent::replay(transaction, asked)?
    {
        // Returning the result of a large batch is work too, which a small request can cause.
        if done.steps.len() > limits::STEPS_REPLAYED_FREELY {
            pace::run(transaction, command, |_transaction| Ok(()))?;
        }
        return Ok(What::Done(done));
    }
    pace::run(transaction, command, |transaction| {
        *before = audit::before(transaction, command)?;
        execute_new(transaction, command)
    })
}

fn execute_new(transaction: &mut Transaction<'_>, command: &Command) -> Result<What, Stop> {
    audit_pace::check(transaction, command)?;
    transaction.set_reaches(command)?;
    let before = quota::before(transaction, command)?;
    if_header::check(transaction, command)?;
    let what = command::apply(transaction, command)?;
    lock::check_fence_met(transaction, command)?;
    if let Some((save, refusal)) = quota::check(transaction, &before)? {
        command::waive_quota(transaction, save, refusal)?;
    }
    if let Some(asked) = &command.idempotency {
        idempotent::keep(transaction, asked, &what)?;
    }
    Ok(what)
}

fn outcome(transaction: &Transaction<'_>, what: What) -> Outcome {
    Outcome { stamp: transaction.stamp(), index: transaction.position().index, what: Some(what) }
}
