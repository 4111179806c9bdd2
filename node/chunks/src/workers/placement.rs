//! Adapts pools to the cluster's devices.
//!
//! On the leader of the system group, the worker marks devices as out when they have been silent
//! for the grace period, and applies the [layout](skep_placement::pool_layout) of each pool. The
//! [scan](super::scan) then finds the data that must move.
//!
//! Invariant: a proposal for a new device set includes the epoch (version number) that it was
//! computed from. If the epoch has changed in the meantime, the proposal is rejected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::cluster_command::What;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{DeviceId, GroupId, PoolId};
use skep_placement::pool_layout::{Contents, Disk, Usage, choose, next_sets};
use skep_placement::profile::{FailureDomain, Profile};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::Instant;

use super::due_steps::DueSteps;
use super::silence::SilentDevices;
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::cluster_map::{ClusterMap, ClusterMaps, PoolMap, code_record};
use crate::device_health::DeviceHealth;
use crate::measurements::{DeviceSizes, Measurements};

/// The polling interval for the cluster map.
const INTERVAL: Duration = Duration::from_millis(500);
/// How long the topology must be unchanged before sets are computed, so that nodes that join
/// together cause only one change.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// The worker that updates the device sets of placement groups when devices change.
#[derive(Debug)]
pub struct PlacementWorker {
    metadata: Metadata,
    maps: ClusterMaps,
    health: DeviceHealth,
    grace: Duration,
    worker: WorkerHandle,
    /// Every node watches the devices, so that a new leader does not restart the grace period.
    silent: SilentDevices,
    steps: DueSteps,
}

impl PlacementWorker {
    /// Creates the worker without starting it.
    pub fn new(
        metadata: Metadata,
        maps: ClusterMaps,
        health: DeviceHealth,
        grace: Duration,
    ) -> Self {
        let worker = metadata.worker(WorkerName::Placement);
        Self {
            metadata,
            maps,
            health,
            grace,
            worker,
            silent: SilentDevices::default(),
            steps: DueSteps::default(),
        }
    }

    /// Runs until the future is dropped.
    pub async fn run(mut self) {
        let (mut topology, mut since) = (0, Instant::now());
        loop {
            tokio::time::sleep(INTERVAL).await;
            let map = self.maps.current();
            self.silent.observe(&map, &self.health);
            self.silent.excuse_openings(&self.health);
            if map.topology != topology {
                (topology, since) = (map.topology, Instant::now());
            }
            let leads = self.metadata.is_leader(GroupId::SYSTEM).await;
            let outdated = map.pools.values().filter(|pool| pool.topology != map.topology).count();
            let waiting = if leads { outdated + self.marks(&map).len() } else { 0 };
            self.worker.set_queue(waiting as u64);
            if since.elapsed() >= SETTLED_AFTER
                && !self.worker.is_paused()
                && leads
                && let Err(error) = self.adapt(map).await
            {
                tracing::warn!(%error, "failed to update the placement; will retry");
                self.worker.failed(error);
            }
        }
    }

    async fn adapt(&mut self, map: Arc<ClusterMap>) -> Result<(), ProposeError> {
        let marks = self.marks(&map);
        if !map.is_placed() {
            let sizes = DeviceSizes::new(&map.view, &self.health.usage());
            let measured = Measurements::gather(&self.metadata, &map, sizes).await;
            let computed = tokio::task::spawn_blocking(move || placements(&map, &measured)).await;
            for set in computed.unwrap_or_default() {
                fail::fail_point!("move-before-placement");
                let (pool, groups) = (set.pool, set.changes.len());
                self.propose(What::SetPlacement(set)).await?;
                tracing::info!(
                    pool,
                    groups,
                    "updated the pool's placement for the current devices"
                );
            }
        } else if marks.is_empty()
            && let Some((pool, scheme)) = self.steps.next(&self.metadata, &map, &self.health).await
        {
            let rebalance = meta::Rebalance { pool: Some(pool.0) };
            self.propose(meta::operator_command::What::Rebalance(rebalance).into()).await?;
            tracing::info!(%pool, %scheme, "the pool has room for a better layout, and takes it");
        }
        for mark in marks {
            self.propose(What::SetDeviceOut(mark)).await?;
            match mark.out {
                true => tracing::warn!(device = mark.device, "rebuilding a device that is silent"),
                false => tracing::info!(device = mark.device, "a silent device is back in service"),
            }
        }
        Ok(())
    }

