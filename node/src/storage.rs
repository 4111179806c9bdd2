//! Assembles the node's storage layer: local devices, shard transport, chunk I/O and background
//! workers.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use skep_chunks::chunk_io::CollectionConfig;
use skep_chunks::chunk_io::{Chunks, ChunksOptions, Damage, Times};
use skep_chunks::chunk_rpc::ShardTransport;
use skep_chunks::chunk_rpc::client::{ShardClient, ShardDialer};
use skep_chunks::chunk_rpc::server::LocalDevices;
use skep_chunks::clock::System;
use skep_chunks::cluster_map::{ClusterMap, ClusterMaps, MapError};
use skep_chunks::device_health::DeviceHealth;
use skep_chunks::workers::backlog;
use skep_chunks::workers::backlog::Backlog;
use skep_chunks::workers::collect::CollectWorker;
use skep_chunks::workers::damage;
use skep_chunks::workers::placement::PlacementWorker;
use skep_chunks::workers::repair::{Lane, RepairWorker};
use skep_chunks::workers::scrub::ScrubWorker;
use skep_chunks::workers::sweep::SweepWorker;
use skep_chunks::workers::{exposure, index_check, loss, scan};
use skep_devices::device_store::{DeviceEvent, DeviceStore};
use skep_placement::ids::{BootNumber, DeviceId, NodeId};
use skep_raft::handle::Metadata;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::tasks::Tasks;

/// The capacity of the queue of damage reports.
const DAMAGES_MAX: usize = 1_024;

/// The options for starting a node's storage layer.
#[derive(Debug)]
pub struct StorageOptions {
    /// The id of this node.
    pub node: NodeId,
    /// The boot number of this process.
    pub boot: BootNumber,
    /// The boot number, once the cluster has registered it.
    pub registered: watch::Receiver<Option<BootNumber>>,
    /// The open devices.
    pub stores: BTreeMap<DeviceId, Arc<DeviceStore>>,
    /// The devices that could not be opened, with the reason.
    pub failed: BTreeMap<DeviceId, String>,
    /// The events from the devices.
    pub events: mpsc::Receiver<DeviceEvent>,
    /// Opens connections to other nodes.
    pub dialer: Arc<dyn ShardDialer>,
    /// The memory that all requests together may use.
    pub budget_bytes: usize,
    /// The timing of garbage collection.
    pub collection: CollectionConfig,
    /// How long a device may be silent before its shards are rebuilt elsewhere.
    pub healing_grace: std::time::Duration,
    /// True if the cluster is encrypted at rest.
    pub is_encrypted: bool,
}

/// The storage of a running node.
#[derive(Clone, Debug)]
pub struct Storage {
    /// This node's devices.
    pub local: LocalDevices,
    /// The transport to local and remote devices.
    pub transport: Arc<dyn ShardTransport>,
    /// The cluster map.
    pub maps: ClusterMaps,
    /// The local view of device health.
    pub health: DeviceHealth,
    /// Reads and writes contents.
    pub chunks: Chunks,
}

impl Storage {
    /// Assembles the storage layer and spawns its workers on `tasks`.
    ///
    /// # Errors
    /// [`MapError`] if the cluster map cannot be built from the local replica.
    pub async fn start(
        options: StorageOptions,
        metadata: &Metadata,
        tasks: &Tasks,
    ) -> Result<Self, MapError> {
        let StorageOptions {
            node,
            boot,
            registered,
            stores,
            failed,
            events,
            dialer,
            budget_bytes,
            collection,
            healing_grace,
            is_encrypted,
        } = options;
        let maps = ClusterMaps::new(ClusterMap::build(&metadata.system_stale())?);
        tasks.spawn("cluster map", maps.clone().follow(metadata.clone(), tasks.stopping()));
        let local = LocalDevices::new(node, boot, stores).with_failed(failed);
        let client = Arc::new(ShardClient::new(local.clone(), Arc::new(maps.clone()), dialer));
        let transport = Arc::clone(&client) as Arc<dyn ShardTransport>;
        let health = DeviceHealth::default();
        health.ping_all(&maps, &*transport).await;
        tasks.spawn(
            "device health",
            health.clone().follow(maps.clone(), Arc::clone(&transport), tasks.stopping()),
        );
        let (damages, found) = mpsc::channel(DAMAGES_MAX);
        tasks.spawn("damage", damage::report(metadata.clone(), found, tasks.stopping()));
        tasks.spawn(
            "device events",
            forward(local.clone(), events, damages.clone(), tasks.stopping()),
        );
        let chunks = Chunks::new(ChunksOptions {
            node,
            boot: registered,
            counter_start: random_counter_start(),
            maps: maps.clone(),
            health: health.clone(),
            transport: Arc::clone(&transport),
            metadata: Arc::new(metadata.clone()),
            budget_bytes,
            damages,
            times: Times::for_collection(&collection),
            is_encrypted,
        });
        let collect = CollectWorker::new(
            Arc::new(metadata.clone()),
            maps.clone(),
            Arc::clone(&transport),
            chunks.clone(),
        );
        tasks.spawn_when_served(
            "collection",
            metadata,
            collect.run(metadata.clone(), tasks.stopping()),
        );
        let sweep = SweepWorker::new(
            Arc::new(metadata.clone()),
            maps.clone(),
            Arc::clone(&transport),
            collection.orphan_after,
        );
        let sweep = sweep.following(local.clone(), health.clone());
        tasks.spawn_when_served("sweep", metadata, sweep.run(metadata.clone(), tasks.stopping()));
        let placement =
            PlacementWorker::new(metadata.clone(), maps.clone(), health.clone(), healing_grace);
        spawn_until_stopped(tasks, "placement", placement.run());
        let storage = Self { local, transport, maps, health, chunks };
        storage.spawn_movers(metadata, &client, tasks);
        Ok(storage)
    }

