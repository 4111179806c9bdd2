//! Spares an idle group the workers' regular queries for its totals.
//!
//! The totals only tell a worker whether to look for work, so stale ones are harmless.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::ids::GroupId;
use skep_raft::handle::Metadata;

use super::calls::{GroupCallError, GroupCalls};

/// The totals of groups without queued work, each with an applied index from before it was read.
#[derive(Debug, Default)]
pub(super) struct TotalsCache(BTreeMap<GroupId, (u64, GroupTotals)>);

impl TotalsCache {
    /// Returns a group's totals. It asks the group only if that has changed or has work queued.
    pub(super) async fn get(
        &mut self,
        metadata: &Metadata,
        group: GroupId,
    ) -> Result<GroupTotals, GroupCallError> {
        let applied = metadata.watch_applied(group).map(|index| *index.borrow());
        if let Some((_, totals)) = self.0.get(&group).filter(|(index, _)| Some(*index) == applied) {
            return Ok(*totals);
        }
        let totals = GroupCalls::new(metadata, group).totals().await?;
        let queued = totals.repair_queue + totals.delete_list + totals.surplus_copies;
        if let Some(index) = applied.filter(|_| queued == 0) {
            self.0.insert(group, (index, totals));
        }
        Ok(totals)
    }
}
