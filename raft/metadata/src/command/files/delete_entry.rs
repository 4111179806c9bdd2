//! Deletes entries, either permanently or by moving them to the recycle bin.

use skep_placement::ids::EntryId;

use super::save;
use crate::command::access::replacement::{self, Replacement};
use crate::command::past::recycle::{self, Bin, Recycled};
use crate::keys::CurrentKey;
use crate::state::access::{reach, root};
use crate::state::files::path::Located;
use crate::state::files::{entry, lock, precondition, tree};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, refuse, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::Direction;
use crate::wire::meta::v1::{Change, DeleteEntry, Done, FreedBy, RejectionCode};

/// Deletes an entry and its descendants atomically.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &DeleteEntry,
) -> Result<Done, Stop> {
    let located = reach::existing(transaction, command.path.as_ref())?;
    if located.entry == EntryId::ROOT {
        return Err(refuse(RejectionCode::Root, "the root of a tree cannot be deleted"));
    }
    precondition::check(transaction, command.condition.as_ref(), Some(&located), None)?;
    lock::check_removal(transaction, &located)?;
    root::check_removal(transaction, &located)?;
    text(&command.recycle_note_json, "restore location note", limits::NOTE_BYTES_MAX)?;
    if command.recursive_forbidden && located.is_folder() {
        let first =
            read::rows::<CurrentKey>(transaction.state(), &[&located.entry], Direction::Forward)
                .next()
                .transpose()?;
        if first.is_some() {
            return Err(refuse(RejectionCode::NotEmpty, "the folder is not empty"));
        }
    }
    if let Some(by) = replacement_of(command)
        && by.lifts_restriction(transaction, &located)?
    {
        return Err(replacement::refusal());
    }
    save::leaving(transaction, &located, |it| carry_out(it, command, &located))
}

/// Deletes an entry that may be deleted, unless that is the last step of a save.
fn carry_out(
    transaction: &mut Transaction<'_>,
    command: &DeleteEntry,
    located: &Located,
) -> Result<Done, Stop> {
    let freed = save::freeing(transaction, located, FreedBy::Deletion)?;
    let as_it_was =
        Done { entry: Some(entry::show(transaction.state(), located, false)?), ..Done::default() };
    let bin = Bin { root: command.recycle_root.as_ref(), id: &command.bin };
    if save::complete(transaction, located, bin.root.and(Some(&bin)))? {
        return Ok(as_it_was);
    }
    if save::is_lock_file(transaction, located)? || save::is_spent_folder(transaction, located)? {
        tree::discard_duplicate(transaction, located, Change::Deleted)?;
        return Ok(as_it_was);
    }
    let done = remove(transaction, command, located, as_it_was)?;
    save::mark(transaction, located.entry, freed)?;
    Ok(done)
}

/// Discards or recycles an entry. `as_it_was` is the result if it is discarded.
fn remove(
    transaction: &mut Transaction<'_>,
    command: &DeleteEntry,
    located: &Located,
    as_it_was: Done,
) -> Result<Done, Stop> {
    let bin = Bin { root: command.recycle_root.as_ref(), id: &command.bin };
    if command.permanently
        && (!command.only_from_bin || bin_role::is_within_bin(transaction.state(), located)?)
    {
        let why = if command.replaced { Change::Replaced } else { Change::Deleted };
        tree::discard(transaction, located, why)?;
        return Ok(as_it_was);
    }
    let note = &command.recycle_note_json;
    let recycled = if command.stays_in_bin && recycle::holds(transaction, &bin, located)? {
        recycle::take_out_of_folder(transaction, located, &bin, note)?
    } else {
        recycle::recycle(transaction, located, &bin, note, Change::Deleted)?
    };
    match recycled {
        Recycled::Discarded => Ok(as_it_was),
        Recycled::Moved(moved) => {
            let shown = entry::show(transaction.state(), &moved, false)?;
            Ok(Done {
                entry: Some(shown),
                final_path: recycle::path_in_bin(&moved),
                ..Done::default()
            })
        }
    }
}

/// Returns the entry that will replace the deleted one, or `None` if this is a plain deletion.
fn replacement_of(command: &DeleteEntry) -> Option<Replacement> {
    let by = EntryId::try_from(command.replaced_by.as_ref()).ok();
    if command.replaced {
        // A later step of the batch recreates a tree here. The gateway has already removed the
        // entries that it recreates from the command's restrictions, so any that remain would be
        // lost. Use `Copy`, because `Successor` would skip that check for a related folder.
        return Some(by.map_or(Replacement::Unrelated, Replacement::Copy));
    }
    by.map(Replacement::Successor)
}
