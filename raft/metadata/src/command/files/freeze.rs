//! Keeps the tree of a frozen datasource as it is, for every caller.
//!
//! A command is judged by the changes that it has added to the feed, so no kind of command can be
//! forgotten. The system group decides about the freeze, and this group holds a copy.

use skep_placement::ids::EntryId;

use crate::keys::{ChangeKey, LimitsKey};
use crate::level::Level;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::Denial;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    ChangeKind, ChangeRecord, Command, CopyFreeze, Done, RejectionCode, command, tree_command,
};

/// Stores the copy, unless the group has a newer one.
pub(crate) fn copy(transaction: &mut Transaction<'_>, command: &CopyFreeze) -> Result<Done, Stop> {
    let mut limits = transaction.get(&LimitsKey {})?.unwrap_or_default();
    if command.as_of >= limits.frozen_as_of {
        (limits.frozen, limits.frozen_as_of) = (command.frozen, command.as_of);
        transaction.put(&LimitsKey {}, &limits);
    }
    Ok(Done::default())
}

/// Rejects the command that has just run if it has changed a frozen tree.
pub(crate) fn check(transaction: &Transaction<'_>, command: &Command) -> Result<(), Stop> {
    if transaction.level() < Level::TWO
        || is_exempt(command)
        || !transaction.get(&LimitsKey {})?.is_some_and(|limits| limits.frozen)
    {
        return Ok(());
    }
    // The feed shows neither markers nor old versions.
    if transaction.may_change_objects() {
        return Err(refuse(RejectionCode::Forbidden, Denial::Frozen.to_string()));
    }
    let start = ChangeKey { index: transaction.position().index, sub: 0 };
    for row in read::rows_after(transaction.state(), &[], &start) {
        let (_, change) = row?;
        if change.stamp == transaction.stamp() && changes_files(&change) {
            return Err(refuse(RejectionCode::Forbidden, Denial::Frozen.to_string()));
        }
    }
    Ok(())
}

/// Returns true for a command that asks to be let through, and for the expiry of recycle bins.
fn is_exempt(command: &Command) -> bool {
    let Some(command::What::Tree(tree)) = &command.what else { return false };
    command.even_if_frozen || matches!(tree.what, Some(tree_command::What::EmptyBins(_)))
}

/// Returns false for locks, for private notes such as bookmarks, and for the hidden copies of jobs.
fn changes_files(change: &ChangeRecord) -> bool {
    let tops = || change.from.iter().chain(&change.to).filter_map(|place| place.chain.first());
    let is_hidden = tops().all(|top| *top != EntryId::ROOT.0.as_slice())
        && change.entry != EntryId::ROOT.0.as_slice();
    change.kind() != ChangeKind::Lock && change.owner.is_empty() && !is_hidden
}
