//! The entry point of the state machine, which applies a committed log entry to a group's state.
//!
//! Applying is deterministic. It reads no clock, uses no randomness and does no I/O except through
//! the given [`ReadState`], so all replicas compute the same changes from the same entries.
//!
//! Invariants:
//! - Each log entry is applied once.
//! - A proposal takes effect at most once, and atomically.
//! - Stamps (the timestamps that proposals are given) strictly increase.
//!
//! A rejection is an ordinary outcome. An error means that the local store has failed or is
//! corrupt. The node must then stop, because skipping the entry would make the replicas diverge.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod answers;
mod audit;
mod audit_pace;
mod audited_changes;
mod audited_facts;
mod audited_hold;
mod audited_names;
mod audited_object;
mod audited_settings;
mod entry_shares;
mod pace;
mod rights_change;
mod session;

use self::answers::KeptAnswers;
use self::entry_shares::EntryShares;
use crate::keys::{AppliedIndexKey, FormatKey, StampKey};
use crate::level::Level;
use crate::state::transaction::Transaction;
use crate::state::{ApplyPosition, GroupKind, ages, indexes, read};
use crate::store::{Changes, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Batch, Command, Outcome, Outcomes, Proposal, Rejection, outcome};

/// Applies the batch in one log entry. Each proposal gets its own stamp and succeeds or fails
/// independently. Returns the changes to commit, and one outcome per proposal.
///
/// The batch must come from [`crate::level::decode_entry`], which refuses unknown levels.
///
/// # Errors
/// After an [`ApplyError`] the node must stop. Bad client input causes a rejection, never an error.
pub fn apply_batch(
    state: &dyn ReadState,
    kind: GroupKind,
    position: ApplyPosition,
    batch: &Batch,
) -> Result<(Changes, Outcomes), ApplyError> {
    let applied = read::get(state, &AppliedIndexKey {})?.unwrap_or(0);
    if position.index <= applied {
        return Err(ApplyError::AlreadyApplied { index: position.index, applied });
    }
    let mut transaction = Transaction::begin(state, kind, position)?;
    if read::get(state, &FormatKey {})?.is_none() {
        transaction.put(&FormatKey {}, &Level::ONE.state_format());
    }
    let mut outcomes = Vec::with_capacity(batch.proposals.len());
    let mut written_bytes = Vec::with_capacity(batch.proposals.len());
    let mut shares = EntryShares::default();
    let mut answers = KeptAnswers::default();
    for proposal in &batch.proposals {
        let last_stamp = transaction.stamp();
        transaction.advance(batch);
        let before = transaction.entry_bytes();
        // A datasource follows the system group to a new level with its next command.
        let known_level = proposal.command.as_ref().map_or(0, |command| command.level);
        transaction.raise_level(Level::from_wire(known_level));
        ages::record_gap(&mut transaction, batch, last_stamp)?;
        outcomes.push(apply_proposal(&mut transaction, &mut shares, &mut answers, proposal)?);
        written_bytes.push((transaction.entry_bytes() - before) as u64);
    }
    transaction.keep();
    answers.store(&mut transaction)?;
    transaction.put(&StampKey {}, &transaction.stamp());
    transaction.put(&AppliedIndexKey {}, &position.index);
    let has_indexes = kind == GroupKind::System && transaction.level() >= Level::FOUR;
    let mut changes = transaction.into_changes();
    if has_indexes {
        indexes::follow(state, position.index, &mut changes)?;
    }
    Ok((changes, Outcomes { outcomes, written_bytes }))
}

/// Applies a proposal and raises the level if its command says so.
fn apply_proposal(
    transaction: &mut Transaction<'_>,
    shares: &mut EntryShares,
    answers: &mut KeptAnswers,
    proposal: &Proposal,
) -> Result<Outcome, StateError> {
    let Some(command) = &proposal.command else {
        return session::apply(transaction, shares, answers, proposal);
    };
    let outcome = session::apply(transaction, shares, answers, proposal)?;
    if matches!(outcome.what, Some(outcome::What::Done(_))) {
        transaction.raise_level(command.resulting_level());
    }
    Ok(outcome)
}

/// Applies a command to a view of the system group and discards its changes. Returns its rejection,
/// if any. `clock` is the current time in microseconds.
///
/// # Errors
/// The store has failed or is corrupt.
pub fn rehearse(
    view: &SystemView,
    command: Command,
    clock: u64,
) -> Result<Option<Rejection>, StateError> {
    let position = ApplyPosition { index: view.index()? + 1, term: 0 };
    let mut transaction = Transaction::begin(view.state(), GroupKind::System, position)?;
    transaction.advance(&Batch { clock, ..Batch::default() });
    let outcome = session::execute(&mut transaction, &command)?.what;
    let Some(outcome::What::Rejection(rejection)) = outcome else { return Ok(None) };
    Ok(Some(rejection))
}

/// A failure to apply a log entry. It stops the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// The store failed or is corrupt.
    #[error(transparent)]
    State(#[from] StateError),
    /// The log and the state disagree about what was applied.
    #[error("cannot apply log entry {index}: entries up to {applied} are already applied")]
    AlreadyApplied {
        /// The index of the log entry.
        index: u64,
        /// The last index applied.
        applied: u64,
    },
}
