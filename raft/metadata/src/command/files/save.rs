//! Continues a file that a program saves in several steps: it renames or deletes the *original*,
//! and fills the name with a fresh file, the *successor*. Windows does the like ("tunneling").
//!
//! Invariants:
//! - The successor has the original's restrictions from the command in which it gets the name.
//!   `inheritance` sees to that even if no save is recognised.
//! - The two become one file only once the original is deleted, so that a kept original never gets
//!   another document's content. Shares continue only if the original was set aside under the name
//!   of a backup, and show no version that was never current in it.
//! - Every step leaves a complete tree. If the next one never comes, both files simply remain.

mod fresh;
mod inheritance;
mod leftovers;
mod members;
mod names;

use skep_placement::ids::{ContentId, EntryId};

pub(in crate::command) use fresh::{acts_as_upload, is_set_aside_or_back};
pub(in crate::command) use inheritance::{
    check_arrival_by_job, check_change_of_kind, create_heir, leaving,
};
pub(in crate::command) use leftovers::{is_lock_file, is_spent_folder, mark_placeholder};
pub(in crate::command) use members::{check_members, members_may_inherit};

use super::copy_entry::derive;
use super::{note, overwrite, put_file};
use crate::command::access::replacement::{self, Replacement};
use crate::command::past::recycle::{self, Bin};
use crate::keys::{ByIdKey, Descending, LockKey, VersionKey};
use crate::state::access::reach::origin;
use crate::state::contents::content;
use crate::state::files::path::{self, Located};
use crate::state::files::predecessor::is_restricted;
use crate::state::files::tree::{self, Target};
use crate::state::files::{freed_name, lock};
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::past::stays::Itinerary;
use crate::state::rejection::Stop;
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, Change, EntryKind, FreedBy, FreedName, Stay, VersionRecord,
};

/// Returns the mark for a file that is about to leave its name, if that may begin a save.
pub(crate) fn freeing(
    transaction: &Transaction<'_>,
    file: &Located,
    by: FreedBy,
) -> Result<Option<FreedName>, StateError> {
    let (Some(saver), Some((parent, name))) = (transaction.saver(), &file.place) else {
        return Ok(None);
    };
    if file.is_folder()
        || !transaction.source_sight().trail(file)?.allows(bits::CHANGE)
        || bin_role::is_within_bin(transaction.state(), file)?
    {
        return Ok(None);
    }
    // A program may delete its backup before it writes the new file.
    let earlier = freed_name::of(transaction.state(), file.entry)?;
    if by == FreedBy::Deletion
        && let Some(earlier) = earlier.filter(|it| is_under_way(transaction, it))
        && is_set_aside(transaction, file, &earlier)?
    {
        return Ok(Some(earlier));
    }
    Ok(Some(FreedName {
        credential: saver.credential.clone(),
        parent: tree::bytes_of(*parent),
        name: name.clone(),
        by: by.into(),
        freed_at: transaction.stamp(),
        ..FreedName::default()
    }))
}

/// Stores the result of [`freeing`], once the file has left its name.
pub(crate) fn mark(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    freed: Option<FreedName>,
) -> Result<(), StateError> {
    if freed.is_some() {
        let (key, record) = tree::by_id(transaction, entry)?;
        transaction.put(&key, &ByIdRecord { freed, ..record });
    }
    Ok(())
}

/// Writes a version to a free name, as a new file or as the continuation of a deleted one.
pub(crate) fn create_file(
    transaction: &mut Transaction<'_>,
    target: &Target,
    entry: EntryId,
    version: &mut VersionRecord,
) -> Result<Located, Stop> {
    let saved = original_of(transaction, target)?;
    if let Some((original, freed)) = &saved
        && (freed.by() != FreedBy::Deletion || deletes_first(transaction))
        && let Some(file) = take_from_bin(transaction, *original, freed, target)?
    {
        return put_file::add_version(transaction, target, &file, version);
    }
    create_successor(transaction, target, saved, entry, |transaction, entry| {
        put_file::new_file(transaction, target, entry, version)
    })
}

