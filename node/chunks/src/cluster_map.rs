//! This node's snapshot of the cluster: nodes, devices, pools, placement groups and datasources.
//!
//! The map is built from the local replica of the system group, which may lag. That is safe: each
//! chunk record lists its devices, and a group queues a chunk for repair if it was placed under an
//! outdated topology.
//!
//! Invariant: a map is immutable and is only ever replaced by a newer one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::level::Level;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::assessment::{Assessment, assess};
use skep_placement::chunk::{InvalidPgCount, PgCount};
use skep_placement::cluster_view::ClusterView;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, Epoch, NodeId, PgId, PoolId};
use skep_placement::placement_map::PlacementGroup;
use skep_placement::pool_layout::{PoolState, Scheme};
use skep_placement::profile::{Code, FailureDomain, Profile};
use skep_placement::repair_plan::ChunkRecord;
use skep_raft::handle::Metadata;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::chunk_rpc::client::DeviceDirectory;

/// How long changes to the system group are batched before the map is rebuilt.
const GATHER: Duration = Duration::from_millis(100);

/// A pool's profile and placement groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoolMap {
    /// The current profile, and its limit per zone.
    pub scheme: Scheme,
    /// True if the sets are levelled. See [`PoolState::balanced`].
    pub balanced: bool,
    /// True if the profile adapts to the number of nodes.
    pub automatic: bool,
    /// The number of placement groups.
    pub count: PgCount,
    /// The topology version that the device sets were computed for.
    pub topology: u64,
    /// The placement groups, by index.
    pub groups: Vec<PlacementGroup>,
}

impl PoolMap {
    /// Returns the settings from which the pool's layout is computed.
    pub fn state(&self) -> PoolState {
        PoolState { scheme: self.scheme, automatic: self.automatic, balanced: self.balanced }
    }
}

/// The storage settings of a datasource.
#[derive(Clone, Debug)]
pub struct DatasourceMap {
    /// The pool that stores its chunks.
    pub pool: PoolId,
    /// The name of the datasource.
    pub name: String,
    /// True if writes may spread over devices when too few of the profile's domains are up.
    pub degraded_to_devices: bool,
}

/// An immutable snapshot of the cluster's topology and placement.
#[derive(Clone, Debug, Default)]
pub struct ClusterMap {
    /// The applied index of the system group when the map was built.
    pub index: u64,
    /// The level of the cluster.
    pub level: Level,
    /// The version of everything that decides where data belongs.
    pub topology: u64,
    /// All devices, with the state that the system group records.
    pub view: ClusterView,
    /// All nodes.
    pub nodes: BTreeMap<NodeId, meta::NodeRecord>,
    /// All pools.
    pub pools: BTreeMap<PoolId, PoolMap>,
    /// All datasources.
    pub datasources: BTreeMap<DatasourceId, DatasourceMap>,
}

/// An error while building the map.
#[derive(Debug, thiserror::Error)]
pub enum MapError {
    /// The replica can't be read.
    #[error(transparent)]
    State(#[from] StateError),
    /// The record of this pool is invalid.
    #[error("pool {0} has an invalid profile or number of placement groups")]
    Pool(u64),
}

impl ClusterMap {
    /// Builds the map from the node's replica.
    ///
    /// # Errors
    /// [`MapError`]; the older map stays in use.
    pub fn build(system: &SystemView) -> Result<Self, MapError> {
        let nodes: BTreeMap<NodeId, meta::NodeRecord> =
            system.nodes()?.into_iter().map(|node| (NodeId(node.id), node)).collect();
        let mut map = Self {
            index: system.index()?,
            level: system.level()?,
            topology: system.cluster()?.map_or(0, |cluster| cluster.topology),
            view: system.cluster_view()?,
            nodes,
            ..Self::default()
        };
        for pool in system.pools()? {
            let id = PoolId(pool.id);
            map.pools.insert(id, pool_map(system, &pool)?);
        }
        for record in system.datasources()? {
            let datasource = DatasourceMap {
                pool: PoolId(record.pool),
                name: record.name,
                degraded_to_devices: record.degraded_writes_device,
            };
            map.datasources.insert(DatasourceId(record.id), datasource);
        }
        Ok(map)
    }

    /// Returns the placement group of a chunk, with its device set and its pool.
    pub fn place(
        &self,
        pool: PoolId,
        chunk: &ChunkId,
    ) -> Option<(PgId, &PlacementGroup, &PoolMap)> {
        let map = self.pools.get(&pool)?;
        let id = map.count.group_of(pool, chunk);
        let group = map.groups.get(usize::try_from(id.index).ok()?)?;
        Some((id, group, map))
    }

    /// Returns the pools that have a datasource.
    pub fn used_pools(&self) -> impl Iterator<Item = (PoolId, &PoolMap)> {
        let is_used = |id: PoolId| self.datasources.values().any(|source| source.pool == id);
        self.pools.iter().map(|(id, pool)| (*id, pool)).filter(move |(id, _)| is_used(*id))
    }

    /// Returns true if the device sets of all pools fit the current topology.
    pub fn is_placed(&self) -> bool {
        self.pools.values().all(|pool| pool.topology == self.topology)
    }

    /// Returns true if the datasource with these `totals` has finished its scan for the current
    /// topology, so that every chunk that must move or be rebuilt is in its repair queue.
    pub fn is_scanned(&self, totals: &meta::GroupTotals) -> bool {
        totals.scanned_topology >= self.topology.max(totals.topology)
    }

