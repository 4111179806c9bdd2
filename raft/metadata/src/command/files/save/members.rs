//! Applies inheritance to the members of a folder that arrives at the path of another.
//!
//! Invariant: none of them takes the path of a restricted entry without its restrictions.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::inheritance::{move_as_heir, pass_notes};
use crate::keys::{ByIdKey, CurrentKey};
use crate::state::files::path::{self, Located};
use crate::state::files::path_past::PathPast;
use crate::state::files::predecessor::{self, Predecessor};
use crate::state::files::tree::{self, Target};
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::RejectionCode;

/// Returns true if a member of a new folder may have a predecessor with restrictions.
pub(in crate::command) fn members_may_inherit(
    transaction: &Transaction<'_>,
    folder: &Located,
) -> Result<bool, StateError> {
    let Some(past) = reused_path(transaction, folder)? else { return Ok(false) };
    Ok(may_pass_on(transaction, &past, folders_of_restricted(transaction, folder)?.as_ref()))
}

/// Passes notes to the files in a moved folder, and rejects the move if a member needs another
/// lineage. It cannot get a new id, because the command does not know whether it is shared.
/// The members of a copy that a job has staged can, because they are new.
pub(in crate::command) fn check_members(
    transaction: &mut Transaction<'_>,
    moved: &Located,
    source: &Located,
) -> Result<(), Stop> {
    let Some(past) = reused_path(transaction, moved)? else { return Ok(()) };
    let suspects = folders_of_restricted(transaction, moved)?;
    let inherits = transaction.restrictions().inherits;
    let is_copy = inherits && !source.is_within(EntryId::ROOT) && !transaction.is_arrival();
    let state = transaction.state();
    let mut heirs = Vec::new();
    let mut open = vec![(moved.clone(), past)];
    while let Some((folder, past)) = open.pop() {
        if !may_pass_on(transaction, &past, suspects.as_ref()) {
            continue;
        }
        let past = past.before_arrival();
        for row in read::rows::<CurrentKey>(state, &[&folder.entry], Direction::Forward) {
            transaction.count_inspection()?;
            let (key, current) = row?;
            let name = key.name.0;
            let member = Located::linked(folder.entry, &name, current, folder.chain_with_self())?;
            let found = predecessor::find_in(transaction, &past, &folder, &name, member.kind)?;
            if !is_copy && found.is_some_and(|it| it.excludes(&member.entry.0)) {
                let detail = if inherits {
                    "something in this folder would take a path that passes on restrictions; copy \
                     the folder instead, or choose another name"
                } else {
                    "something in this folder would take a path that had restricted access within \
                     the last hour; copy the folder, or use the web page"
                };
                return Err(refuse(RejectionCode::Forbidden, detail));
            }
            heirs.extend(found.map(|it| (it, member.entry)));
            if member.is_folder() {
                let below = past.below(state, &name, Some(member.entry))?;
                open.push((member, below));
            }
        }
    }
    heirs.into_iter().try_for_each(|(from, heir)| inherit(transaction, from, heir))
}

/// Gives a member the notes of its predecessor, and its lineage if it lacks that.
fn inherit(
    transaction: &mut Transaction<'_>,
    from: Predecessor,
    heir: EntryId,
) -> Result<(), Stop> {
    pass_notes(transaction, from, heir)?;
    if from.excludes(&heir.0)
        && let Some(member) = path::locate(transaction.state(), heir)?
        && let Some((parent, name)) = member.place.clone()
        && let Some(folder) = path::locate(transaction.state(), parent)?
    {
        let target = Target { folder: folder.into(), name, existing: None };
        move_as_heir(transaction, &member, &target, from)?;
    }
    Ok(())
}

/// Returns the past of a folder's path, if another folder has lately left it.
fn reused_path(
    transaction: &Transaction<'_>,
    entry: &Located,
) -> Result<Option<PathPast>, StateError> {
    if !entry.is_folder() {
        return Ok(None);
    }
    let past = predecessor::past_of(transaction, entry)?;
    Ok(past.filter(|it| it.former_folders().next().is_some() || it.has_closed_names()))
}

/// Returns false if no former folder has held anything restricted, which spares a large tree the
/// inspection. Any folder may hold a note that a policy tests.
fn may_pass_on(
    transaction: &Transaction<'_>,
    past: &PathPast,
    suspects: Option<&BTreeSet<EntryId>>,
) -> bool {
    let tests_notes = !transaction.restrictions().namespaces.is_empty();
    past.has_closed_names()
        || past
            .former_folders()
            .any(|folder| tests_notes || suspects.is_none_or(|it| it.contains(&folder)))
}

/// Returns the folders that are or were above a restricted entry. Returns `None` if a lineage
/// is so long that the inspection of the arriving folder costs less.
fn folders_of_restricted(
    transaction: &Transaction<'_>,
    arriving: &Located,
) -> Result<Option<BTreeSet<EntryId>>, StateError> {
    let mut relatives_max = u64::MAX;
    if transaction.follows(PastRule::SAVES_COST_ALIKE) {
        let size = tree::weight(transaction, arriving)?.entries();
        if size < limits::ENTRIES_INSPECTED_MAX / 2 {
            relatives_max = size + limits::RELATIVES_READ_MIN;
        }
    }
    let mut folders = BTreeSet::new();
    for named in predecessor::restricted(transaction) {
        let Ok(named) = EntryId::try_from(named) else { continue };
        for (count, row) in (0..).zip(lineage::relatives(transaction.state(), named)) {
            if count == relatives_max {
                return Ok(None);
            }
            let mut open = vec![row?.1];
            while let Some(record) = open.pop() {
                let lists = record.places().former().iter().map(|place| &place.ancestors);
                let ids = lists.chain([&record.parent]).flat_map(|ids| ids.as_chunks::<16>().0);
                for entry in ids.copied().map(EntryId) {
                    if folders.insert(entry) {
                        open.extend(transaction.get(&ByIdKey { entry })?);
                    }
                }
            }
        }
    }
    Ok(Some(folders))
}
