//! Finds a pool that should take a stronger scheme although no hardware has changed: its veto has
//! ended, or an earlier release left it without a protection.
//!
//! Invariant: no such move begins while a device is silent. A pool of an earlier release also waits
//! until nothing else has to move, so those pools go one at a time.

use std::time::Duration;

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::PoolId;
use skep_placement::pool_layout::{Scheme, due_scheme};
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use crate::cluster_map::ClusterMap;
use crate::device_health::DeviceHealth;
use crate::measurements::{DeviceSizes, Measurements};

/// The pause between two looks doubles up to this, while the topology stays the same.
const PAUSE_MAX: Duration = Duration::from_secs(30);
const FIRST_PAUSE: Duration = Duration::from_millis(500);

/// The schedule on which the placement worker looks for such a pool.
#[derive(Debug, Default)]
pub(super) struct DueSteps {
    topology: u64,
    pause: Duration,
    looked_at: Option<Instant>,
}

impl DueSteps {
    /// Returns a pool and the scheme that it is about to take, if it is time to look.
    pub(super) async fn next(
        &mut self,
        metadata: &Metadata,
        map: &ClusterMap,
        health: &DeviceHealth,
    ) -> Option<(PoolId, Scheme)> {
        if map.topology != self.topology {
            *self = Self { topology: map.topology, ..Self::default() };
        }
        if self.looked_at.is_some_and(|at| at.elapsed() < self.pause) || !may_step(map, health) {
            return None;
        }
        self.looked_at = Some(Instant::now());
        self.pause = (self.pause * 2).clamp(FIRST_PAUSE, PAUSE_MAX);
        // Most clusters would take no step even if they were empty, and need no queries.
        let empty = Measurements {
            devices: DeviceSizes::new(&map.view, &health.usage()),
            totals: map.datasources.keys().map(|id| (*id, GroupTotals::default())).collect(),
        };
        due_pools(map, &empty).next()?;
        let measured = Measurements::gather(metadata, map, empty.devices).await;
        let is_at_rest = measured
            .totals
            .values()
            .all(|totals| map.is_scanned(totals) && totals.repair_queue == totals.harmless_chunks);
        due_pools(map, &measured).find(|(id, _)| is_at_rest || map.pools[id].balanced)
    }
}

/// Returns true if a pool may begin a move that no change of hardware has asked for.
pub(crate) fn may_step(map: &ClusterMap, health: &DeviceHealth) -> bool {
    let mut present = map.view.devices().filter(|device| device.state != DeviceState::Lost);
    map.level >= Level::FIVE
        && present.all(|device| device.state != DeviceState::Out && health.answers(device.id))
}

/// Returns each pool in use that should take another scheme, with that scheme.
pub(crate) fn due_pools(
    map: &ClusterMap,
    measured: &Measurements,
) -> impl Iterator<Item = (PoolId, Scheme)> {
    let is_used = |id: PoolId| map.datasources.values().any(|datasource| datasource.pool == id);
    map.pools.iter().filter(move |(id, _)| is_used(**id)).filter_map(|(id, pool)| {
        Some((*id, due_scheme(&map.view, pool.state(), &measured.of_pool(map, *id))?))
    })
}
