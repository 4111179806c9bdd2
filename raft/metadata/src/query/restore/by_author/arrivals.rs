//! Reports the homes that have come from another part, by a move or a hand-over. Their earlier
//! changes are in the feed of that part, so an undo would otherwise miss them silently.

use skep_placement::ids::EntryId;

use super::UndoPlanner;
use super::timeline::FeedPlace;
use crate::state::past::last_place::LastPlace;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{ChangeRecord, EntryPlace, UndoObstacle, UndoSkip};

/// Returns true if the cluster has linked a staged copy, which it does only to move a home.
pub(super) fn is_of_home(record: &ChangeRecord) -> bool {
    let is_in_tree = |place: &EntryPlace| FeedPlace::of(place).is_in_tree();
    record.is_arrival
        && record.actor.as_ref().is_none_or(|actor| actor.user.is_empty())
        && record.from.as_ref().is_some_and(|from| !is_in_tree(from))
        && record.to.as_ref().is_some_and(is_in_tree)
}

impl UndoPlanner<'_> {
    /// Reports the folder to which the undo is limited, or the home, or else the roots in it.
    pub(super) fn report_arrival(&mut self, record: &ChangeRecord) -> Result<(), StateError> {
        let home: EntryId = read::stored_id(&record.entry, "an entry id")?;
        let within = EntryId::try_from(self.query.within.as_ref()).ok();
        if self.report_moved(within.unwrap_or(home), home, record.stamp)? {
            return Ok(());
        }
        let others = within.map_or_else(|| self.scopes.entries(), |_| vec![home]);
        self.timeline.rows += others.len();
        for entry in others {
            self.report_moved(entry, home, record.stamp)?;
        }
        Ok(())
    }

    /// Returns true if `entry` has arrived with `home`, and the caller could already see it then.
    fn report_moved(
        &mut self,
        entry: EntryId,
        home: EntryId,
        arrived_at: u64,
    ) -> Result<bool, StateError> {
        let Some(last) = LastPlace::of(self.state, entry)? else { return Ok(false) };
        let has_arrived = (entry == home || last.above.contains(&home))
            && last.records.first().is_some_and(|own| own.created_at <= arrived_at);
        if !has_arrived || last.is_deleted() || !self.concerns(entry, &last.above) {
            return Ok(false);
        }
        let place = FeedPlace::of_last(&last);
        let Some((root, _)) = self.scopes.for_report(&last, &[&place], arrived_at)? else {
            return Ok(false);
        };
        // An undo of all parts finds the changes themselves, in the home's former part.
        if root.spans_parts() && self.query.within.is_empty() {
            return Ok(false);
        }
        let path = Some(self.path_of(root, &place)?);
        self.page.skips.push(UndoSkip { path, obstacle: UndoObstacle::HomeMoved.into() });
        Ok(true)
    }
}
