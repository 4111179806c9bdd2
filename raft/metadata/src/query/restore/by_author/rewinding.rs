//! Looks through earlier undos. An undo is nobody's work: it only brings back a state, and that
//! state belongs to the author who made it. So an undo can follow one that was too short, was taken
//! back, or concerned another author.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::goals::is_deleted_itself;
use super::timeline::{ChangedBy, EntryChange, FeedPlace, FormerState, Timeline};
use crate::state::limits;
use crate::state::past::last_place::LastPlace;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ChangeRecord, CurrentRecord};

/// All that an undo brings back of an entry.
#[derive(PartialEq, Eq)]
pub(super) enum EntryShape {
    /// It is in a recycle bin, or was deleted permanently.
    Deleted,
    Living {
        parent: EntryId,
        name: String,
        mtime: u64,
        size: u64,
        blake3: Bytes,
    },
}

impl EntryShape {
    pub(super) fn of_last(last: &LastPlace) -> Self {
        if is_deleted_itself(last) {
            return Self::Deleted;
        }
        Self::living(&FeedPlace::of_last(last), &last.located.current)
    }

    pub(super) fn of_former(
        state: &dyn ReadState,
        former: Option<&FormerState>,
    ) -> Result<Self, StateError> {
        Ok(match former {
            Some(former) if !former.is_in_bin(state)? => Self::living(&former.place, &former.was),
            Some(_) | None => Self::Deleted,
        })
    }

    fn living(place: &FeedPlace, record: &CurrentRecord) -> Self {
        Self::Living {
            parent: place.parent(),
            name: place.name.clone(),
            mtime: record.mtime,
            size: record.size,
            blake3: record.blake3.clone(),
        }
    }
}

/// Returns false if a change has certainly left the entry in another shape than its present one.
pub(super) fn may_have_made(record: &ChangeRecord, last: &LastPlace) -> bool {
    if is_deleted_itself(last) {
        return record.to.is_none() || record.from.is_some();
    }
    last.located.is_folder() || record.mtime == last.located.current.mtime
}

impl Timeline<'_> {
    /// Returns the change to which an entry owes the shape that it had after `change`, or `None` if
    /// that is before the period. An undo that brought back no known shape stands for itself.
    pub(super) fn maker(
        &mut self,
        entry: EntryId,
        change: Option<EntryChange>,
        shape: &EntryShape,
    ) -> Result<Option<EntryChange>, StateError> {
        let Some(mut later) = change.clone().filter(|it| it.by == ChangedBy::Undo) else {
            return Ok(change);
        };
        for _ in 0..limits::UNDO_WALK_MAX {
            let former = self.before(&later)?;
            let earlier = match &former {
                Some(former) => self.at(entry, former.was.changed_at)?,
                None if later.from.is_some() => break,
                None => self.deletion_before(entry, &later)?,
            };
            let is_same = EntryShape::of_former(self.state, former.as_deref())? == *shape;
            match earlier {
                Some(earlier) if !is_same || earlier.by == ChangedBy::Undo => later = earlier,
                None if !is_same || former.is_none() => break,
                Some(_) | None => return Ok(earlier),
            }
        }
        Ok(change)
    }
}
