//! Renames and moves entries. A folder of any size moves in one atomic step.
//!
//! Invariant: an entry is never moved into its own subtree, so the tree has no cycles.

use skep_placement::ids::EntryId;

use super::{note, overwrite, save};
use crate::command::access::replacement::{self, Replacement};
use crate::command::past::recycle::{self, Bin};
use crate::keys::{EntryMetaKey, TrailingName};
use crate::state::access::reach::origin::{self, BinOrigin};
use crate::state::access::{reach, root};
use crate::state::files::path::{self, Located};
use crate::state::files::tree::{self, Parents, Target};
use crate::state::files::{closed_name, entry, lock, precondition};
use crate::state::limits;
use crate::state::past::bin_role;
use crate::state::past::feed::{self, TreeChange};
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, id, refuse, text};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{Change, ChangeKind, Done, FreedBy, MoveEntry, RejectionCode};

/// Moves an entry to a path.
pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &MoveEntry) -> Result<Done, Stop> {
    let source =
        transaction.as_source(|transaction| reach::existing(transaction, command.from.as_ref()))?;
    if source.entry == EntryId::ROOT {
        return Err(refuse(RejectionCode::Root, "the root of a tree cannot be moved"));
    }
    if !command.expected.is_empty()
        && id::<EntryId>(&command.expected, "expected entry id")? != source.entry
    {
        return Err(refuse(RejectionCode::Stale, "another entry has that name now"));
    }
    precondition::check(transaction, command.condition.as_ref(), Some(&source), None)?;
    let target = tree::target(transaction, command.to.as_ref(), Parents::MUST_EXIST)?;
    target.check_visible(transaction)?;
    precondition::check(
        transaction,
        command.target_condition.as_ref(),
        target.existing.as_ref(),
        Some(&target.folder),
    )?;
    if source.place.as_ref() == Some(&(target.folder.entry, target.name.clone())) {
        let shown = entry::show(transaction.state(), &source, false)?;
        return Ok(Done { entry: Some(shown), ..Done::default() });
    }
    check_not_nested(&source, &target)?;
    check_bin_role(transaction, command, &source, &target)?;
    tree::check_depth(&target.folder, tree::weight(transaction, &source)?)?;
    transaction.as_source(|transaction| lock::check_removal(transaction, &source))?;
    reach::check_move(transaction, &source, &target.folder, &target.name)?;
    root::check_move(transaction, &source, &target.folder)?;
    save::leaving(transaction, &source, |it| carry_out(it, command, source.clone(), target))
}

/// Moves a source that may go to the target's folder, and deals with the entry at its new name.
fn carry_out(
    transaction: &mut Transaction<'_>,
    command: &MoveEntry,
    source: Located,
    target: Target,
) -> Result<Done, Stop> {
    let mut final_path = String::new();
    let freed = save::freeing(transaction, &source, FreedBy::Rename)?;
    if let Some(existing) = &target.existing {
        if !command.overwrite {
            return Err(refuse(
                RejectionCode::AlreadyExists,
                format!("an entry {:?} already exists", target.name),
            ));
        }
        lock::check_removal(transaction, existing)?;
        reach::check(transaction, &target.folder, bits::ADD)?;
        // A shared source stays itself, unless that would lift a restriction of the target.
        if Replacement::Successor(source.entry).lifts_restriction(transaction, existing)?
            || replacement::lacks_restricted_member(transaction, &source, existing)?
            || (!replacement::is_shared(transaction, &source)
                && !save::is_set_aside_or_back(transaction, &source, existing)?
                && overwrite::continues(transaction, &source, existing)?)
        {
            return save_into(transaction, command, &source, &target, existing);
        }
        save::check_change_of_kind(transaction, &source, &target)?;
        final_path = replace(transaction, existing, bin_of(command), &command.recycle_note_json)?;
    } else {
        lock::check_new_member(transaction, &target.folder)?;
        if let Some(saved) = save::fill(transaction, &source, &target)? {
            save::check_members(transaction, &saved, &source)?;
            save::mark(transaction, saved.entry, freed)?;
            let shown = entry::show(transaction.state(), &saved, false)?;
            return Ok(Done { entry: Some(shown), created: true, ..Done::default() });
        }
    }
    let source = recycle::after_new_bin(transaction, source)?;
    let moved = relink(transaction, command, &source, &target)?;
    reach::check_arrival(transaction, &moved, Some(&source))?;
    save::check_members(transaction, &moved, &source)?;
    save::mark(transaction, moved.entry, freed.filter(|_| !origin::may_be_bin(&target.folder)))?;
    if command.restore || (!command.bound_for_bin && has_left_bin(transaction, &source, &target)?) {
        note::write(transaction, moved.entry, recycle::NOTE, None)?;
        feed::record_note_change(
            transaction,
            TreeChange::in_place(ChangeKind::Meta, &moved, false),
            recycle::NOTE,
        );
    }
    let shown = entry::show(transaction.state(), &moved, false)?;
    Ok(Done {
        entry: Some(shown),
        created: target.existing.is_none(),
        final_path,
        ..Done::default()
    })
}

