//! Finds a pool that should take a stronger scheme although no hardware has changed: its veto has
//! ended, or an earlier release left it without a protection.
//!
//! Invariant: no such move begins while a device is silent. A pool of an earlier release also waits
//! until nothing else has to move, so those pools go one at a time.

use std::time::Duration;

use skep_metadata::level::Level;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::PoolId;
use skep_placement::pool_layout::{Scheme, Usage, choose, due_scheme};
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
        if self.looked_at.is_some_and(|at| at.elapsed() < self.pause) || map.level < Level::FIVE {
            return None;
        }
        self.looked_at = Some(Instant::now());
        self.pause = (self.pause * 2).clamp(FIRST_PAUSE, PAUSE_MAX);
        // Most clusters would take no step even if they were empty, and need no queries.
        let empty =
            Measurements::without_contents(map, DeviceSizes::new(&map.view, &health.usage()));
        due_pools(map, health, &empty).next()?;
        let measured = Measurements::gather(metadata, map, empty.devices).await;
        let is_at_rest = measured
            .totals
            .values()
            .all(|totals| map.is_scanned(totals) && totals.repair_queue == totals.harmless_chunks);
        due_pools(map, health, &measured).find(|(id, _)| is_at_rest || map.pools[id].balanced)
    }
}

/// Returns the scheme that a pool is about to take, if that is another than it has.
pub fn next_scheme(
    map: &ClusterMap,
    health: &DeviceHealth,
    id: PoolId,
    usage: &Usage,
) -> Option<Scheme> {
    let pool = map.pools.get(&id)?;
    if pool.topology != map.topology {
        return Some(choose(&map.view, pool.state(), usage).scheme).filter(|it| *it != pool.scheme);
    }
    let mut present = map.view.devices().filter(|device| device.state != DeviceState::Lost);
    let may_step = map.level >= Level::FIVE
        && present.all(|device| device.state != DeviceState::Out && health.answers(device.id));
    may_step.then(|| due_scheme(&map.view, pool.state(), usage))?
}

fn due_pools(
    map: &ClusterMap,
    health: &DeviceHealth,
    measured: &Measurements,
) -> impl Iterator<Item = (PoolId, Scheme)> {
    let next = |(id, _)| Some((id, next_scheme(map, health, id, &measured.of_pool(map, id))?));
    map.used_pools().filter_map(next)
}
