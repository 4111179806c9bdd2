//! Finds the *ruins*: the entries that the author has created in the period, and then overwritten
//! or deleted. They have no earlier state, so only an undo from a later time can mend them.
//!
//! Invariants:
//! - The returns name each ruin that the caller may see.
//! - The removals spare ruins and their folders, because no undo would get them out of the bin.
//!   They also spare the mended ones, so that an undo can be repeated.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::UndoPlanner;
use super::goals::Goal;
use super::timeline::{ChangedBy, EntryChange, FeedPlace, FormerState};
use crate::keys::{ByIdKey, HistoryKey};
use crate::query::past;
use crate::query::restore::id_of;
use crate::state::files::editor_copy::is_lock_or_swap;
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{CredentialKind, EntryKind, UndoObstacle, UndoRuin};

/// A ruin without its path, and the place at which the author has last had it.
pub(super) struct Ruin {
    pub(super) found: UndoRuin,
    place: Option<FeedPlace>,
}

/// The author's changes to an entry that appeared with the first of them.
#[derive(Clone, Copy)]
pub(super) struct NewRun<'a> {
    pub(super) last_change: &'a EntryChange,
    /// As in [`Goal::Absent`].
    pub(super) since: u64,
    /// As in [`Goal::Absent`].
    pub(super) alive: Option<&'a FormerState>,
}

/// The state in which an undo leaves the folders above an entry.
enum Surroundings {
    Living,
    /// The author has deleted a new folder at this stamp.
    Deleted(u64),
    /// Somebody else has deleted a folder, or a job has taken it away.
    Gone,
}