/// Rejects a move that would make or unmake a recycle bin. Only a deleted bin may return.
fn check_bin_role(
    transaction: &Transaction<'_>,
    command: &MoveEntry,
    source: &Located,
    target: &Target,
) -> Result<(), Stop> {
    let state = transaction.state();
    if command.restore && target.name == reach::BIN && bin_role::is_deleted_bin(state, source)? {
        return Ok(());
    }
    bin_role::check_movable(state, source)?;
    if transaction.follows(PastRule::BINS_ARE_GUARDED) && !command.restore && !command.keeps_past {
        check_way_into_bin(transaction, source, &target.folder)?;
    }
    bin_role::check_name(transaction, &target.name)
}

/// Rejects a move into a recycle bin after which the entry would lack the restrictions of its
/// folder. Only the direct members of a bin have an origin, and only in their own datasource.
fn check_way_into_bin(
    transaction: &Transaction<'_>,
    source: &Located,
    folder: &Located,
) -> Result<(), Stop> {
    let above = bin_role::records_upward(transaction.state(), folder.entry)?;
    let detail = match above.iter().rposition(|record| record.is_bin()) {
        Some(1..) => "it cannot be moved into a deleted folder; restore that folder first",
        Some(0) if !source.is_within(EntryId::ROOT) => {
            "it cannot be put into this recycle bin; delete it instead"
        }
        Some(0) | None => return Ok(()),
    };
    Err(refuse(RejectionCode::Forbidden, detail))
}

fn bin_of(command: &MoveEntry) -> Option<Bin<'_>> {
    command.recycle_root.as_ref().map(|root| Bin { root: Some(root), id: &command.bin })
}

/// Returns true if an entry is no longer in its recycle bin, but still has the note that records
/// its original location. That note could reveal a private path to people who see the entry at its
/// new place.
fn has_left_bin(
    transaction: &Transaction<'_>,
    source: &Located,
    target: &Target,
) -> Result<bool, Stop> {
    let key = EntryMetaKey { entry: source.entry, namespace: TrailingName(recycle::NOTE.into()) };
    if transaction.get(&key)?.is_none() {
        return Ok(false);
    }
    if !origin::may_be_bin(&target.folder) {
        return Ok(true);
    }
    let Some((parent, _)) = &source.place else { return Ok(false) };
    Ok(!source.chain.contains(&target.folder.entry)
        && path::names_of(transaction.state(), *parent)?
            .last()
            .is_some_and(|it| origin::is_bin_name(it)))
}

