//! Hides the times in which a reopened cell had ended.
//!
//! Invariant: such a cell shows what its members could see before each end and after each
//! reopening, and nothing that existed in it only between the two.

use skep_placement::ids::EntryId;

use super::{Sight, former_places};
use crate::keys::{ByIdKey, Descending, VersionKey};
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{Reach, StampRange, VersionRecord, WorkspaceRoot};

impl WorkspaceRoot {
    /// Returns the stamp at which the past that a share shows of this root begins.
    #[must_use]
    pub fn first_shared_at(&self) -> u64 {
        self.open_before.first().map_or(self.shared_at, |open| open.from)
    }

    /// Returns the times since then in which its cell had ended, oldest first.
    #[must_use]
    pub fn closed_periods(&self) -> Vec<StampRange> {
        let reopenings = self.open_before.iter().skip(1).map(|it| it.from).chain([self.shared_at]);
        let pairs = self.open_before.iter().zip(reopenings);
        pairs.map(|(open, until)| StampRange { from: open.until, until }).collect()
    }
}

impl StampRange {
    fn contains(self, stamp: u64) -> bool {
        (self.from..self.until).contains(&stamp)
    }
}

/// Returns the stamp of the last reopening, if the cell's root was deleted before it. The cell did
/// not work from that deletion on.
pub(super) fn revived_at(state: &dyn ReadState, reach: &Reach) -> Result<Option<u64>, StateError> {
    let root = EntryId::try_from(reach.share_root.as_ref()).ok();
    let Some(entry) = root.filter(|_| !reach.closed.is_empty()) else { return Ok(None) };
    let ended_at = read::get(state, &ByIdKey { entry })?.unwrap_or_default().shares_ended_at;
    Ok((ended_at >= reach.since).then_some(reach.shared_at))
}

impl Sight<'_> {
    fn closed(&self) -> &[StampRange] {
        self.reach.map(|reach| reach.closed.as_slice()).unwrap_or_default()
    }

    /// Returns the stamp at which the caller's cell was reopened, if it had ended at `stamp`.
    pub(crate) fn reopened_after(&self, stamp: u64) -> Option<u64> {
        self.closed().iter().find(|closed| closed.contains(stamp)).map(|closed| closed.until)
    }

    /// Returns true if the caller's cell had ended at a stamp.
    pub(crate) fn was_closed(&self, stamp: u64) -> bool {
        self.reopened_after(stamp).is_some()
    }

    /// Returns true if a version may have been replaced in a closed period, unless it is certain
    /// that the members saw it before that.
    pub(crate) fn hides_as_closed(
        &self,
        entry: EntryId,
        version: &VersionRecord,
    ) -> Result<bool, StateError> {
        for closed in self.closed().iter().filter(|closed| version.created_at < closed.until) {
            let key = VersionKey { entry, number: Descending(version.number) };
            let next = read::rows_before(self.state, &key).next().transpose()?;
            let Some((_, next)) = next.filter(|(key, _)| key.entry == entry) else { break };
            let is_next_pruned = next.number != version.number + 1;
            let may_have_ended = closed.contains(next.created_at)
                || (is_next_pruned && next.created_at >= closed.from);
            if may_have_ended
                && (closed.contains(version.created_at)
                    || former_places::last_moved_at(self.state, entry)? >= closed.from)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
