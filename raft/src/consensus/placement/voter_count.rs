//! Decides how many voters a group needs.
//!
//! Invariant: as far as the nodes and the limits allow, a group keeps its quorum through as many
//! lost nodes as its contents have parity shards. That takes 2m+1 voters for m parity shards.

use std::collections::BTreeMap;

use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::GroupId;

use crate::consensus::limits;

/// The number of lost nodes that each group should survive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterTargets(BTreeMap<GroupId, u32>);

impl VoterTargets {
    /// Reads the profiles of all datasources. The system group follows the strongest.
    ///
    /// # Errors
    /// The store has failed or is corrupt.
    pub fn read(view: &SystemView) -> Result<Self, StateError> {
        let (pools, mut parities) = (view.pools()?, BTreeMap::new());
        for datasource in view.datasources()? {
            let pool = pools.iter().find(|pool| pool.id == datasource.pool);
            let code = pool.and_then(|pool| pool.profile?.code).unwrap_or_default();
            parities.insert(GroupId(datasource.id), code.parity);
        }
        let strongest = parities.values().copied().max().unwrap_or(0);
        parities.insert(GroupId::SYSTEM, strongest);
        Ok(Self(parities))
    }

    /// Returns the number of voters that a group should have in a cluster of `nodes` nodes.
    #[must_use]
    pub fn wanted(&self, group: GroupId, nodes: usize) -> usize {
        voters_for_parity(group, nodes, self.parity(group))
    }

    pub(super) fn parity(&self, group: GroupId) -> u32 {
        self.0.get(&group).copied().unwrap_or(0)
    }
}

/// Returns the largest odd number that exceeds neither `nodes` nor the group's need. As an
/// exception, both nodes of a two-node cluster vote.
#[must_use]
pub fn voters_for_parity(group: GroupId, nodes: usize, parity: u32) -> usize {
    let usual = if group == GroupId::SYSTEM {
        limits::SYSTEM_VOTERS_MAX
    } else {
        limits::DATASOURCE_VOTERS_MAX
    };
    let needed = (2 * parity as usize + 1).clamp(usual, limits::VOTERS_MAX);
    match nodes.min(needed) {
        2 => 2,
        count if count.is_multiple_of(2) => count.saturating_sub(1),
        count => count,
    }
}
