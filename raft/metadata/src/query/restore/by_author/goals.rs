//! Finds the state that an entry had before the author's run of changes.

use skep_placement::ids::EntryId;

use super::UndoPlanner;
use super::timeline::{ChangedBy, EntryChange, FormerState};
use crate::keys::{ByIdKey, Descending, VersionKey};
use crate::query::past;
use crate::query::restore::id_of;
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, EntryKind, UndoObstacle};

#[derive(Clone)]
pub(super) enum Goal {
    Stay,
    Return(Box<FormerState>),
    /// The author has created or undeleted the entry.
    Absent {
        /// The stamp at which it appeared.
        since: u64,
        /// The last former state outside a recycle bin.
        alive: Option<Box<FormerState>>,
    },
    Unknown(UndoObstacle),
}

/// The entries at and below one that the author has created.
pub(super) enum Holdings {
    /// There are this many, and all are new too.
    New(u64),
    /// The author has also moved older entries there.
    Returning,
    Foreign(UndoObstacle),
}

pub(super) fn is_bin(last: &LastPlace) -> bool {
    last.records.first().is_some_and(ByIdRecord::is_bin)
}

/// Returns true if the entry was deleted, and not only a folder above it.
pub(super) fn is_deleted_itself(last: &LastPlace) -> bool {
    last.located.place.is_none() || last.records.get(1).is_some_and(ByIdRecord::is_bin)
}

/// Returns true if a job has taken a folder above the entry out of the tree.
pub(super) fn has_left_with_folder(last: &LastPlace) -> bool {
    last.above.first() != Some(&EntryId::ROOT)
        && last.located.place.is_some()
        && !last.records.iter().any(ByIdRecord::is_bin)
}

impl FormerState {
    pub(super) fn is_elsewhere(&self, last: &LastPlace) -> bool {
        let present = last.located.place.as_ref();
        present
            .is_none_or(|(parent, name)| *parent != self.place.parent() || *name != self.place.name)
    }

    pub(super) fn has_other_content(
        &self,
        state: &dyn ReadState,
        last: &LastPlace,
    ) -> Result<bool, StateError> {
        let is = &last.located.current;
        if self.was.version == is.version {
            return Ok(false);
        } else if !self.was.blake3.is_empty() {
            return Ok(self.was.blake3 != is.blake3);
        }
        let entry = last.located.entry;
        let version = |number| read::get(state, &VersionKey { entry, number: Descending(number) });
        let both = version(self.was.version_number)?.zip(version(is.version_number)?);
        Ok(both.is_none_or(|(was, is)| was.content != is.content))
    }

    /// Returns true if the return brings back a purged recycle bin, or a purged member of one.
    pub(super) fn fills_bin(
        &self,
        state: &dyn ReadState,
        last: &LastPlace,
    ) -> Result<bool, StateError> {
        Ok(last.located.place.is_none() && (is_bin(last) || self.is_in_bin(state)?))
    }

    pub(super) fn is_in_bin(&self, state: &dyn ReadState) -> Result<bool, StateError> {
        Ok(read::get(state, &ByIdKey { entry: self.place.parent() })?.is_some_and(|it| it.is_bin()))
    }
}

impl UndoPlanner<'_> {
    pub(super) fn goal(&mut self, last: &LastPlace) -> Result<Goal, StateError> {
        let entry = last.located.entry;
        if let Some(known) = self.goals.get(&entry) {
            return Ok(known.clone());
        }
        let goal = match self.timeline.latest(last)? {
            Some(latest) if latest.by == ChangedBy::Author => self.goal_before(last, latest)?,
            Some(_) | None => Goal::Stay,
        };
        if last.located.is_folder() {
            self.goals.insert(entry, goal.clone());
        }
        Ok(goal)
    }

    /// Returns the goal for the run that ends with `change`.
    pub(super) fn goal_before(
        &mut self,
        last: &LastPlace,
        mut change: EntryChange,
    ) -> Result<Goal, StateError> {
        let entry = last.located.entry;
        let mut alive = None;
        let mut is_concerned = self.concerns(entry, &last.above);
        for _ in 0..limits::UNDO_WALK_MAX {
            let former = self.timeline.before(&change)?;
            if let Some(former) = &former {
                is_concerned |= self.concerns(entry, &former.place.chain);
                if alive.is_none() && !former.is_in_bin(self.state)? {
                    alive = Some(former.clone());
                }
            } else if change.from.is_some() {
                return Ok(Goal::Unknown(UndoObstacle::ContentGone));
            }
            let is_overwritten = match self.timeline.previous(entry, &change, former.as_deref())? {
                Some(previous) if previous.by == ChangedBy::Author => {
                    change = previous;
                    continue;
                }
                Some(previous) => self.was_overwritten_before(entry, previous)?,
                None => false,
            };
            return Ok(match former {
                _ if !is_concerned => Goal::Stay,
                Some(former)
                    if last.located.place.is_none() || !former.is_in_bin(self.state)? =>
                {
                    let differs = former.is_elsewhere(last)
                        || former.was.mtime != last.located.current.mtime
                        || former.has_other_content(self.state, last)?;
                    if differs {
                        Goal::Return(Box::new(FormerState { is_overwritten, ..*former }))
                    } else if is_overwritten {
                        Goal::Unknown(UndoObstacle::ChangedLater)
                    } else {
                        Goal::Stay
                    }
                }
                // Recycling a bin would delete it permanently.
                _ if is_bin(last) => Goal::Stay,
                _ => Goal::Absent { since: change.stamp, alive },
            });
        }
        Ok(Goal::Unknown(UndoObstacle::TooLarge))
    }

    /// Examines an entry that appeared at `since`. Older members came with it, as in a copy.
    pub(super) fn holdings(&mut self, top: &LastPlace, since: u64) -> Result<Holdings, StateError> {
        let mut open: Vec<(EntryId, u64)> =
            Vec::from_iter(top.located.is_folder().then_some((top.located.entry, since)));
        let mut count = 1;
        let mut has_returning = false;
        while let Some((folder, since)) = open.pop() {
            for row in past::members(self.state, folder, "", 0) {
                let (_, member) = row?;
                let entry = id_of(&member)?;
                count += 1;
                self.timeline.rows += 1;
                if count > limits::UNDO_WALK_MAX as u64 {
                    return Ok(Holdings::Foreign(UndoObstacle::TooLarge));
                }
                let goal = match LastPlace::of(self.state, entry)? {
                    Some(last) if member.changed_at >= since => self.goal(&last)?,
                    Some(_) | None => Goal::Absent { since, alive: None },
                };
                match goal {
                    Goal::Absent { since, .. } => {
                        open.extend((member.kind() == EntryKind::Folder).then_some((entry, since)));
                    }
                    Goal::Return(former) if !former.place.chain.contains(&top.located.entry) => {
                        has_returning = true;
                    }
                    Goal::Stay | Goal::Return(_) | Goal::Unknown(_) => {
                        return Ok(Holdings::Foreign(UndoObstacle::HoldsOthersWork));
                    }
                }
            }
        }
        Ok(if has_returning { Holdings::Returning } else { Holdings::New(count) })
    }
}
