//! Passes the restrictions of a file, the *predecessor*, to the next file that has its name.
//!
//! Invariant: that file is restricted from the command in which it gets the name, or the command is
//! refused. This does not depend on the guess that the steps are a save.

use skep_placement::ids::{ContentId, EntryId};

use super::{is_recent, is_restricted, names, successor_id};
use crate::command::access::replacement::{self, Replacement};
use crate::command::files::copy_entry::derive;
use crate::command::files::{note, put_file};
use crate::keys::{GoneKey, Room, RoomKey, VersionByIdKey, VersionKey};
use crate::level::Level;
use crate::state::access::reach::{former_places, origin};
use crate::state::contents::content;
use crate::state::files::freed_name;
use crate::state::files::path::Located;
use crate::state::files::tree::{self, Target};
use crate::state::past::bin_role;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{ByIdRecord, Change, GoneRecord, RejectionCode, VersionRecord};

/// Lets `write` create a file at a free name, under the id that it is given.
pub(super) fn create(
    transaction: &mut Transaction<'_>,
    target: &Target,
    drawn: EntryId,
    write: impl FnOnce(&mut Transaction<'_>, EntryId) -> Result<Located, Stop>,
) -> Result<Located, Stop> {
    let Some(predecessor) = predecessor(transaction, target)? else {
        return write(transaction, drawn);
    };
    let entry = successor_id(transaction, predecessor, drawn);
    let made = write(transaction, entry)?;
    pass_notes(transaction, predecessor, made.entry)?;
    Ok(made)
}

/// Prepares the move of `source` to a free name. Returns the file that has the name if it needed a
/// new id, which completes the move.
pub(super) fn move_in(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
) -> Result<Option<Located>, Stop> {
    let predecessor = predecessor(transaction, target)?.filter(|_| !source.is_folder());
    let Some(predecessor) = predecessor else { return Ok(None) };
    pass_notes(transaction, predecessor, source.entry)?;
    if !is_restricted(transaction, predecessor)
        || lineage::are_related(&predecessor.0, &source.entry.0)
    {
        return Ok(None);
    }
    // These name the source's id, and would not follow it to a new one.
    if is_restricted(transaction, source.entry)
        || replacement::is_shared(transaction, source)
        || transaction.get(&RoomKey { room: Room::Entry(source.entry) })?.is_some()
    {
        return Err(refusal("has shares, comments or restrictions of its own"));
    }
    let drawn = derive(&transaction.stamp().to_be_bytes(), b"entry", source.entry);
    let entry = EntryId(lineage::successor(&predecessor.0, drawn));
    move_under_new_id(transaction, source, target, entry).map(Some)
}

/// Rejects a file that a job is about to bring to a free name, if it would lack restrictions.
pub(in crate::command) fn check_arrival_by_job(
    transaction: &Transaction<'_>,
    target: &Target,
    arriving: &[u8],
) -> Result<(), Stop> {
    let Some(predecessor) = predecessor(transaction, target)? else { return Ok(()) };
    if !lineage::are_related(&predecessor.0, arriving)
        && has_restrictions(transaction, predecessor)?
    {
        return Err(refusal("comes from another datasource"));
    }
    Ok(())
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
    Ok(left)
}

fn pass_notes(transaction: &mut Transaction<'_>, from: EntryId, to: EntryId) -> Result<(), Stop> {
    if note::copy_tested(transaction, from, to)? {
        Ok(())
    } else {
        Err(refusal("has another value in a tag that a security policy tests"))
    }
}

fn applies(transaction: &Transaction<'_>) -> bool {
    transaction.level() >= Level::THREE && transaction.saver().is_some()
}

fn has_restrictions(transaction: &Transaction<'_>, file: EntryId) -> Result<bool, StateError> {
    Ok(is_restricted(transaction, file) || Replacement::Unrelated.lacks_note(transaction, file)?)
}

/// Returns the file that has lately left the target's name, if the caller could have edited it.
fn predecessor(transaction: &Transaction<'_>, target: &Target) -> Result<Option<EntryId>, Stop> {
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

/// Moves a file with its notes and versions. Those keep their numbers and dates, and the file its
/// former places, so shares hide what they would hide after a plain move.
fn move_under_new_id(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
    entry: EntryId,
) -> Result<Located, Stop> {
    let rows = read::rows::<VersionKey>(transaction.state(), &[&source.entry], Direction::Forward);
    let versions = rows.take(limits::HEIR_VERSIONS_MAX + 1).map(|row| row.map(|(_, it)| it));
    let versions = versions.collect::<Result<Vec<VersionRecord>, StateError>>()?;
    if versions.len() > limits::HEIR_VERSIONS_MAX {
        return Err(refusal("has too many versions"));
    }
    let Some((current, older)) = versions.split_first() else {
        return Err(StateError::corrupt(format!("file {} has no version", source.entry)).into());
    };
    for version in &versions {
        content::share(transaction, ContentId(version.content))?;
    }
    let places = former_places::for_successor(transaction.state(), source, transaction.stamp())?;
    tree::discard_duplicate(transaction, source, Change::Replaced)?;
    let mut current = VersionRecord { mtime: source.current.mtime, ..current.clone() };
    let before = current.number.saturating_sub(1);
    let file = put_file::new_file_after(transaction, target, entry, before, &mut current)?;
    for version in older {
        let id = read::stored_id(&version.version, "a version id")?;
        put_file::store_version(transaction, &VersionByIdKey { entry, version: id }, version)?;
    }
    let (key, record) = tree::by_id(transaction, entry)?;
    transaction.put(&key, &ByIdRecord { earlier_places: former_places::bounded(places), ..record });
    note::copy(transaction, source.entry, entry)?;
    // The source stays in the history, where the same restrictions must protect its content.
    origin::add(transaction, source, &file)?;
    Ok(file)
}

fn refusal(cause: &str) -> Stop {
    let detail = format!(
        "a file with restricted access had this name within the last hour, and this one cannot \
         take on its restrictions because it {cause}; upload its contents, or use the web page"
    );
    refuse(RejectionCode::Forbidden, detail)
}
