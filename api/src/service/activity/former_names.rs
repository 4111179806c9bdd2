//! Tells under which name an activity took place, and whether a move was a deletion or a restore.
//!
//! Invariant: a former name is returned only if the reader may see the entry at that instant.

use skep_metadata::wire::meta::v1::{NamePeriod, people_query};
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::service::id_bytes;
use crate::service::paths::by_id::entry_finder::ReadableEntry;

/// An entry that the reader may see, with the names that it has had.
pub(super) struct NamedEntry {
    pub(super) found: ReadableEntry,
    /// Empty if neither the entry nor a folder above it has moved.
    periods: Vec<NamePeriod>,
}

/// The effect of a move.
pub(super) enum MoveEffect {
    Moved,
    Deleted,
    Restored,
}

impl NamedEntry {
    pub(super) async fn read(caller: &Caller, found: ReadableEntry) -> Result<Self, Failure> {
        if found.periods.periods.is_empty() {
            return Ok(Self { found, periods: Vec::new() });
        }
        let what = people_query::What::NamesOf(id_bytes(found.id.0));
        let periods = caller.service().query_people(found.place.datasource(), what).await?.names;
        Ok(Self { found, periods })
    }

    /// Returns the name after an activity. A bin may number a name, so a deletion has that before.
    pub(super) fn name_at(&self, stamp: u64) -> &str {
        let place = &self.found.place;
        let present = place.name().unwrap_or(&place.workspace().label);
        let (before, after) = self.around(stamp);
        let before = before.filter(|_| after.is_some_and(|after| after.is_recycled));
        // A root has the name that its workspace gives it.
        let then = before.or(after).filter(|it| !it.name.is_empty() && !place.below().is_empty());
        then.map_or(present, |period| period.name.as_str())
    }

    /// Returns the effect of the move at a stamp.
    pub(super) fn effect_at(&self, stamp: u64) -> MoveEffect {
        let (before, after) = self.around(stamp);
        let was_recycled = before.map(|before| before.is_recycled);
        // Old logs have no period for a rename. Of such moves, only the last one can be told.
        let is_last = stamp == self.found.entry.changed_at;
        let is_recycled = match after {
            Some(after) if self.periods.iter().any(|it| it.until == stamp) => after.is_recycled,
            _ => is_last && self.found.place.is_in_recycle_bin(),
        };
        match (was_recycled, is_recycled) {
            (None | Some(false), true) => MoveEffect::Deleted,
            (Some(true), false) => MoveEffect::Restored,
            _ => MoveEffect::Moved,
        }
    }

    /// Returns the period that ended at a stamp, if the reader may see it, and the one after it.
    fn around(&self, stamp: u64) -> (Option<&NamePeriod>, Option<&NamePeriod>) {
        let may_see = self.found.periods.shows(stamp);
        let before = self.periods.iter().find(|period| may_see && period.until == stamp);
        (before, self.periods.iter().find(|period| stamp < period.until))
    }
}
