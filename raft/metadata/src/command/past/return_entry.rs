//! Returns one entry to its former place and content, as a step of a restore.
//!
//! Invariants: the entry keeps its id, and each part of the step needs the rights that it would
//! need by hand. Nothing is undeleted that reaping or a purge may have touched since the plan.

use skep_placement::ids::{EntryId, Stamp};

use super::{recycle, version};
use crate::command::files::{move_entry, note};
use crate::keys::{
    CurrentKey, Descending, HistoryHorizonKey, HistoryKey, LimitsKey, ReapKey, TerminatedName,
};
use crate::level::Level;
use crate::state::access::reach;
use crate::state::access::reach::origin::{self, BinOrigin};
use crate::state::files::path::{self, Located};
use crate::state::files::tree::{self, Parents, Target};
use crate::state::files::{entry, lock};
use crate::state::past::last_place::LastPlace;
use crate::state::past::{bin_role, hidden_version};
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::{Transaction, take_saturating};
use crate::store::StateError;
use crate::wire::meta::v1::{
    ByIdRecord, Change, DatasourceLimits, Done, EntryPath, MoveEntry, RejectionCode, ReturnEntry,
    SetTimes, UseVersion,
};

/// Undeletes or moves the entry, and then reverts it.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &ReturnEntry,
) -> Result<Done, Stop> {
    let id = path::checked(command.path.as_ref())?.0.entry;
    let last = LastPlace::of(transaction.state(), id)?.ok_or_else(outdated)?;
    let changed_at = last.located.current.changed_at.max(last.unlinked_at);
    if changed_at > command.planned_at && changed_at != transaction.stamp() {
        return Err(outdated());
    }
    if command.guards_places {
        check_places(transaction, command, &last)?;
    }
    if command.stays_deleted {
        return leave_behind(transaction, &last);
    }
    let path = Some(path::of_id(id));
    if let Some(to) = &command.to {
        let target = free(transaction, to, id)?;
        if last.unlinked_at == 0 {
            let moved = MoveEntry {
                from: path.clone(),
                to: Some(to.clone()),
                restore: bin_role::is_bin(transaction.state(), &last.located)?,
                bound_for_bin: origin::may_be_bin(&target.folder),
                ..MoveEntry::default()
            };
            move_entry::apply(transaction, &moved)?;
        } else {
            check_whole(transaction, &last, command.planned_at)?;
            undelete(transaction, last, &target, command.mtime)?;
        }
    }
    let mtime = command.mtime;
    if !command.of_version.is_empty() {
        let (version, of_version) = (command.version.clone(), command.of_version.clone());
        let revert = UseVersion {
            path,
            version,
            of_version,
            mtime,
            keep_mtime: true,
            with_hidden: command.with_hidden,
            ..UseVersion::default()
        };
        return version::use_again(transaction, &revert);
    }
    let located = path::existing(transaction.state(), path.as_ref())?;
    if located.current.mtime != mtime {
        return note::set_times(transaction, &SetTimes { path, mtime });
    }
    Ok(Done { entry: Some(entry::show(transaction.state(), &located, false)?), ..Done::default() })
}

/// Rejects the step if another command has filled its target or moved a folder since the plan.
fn check_places(
    transaction: &mut Transaction<'_>,
    command: &ReturnEntry,
    last: &LastPlace,
) -> Result<(), Stop> {
    let mut above_target = Vec::new();
    if let Some(to) = &command.to {
        let target = tree::target(transaction, Some(to), Parents::MUST_EXIST)?;
        if target.existing.as_ref().is_some_and(|it| it.current.changed_at > command.planned_at) {
            return Err(outdated());
        }
        above_target = bin_role::records_upward(transaction.state(), target.folder.entry)?;
    }
    for folder in last.records.iter().skip(1).chain(&above_target) {
        let Ok(parent) = EntryId::try_from(folder.parent.as_ref()) else { return Err(outdated()) };
        let moved_at = match folder.unlinked_at {
            0 => transaction
                .get(&CurrentKey::new(parent, &folder.name))?
                .map_or(0, |it| it.changed_at),
            unlinked_at => unlinked_at,
        };
        if moved_at > command.planned_at && moved_at != transaction.stamp() {
            return Err(outdated());
        }
    }
    Ok(())
}

/// Takes a purged file out of its deleted folder, which must not return with it.
fn leave_behind(transaction: &mut Transaction<'_>, last: &LastPlace) -> Result<Done, Stop> {
    let file = &last.located;
    let is_in_deleted_folder = last.unlinked_at != 0 && file.place.is_some();
    if !is_in_deleted_folder
        || file.is_folder()
        || !hidden_version::is_missing(transaction.state(), &file.current, true)?
    {
        return Err(outdated());
    }
    // Its size has counted since the deletion of the folder, and is about to be added again.
    transaction.count(|totals| {
        take_saturating(&mut totals.unlinked_bytes, file.current.size);
        Ok(())
    })?;
    tree::discard_duplicate(transaction, file, Change::Deleted)?;
    Ok(Done::default())
}