    /// Spawns the workers that rebuild and move the data of the datasources that this node leads.
    fn spawn_movers(&self, metadata: &Metadata, client: &Arc<ShardClient>, tasks: &Tasks) {
        let (published, led) = watch::channel(Backlog::new());
        let (groups, maps) = (|| metadata.clone(), || self.maps.clone());
        spawn_until_stopped(tasks, "backlog", backlog::follow(groups(), maps(), published));
        spawn_until_stopped(tasks, "scan", scan::run(groups(), maps(), led.clone()));
        for (name, lane) in [("repair", Lane::Repair), ("move", Lane::Move)] {
            let worker = RepairWorker::new(lane, groups(), self.chunks.clone(), Arc::clone(client));
            spawn_until_stopped(tasks, name, worker.run(led.clone()));
        }
        let counting = exposure::run(groups(), maps(), self.health.clone(), led);
        spawn_until_stopped(tasks, "silent shards", counting);
    }

    /// Spawns the workers that check all stored data once in `period`.
    pub(crate) fn spawn_scrub(
        &self,
        metadata: &Metadata,
        period: std::time::Duration,
        tasks: &Tasks,
    ) {
        let scrub =
            ScrubWorker::new(metadata.clone(), self.maps.clone(), self.chunks.clone(), period);
        tasks.spawn_when_served(
            "replica check",
            metadata,
            until_stopped(tasks, scrub.clone().start_comparisons()),
        );
        tasks.spawn_when_served("scrub", metadata, until_stopped(tasks, scrub.check_shards()));
        spawn_until_stopped(tasks, "lost records", loss::run(metadata.clone(), self.local.clone()));
        let transport = Arc::clone(&self.transport);
        let checking =
            index_check::run(metadata.clone(), self.maps.clone(), self.local.clone(), transport);
        tasks.spawn_when_served("index check", metadata, until_stopped(tasks, checking));
    }

    /// Shuts down chunk I/O and closes the devices. The workers must already have been joined.
    pub fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.chunks.close().await;
            let closing =
                self.local.iter().map(|(id, store)| async move { (id, store.close().await) });
            for (id, closed) in join_all(closing).await {
                if let Err(error) = closed {
                    tracing::warn!(
                        device = %id,
                        %error,
                        "the device did not close cleanly; its index will catch up at the next \
                         start"
                    );
                }
            }
        })
    }
}

/// Spawns a worker whose future is dropped at shutdown. It must be safe to cancel at any `await`.
fn spawn_until_stopped(
    tasks: &Tasks,
    name: &'static str,
    work: impl Future<Output = ()> + Send + 'static,
) {
    tasks.spawn(name, until_stopped(tasks, work));
}

fn until_stopped<Work: Future<Output = ()>>(
    tasks: &Tasks,
    work: Work,
) -> impl Future<Output = ()> + use<Work> {
    let stop = tasks.stopping();
    let work = Box::pin(work);
    async move { stop.run_until_cancelled(work).await.unwrap_or_default() }
}

/// Forwards corruption that devices detect to the repair queue.
async fn forward(
    local: LocalDevices,
    mut events: mpsc::Receiver<DeviceEvent>,
    damages: mpsc::Sender<Damage>,
    stop: CancellationToken,
) {
    loop {
        let event = tokio::select! {
            () = stop.cancelled() => return,
            event = events.recv() => match event {
                Some(event) => event,
                None => return,
            },
        };
        if let Some(damage) = damage_of(&local, &event).await
            && damages.try_send(damage).is_err()
        {
            tracing::debug!("the damage queue is full; the next read will report this shard again");
        }
    }
}

async fn damage_of(local: &LocalDevices, event: &DeviceEvent) -> Option<Damage> {
    let DeviceEvent::Corrupt { device, shard: Some(key), .. } = event else { return None };
    let header = local.get(*device)?.stat(*key).await.ok()??;
    Some(Damage {
        datasource: header.datasource,
        chunk: header.chunk,
        instance: key.instance,
        missing: 1 << key.shard,
        revision: None,
    })
}

/// Returns 48 random bits. More would only lengthen the records of chunks.
fn random_counter_start() -> u64 {
    let mut bytes = [0; 8];
    System.fill(&mut bytes[..6]);
    u64::from_le_bytes(bytes)
}
