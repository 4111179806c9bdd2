//! Predicts the scheme that the placement worker will give each datasource after a command.

use std::collections::BTreeMap;
use std::path::Path;

use skep_chunks::cluster_map::{ClusterMap, PoolMap, profile};
use skep_chunks::measurements::{DeviceSizes, Measurements};
use skep_metadata::command::balances_pools;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::{self as meta, cluster_command, operator_command::What};
use skep_placement::chunk::PgCount;
use skep_placement::cluster_view::ClusterView;
use skep_placement::ids::{DatasourceId, DeviceId, PoolId};
use skep_placement::pool_layout::{Choice, Disk, choose};
use skep_ports::error_code::Failure;

use super::ActionRequest;
use super::forecast::SchemeChange;
use super::room::operation;
use crate::disks::file_system;

impl ActionRequest<'_> {
    /// Returns the contents of each datasource, with its schemes before and after a command.
    pub(super) async fn scheme_changes(
        &self,
        map: &ClusterMap,
        after: &ClusterView,
        command: &cluster_command::What,
    ) -> Result<Vec<SchemeChange>, Failure> {
        let sizes = DeviceSizes::new(&map.view, &self.actions.health.usage());
        let measured = Measurements::gather(&self.actions.metadata, map, sizes).await;
        let next = self.map_after(map, after, command)?;
        let new_disk = self.new_disk(map, after, command).await;
        let choice_of = |(id, pool): (&PoolId, &PoolMap)| {
            let mut usage = measured.of_pool(&next, *id);
            usage.disks.extend(new_disk);
            (*id, choose(after, pool.state(), &usage))
        };
        let choices: BTreeMap<_, _> = next.pools.iter().map(choice_of).collect();
        let changes = map.datasources.iter().filter_map(|(id, datasource)| {
            let Choice { scheme, veto } = choices.get(&next.datasources.get(id)?.pool)?.clone();
            let old = map.pools.get(&datasource.pool)?.scheme;
            Some(SchemeChange { old, new: scheme, veto, totals: measured.totals.get(id).copied() })
        });
        Ok(changes.collect())
    }

    /// Returns the map as a command leaves it, but without new devices, which have no report yet.
    fn map_after(
        &self,
        map: &ClusterMap,
        after: &ClusterView,
        command: &cluster_command::What,
    ) -> Result<ClusterMap, Failure> {
        let mut next = map.clone();
        for device in after.devices() {
            next.view.set_state(device.id, device.state);
        }
        let is_asked = matches!(operation(command), Some(What::Rebalance(_)));
        if map.level >= Level::FIVE && (is_asked || balances_pools(&map.view, after)) {
            next.pools.values_mut().for_each(|pool| pool.balanced = true);
        }
        if let Some(What::SetProfile(set)) = operation(command)
            && let Some(pool) = set.profile.as_ref().and_then(|it| pool_for(&mut next, it))
        {
            let whole = self.view.whole_of(DatasourceId(set.datasource))?;
            for (id, datasource) in &mut next.datasources {
                if self.view.whole_of(*id)? == whole {
                    datasource.pool = pool;
                }
            }
        }
        Ok(next)
    }

    /// Describes the device that a command adds to this node. Its file system decides whether the
    /// two devices of a sole node can protect each other.
    async fn new_disk(
        &self,
        map: &ClusterMap,
        after: &ClusterView,
        command: &cluster_command::What,
    ) -> Option<(DeviceId, Disk)> {
        let cluster_command::What::AddDevice(add) = command else { return None };
        let record = add.device.as_ref().filter(|record| record.node == self.actions.node.0)?;
        let device = after.devices().find(|device| map.view.device(device.id).is_none())?;
        let folder = record.label.clone();
        let number = self.actions.disks.run(move |_| file_system::number(Path::new(&folder))).await;
        let capacity_bytes = u64::from(device.weight) << 30;
        Some((device.id, Disk { capacity_bytes, file_system: number }))
    }
}

/// Returns the pool of a profile. If there is none, this adds one as the system group would.
fn pool_for(map: &mut ClusterMap, wanted: &meta::Profile) -> Option<PoolId> {
    let profile = profile(wanted)?;
    let automatic = wanted.automatic;
    let fits =
        |it: &PoolMap| it.automatic == automatic && (automatic || it.scheme.profile == profile);
    if let Some((id, _)) = map.pools.iter().find(|(_, pool)| fits(pool)) {
        return Some(*id);
    }
    let id = PoolId(map.pools.keys().last().map_or(1, |last| last.0 + 1));
    let pool = PoolMap {
        scheme: profile.into(),
        balanced: map.level >= Level::FIVE,
        automatic,
        count: PgCount::NEW_POOL,
        topology: map.topology,
        groups: Vec::new(),
    };
    map.pools.insert(id, pool);
    Some(id)
}
