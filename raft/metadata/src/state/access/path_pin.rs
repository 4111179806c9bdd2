//! Notices that a path names other entries than when a gateway looked at it.
//!
//! Only the system group knows which entries are shared or restricted. So the datasource finds the
//! changes in its history, and the gateway reviews them. An unchanged path costs no message.
//!
//! Invariant: a pinned command is applied only if each entry that has left its path or arrived on
//! it was accepted in a review, or is younger than that review.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, CurrentKey, GoneKey, HistoryHorizonKey, HistoryKey, TerminatedName};
use crate::state::files::path;
use crate::state::name::Spelling;
use crate::state::rejection::{Stop, refuse};
use crate::state::{limits, lineage, name, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    CurrentRecord, EntryKind, ParentsPin, PathChange, PathChanges, PathPin, RejectionCode,
};

/// Rejects a command if an entry of another lineage has taken the name of a pinned folder.
pub(crate) fn check_parents(state: &dyn ReadState, pin: &ParentsPin) -> Result<(), Stop> {
    let (base, names) = path::checked(pin.path.as_ref())?;
    let mut folder = base.entry;
    for (at, (name, pinned)) in names.iter().zip(&pin.folders).enumerate() {
        let Some((_, holder)) = name::member(state, folder, name, base.spelling(at))? else {
            break;
        };
        if !pinned.is_empty() && !lineage::are_related(pinned, &holder.entry) {
            let detail = "another folder has just taken a name on the path; try again";
            return Err(refuse(RejectionCode::PreconditionFailed, detail));
        }
        folder = id_of(&holder)?;
    }
    Ok(())
}

/// Rejects an upload if its path has changed in a way that the gateway has not accepted.
pub(crate) fn check(state: &dyn ReadState, pin: &PathPin) -> Result<(), Stop> {
    let Some(PathChanges { changes }) = changes(state, pin)? else {
        let detail = "the path has changed too often during the upload; send the file again";
        return Err(refuse(RejectionCode::PreconditionFailed, detail));
    };
    if pin.needs_history && has_pruned_past(state, pin)? {
        let detail = "the upload took longer than the history is kept; send the file again, and \
                      if that fails too, ask an administrator for a longer history";
        return Err(refuse(RejectionCode::PreconditionFailed, detail));
    }
    for change in changes {
        let is_lost_folder = pin.keeps_folders && change.is_folder && change.has_left;
        if is_lost_folder || pin.refused.contains(&change.entry) {
            let code = if change.is_folder && !pin.keeps_folders {
                RejectionCode::ParentNotFound
            } else {
                RejectionCode::PreconditionFailed
            };
            let detail = "a file or folder on the path was moved or replaced during the upload";
            return Err(refuse(code, detail));
        }
        // Otherwise an upload to a busy name might never catch up.
        let is_younger = pin.reviewed_at != 0 && change.created_at > pin.reviewed_at;
        if !is_younger && !pin.accepted.contains(&change.entry) {
            return Err(refuse(RejectionCode::RightsStale, "the upload's path has changed"));
        }
    }
    Ok(())
}

/// Returns true if an entry may have left the path since the pin, and the history has lost that.
fn has_pruned_past(state: &dyn ReadState, pin: &PathPin) -> Result<bool, Stop> {
    if read::get(state, &HistoryHorizonKey {})?.unwrap_or(0) <= pin.since {
        return Ok(false);
    }
    let (base, names) = path::checked(pin.path.as_ref())?;
    let mut folder = base.entry;
    let mut is_unchanged = true;
    for (at, name) in names.iter().enumerate() {
        let Some((_, holder)) = name::member(state, folder, name, base.spelling(at))? else {
            return Ok(true);
        };
        is_unchanged =
            pin.known.contains(&holder.entry) || (is_unchanged && holder.changed_at <= pin.since);
        folder = id_of(&holder)?;
    }
    Ok(!is_unchanged)
}

/// Returns the changes of a path since its pin, or `None` if it is malformed or they are too many.
pub(crate) fn changes(
    state: &dyn ReadState,
    pin: &PathPin,
) -> Result<Option<PathChanges>, StateError> {
    let Ok((base, names)) = path::checked(pin.path.as_ref()) else { return Ok(None) };
    let mut walk = PathWalk {
        state,
        pin,
        folder: Some(base.entry),
        former_folders: Vec::new(),
        reads_left: limits::HISTORY_ROWS_SEARCHED + 2 * names.len(),
        changes: Vec::new(),
    };
    for (at, name) in names.iter().enumerate() {
        walk.descend(name, base.spelling(at))?;
    }
    Ok((walk.reads_left != 0).then_some(PathChanges { changes: walk.changes }))
}

