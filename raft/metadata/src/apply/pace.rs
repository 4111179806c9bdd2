//! Makes an account pause after its commands have kept the group busy while others were waiting.
//!
//! The cost of a command is the number of reads that it makes from the store. Each account has a
//! leaky bucket that fills with this cost, even if the command is rejected. The bucket is part of
//! the replicated state, so a client cannot avoid the pause by sending requests in parallel, using
//! another gateway or abandoning its requests. If nobody else is waiting for the group, only very
//! large commands add to the bucket.

use crate::keys::PauseKey;
use crate::state::limits;
use crate::state::rejection::{Stop, refuse_with};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::tree_command::What;
use crate::wire::meta::v1::{Command, RejectionCode, TreeCommand, command};

const SECOND: u64 = 1_000_000;
/// The time in which a full bucket drains.
const BURST: u64 = (limits::READS_WITHOUT_PAUSE / limits::READS_PER_SECOND) as u64 * SECOND;

/// Rejects a tree command during its account's pause. The rejection's value is the seconds left.
pub(super) fn check(transaction: &mut Transaction<'_>, command: &Command) -> Result<(), Stop> {
    let Some(command::What::Tree(tree)) = &command.what else { return Ok(()) };
    // Never reject `PutFile`, because that would throw away the file's whole upload. Reject other
    // commands only if they can be large, or if others are waiting.
    let may_pause = is_large(tree) || transaction.is_contended();
    if matches!(tree.what, Some(What::PutFile(_))) || !may_pause {
        return Ok(());
    }
    let Some(key) = key_of(transaction) else { return Ok(()) };
    let Some(empty_at) = transaction.get(&key)? else { return Ok(()) };
    let left = empty_at.saturating_sub(transaction.clock());
    let seconds = left.saturating_sub(BURST).div_ceil(SECOND);
    // Delete the bucket if it has drained. Also delete it if the pause exceeds the maximum, which
    // can only happen if the clock has been set back.
    if left == 0 || seconds > limits::PAUSE_SECONDS_MAX {
        transaction.delete(&key);
    } else if seconds > 0 {
        let detail = format!("your last changes were very large; try again in {seconds} s");
        return Err(refuse_with(RejectionCode::TooFrequent, detail, seconds));
    }
    Ok(())
}

/// Returns true for the kinds of commands that change many entries.
pub(super) fn is_large(tree: &TreeCommand) -> bool {
    matches!(tree.what, Some(What::Batch(_) | What::CopyEntry(_)))
}

/// Adds the reads of the command that has just run to its account's bucket.
pub(super) fn count(transaction: &mut Transaction<'_>) -> Result<(), StateError> {
    let reads = transaction.reads();
    let free =
        if transaction.is_contended() { limits::READS_FREE } else { limits::READS_WITHOUT_PAUSE };
    let Some(key) = key_of(transaction).filter(|_| reads > free) else { return Ok(()) };
    let cost = (reads as u64).saturating_mul(SECOND) / limits::READS_PER_SECOND as u64;
    let now = transaction.clock();
    let empty_at = transaction.get(&key)?.unwrap_or(0).max(now).saturating_add(cost);
    transaction.put(&key, &empty_at.min(now + BURST + limits::PAUSE_SECONDS_MAX * SECOND));
    Ok(())
}

/// Returns the key of the bucket of the account that is charged for the command. Returns `None` for
/// the cluster's own commands, and if the time is unknown.
fn key_of(transaction: &Transaction<'_>) -> Option<PauseKey> {
    let account = transaction.account().filter(|_| transaction.clock() != 0)?;
    Some(PauseKey { account })
}