    /// Compares a chunk with its placement group's devices. Also returns the topology version for
    /// which the result is valid.
    pub fn assess(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &ChunkRecord,
    ) -> Option<(Assessment, u64)> {
        let (_, group, pool) = self.place(self.datasources.get(&datasource)?.pool, &chunk)?;
        let mut assessment = assess(&self.view, pool.scheme, group, record);
        assessment.harmless &= self.level >= Level::FIVE;
        Some((assessment, pool.topology))
    }
}

fn pool_map(system: &SystemView, pool: &meta::PoolRecord) -> Result<PoolMap, MapError> {
    let wrong = || MapError::Pool(pool.id);
    let record = pool.profile.ok_or_else(wrong)?;
    let count = PgCount::new(pool.placement_groups).map_err(|_invalid: InvalidPgCount| wrong())?;
    let groups = system.pgs(PoolId(pool.id))?.into_iter().map(group).collect::<Vec<_>>();
    if groups.len() != usize::try_from(count.get()).expect("usize has 32 bits at least") {
        return Err(wrong());
    }
    Ok(PoolMap {
        scheme: Scheme {
            profile: profile(&record).ok_or_else(wrong)?,
            protects_zones: pool.protects_zones,
        },
        balanced: pool.balanced,
        automatic: record.automatic,
        count,
        topology: pool.topology,
        groups,
    })
}

fn group(record: meta::PgRecord) -> PlacementGroup {
    let acting = record.acting.into_iter().map(DeviceId).collect();
    let intended = record.intended.into_iter().map(DeviceId).collect();
    PlacementGroup { epoch: Epoch(record.epoch), acting, intended }
}

/// Returns the placement fields of a stored chunk record, or `None` if it is invalid.
pub fn placement_of(record: &meta::ChunkRecord) -> Option<ChunkRecord> {
    Some(ChunkRecord {
        code: code(record.code.as_ref()?)?,
        length: u64::from(record.length),
        devices: record.device_ids(),
        missing: record.missing,
    })
}

/// Converts a stored profile. Returns `None` if it is invalid.
pub fn profile(record: &meta::Profile) -> Option<Profile> {
    let domain = match record.domain() {
        meta::DomainKind::Device => FailureDomain::Device,
        meta::DomainKind::Node => FailureDomain::Node,
        meta::DomainKind::Zone => FailureDomain::Zone,
        meta::DomainKind::Unspecified => return None,
    };
    Some(Profile { code: code(record.code.as_ref()?)?, domain })
}

/// Converts a stored erasure code. Returns `None` if it is invalid.
pub fn code(record: &meta::Code) -> Option<Code> {
    Code::new(u8::try_from(record.data).ok()?, u8::try_from(record.parity).ok()?).ok()
}

/// Converts an erasure code to its stored form.
pub fn code_record(code: Code) -> meta::Code {
    meta::Code { data: u32::from(code.data()), parity: u32::from(code.parity()) }
}

/// A shared handle to the latest map.
#[derive(Clone, Debug)]
pub struct ClusterMaps {
    newest: Arc<watch::Sender<Arc<ClusterMap>>>,
}

impl ClusterMaps {
    /// Creates a handle with an initial map.
    pub fn new(map: ClusterMap) -> Self {
        Self { newest: Arc::new(watch::Sender::new(Arc::new(map))) }
    }

    /// Returns the latest map.
    pub fn current(&self) -> Arc<ClusterMap> {
        Arc::clone(&self.newest.borrow())
    }

    /// Waits until the map has a datasource, and returns false if it has none after `limit`.
    ///
    /// A request finds its datasource in the replica, which is ahead of the map by [`GATHER`].
    pub(crate) async fn wait_for(&self, datasource: DatasourceId, limit: Duration) -> bool {
        let is_known = |map: &Arc<ClusterMap>| map.datasources.contains_key(&datasource);
        if is_known(&self.current()) {
            return true;
        }
        let mut maps = self.watch();
        tokio::time::timeout(limit, maps.wait_for(is_known)).await.is_ok_and(|map| map.is_ok())
    }

    /// Subscribes to map updates.
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterMap>> {
        self.newest.subscribe()
    }

    /// Builds the map from the replica as it is now.
    ///
    /// # Errors
    /// [`MapError`]; the older map stays in use.
    pub fn refresh(&self, metadata: &Metadata) -> Result<(), MapError> {
        self.publish(ClusterMap::build(&metadata.system_stale())?);
        Ok(())
    }

    /// Replaces the current map if `map` is newer.
    pub(crate) fn publish(&self, map: ClusterMap) {
        self.newest.send_if_modified(|newest| {
            let newer = map.index > newest.index;
            if newer {
                *newest = Arc::new(map);
            }
            newer
        });
    }

    /// Rebuilds the map whenever the system group changes, until `stop` is cancelled.
    pub async fn follow(self, metadata: Metadata, stop: CancellationToken) {
        let mut applied = metadata.watch_system();
        loop {
            if let Err(error) = self.refresh(&metadata) {
                tracing::error!(%error, "cannot rebuild the cluster map");
            }
            tokio::select! {
                () = stop.cancelled() => return,
                changed = applied.changed() => if changed.is_err() { return },
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(GATHER) => {}
            }
        }
    }
}

impl DeviceDirectory for ClusterMaps {
    fn node_of(&self, device: DeviceId) -> Option<NodeId> {
        self.newest.borrow().view.device(device).map(|device| device.node)
    }
}