/// Follows a path through its present folders, and through those that it has had since the pin.
struct PathWalk<'a> {
    state: &'a dyn ReadState,
    pin: &'a PathPin,
    /// The entry that the names so far lead to.
    folder: Option<EntryId>,
    /// The other folders that they have led to.
    former_folders: Vec<EntryId>,
    reads_left: usize,
    changes: Vec<PathChange>,
}

impl PathWalk<'_> {
    fn descend(&mut self, name: &str, spelling: Spelling) -> Result<(), StateError> {
        let parent = self.folder;
        let holder =
            parent.map(|parent| name::member(self.state, parent, name, spelling)).transpose()?;
        let holder = holder.flatten().map(|(_, record)| record);
        self.folder = holder.as_ref().map(id_of).transpose()?;
        let former_parents = std::mem::take(&mut self.former_folders);
        if holder.as_ref().is_some_and(|holder| self.pin.known.contains(&holder.entry)) {
            self.changes.clear();
            return Ok(());
        }
        let mut records = Vec::new();
        for folder in parent.into_iter().chain(former_parents) {
            for form in BTreeSet::from([name, &*spelling.of_new(name)]) {
                self.read_records(folder, form, &mut records)?;
            }
        }
        // Records come newest first, so this keeps the one with which each entry took the name.
        let mut others: BTreeMap<_, _> = records.iter().map(|it| (&it.entry, it)).collect();
        if let Some(first) = holder.as_ref().and_then(|holder| others.remove(&holder.entry)) {
            let has_same_parents = self.changes.is_empty();
            if has_same_parents && first.changed_at <= self.pin.since {
                return Ok(());
            }
            let arrival = self.arrival_of(first)?;
            // A missing folder that was created in its place is the one that the upload meant.
            let is_new_folder = arrival.is_folder && arrival.created_at == first.changed_at;
            if !(has_same_parents && is_new_folder && others.is_empty()) {
                self.changes.push(arrival);
            }
        }
        for other in others.into_values() {
            if other.kind() == EntryKind::Folder {
                self.former_folders.push(id_of(other)?);
            }
            // A successor has the same restrictions. But from level 4, where records have
            // `created_at`, a folder's heir may stand beside the folder that the upload meant.
            let successor =
                holder.as_ref().filter(|it| it.kind() == EntryKind::File || it.created_at == 0);
            if !successor.is_some_and(|it| lineage::are_related(&it.entry, &other.entry)) {
                let departure = PathChange { has_left: true, ..self.arrival_of(other)? };
                self.changes.push(departure);
            }
        }
        Ok(())
    }

    /// Appends the records that a name has had since the pin, newest first.
    fn read_records(
        &mut self,
        folder: EntryId,
        name: &str,
        records: &mut Vec<CurrentRecord>,
    ) -> Result<(), StateError> {
        let Some(reads_left) = self.reads_left.checked_sub(1) else { return Ok(()) };
        self.reads_left = reads_left;
        let current = read::get(self.state, &CurrentKey::new(folder, name))?;
        let changed_at = match &current {
            Some(current) => current.changed_at,
            None => read::get(self.state, &GoneKey::new(folder, name))?.map_or(0, |it| it.since),
        };
        records.extend(current);
        if changed_at <= self.pin.since {
            return Ok(());
        }
        let name = TerminatedName(name.to_owned());
        for row in read::rows::<HistoryKey>(self.state, &[&folder, &name], Direction::Forward) {
            let (key, record) = row?;
            if key.until.0 <= self.pin.since || self.reads_left == 0 {
                break;
            }
            self.reads_left -= 1;
            records.extend(record.was);
        }
        Ok(())
    }

    fn arrival_of(&self, record: &CurrentRecord) -> Result<PathChange, StateError> {
        let by_id = read::get(self.state, &ByIdKey { entry: id_of(record)? })?;
        Ok(PathChange {
            entry: record.entry.clone(),
            is_folder: record.kind() == EntryKind::Folder,
            has_left: false,
            created_at: by_id.map_or(0, |it| it.created_at),
        })
    }
}

fn id_of(record: &CurrentRecord) -> Result<EntryId, StateError> {
    read::stored_id(&record.entry, "an entry id")
}
