//! Stores file contents as chunks on the cluster's devices. Implements
//! [`skep_ports::ChunkIo`].
//!
//! A write splits the body into chunks, hashes and encodes them, sends the shards, and waits until
//! they are durable. The caller then commits the content. A read fetches the blocks that overlap
//! the range from the available shards.
//!
//! Invariants:
//! - A write returns only after every chunk has a write quorum of durable shards.
//! - A read never returns a byte that failed a checksum.
//! - Shards of different instances are never combined. An instance is one encoding of a chunk.
//! - Memory use stays within the budget ([`memory`]).
//! - An instance that a record may reference is never deleted ([`write::owned_instances`]).

mod fast_checksum;
mod groups;
pub mod limits;
mod memory;
pub mod metrics;
mod read;
mod repair;
#[cfg(test)]
mod tests;
pub mod write;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{BootNumber, ChunkId, DatasourceId, DeviceId, InstanceId, NodeId, Stamp};
use skep_ports::{ByteStream, ChunkIo, ContentWriteRequest, ReadRequest, WriteError, Written};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::TaskTracker;

use crate::chunk_rpc::ShardTransport;
use crate::cluster_map::ClusterMaps;
use crate::device_health::DeviceHealth;
use read::content_reader::ChunkCheck;
use write::instance_ids::InstanceIds;

pub use groups::Groups;
pub use read::chunk_reader::{ChunkReadError, ChunkSource};
pub use repair::repair_room::LACKS_ROOM;
pub use repair::repairer::{RepairError, Repaired};
pub(crate) use repair::scrubber::{DeviceTurns, ShardFindings};
pub use repair::tail_check::{TailCheck, TailReport};
pub use write::chunk_store::StoreError;
pub use write::instance_ids::NotRegistered;

/// A report of damaged or missing shards, for the repair queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The datasource that owns the chunk.
    pub datasource: DatasourceId,
    /// The affected chunk.
    pub chunk: ChunkId,
    /// The instance that the shards belong to.
    pub instance: InstanceId,
    /// A bit mask in which bit i is set if shard i is damaged or missing.
    pub missing: u32,
    /// The revision of the record that was used, if any. The report is ignored if shards have
    /// moved since.
    pub revision: Option<u64>,
}

/// The state shared by all reads, writes and repairs.
#[derive(Debug)]
struct ChunkIoContext {
    node: NodeId,
    ids: InstanceIds,
    horizons: write::horizons::Horizons,
    maps: ClusterMaps,
    health: DeviceHealth,
    transport: Arc<dyn ShardTransport>,
    metadata: Arc<dyn Groups>,
    memory: memory::Memory,
    md5_lanes: Arc<write::md5_lanes::Md5Lanes>,
    /// Tasks for late shards and deletions, joined at shutdown.
    background: TaskTracker,
    damages: mpsc::Sender<Damage>,
    times: Times,
    is_encrypted: bool,
    read_times: read::read_times::ReadTimes,
    /// Allows only one search for wrong shards (valid checksums, but the wrong bytes) at a time.
    searches: tokio::sync::Mutex<()>,
    repairs: repair::repair_memory::RepairMemory,
    /// Allows only one re-encoding at a time to borrow from a device's last room for uploads.
    borrowing: tokio::sync::Mutex<()>,
}

/// Timeouts for slow clients and devices. Tests shorten them.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// How long a client may take to fill a chunk before the partial chunk is stored.
    pub chunk_fill_max: Duration,
    /// The duration after which a write is registered as an upload in the metadata.
    pub unregistered_max: Duration,
    /// The interval at which stored chunks are appended to their upload.
    pub append_after: Duration,
    /// The least time that a shard read may take before another shard is requested as a hedge.
    pub hedge_after: Duration,
    /// How long a content is kept once no version refers to it. Long reads pin their content.
    pub grace: Duration,
    /// How long fetched chunks are kept for a stalled client.
    pub unread_max: Duration,
    /// How long an upload lives without an append.
    pub upload_lease: Duration,
}

impl Times {
    /// Returns the default timeouts, shortened where needed so that a slow upload records its
    /// chunks in the metadata before the orphan sweep may take them for orphans.
    pub fn for_collection(collection: &CollectionConfig) -> Self {
        let (usual, orphan_after) = (Self::default(), collection.orphan_after);
        Self {
            chunk_fill_max: usual.chunk_fill_max.min(orphan_after / 12),
            unregistered_max: usual.unregistered_max.min(orphan_after / 4),
            append_after: usual.append_after.min(orphan_after / 6),
            upload_lease: usual.upload_lease.min(orphan_after * 2),
            grace: collection.grace,
            ..usual
        }
    }
}

impl Default for Times {
    fn default() -> Self {
        Self {
            chunk_fill_max: limits::CHUNK_FILL_TIME_MAX,
            unregistered_max: limits::UNREGISTERED_TIME_MAX,
            append_after: limits::APPEND_AFTER,
            hedge_after: limits::HEDGE_AFTER,
            grace: limits::GRACE,
            unread_max: limits::UNREAD_TIME_MAX,
            upload_lease: limits::UPLOAD_LEASE,
        }
    }
}

