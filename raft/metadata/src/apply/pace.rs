//! Makes a user pause after a batch or a copy that kept the whole group waiting.
//!
//! The pause is part of the state, so parallel requests, other gateways and abandoned requests do
//! not escape it. A rejected command counts too.

use skep_placement::ids::RecordId;

use crate::keys::PauseKey;
use crate::state::limits;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::tree_command::What;
use crate::wire::meta::v1::{Command, Rejection, RejectionCode, command};

const SECOND: u64 = 1_000_000;

/// Rejects a batch or a copy during its user's pause. The rejection's value is the seconds left.
pub(super) fn check(transaction: &mut Transaction<'_>, command: &Command) -> Result<(), Stop> {
    let Some(key) = key_of(transaction, command) else { return Ok(()) };
    let Some(ends_at) = transaction.get(&key)? else { return Ok(()) };
    let seconds = ends_at.saturating_sub(transaction.clock()).div_ceil(SECOND);
    // A longer pause means that the clock has been set back.
    if seconds == 0 || seconds > limits::PAUSE_SECONDS_MAX {
        transaction.delete(&key);
        return Ok(());
    }
    Err(Stop::Refused(Rejection {
        code: RejectionCode::TooFrequent.into(),
        detail: format!("your last batch or copy was very large; try again in {seconds} s"),
        value: seconds,
        ..Rejection::default()
    }))
}

/// Starts a pause if the command that has just run was expensive.
pub(super) fn count(transaction: &mut Transaction<'_>, command: &Command) {
    let excess = transaction.reads().saturating_sub(limits::READS_WITHOUT_PAUSE);
    let seconds = u64::try_from(excess / limits::READS_PER_PAUSE_SECOND).unwrap_or(u64::MAX);
    if seconds > 0
        && let Some(key) = key_of(transaction, command)
    {
        let pause = seconds.min(limits::PAUSE_SECONDS_MAX) * SECOND;
        let ends_at = transaction.clock().saturating_add(pause);
        transaction.put(&key, &ends_at);
    }
}

/// Returns `None` if the command is not paced, or the time is unknown.
fn key_of(transaction: &Transaction<'_>, command: &Command) -> Option<PauseKey> {
    let Some(command::What::Tree(tree)) = &command.what else { return None };
    let user = RecordId::try_from(&*transaction.actor().user).ok()?;
    let is_paced = matches!(tree.what, Some(What::Batch(_) | What::CopyEntry(_)));
    (is_paced && transaction.clock() != 0).then_some(PauseKey { user })
}
