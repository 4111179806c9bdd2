//! Decides whether an entry can return, and what must happen before.

use skep_placement::ids::EntryId;

use super::UndoPlanner;
use super::goals::{Goal, Holdings, is_deleted_itself};
use super::scopes::ScopeRoot;
use super::timeline::{ChangedBy, FeedPlace, FormerState};
use crate::keys::CurrentKey;
use crate::query::past;
use crate::query::restore::{id_of, missing};
use crate::state::past::hidden_version::is_missing;
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::UndoObstacle;

/// The place that a folder will have.
#[derive(Clone)]
pub(super) struct Destination {
    /// The ids from the root down to the folder.
    pub(super) chain: Vec<EntryId>,
    /// The topmost of them that has yet to return, with its goal.
    pub(super) first: Option<(EntryId, Box<FormerState>)>,
}

/// A return that nothing prevents.
pub(super) struct ClearedReturn {
    pub(super) root: ScopeRoot,
    pub(super) folder: Destination,
    /// The entry that has the name.
    pub(super) holder: Option<Box<LastPlace>>,
    /// The number of entries that are recycled with the holder, or 0 if that is only renamed.
    pub(super) removed: u64,
}

impl UndoPlanner<'_> {
    /// Checks a return. `depth` is the number of returns that wait for this one.
    pub(super) fn clear(
        &mut self,
        last: &LastPlace,
        former: &FormerState,
        depth: usize,
    ) -> Result<Result<ClearedReturn, UndoObstacle>, StateError> {
        let entry = last.located.entry;
        if last.above.first() != Some(&EntryId::ROOT) {
            return Ok(Err(UndoObstacle::MovedBetweenWorkspaces));
        } else if self.is_deleted_by_other(last)? {
            return Ok(Err(UndoObstacle::ChangedLater));
        }
        let folder = self.destination(former.place.parent(), depth)?;
        let Some(folder) = folder.filter(|it| !it.chain.contains(&entry)) else {
            return Ok(Err(UndoObstacle::FolderGone));
        };
        let root = match self.scopes.for_return(last, former, &folder.chain)? {
            Ok(root) => root,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        // A preview would walk a deleted folder again for every page of its members.
        if (depth == 0 || !self.query.is_preview) && self.lacks_content(last, former)? {
            return Ok(Err(UndoObstacle::ContentGone));
        }
        let holder = self.holder(&former.place)?.filter(|it| it.located.entry != entry);
        let removed = match &holder {
            Some(holder) if self.scopes.may_remove(root, holder)? => self.make_way(holder)?,
            Some(_) => None,
            None => Some(0),
        };
        let cleared = removed.map(|removed| ClearedReturn { root, folder, holder, removed });
        Ok(cleared.ok_or(UndoObstacle::NameTaken))
    }

    /// Returns true if somebody else has deleted a folder that holds the entry.
    fn is_deleted_by_other(&mut self, last: &LastPlace) -> Result<bool, StateError> {
        for &folder in last.above.iter().filter(|_| last.is_deleted()) {
            if let Some(folder) = LastPlace::of(self.state, folder)?.filter(is_deleted_itself)
                && self.timeline.latest(&folder)?.is_none_or(|it| it.by != ChangedBy::Author)
                && self.before_vanishing(&folder)?.is_none()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the last state of an implicit folder that went with its last key. The user who
    /// deleted that key did not mean the folder.
    fn before_vanishing(
        &mut self,
        folder: &LastPlace,
    ) -> Result<Option<Box<FormerState>>, StateError> {
        let entry = folder.located.entry;
        if folder.located.place.is_some()
            || past::members(self.state, entry, "", 0).next().is_some()
        {
            return Ok(None);
        }
        let Some(deletion) = self.timeline.at(entry, folder.unlinked_at)? else { return Ok(None) };
        Ok(self.timeline.before(&deletion)?.filter(|former| former.was.implicit))
    }

    fn lacks_content(&self, last: &LastPlace, former: &FormerState) -> Result<bool, StateError> {
        let state = self.state;
        if last.located.is_folder() {
            return Ok(last.unlinked_at != 0 && missing::holds_purged(state, last.located.entry)?);
        }
        Ok((former.has_other_content(state, last)?
            && is_missing(state, &former.was, self.query.with_hidden)?)
            || (last.unlinked_at != 0 && is_missing(state, &last.located.current, true)?))
    }

    /// Returns the place that a folder will have, or `None` if it stays deleted.
    fn destination(
        &mut self,
        folder: EntryId,
        depth: usize,
    ) -> Result<Option<Destination>, StateError> {
        if let Some(known) = self.destinations.get(&folder) {
            return Ok(known.clone());
        }
        // This ends the search if two folders wait for each other.
        self.destinations.insert(folder, None);
        let mut found = Destination { chain: vec![EntryId::ROOT], first: None };
        let mut below = Vec::new();
        let mut here = folder;
        while here != EntryId::ROOT {
            let Some(last) = LastPlace::of(self.state, here)? else { return Ok(None) };
            below.push(here);
            let former = match self.goal(&last)? {
                Goal::Return(former) => former.is_elsewhere(&last).then_some(former),
                Goal::Absent { alive, .. } => alive.filter(|_| is_deleted_itself(&last)),
                Goal::Stay => self.before_vanishing(&last)?,
                Goal::Unknown(_) => None,
            };
            if let Some(former) = former.filter(|_| depth < limits::UNDO_LOOK_AHEAD)
                && let Ok(cleared) = self.clear(&last, &former, depth + 1)?
            {
                found = cleared.folder;
                found.first.get_or_insert((here, former));
                break;
            } else if is_deleted_itself(&last) {
                return Ok(None);
            }
            here = last.above.last().copied().unwrap_or(EntryId::ROOT);
        }
        found.chain.extend(below.into_iter().rev());
        self.destinations.insert(folder, Some(found.clone()));
        Ok(Some(found))
    }

    /// Returns the entry that has a name, unless an earlier step takes it away.
    fn holder(&self, place: &FeedPlace) -> Result<Option<Box<LastPlace>>, StateError> {
        let current = read::get(self.state, &CurrentKey::new(place.parent(), &place.name))?;
        match current.as_ref().map(id_of).transpose()? {
            Some(entry) if !self.moved.contains(&entry) => {
                Ok(LastPlace::of(self.state, entry)?.map(Box::new))
            }
            Some(_) | None => Ok(None),
        }
    }

    /// Returns [`ClearedReturn::removed`] for the holder of a name, or `None` if that must stay.
    fn make_way(&mut self, holder: &LastPlace) -> Result<Option<u64>, StateError> {
        let mut next: Option<Box<LastPlace>> = None;
        // The holder may need another one's name in turn. In a swap, this goes round.
        for _ in 0..limits::UNDO_LOOK_AHEAD {
            let last = next.as_deref().unwrap_or(holder);
            match self.goal(last)? {
                Goal::Return(former) if former.is_elsewhere(last) => {
                    next = self.holder(&former.place)?;
                }
                Goal::Absent { since, .. } => {
                    return Ok(match self.holdings(last, since)? {
                        Holdings::New(count) if next.is_none() => Some(count),
                        Holdings::New(_) | Holdings::Returning => Some(0),
                        Holdings::Foreign(_) => None,
                    });
                }
                Goal::Stay | Goal::Return(_) | Goal::Unknown(_) => return Ok(None),
            }
            if next.is_none() {
                break;
            }
        }
        Ok(Some(0))
    }
}
