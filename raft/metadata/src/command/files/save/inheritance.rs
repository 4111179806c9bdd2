//! Passes the restrictions of a file or folder, the *predecessor*, to the next one at its path, the
//! *heir*. Below level 4, only files inherit, and only within one folder.
//!
//! Invariant: the heir is restricted from the command in which it gets the name, or the command is
//! refused. This does not depend on the guess that the steps are a save.

use skep_placement::ids::EntryId;

use super::{is_recent, is_restricted, names};
use crate::command::access::replacement::{self, Replacement};
use crate::command::files::copy_entry::derive;
use crate::command::files::{new_id, note};
use crate::keys::{ClosedNameKey, GoneKey, Room, RoomKey};
use crate::state::files::freed_name;
use crate::state::files::path::Located;
use crate::state::files::predecessor::{self, Predecessor};
use crate::state::files::tree::{self, Target};
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{Done, EntryKind, GoneRecord, HoldsStill, RejectionCode};

/// Lets `write` create an entry at a free name, under the id that it is given.
pub(in crate::command) fn create_heir(
    transaction: &mut Transaction<'_>,
    target: &Target,
    kind: EntryKind,
    drawn: EntryId,
    write: impl FnOnce(&mut Transaction<'_>, EntryId) -> Result<Located, Stop>,
) -> Result<Located, Stop> {
    let Some(predecessor) = predecessor_at(transaction, target, kind)? else {
        return write(transaction, drawn);
    };
    let entry = predecessor::new_id(transaction, predecessor, drawn)?;
    let made = write(transaction, entry)?;
    pass_notes(transaction, predecessor, made.entry)?;
    Ok(made)
}

/// Prepares the move of `source` to a free name. Returns the entry that has the name if it needed a
/// new id, which completes the move.
pub(super) fn move_in(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
) -> Result<Option<Located>, Stop> {
    let predecessor = predecessor_at(transaction, target, source.kind)?;
    let Some(predecessor) = predecessor else { return Ok(None) };
    pass_notes(transaction, predecessor, source.entry)?;
    if !predecessor.excludes(&source.entry.0) {
        return Ok(None);
    }
    // A job knows its copy by the id, which it chose before this predecessor had left.
    if transaction.follows(PastRule::JOBS_KEEP_IDS) && !source.is_within(EntryId::ROOT) {
        return Err(refusal(transaction, source.kind, "was already on its way"));
    }
    move_as_heir(transaction, source, target, predecessor).map(Some)
}

/// Moves `source` to a free name or to its own, under an id of the predecessor's lineage.
pub(super) fn move_as_heir(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
    predecessor: Predecessor,
) -> Result<Located, Stop> {
    // These name the source's id, and would not follow it to a new one.
    if is_restricted(transaction, source.entry)
        || replacement::is_shared(transaction, source)
        || transaction.get(&RoomKey { room: Room::Entry(source.entry) })?.is_some()
    {
        return Err(refusal(
            transaction,
            source.kind,
            "has shares, comments or restrictions of its own",
        ));
    }
    let parts =
        new_id::parts_of(transaction, source, |cause| refusal(transaction, source.kind, cause))?;
    let drawn = EntryId(derive(&transaction.stamp().to_be_bytes(), b"entry", source.entry));
    let entry = predecessor.heir_id(transaction, drawn)?;
    new_id::move_as(transaction, source, parts, target, entry)
}

/// Rejects a move over an entry of the other kind, which has not inherited what `source` must.
pub(in crate::command) fn check_change_of_kind(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
) -> Result<(), Stop> {
    if target.existing.as_ref().is_none_or(|it| it.kind == source.kind) {
        return Ok(());
    }
    match predecessor::find(transaction, &target.folder, &target.name, source.kind)? {
        Some(found) if found.excludes(&source.entry.0) => Err(replacement::refusal()),
        Some(found) => pass_notes(transaction, found, source.entry),
        None => Ok(()),
    }
}

/// Names the lineage that a job must give to what it brings to a free name. A job that cannot give
/// one sends no kind, and is rejected if its file would lack restrictions.
pub(in crate::command) fn check_arrival_by_job(
    transaction: &Transaction<'_>,
    target: &Target,
    command: &HoldsStill,
) -> Result<Done, Stop> {
    if command.arriving_kind() != EntryKind::Unspecified {
        let found = predecessor_at(transaction, target, command.arriving_kind())?;
        let needed = found.filter(|it| it.excludes(&command.arriving));
        let chosen_entry = needed.map(|it| tree::bytes_of(it.entry)).unwrap_or_default();
        return Ok(Done { chosen_entry, ..Done::default() });
    }
    if let Some(predecessor) = predecessor_at(transaction, target, EntryKind::File)?
        && !lineage::are_related(&predecessor.entry.0, &command.arriving)
        && has_restrictions(transaction, predecessor.entry)?
    {
        return Err(refusal(transaction, EntryKind::File, "comes from another datasource"));
    }
    Ok(Done::default())
}

/// Lets `leave` take a file from its name. The name passes nothing on if a save only borrowed it,
/// because programs use the same temporary names for all documents.
pub(in crate::command) fn leaving<T>(
    transaction: &mut Transaction<'_>,
    file: &Located,
    leave: impl FnOnce(&mut Transaction<'_>) -> Result<T, Stop>,
) -> Result<T, Stop> {
    let place = file.place.as_ref().filter(|_| applies(transaction) && !file.is_folder());
    let Some((parent, name)) = place else { return leave(transaction) };
    let before = freed_name::of(transaction.state(), file.entry)?
        .filter(|it| is_recent(transaction, it.freed_at, limits::INHERITANCE_SECONDS));
    let had_restrictions = has_restrictions(transaction, file.entry)?;
    let left = leave(transaction)?;
    // A backup is deleted or returns. A file that moves on may itself be in the middle of a save.
    let (_, after) = tree::by_id(transaction, file.entry)?;
    let is_deleted = after.recycled_at != 0 || after.unlinked_at != 0;
    let is_backup =
        names::is_temporary(name) && before.is_some_and(|it| is_deleted || it.name == after.name);
    // A temporary file gets the notes of its document only as it leaves.
    if is_backup || (!had_restrictions && has_restrictions(transaction, file.entry)?) {
        let key = GoneKey::new(*parent, name);
        if let Some(gone) = transaction.get(&key)? {
            transaction.put(&key, &GoneRecord { was_borrowed: true, ..gone });
        }
    }
    if is_backup && transaction.follows(PastRule::DELETIONS_CLOSE_NAMES) {
        transaction.delete(&ClosedNameKey::new(*parent, name, &file.entry.0));
    }
    Ok(left)
}

pub(super) fn pass_notes(
    transaction: &mut Transaction<'_>,
    from: Predecessor,
    to: EntryId,
) -> Result<(), Stop> {
    if !from.passes_notes || note::copy_tested(transaction, from.entry, to)? {
        Ok(())
    } else {
        Err(refusal(
            transaction,
            EntryKind::File,
            "has another value in a tag that a security policy tests",
        ))
    }
}

fn applies(transaction: &Transaction<'_>) -> bool {
    transaction.follows(PastRule::NAMES_RESTRICT) && transaction.saver().is_some()
}

fn has_restrictions(transaction: &Transaction<'_>, file: EntryId) -> Result<bool, StateError> {
    Ok(is_restricted(transaction, file) || Replacement::Unrelated.lacks_note(transaction, file)?)
}

fn predecessor_at(
    transaction: &Transaction<'_>,
    target: &Target,
    kind: EntryKind,
) -> Result<Option<Predecessor>, Stop> {
    if transaction.follows(PastRule::PATHS_RESTRICT) {
        return Ok(predecessor::find(transaction, &target.folder, &target.name, kind)?);
    }
    let file = last_file(transaction, target)?.filter(|_| kind == EntryKind::File);
    Ok(file.map(|entry| Predecessor {
        entry,
        passes_lineage: is_restricted(transaction, entry),
        passes_notes: true,
    }))
}

/// Returns the file that has lately left the target's name, if the caller could have edited it.
fn last_file(transaction: &Transaction<'_>, target: &Target) -> Result<Option<EntryId>, Stop> {
    let restrictions = transaction.restrictions();
    if !applies(transaction)
        || (restrictions.entries.is_empty() && restrictions.namespaces.is_empty())
    {
        return Ok(None);
    }
    let last = freed_name::last_file(transaction.state(), target.folder.entry, &target.name)?;
    let last = last.filter(|it| is_recent(transaction, it.left_at, limits::INHERITANCE_SECONDS));
    let Some(last) = last else { return Ok(None) };
    let sight = transaction.sight();
    let trail = sight.member(&sight.trail(&target.folder)?, &target.name, &last.was)?;
    if !trail.allows(bits::READ | bits::CHANGE)
        || bin_role::is_within_bin(transaction.state(), &target.folder)?
    {
        return Ok(None);
    }
    Ok(Some(read::stored_id(&last.was.entry, "an entry id")?))
}

fn refusal(transaction: &Transaction<'_>, kind: EntryKind, cause: &str) -> Stop {
    let kind = if kind == EntryKind::Folder { "folder" } else { "file" };
    if transaction.restrictions().inherits {
        let detail = format!(
            "this name passes on the restrictions of another {kind}, and this one cannot take them \
             on because it {cause}; copy it instead, or choose another name"
        );
        return refuse(RejectionCode::Forbidden, detail);
    }
    let detail = format!(
        "a {kind} with restricted access had this name within the last hour, and this one cannot \
         take on its restrictions because it {cause}; upload its contents, or use the web page"
    );
    refuse(RejectionCode::Forbidden, detail)
}