    /// Returns the commands that mark devices as out after their grace period, or as back in when
    /// they respond again.
    fn marks(&self, map: &ClusterMap) -> Vec<meta::SetDeviceOut> {
        let overdue = self.silent.for_at_least(self.grace);
        let marks = map.view.devices().filter_map(|device| {
            let out = device.state != DeviceState::Out;
            let is_due =
                if out { overdue.contains(&device.id) } else { self.health.answers(device.id) };
            is_due.then_some(meta::SetDeviceOut { device: device.id.0, out })
        });
        marks.collect()
    }

    async fn propose(&self, what: What) -> Result<(), ProposeError> {
        self.worker.admit(1).await;
        let deadline = Instant::now() + BACKGROUND_DEADLINE;
        self.metadata.propose(GroupId::SYSTEM, command(what), deadline).await?;
        self.worker.done(1);
        Ok(())
    }
}

/// Lays out the pools of a new cluster before its node serves, if its disks allow a better profile
/// than the first. Otherwise the first uploads would get no parity.
pub async fn place_first(
    metadata: &Metadata,
    disks: BTreeMap<DeviceId, Disk>,
) -> Result<(), Failure> {
    let deadline = Instant::now() + BACKGROUND_DEADLINE;
    let map = ClusterMap::build(&metadata.system(deadline).await?)
        .map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))?;
    let usage = Usage { contents: Some(Contents::default()), disks };
    for (id, pool) in &map.pools {
        if choose(&map.view, pool.state(), &usage).scheme != pool.scheme {
            let what = What::SetPlacement(placement(&map, *id, pool, &usage));
            metadata.propose(GroupId::SYSTEM, command(what), deadline).await?;
        }
    }
    Ok(())
}

fn command(what: What) -> meta::Command {
    let what = meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) });
    meta::Command { what: Some(what), ..meta::Command::default() }
}

/// Returns one command for each pool whose sets were computed for an older topology.
fn placements(map: &ClusterMap, measured: &Measurements) -> Vec<meta::SetPlacement> {
    let outdated = map.pools.iter().filter(|(_, pool)| pool.topology != map.topology);
    outdated.map(|(id, pool)| placement(map, *id, pool, &measured.of_pool(map, *id))).collect()
}

fn placement(map: &ClusterMap, id: PoolId, pool: &PoolMap, usage: &Usage) -> meta::SetPlacement {
    let scheme = choose(&map.view, pool.state(), usage).scheme;
    let next = next_sets(&map.view, id, pool.state(), scheme, &pool.groups);
    let changed = (0..).zip(&pool.groups).zip(next).filter(|((_, was), is)| *was != is);
    let numbers = |set: &[DeviceId]| set.iter().map(|device| device.0).collect();
    let changes = changed.map(|((index, _), group)| meta::PgChange {
        index,
        epoch_was: group.epoch.0,
        acting: numbers(&group.acting),
        intended: numbers(&group.intended),
    });
    meta::SetPlacement {
        pool: id.0,
        profile: Some(profile_record(scheme.profile, pool.automatic)),
        protects_zones: scheme.protects_zones,
        changes: changes.collect(),
        topology: map.topology,
    }
}

/// Converts a profile to its stored form.
pub fn profile_record(profile: Profile, automatic: bool) -> meta::Profile {
    let domain = match profile.domain {
        FailureDomain::Device => meta::DomainKind::Device,
        FailureDomain::Node => meta::DomainKind::Node,
        FailureDomain::Zone => meta::DomainKind::Zone,
    };
    meta::Profile { automatic, code: Some(code_record(profile.code)), domain: domain.into() }
}