/// All failpoints in writes and repairs. A crash at any of them loses no acknowledged data.
pub const FAILPOINTS: &[&str] = &[
    "chunk-before-send",
    "chunk-acknowledged",
    "content-before-commit",
    "upload-opened",
    "upload-appended",
    "repair-before-write",
    "repair-before-commit",
    "repair-committed",
];

/// Writes and reads contents.
#[derive(Clone, Debug)]
pub struct Chunks {
    shared: Arc<ChunkIoContext>,
}

/// The dependencies and settings of [`Chunks`].
#[derive(Debug)]
pub struct ChunksOptions {
    /// This node's id.
    pub node: NodeId,
    /// The boot number of this process, once registered. Writes wait for it.
    pub boot: watch::Receiver<Option<BootNumber>>,
    /// The number after which this process counts its instances. It should be random.
    pub counter_start: u64,
    /// The cluster map.
    pub maps: ClusterMaps,
    /// This node's view of which devices are down, slow or full.
    pub health: DeviceHealth,
    /// The transport to local and remote devices.
    pub transport: Arc<dyn ShardTransport>,
    /// The metadata groups.
    pub metadata: Arc<dyn Groups>,
    /// The memory budget shared by all requests.
    pub budget_bytes: usize,
    /// The channel for damage reports. If it is full, the next read reports the damage again.
    pub damages: mpsc::Sender<Damage>,
    /// The timeouts for slow clients and devices.
    pub times: Times,
    /// True if the cluster is encrypted at rest.
    pub is_encrypted: bool,
}

impl Chunks {
    /// Creates the chunk I/O layer of a node.
    pub fn new(options: ChunksOptions) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let shared = ChunkIoContext {
            node: options.node,
            ids: InstanceIds::new(options.node, options.boot, options.counter_start),
            horizons: write::horizons::Horizons::default(),
            maps: options.maps,
            health: options.health,
            transport: options.transport,
            metadata: options.metadata,
            memory: memory::Memory::new(options.budget_bytes, options.times.unread_max),
            md5_lanes: write::md5_lanes::Md5Lanes::new(cores),
            background: TaskTracker::new(),
            damages: options.damages,
            times: options.times,
            is_encrypted: options.is_encrypted,
            read_times: read::read_times::ReadTimes::new(options.times.hedge_after),
            searches: tokio::sync::Mutex::default(),
            borrowing: tokio::sync::Mutex::default(),
            repairs: repair::repair_memory::RepairMemory::new(options.budget_bytes),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Waits for late shards and deletions. Do not start new operations afterwards.
    pub async fn close(&self) {
        self.shared.background.close();
        self.shared.background.wait().await;
    }
}

impl ChunkIoContext {
    /// Returns the devices that are in service and not believed to be down.
    fn answering_devices(&self) -> Vec<DeviceId> {
        let map = self.maps.current();
        let readable = map.view.devices().filter(|device| device.state.is_readable());
        readable.map(|device| device.id).filter(|device| self.health.answers(*device)).collect()
    }

    /// Runs `work` in a task that continues if the caller is cancelled. If the caller is gone, the
    /// task itself drops the result, so shutdown also waits for any cleanup that the drop starts.
    fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> oneshot::Receiver<T> {
        // The box saves copying a large future several times on its way into the task.
        let ((sender, result), work) = (oneshot::channel(), Box::pin(work));
        self.background.spawn(async move { drop(sender.send(work.await)) });
        result
    }
}

/// Returns this node's clock in microseconds since the Unix epoch.
pub fn clock_stamp() -> Stamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Stamp(u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

/// Converts an instance id from its stored form.
pub fn instance_id(record: &meta::InstanceId) -> InstanceId {
    InstanceId::from(*record)
}

/// Converts an instance id to its stored form.
pub fn instance_record(instance: InstanceId) -> meta::InstanceId {
    meta::InstanceId::from(instance)
}

/// Wraps a command on contents.
pub fn content_command(what: meta::content_command::What) -> meta::Command {
    let what = Some(meta::command::What::Content(meta::ContentCommand { what: Some(what) }));
    meta::Command { what, ..meta::Command::default() }
}

impl ChunkIo for Chunks {
    fn write<'a>(
        &'a self,
        request: ContentWriteRequest,
        body: ByteStream,
    ) -> BoxFuture<'a, Result<Written, WriteError>> {
        Box::pin(write::content_writer::write(Arc::clone(&self.shared), request, body))
    }

    fn room_bytes(&self, datasource: DatasourceId) -> Option<u64> {
        write::device_room::of_datasource(
            &self.shared.maps.current(),
            &self.shared.health,
            datasource,
        )
    }

    fn check_upload(
        &self,
        datasource: DatasourceId,
        upload: u64,
    ) -> BoxFuture<'_, Result<(), WriteError>> {
        Box::pin(write::upload_check::check(&self.shared, datasource, upload))
    }

    fn read(&self, request: ReadRequest) -> ByteStream {
        read::content_reader::read(Arc::clone(&self.shared), request, ChunkCheck::Blake3)
    }

    fn read_for_client(&self, request: ReadRequest) -> ByteStream {
        read::content_reader::read(Arc::clone(&self.shared), request, ChunkCheck::Fast)
    }
}

/// The timing of garbage collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CollectionConfig {
    /// How long unreferenced contents are kept, so that reads in progress can finish.
    pub grace: Duration,
    /// How long instances that no record refers to are kept.
    pub orphan_after: Duration,
}