/// Outdates the plans that would undelete something, because a purge is about to run.
pub(crate) fn note_purge(transaction: &mut Transaction<'_>) -> Result<(), StateError> {
    if transaction.level() >= Level::TWO {
        let known = transaction.get(&LimitsKey {})?.unwrap_or_default();
        transaction
            .put(&LimitsKey {}, &DatasourceLimits { purged_at: transaction.stamp(), ..known });
    }
    Ok(())
}

/// Frees a name for `entry`. A later step returns the entry that had it to its own place.
fn free(transaction: &mut Transaction<'_>, to: &EntryPath, entry: EntryId) -> Result<Target, Stop> {
    let mut target = tree::target(transaction, Some(to), Parents::MUST_EXIST)?;
    target.check_visible(transaction)?;
    if let Some(other) = target.existing.take().filter(|it| it.entry != entry) {
        let name =
            recycle::free_name(transaction, target.folder.entry, &target.name, other.is_folder())?;
        let aside = MoveEntry {
            from: Some(path::of_id(other.entry)),
            to: Some(EntryPath { names: vec![name], ..path::of_id(target.folder.entry) }),
            ..MoveEntry::default()
        };
        move_entry::apply(transaction, &aside)?;
        let (key, record) = tree::by_id(transaction, other.entry)?;
        transaction.put(&key, &ByIdRecord { set_aside_at: transaction.stamp(), ..record });
    }
    Ok(target)
}

/// Rejects an entry that may have lost rows since the plan found all of them.
fn check_whole(
    transaction: &Transaction<'_>,
    last: &LastPlace,
    planned_at: u64,
) -> Result<(), Stop> {
    let is_abandoned = transaction.level() >= Level::THREE
        && last.records.iter().any(|record| record.never_visible && record.unlinked_at != 0);
    let is_whole = last.unlinked_at > transaction.get(&HistoryHorizonKey {})?.unwrap_or(0)
        && transaction.get(&LimitsKey {})?.unwrap_or_default().purged_at <= planned_at
        && last.above.first() == Some(&EntryId::ROOT)
        && !last.records.iter().any(|record| record.reaped)
        && !is_abandoned
        && (last.located.is_folder() || !last.located.current.version.is_empty());
    if is_whole { Ok(()) } else { Err(outdated()) }
}

/// Links a permanently deleted entry again, with everything below it.
fn undelete(
    transaction: &mut Transaction<'_>,
    last: LastPlace,
    target: &Target,
    mtime: u64,
) -> Result<(), Stop> {
    let LastPlace { mut located, above, .. } = last;
    let (entry, folder, stamp) = (located.entry, &target.folder, transaction.stamp());
    if !transaction.sight().last_trail(entry)?.allows(bits::READ) {
        return Err(refuse(RejectionCode::NotFound, "there is no such entry"));
    }
    lock::check_new_member(transaction, folder)?;
    let weight = tree::weight(transaction, &located)?;
    tree::check_depth(folder, weight)?;
    let origin = origin::may_be_bin(folder)
        .then(|| BinOrigin::of(transaction, entry, folder))
        .transpose()?;
    let (key, mut record) = tree::by_id(transaction, entry)?;
    if record.unlinked_at != 0 {
        transaction.delete(&ReapKey { since: Stamp(record.unlinked_at), entry });
        located.current.mtime = mtime;
        located.current.implicit = located.is_folder() && was_implicit(transaction, &record)?;
    }
    record.places_mut().end_stay(transaction, entry)?;
    if above != folder.chain_with_self() {
        let there = Located { chain: above, ..located.clone() };
        record.places_mut().leave_folder(transaction, &there)?;
    }
    transaction.put(&key, &ByIdRecord { unlinked_at: 0, replaced: false, ..record });
    transaction.count(|totals| {
        take_saturating(&mut totals.unlinked_bytes, weight.bytes);
        Ok(())
    })?;
    let back = tree::relink(transaction, &located, folder, &target.name, Change::MovedAway)?;
    match origin {
        Some(origin) => origin
            .expiring_from(stamp)
            .with_former(transaction, &back)?
            .store(transaction, &back)?,
        None => note::write(transaction, entry, recycle::NOTE, None)?,
    }
    reach::check_arrival(transaction, &back, None)
}

/// Returns true if a deleted folder existed only for the S3 keys that led through it.
fn was_implicit(transaction: &Transaction<'_>, folder: &ByIdRecord) -> Result<bool, StateError> {
    if transaction.level() < Level::FOUR {
        return Ok(false);
    }
    let key = HistoryKey {
        parent: read::stored_id(&folder.parent, "a parent id")?,
        name: TerminatedName(folder.name.clone()),
        until: Descending(folder.unlinked_at),
    };
    Ok(transaction.get(&key)?.and_then(|row| row.was).is_some_and(|was| was.implicit))
}

fn outdated() -> Stop {
    refuse(RejectionCode::PreconditionFailed, "the entry has changed since the restore was planned")
}