/// Makes the source a new version of the file `existing`, and deletes the source.
fn save_into(
    transaction: &mut Transaction<'_>,
    command: &MoveEntry,
    source: &Located,
    target: &Target,
    existing: &Located,
) -> Result<Done, Stop> {
    // The source would get no entry of its own in the bin, and would expire with that file.
    if bin_role::is_within_bin(transaction.state(), &target.folder)? {
        let detail = "this file in a recycle bin cannot be replaced; choose another name";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    let freed = save::freeing(transaction, source, FreedBy::Unspecified)?;
    if !save::acts_as_upload(transaction, source)? {
        overwrite::keep_in_bin(transaction, existing, bin_of(command).as_ref())?;
    }
    let source = &overwrite::named_source(transaction, source, &target.name)?;
    let saved = replacement::add_as_version(transaction, source, target, existing)?;
    if Replacement::Successor(saved.entry).lifts_restriction(transaction, source)? {
        return Err(replacement::refusal());
    }
    // The source file stays in the history or in a bin, with the same content as the target. Give
    // it the target's notes that policies test, so that the same policies protect it.
    replacement::add_restricting_notes(transaction, saved.entry, source.entry)?;
    transaction.as_source(|transaction| remove_saved(transaction, source, bin_of(command)))?;
    origin::add(transaction, source, &saved)?;
    save::mark(transaction, source.entry, freed)?;
    let shown = entry::show(transaction.state(), &saved, false)?;
    Ok(Done { entry: Some(shown), ..Done::default() })
}

/// Removes a file whose content has just become a new version of another file. The content is safe
/// there, so the file goes to the recycle bin only if it has older versions to preserve.
fn remove_saved(
    transaction: &mut Transaction<'_>,
    source: &Located,
    bin: Option<Bin<'_>>,
) -> Result<(), Stop> {
    if !overwrite::has_older_content(transaction, source)? {
        return tree::discard_duplicate(transaction, source, Change::Replaced);
    }
    if let Some(bin) = &bin
        && recycle::holds(transaction, bin, source)?
    {
        return Ok(());
    }
    let with_path = bin.as_ref().filter(|_| transaction.follows(PastRule::OVERWRITES_ADD_VERSIONS));
    let note =
        with_path.map(|bin| overwrite::original_path(transaction, source, bin)).transpose()?;
    replace(transaction, source, bin, &note.unwrap_or_default()).map(|_path| ())
}

/// Moves the source to the target's name, which is free, and records where it came from.
fn relink(
    transaction: &mut Transaction<'_>,
    command: &MoveEntry,
    source: &Located,
    target: &Target,
) -> Result<Located, Stop> {
    let enters_bin = (command.bound_for_bin || origin::may_be_bin(&target.folder))
        && source.is_within(EntryId::ROOT);
    let from =
        enters_bin.then(|| BinOrigin::of(transaction, source.entry, &target.folder)).transpose()?;
    if enters_bin {
        closed_name::leave(transaction, source)?;
    }
    let moved = tree::relink(transaction, source, &target.folder, &target.name, Change::MovedAway)?;
    match from {
        Some(mut from) => {
            if source.chain != moved.chain {
                from = from.expiring_from(transaction.stamp());
            }
            from.with_former(transaction, &moved)?.store(transaction, &moved)?;
        }
        None => origin::inherit(transaction, &target.folder, &moved)?,
    }
    if command.keeps_past {
        let (key, mut record) = tree::by_id(transaction, moved.entry)?;
        record.places_mut().hand_over(transaction, moved.entry)?;
        transaction.put(&key, &record);
    }
    Ok(moved)
}

/// Rejects a target that is the source itself, or a descendant or ancestor of it.
pub(crate) fn check_not_nested(source: &Located, target: &Target) -> Result<(), Stop> {
    if target.folder.is_within(source.entry) {
        return Err(refuse(
            RejectionCode::IntoItself,
            "a folder cannot be moved or copied into itself",
        ));
    }
    if target.existing.as_ref().is_some_and(|existing| existing.entry == source.entry) {
        return Err(refuse(RejectionCode::IntoItself, "an entry cannot replace itself"));
    }
    if target.existing.as_ref().is_some_and(|existing| source.is_within(existing.entry)) {
        return Err(refuse(
            RejectionCode::IntoItself,
            "a folder cannot be replaced by an entry inside it",
        ));
    }
    Ok(())
}

/// Removes the entry at the target. Returns its path in the recycle bin, or an empty string if it
/// was deleted permanently.
pub(crate) fn replace(
    transaction: &mut Transaction<'_>,
    existing: &Located,
    bin: Option<Bin<'_>>,
    note: &str,
) -> Result<String, Stop> {
    text(note, "restore location note", limits::NOTE_BYTES_MAX)?;
    root::check_removal(transaction, existing)?;
    if transaction.follows(PastRule::BINS_ARE_GUARDED) {
        recycle::check_replaceable(transaction, existing, bin.as_ref())?;
    }
    let Some(bin) = bin else {
        tree::discard(transaction, existing, Change::Replaced)?;
        return Ok(String::new());
    };
    match recycle::recycle(transaction, existing, &bin, note, Change::Replaced)? {
        recycle::Recycled::Moved(moved) => Ok(recycle::path_in_bin(&moved)),
        recycle::Recycled::Discarded => Ok(String::new()),
    }
}