impl UndoPlanner<'_> {
    /// Returns `None` if the author has destroyed no content of a new entry.
    pub(super) fn ruin_of(
        &mut self,
        last: &LastPlace,
        run: NewRun<'_>,
    ) -> Result<Option<Ruin>, StateError> {
        if self.takes_undo_back() {
            return Ok(None);
        }
        let NewRun { last_change: change, since, alive } = run;
        let mut found = UndoRuin { appeared_at: since, ..UndoRuin::default() };
        let mut place = change.to.clone();
        let mut size = last.located.current.size;
        let mut deleted_at = None;
        if let Some(alive) = alive
            && self.has_deleted(change)?
        {
            place = Some(alive.place.clone());
            size = alive.was.size;
            let is_lost = last.is_deleted() && !self.has_passed_on_content(last, alive)?;
            deleted_at = is_lost.then_some(alive.until);
        } else {
            match self.surroundings(last)? {
                Surroundings::Living => {}
                Surroundings::Deleted(stamp) => deleted_at = Some(stamp),
                Surroundings::Gone => found.is_overtaken = true,
            }
        }
        if last.located.is_folder() {
            if deleted_at.is_none() || !self.came_with_members(last, since)? {
                return Ok(None);
            }
        } else {
            let creation = self.timeline.at(last.located.entry, since)?.and_then(|it| it.to);
            if creation.is_some_and(|it| is_lock_or_swap(&it.name, size)) {
                return Ok(None);
            }
            found.losses = self.overwrites(last.located.entry, change, since)?;
            deleted_at = deleted_at.filter(|_| size != 0);
        }
        found.is_deleted = last.is_deleted() && deleted_at.is_some();
        found.losses.extend(deleted_at);
        Ok((!found.losses.is_empty()).then_some(Ruin { found, place }))
    }

    pub(super) fn report_ruin(&mut self, last: &LastPlace, ruin: Ruin) -> Result<(), StateError> {
        if let Some(path) = self.reported_path(last, ruin.place.as_ref())? {
            self.path_bytes += size_of_val(ruin.found.losses.as_slice());
            self.page.ruins.push(UndoRuin { path: Some(path), ..ruin.found });
        }
        Ok(())
    }

    /// Returns true if an entry is or was a ruin, or is a folder that holds or has held one.
    pub(super) fn has_ruin(
        &mut self,
        top: &LastPlace,
    ) -> Result<Result<bool, UndoObstacle>, StateError> {
        if self.is_ruin(top)? || self.is_in_mended_folder(top)? {
            return Ok(Ok(true));
        } else if !top.located.is_folder() {
            return Ok(Ok(false));
        }
        let state = self.state;
        let mut open = vec![top.located.entry];
        let mut seen = BTreeSet::from([top.located.entry]);
        let mut rows = 0;
        while let Some(folder) = open.pop() {
            let present = past::members(state, folder, "", 0).map(|row| row.map(|it| Some(it.1)));
            let former = read::rows::<HistoryKey>(state, &[&folder], Direction::Forward);
            for member in former.map(|row| row.map(|it| it.1.was)).chain(present) {
                rows += 1;
                self.timeline.rows += 1;
                if rows > limits::UNDO_FORMER_MEMBERS_MAX {
                    return Ok(Err(UndoObstacle::TooLarge));
                }
                let entry = member?.as_ref().map(id_of).transpose()?;
                let Some(entry) = entry.filter(|it| seen.insert(*it)) else { continue };
                let Some(last) = LastPlace::of(state, entry)? else { continue };
                if self.is_ruin(&last)? {
                    return Ok(Ok(true));
                } else if last.located.is_folder()
                    && (last.above.contains(&folder)
                        || matches!(self.goal(&last)?, Goal::Absent { .. }))
                {
                    open.push(entry);
                }
            }
        }
        Ok(Ok(false))
    }

    /// Returns true if the author has overwritten a file's content before the changes of others,
    /// none of which has replaced it. `change` is the last of those.
    pub(super) fn was_overwritten_before(
        &mut self,
        entry: EntryId,
        mut change: EntryChange,
    ) -> Result<bool, StateError> {
        for _ in 0..limits::UNDO_WALK_MAX {
            let Some(former) = self.timeline.before(&change)? else { break };
            if self.timeline.replaces_content(&change, &former)? {
                return Ok(change.by == ChangedBy::Author && former.was.size != 0);
            }
            let Some(previous) = self.timeline.previous(entry, &change, Some(&*former))? else {
                break;
            };
            change = previous;
        }
        Ok(false)
    }

    fn is_ruin(&mut self, last: &LastPlace) -> Result<bool, StateError> {
        let Goal::Absent { since, alive } = self.goal(last)? else { return Ok(false) };
        let Some(change) = self.timeline.latest(last)? else { return Ok(false) };
        let run = NewRun { last_change: &change, since, alive: alive.as_deref() };
        Ok(self.ruin_of(last, run)?.is_some() || self.is_mended(last)?)
    }

    /// An undo is taken back whole, so its changes make no ruins.
    fn takes_undo_back(&self) -> bool {
        self.query.credential.is_some_and(|it| it.kind() == CredentialKind::Undo)
    }

    /// Returns true if an entry's last change is an undo of the author's overwrite or deletion.
    fn is_mended(&mut self, last: &LastPlace) -> Result<bool, StateError> {
        let entry = last.located.entry;
        let change = self.timeline.at(entry, last.located.current.changed_at)?;
        let is_wanted = !last.is_deleted() && !self.takes_undo_back();
        let Some(undo) = change.filter(|it| is_wanted && it.by == ChangedBy::Undo) else {
            return Ok(false);
        };
        let former = self.timeline.before(&undo)?;
        let was_lost = match &former {
            Some(it) => it.is_in_bin(self.state)? || self.timeline.replaces_content(&undo, it)?,
            None => true,
        };
        let undone = self.timeline.previous(entry, &undo, former.as_deref())?;
        Ok(was_lost && undone.is_some_and(|it| it.by == ChangedBy::Author))
    }

    /// Returns true if an undo has brought an entry back with a new folder.
    fn is_in_mended_folder(&mut self, last: &LastPlace) -> Result<bool, StateError> {
        for (&folder, record) in last.above.iter().rev().zip(last.records.iter().skip(1)) {
            if record.created_at >= self.query.since
                && let Some(folder) = LastPlace::of(self.state, folder)?
                && self.is_mended(&folder)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the stamps at which a file has lost a content, oldest first.
    fn overwrites(
        &mut self,
        entry: EntryId,
        change: &EntryChange,
        since: u64,
    ) -> Result<Vec<u64>, StateError> {
        let mut stamps = Vec::new();
        // A save in several steps begins when the file leaves the name to which it comes back.
        let mut saved_at: Option<FeedPlace> = None;
        let mut next = Some(change.clone());
        while let Some(change) = next.filter(|it| it.stamp > since) {
            let former = self.timeline.before(&change)?;
            if let Some(former) = &former {
                if former.was.size != 0 && self.timeline.replaces_content(&change, former)? {
                    stamps.push(change.stamp);
                    saved_at = change.to.clone().filter(|to| !to.has_name_of(&former.place));
                } else if saved_at.take_if(|it| it.has_name_of(&former.place)).is_some() {
                    stamps.pop();
                    stamps.push(change.stamp);
                }
            }
            next = self.timeline.previous(entry, &change, former.as_deref())?;
        }
        stamps.reverse();
        Ok(stamps)
    }

    /// Returns true if a change has left its entry in a recycle bin, or deleted it permanently.
    fn has_deleted(&self, change: &EntryChange) -> Result<bool, StateError> {
        let Some(to) = &change.to else { return Ok(true) };
        Ok(read::get(self.state, &ByIdKey { entry: to.parent() })?.is_some_and(|it| it.is_bin()))
    }

    /// Returns true if an entry has ended because another one took its content, as the temporary
    /// file of a save does.
    fn has_passed_on_content(
        &self,
        last: &LastPlace,
        alive: &FormerState,
    ) -> Result<bool, StateError> {
        let is_replaced = last.records.first().is_some_and(|own| own.replaced);
        let successor = self.timeline.after(&alive.place, alive.until)?;
        Ok(is_replaced && successor.is_none_or(|it| it.blake3 == alive.was.blake3))
    }

    fn surroundings(&mut self, last: &LastPlace) -> Result<Surroundings, StateError> {
        if last.above.first() != Some(&EntryId::ROOT) {
            return Ok(Surroundings::Gone);
        }
        let is_deleted = |depth: usize| {
            last.records.get(depth).is_some_and(|it| it.unlinked_at != 0)
                || last.records.get(depth + 1).is_some_and(|it| it.is_bin())
        };
        let deleted = last.above.iter().rev().zip(1..).find(|(_, depth)| is_deleted(*depth));
        // The feed has shown the folder's deletion before, so a step may already bring it back.
        let Some((&folder, _)) = deleted.filter(|(folder, _)| !self.moved.contains(*folder)) else {
            return Ok(Surroundings::Living);
        };
        let Some(folder) = LastPlace::of(self.state, folder)? else {
            return Ok(Surroundings::Gone);
        };
        Ok(match self.goal(&folder)? {
            Goal::Return(_) => Surroundings::Living,
            Goal::Absent { alive: Some(alive), .. } => Surroundings::Deleted(alive.until),
            Goal::Stay | Goal::Absent { .. } | Goal::Unknown(_) => Surroundings::Gone,
        })
    }

    /// Returns true if a folder stands for members that have no changes of their own, as in a copy.
    fn came_with_members(&mut self, folder: &LastPlace, since: u64) -> Result<bool, StateError> {
        let members = past::members(self.state, folder.located.entry, "", 0);
        for row in members.take(limits::UNDO_WALK_MAX) {
            let (_, member) = row?;
            self.timeline.rows += 1;
            let is_empty = member.size == 0 && member.kind() != EntryKind::Folder;
            if member.changed_at < since && !is_empty {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