/// Lets `write` create a copy at a free name, under the id that it is given. That is `entry`,
/// unless the copy is the successor of a restricted file.
pub(crate) fn create_copy(
    transaction: &mut Transaction<'_>,
    target: &Target,
    entry: EntryId,
    write: impl FnOnce(&mut Transaction<'_>, EntryId) -> Result<Located, Stop>,
) -> Result<Located, Stop> {
    let saved = original_of(transaction, target)?;
    create_successor(transaction, target, saved, entry, write)
}

fn create_successor(
    transaction: &mut Transaction<'_>,
    target: &Target,
    saved: Option<(EntryId, FreedName)>,
    entry: EntryId,
    write: impl FnOnce(&mut Transaction<'_>, EntryId) -> Result<Located, Stop>,
) -> Result<Located, Stop> {
    let inherits = transaction.follows(PastRule::NAMES_RESTRICT);
    let original = saved.as_ref().filter(|(it, _)| !inherits && is_restricted(transaction, *it));
    let entry = original.map_or(entry, |(it, _)| EntryId(lineage::successor(&it.0, entry.0)));
    let made = create_heir(transaction, target, EntryKind::File, entry, write)?;
    if let Some(saved) = saved {
        pair(transaction, saved, made.entry)?;
    }
    Ok(made)
}

/// Prepares the move of `source` to a free name. Returns the file that has the name if that has
/// completed the move.
pub(crate) fn fill(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
) -> Result<Option<Located>, Stop> {
    // The copy that a job has staged is no step of a save.
    let is_staged =
        transaction.follows(PastRule::JOBS_KEEP_IDS) && !source.is_within(EntryId::ROOT);
    let (original, freed) = match original_of(transaction, target)?.filter(|_| !is_staged) {
        Some((original, freed)) if fresh::is_fresh(transaction, source, original, &freed)? => {
            (original, freed)
        }
        Some(_) | None => return inheritance::move_in(transaction, source, target),
    };
    let is_rename = source.chain.last() == Some(&target.folder.entry);
    if is_rename && let Some(file) = take_from_bin(transaction, original, &freed, target)? {
        tree::discard_duplicate(transaction, source, Change::Replaced)?;
        return absorb(transaction, source, target, original, Some(file)).map(Some);
    }
    let inherits = transaction.follows(PastRule::NAMES_RESTRICT);
    let renewed = if inherits || !is_restricted(transaction, original) {
        inheritance::move_in(transaction, source, target)?
    } else {
        // Restrictions name a lineage, so the content needs an id of that lineage.
        let drawn = derive(&transaction.stamp().to_be_bytes(), b"entry", source.entry);
        let entry = EntryId(lineage::successor(&original.0, drawn));
        tree::discard_duplicate(transaction, source, Change::Replaced)?;
        Some(absorb(transaction, source, target, entry, None)?)
    };
    pair(transaction, (original, freed), renewed.as_ref().unwrap_or(source).entry)?;
    Ok(renewed)
}

/// Completes a save instead of deleting its renamed original, which takes the successor's name,
/// versions and locks. Returns false if the deletion is an ordinary one.
pub(crate) fn complete(
    transaction: &mut Transaction<'_>,
    original: &Located,
    bin: Option<&Bin<'_>>,
) -> Result<bool, Stop> {
    if transaction.saver().is_none() {
        return Ok(false);
    }
    let freed = freed_name::of(transaction.state(), original.entry)?;
    let freed = freed.filter(|it| it.by() == FreedBy::Rename && is_under_way(transaction, it));
    let Some(freed) = freed else { return Ok(false) };
    if transaction.follows(PastRule::SAVES_NEED_KNOWN_STEPS)
        && !is_set_aside(transaction, original, &freed)?
    {
        return Ok(false);
    }
    let Some((successor, target)) = successor_of(transaction, original, &freed)? else {
        return Ok(false);
    };
    let locks = lock::on(transaction.state(), successor.entry)?;
    tree::discard_duplicate(transaction, &successor, Change::Replaced)?;
    let file = move_back(transaction, original, &freed, &target)?;
    keep_saved_in_bin(transaction, &file, bin)?;
    absorb(transaction, &successor, &target, original.entry, Some(file))?;
    for (key, held) in locks {
        lock::put(transaction, &LockKey { entry: original.entry, ..key }, &held)?;
    }
    Ok(true)
}

/// Returns true if a file has left the name `freed` for one that programs use while they save.
fn is_set_aside(
    transaction: &Transaction<'_>,
    file: &Located,
    freed: &FreedName,
) -> Result<bool, StateError> {
    let Some((parent, name)) = &file.place else { return Ok(false) };
    if !transaction.follows(PastRule::SAVES_NEED_KNOWN_STEPS) {
        return Ok(fresh::is_backup_name(&freed.name, name));
    }
    if freed.parent == parent.0.as_slice() {
        return Ok(names::is_backup(&freed.name, name));
    }
    Ok(path::names_of(transaction.state(), *parent)?.iter().any(|it| names::is_folder_of_save(it)))
}

/// Returns true if the caller's program saves a file by deleting it and uploading another.
fn deletes_first(transaction: &Transaction<'_>) -> bool {
    !transaction.follows(PastRule::SAVES_NEED_KNOWN_STEPS)
        || transaction.saver().is_some_and(|it| it.deletes_first)
}

/// Copies the saved file into the bin as an overwrite would, unless saves skip bins.
fn keep_saved_in_bin(
    transaction: &mut Transaction<'_>,
    file: &Located,
    bin: Option<&Bin<'_>>,
) -> Result<(), Stop> {
    let bin = bin.filter(|_| !transaction.follows(PastRule::SAVES_SKIP_BINS));
    overwrite::keep_in_bin(transaction, file, bin)
}

/// Returns true if the caller took the last step of this save just before the present request.
fn is_under_way(transaction: &Transaction<'_>, freed: &FreedName) -> bool {
    transaction.saver().is_some_and(|saver| saver.credential == freed.credential)
        && is_recent(transaction, freed.freed_at.max(freed.filled_at), limits::SAVE_PAUSE_SECONDS)
}

/// Returns true if a saver's request began within `seconds` after `stamp`.
fn is_recent(transaction: &Transaction<'_>, stamp: u64, seconds: u64) -> bool {
    let passed = transaction.stamp().saturating_sub(stamp);
    transaction
        .saver()
        .is_some_and(|it| passed.saturating_sub(it.request_micros) <= seconds * 1_000_000)
}

/// Returns the file that the caller has just taken from the target's name.
fn original_of(
    transaction: &Transaction<'_>,
    target: &Target,
) -> Result<Option<(EntryId, FreedName)>, StateError> {
    if transaction.saver().is_none() {
        return Ok(None);
    }
    let former = freed_name::former(transaction.state(), target.folder.entry, &target.name)?;
    Ok(former.filter(|(_, freed)| is_under_way(transaction, freed)))
}

/// Returns the successor and its place, unless it has become a file in its own right.
fn successor_of(
    transaction: &Transaction<'_>,
    original: &Located,
    freed: &FreedName,
) -> Result<Option<(Located, Target)>, Stop> {
    let state = transaction.state();
    let Ok(entry) = EntryId::try_from(freed.successor.as_ref()) else { return Ok(None) };
    let parent = read::stored_id(&freed.parent, "a parent id")?;
    let (Some(file), Some(folder)) = (path::locate(state, entry)?, path::locate(state, parent)?)
    else {
        return Ok(None);
    };
    let is_successor = file.place == Some((parent, freed.name.clone()))
        && file.is_within(EntryId::ROOT)
        && !bin_role::is_within_bin(state, &file)?
        && transaction.sight().trail(&file)?.allows(bits::READ | bits::CHANGE)
        && fresh::is_unattached(transaction, &file)?
        && !Replacement::Successor(original.entry).lifts_restriction(transaction, &file)?;
    let target = Target { folder: folder.into(), name: freed.name.clone(), existing: None };
    Ok(is_successor.then_some((file, target)))
}

/// Records the successor, and gives it the restricting notes unless its name has passed them on.
fn pair(
    transaction: &mut Transaction<'_>,
    (original, freed): (EntryId, FreedName),
    successor: EntryId,
) -> Result<(), StateError> {
    if !transaction.follows(PastRule::NAMES_RESTRICT) {
        replacement::add_restricting_notes(transaction, original, successor)?;
    }
    let (successor, filled_at) = (tree::bytes_of(successor), transaction.stamp());
    mark(transaction, original, Some(FreedName { successor, filled_at, ..freed }))
}

/// Returns the original to its name if it was deleted into a recycle bin.
fn take_from_bin(
    transaction: &mut Transaction<'_>,
    original: EntryId,
    freed: &FreedName,
    target: &Target,
) -> Result<Option<Located>, Stop> {
    let is_recycled = tree::by_id(transaction, original)?.1.recycled_at != 0;
    let Some(recycled) = path::locate(transaction.state(), original)? else { return Ok(None) };
    if !is_recycled
        || freed.by() == FreedBy::Unspecified
        || !transaction.sight().trail(&recycled)?.allows(bits::READ | bits::CHANGE)
    {
        return Ok(None);
    }
    let file = move_back(transaction, &recycled, freed, target)?;
    note::write(transaction, original, recycle::NOTE, None)?;
    let root = recycled.chain.iter().rev().nth(1).map(|root| path::of_id(*root));
    keep_saved_in_bin(transaction, &file, Some(&Bin { root: root.as_ref(), id: &[] }))?;
    Ok(Some(file))
}

/// Gives the original its name again. Shares of its folder go on showing its past.
fn move_back(
    transaction: &mut Transaction<'_>,
    original: &Located,
    freed: &FreedName,
    target: &Target,
) -> Result<Located, Stop> {
    let file =
        tree::relink(transaction, original, &target.folder, &target.name, Change::MovedAway)?;
    let (_, mut record) = tree::by_id(transaction, file.entry)?;
    record.places_mut().forget(freed.freed_at..)?;
    if freed.by() == FreedBy::Deletion {
        record.shares_ended_at = transaction.stamp();
    }
    transaction.put(&ByIdKey { entry: file.entry }, &record);
    Ok(file)
}

/// Returns, for each version of `source`, the place at which it was replaced, unless that is in the
/// target's folder. Another folder may have fewer readers.
fn foreign_places(
    transaction: &Transaction<'_>,
    source: &Located,
    target: &Target,
    rows: &[(VersionKey, VersionRecord)],
) -> Result<Vec<Option<Box<Stay>>>, StateError> {
    let mut places = Vec::new();
    if transaction.follows(PastRule::MOVES_RECORD_STAYS) && rows.len() > 1 {
        let here = Vec::from_iter(target.folder.chain_with_self().into_iter().map(tree::bytes_of));
        let stays = Itinerary::ending(transaction, source.entry)?;
        for (_, next) in rows.iter().skip(1) {
            // If the place is not known exactly, the default stands for one that nobody reads.
            let stay = stays.iter().find(|stay| stay.left_at >= next.created_at);
            let stay = stay
                .filter(|it| it.passed.is_empty() && !it.is_inferred)
                .cloned()
                .unwrap_or_default();
            places.push((stay.datasource != 0 || stay.folders != here).then(|| Box::new(stay)));
        }
    }
    places.resize(rows.len(), None);
    Ok(places)
}

/// Adds the versions and notes of the discarded `source` to `entry`, which is created unless it
/// is already the `file` at the target. The versions keep their ids, which clients hold as ETags.
fn absorb(
    transaction: &mut Transaction<'_>,
    source: &Located,
    target: &Target,
    entry: EntryId,
    mut file: Option<Located>,
) -> Result<Located, Stop> {
    let rows = read::rows::<VersionKey>(transaction.state(), &[&source.entry], Direction::Backward);
    let rows = rows.collect::<Result<Vec<_>, StateError>>()?;
    let places = foreign_places(transaction, source, target, &rows)?;
    let versions = rows.into_iter().map(|(_, version)| version).zip(places);
    for (mut version, place) in versions.filter(|(it, _)| !it.is_placeholder && !it.is_hidden()) {
        let ended_in = version.ended_in.take().or(place);
        content::share(transaction, ContentId(version.content))?;
        version.created_at = transaction.stamp();
        if version.version == source.current.version {
            version.mtime = source.current.mtime;
        }
        let written = match file {
            Some(file) => put_file::add_version(transaction, target, &file, &mut version)?,
            None => put_file::new_file(transaction, target, entry, &mut version)?,
        };
        if version.version != source.current.version
            && transaction.follows(PastRule::SAVES_MARK_DRAFTS)
        {
            let key = VersionKey { entry, number: Descending(version.number) };
            transaction.put(&key, &VersionRecord { is_draft: true, ended_in, ..version });
        }
        file = Some(written);
    }
    let file =
        file.ok_or_else(|| StateError::corrupt(format!("file {} has no version", source.entry)))?;
    note::merge(transaction, source.entry, file.entry)?;
    // The source stays in the history, where the same restrictions must protect its content.
    replacement::add_restricting_notes(transaction, file.entry, source.entry)?;
    origin::add(transaction, source, &file)?;
    Ok(file)
}
