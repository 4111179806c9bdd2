//! Checks that the data still fits after a drain. Total free space is not enough to tell, because
//! each failure domain can take only one shard of a chunk.
//!
//! Invariant: when in doubt, the estimate allows the drain, because an operator cannot override a
//! refusal. For this reason each pool is checked as if no other pool used the devices.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_api::error_code::Failure;
use skep_placement::cluster_view::{ClusterView, DeviceState};
use skep_placement::ids::{DeviceId, PoolId};
use skep_placement::profile::Profile;

use super::{ActionRequest, conflict, size};
use crate::cluster_map::ClusterMap;

/// The plaintext that a pool stores.
#[derive(Clone, Copy, Debug, Default)]
struct PoolContents {
    /// The bytes of the chunks that are erasure-coded.
    coded_bytes: u64,
    /// The bytes of the chunks that are stored as whole copies.
    copied_bytes: u64,
}

impl ActionRequest<'_> {
    /// Fails if draining the `leaving` devices would leave a pool short of space, or shorter than
    /// it already is.
    pub(super) async fn check_domains_without(
        &self,
        map: &ClusterMap,
        leaving: &[DeviceId],
    ) -> Result<(), Failure> {
        let mut after = map.view.clone();
        for device in leaving {
            after.set_state(*device, DeviceState::Draining);
        }
        let health = &self.actions.health;
        let known = health.usage().into_iter().filter(|(id, _)| health.answers(*id));
        let capacities: BTreeMap<_, _> =
            known.map(|(id, usage)| (id, usage.live_bytes + usage.free_bytes)).collect();
        for (id, contents) in self.pool_contents(map).await {
            let Some(pool) = map.pools.get(&id) else { continue };
            let profile = if pool.automatic { after.auto_profile() } else { pool.profile };
            let lacking = shortage(&after, &capacities, profile, contents);
            if lacking > shortage(&map.view, &capacities, pool.profile, contents) {
                let (lacking, domain) = (size(lacking), profile.domain);
                return Err(conflict(format!(
                    "the profile {profile} puts each shard of a chunk in another {domain}, and the \
                     fullest of those that stay in service lack {lacking}; first add a device \
                     there or delete files"
                )));
            }
        }
        Ok(())
    }

    /// Returns the contents of each pool, except for the datasources that do not answer.
    async fn pool_contents(&self, map: &ClusterMap) -> BTreeMap<PoolId, PoolContents> {
        let mut asked = Vec::new();
        for id in map.datasources.keys() {
            asked.push(self.actions.totals(*id));
        }
        let answers = join_all(asked).await;
        let mut pools = BTreeMap::<PoolId, PoolContents>::new();
        for (datasource, totals) in map.datasources.values().zip(answers) {
            let (pool, totals) = (pools.entry(datasource.pool), totals.unwrap_or_default());
            let pool = pool.or_default();
            pool.coded_bytes += totals.coded_bytes;
            pool.copied_bytes += totals.chunk_bytes.saturating_sub(totals.coded_bytes);
        }
        pools
    }
}

/// Returns the bytes of shards for which no failure domain has room. A device of unknown capacity
/// counts as large enough.
fn shortage(
    view: &ClusterView,
    capacities: &BTreeMap<DeviceId, u64>,
    profile: Profile,
    contents: PoolContents,
) -> u64 {
    let mut domains = BTreeMap::<_, u64>::new();
    for device in view.devices().filter(|device| device.state.keeps_places()) {
        let capacity = domains.entry(device.domain(profile.domain)).or_default();
        *capacity = capacity.saturating_add(*capacities.get(&device.id).unwrap_or(&u64::MAX));
    }
    // Count at most one shard per existing domain. Too few domains are not a lack of space, and the
    // system group checks for that itself.
    let width = |shards: u8| u64::from(shards).min(domains.len() as u64);
    let shard_bytes = contents.coded_bytes / u64::from(profile.code.data());
    let needed = shard_bytes * width(profile.code.total())
        + contents.copied_bytes * width(profile.code.parity() + 1);
    let usable = domains.values().map(|bytes| (shard_bytes + contents.copied_bytes).min(*bytes));
    needed.saturating_sub(usable.sum())
}

#[cfg(test)]
mod tests {
    use skep_placement::cluster_view::Device;
    use skep_placement::ids::NodeId;
    use skep_placement::profile::FailureDomain;

    use super::*;

    /// Returns the shortage of a 2+1 pool on devices that are given as (node, capacity).
    fn lacking(devices: &[(u64, u64)], coded_bytes: u64, copied_bytes: u64) -> u64 {
        let numbered = || (1..).map(DeviceId).zip(devices);
        let view = ClusterView::new(numbered().map(|(id, (node, _))| Device {
            id,
            node: NodeId(*node),
            zone: "z".into(),
            weight: 1,
            state: DeviceState::Up,
        }));
        let capacities = numbered().map(|(id, (_, capacity))| (id, *capacity)).collect();
        let profile = Profile { code: "2+1".parse().unwrap(), domain: FailureDomain::Node };
        shortage(&view, &capacities, profile, PoolContents { coded_bytes, copied_bytes })
    }

    #[test]
    fn free_space_counts_only_in_domains_that_can_take_another_shard() {
        assert_eq!(lacking(&[(1, 60), (1, 60), (2, 999), (3, 999)], 200, 0), 0);
        assert_eq!(lacking(&[(1, 60), (2, 999), (3, 999)], 200, 0), 40);
        assert_eq!(lacking(&[(1, 60), (2, 999), (3, 999), (4, 40)], 200, 0), 0);
        assert_eq!(lacking(&[(1, 0), (2, 999), (3, 999)], 0, 200), 0, "two copies fit");
        assert_eq!(lacking(&[(2, 999), (3, 999)], 200, 0), 0, "domains are missing, not space");
    }
}
