//! Estimates from the cluster status how many more failures the cluster survives.
//!
//! The estimate assumes the worst placement: some chunk has a shard on every unreachable device. It
//! does not read the repair queue, and assumes that each queued chunk lacks one shard.

use std::collections::BTreeSet;

use serde::Serialize;
use skep_placement::profile::Profile;
use utoipa::ToSchema;

use crate::{ClusterStatus, DeviceStatus, GroupStatus, PoolStatus};

/// The further failures that the cluster survives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Tolerance {
    /// The tolerance of each pool that has a datasource.
    pub pools: Vec<PoolTolerance>,
    /// The number of nodes that can fail before a Raft group loses its quorum, or `None` if one
    /// has lost it already.
    pub voters: Option<usize>,
}

/// The number of failure domains that a pool can lose without losing data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct PoolTolerance {
    /// The pool's id.
    pub pool: u64,
    /// The failure domain: `device`, `node` or `zone`.
    pub domain: String,
    /// The current number, or `None` if some chunks may be unreadable already.
    pub now: Option<usize>,
    /// The number once all devices respond and the repair queue is empty.
    pub healthy: usize,
}

/// The number of failure domains that can fail at once while all files stay available: the lower of
/// what the shards and the voters survive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct FailureMargin {
    /// The smallest failure domain of any datasource: `device`, `node` or `zone`.
    pub domain: String,
    /// The current number, or `None` if some files may be unavailable already.
    pub now: Option<usize>,
    /// The number once everything responds and is repaired.
    pub healthy: usize,
}

/// The answer to whether people keep reading and writing while any one zone is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ZoneMargin {
    /// The answer at this moment.
    pub now: bool,
    /// The answer once everything responds, and all data has moved.
    pub healthy: bool,
}

impl Tolerance {
    /// Estimates the tolerance of a cluster.
    #[must_use]
    pub fn of(status: &ClusterStatus) -> Self {
        let is_used = |pool: &&PoolStatus| status.datasources.iter().any(|it| it.pool == pool.id);
        let pools = status.pools.iter().filter(is_used).filter_map(|pool| of_pool(status, pool));
        let voters = status.groups.iter().map(|group| spare_voters(status, group)).min().flatten();
        Self { pools: pools.collect(), voters }
    }
}

fn of_pool(status: &ClusterStatus, pool: &PoolStatus) -> Option<PoolTolerance> {
    let parity = usize::from(pool.code.parse::<Profile>().ok()?.code.parity());
    let domain_of = |device: &DeviceStatus| match pool.domain.as_str() {
        "device" => device.id.to_string(),
        "zone" => {
            let node = status.nodes.iter().find(|node| node.id == device.node);
            node.map(|node| node.zone.clone()).unwrap_or_default()
        }
        _ => device.node.to_string(),
    };
    let is_unreachable = |device: &&DeviceStatus| matches!(&*device.state, "silent" | "failed");
    let domains: BTreeSet<_> = status.devices.iter().map(domain_of).collect();
    let affected: BTreeSet<_> =
        status.devices.iter().filter(is_unreachable).map(domain_of).collect();
    let healthy = parity.min(domains.len().saturating_sub(1));
    let is_one_zone = || {
        let nodes: BTreeSet<_> =
            status.devices.iter().filter(is_unreachable).map(|device| device.node).collect();
        let affected = status.nodes.iter().filter(|node| nodes.contains(&node.id));
        pool.survives_zone && affected.map(|node| &node.zone).collect::<BTreeSet<_>>().len() == 1
    };
    let now = match affected.len() {
        // The data of an unreachable device has then been rebuilt elsewhere.
        _ if status.full_redundancy => Some(healthy),
        0 => Some(healthy.saturating_sub(usize::from(status.repair_queue > 0))),
        missing => healthy.checked_sub(missing).or_else(|| is_one_zone().then_some(0)),
    };
    Some(PoolTolerance { pool: pool.id, domain: pool.domain.clone(), now, healthy })
}

fn spare_voters(status: &ClusterStatus, group: &GroupStatus) -> Option<usize> {
    let alive = status.nodes.iter().filter(|node| node.alive && group.voters.contains(&node.id));
    alive.count().checked_sub(group.voters.len() / 2 + 1)
}
