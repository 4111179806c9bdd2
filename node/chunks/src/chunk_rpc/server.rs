//! Serves shard requests from other nodes using this node's devices.
//!
//! Invariants: each connection handles one request at a time. A request addressed to another node
//! or device is rejected, even if the shard happens to be stored here.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use bytes::Bytes;
use skep_devices::device_store::{
    BlockCheck, DeviceStore, DeviceStoreState, OpenProgress, ReadError, ShardRecord,
};
use skep_placement::ids::{BootNumber, ChunkId, DatasourceId, DeviceId, NodeId, Revision};
use tokio::io::{AsyncRead, AsyncWrite};

use super::frame::{read_frame, write_frame};
use super::messages::{
    Malformed, header_from_wire, header_to_wire, instance_from_wire, name_from_wire,
};
use super::wire::request::What;
use super::wire::{DeviceCondition, DeviceUsage, RepairChunk, Reply, Request, Status};
use crate::chunk_io::{Chunks, Repaired};

/// The maximum number of shards in one listing reply.
const LIST_LENGTH_MAX: u32 = 1_000;

/// The devices of this node, by id.
#[derive(Clone, Debug)]
pub struct LocalDevices {
    node: NodeId,
    boot: BootNumber,
    devices: Arc<RwLock<DeviceTable>>,
}

#[derive(Debug)]
struct DeviceTable {
    stores: BTreeMap<DeviceId, Arc<DeviceStore>>,
    /// Devices that could not be opened, with the reason.
    failed: BTreeMap<DeviceId, String>,
    /// Those of the failed devices that are being opened.
    opening: BTreeMap<DeviceId, Arc<OpenProgress>>,
}

impl LocalDevices {
    /// Creates the set from the devices that this node has opened.
    pub fn new(
        node: NodeId,
        boot: BootNumber,
        stores: BTreeMap<DeviceId, Arc<DeviceStore>>,
    ) -> Self {
        let table = DeviceTable { stores, failed: BTreeMap::new(), opening: BTreeMap::new() };
        let devices = Arc::new(RwLock::new(table));
        Self { node, boot, devices }
    }

    /// Adds the devices of this node that could not be opened, each with the reason. They are
    /// reported as failed and refuse every request.
    #[must_use]
    pub fn with_failed(self, failed: BTreeMap<DeviceId, String>) -> Self {
        self.table_mut().failed = failed;
        self
    }

    /// Reports the progress of a failed device's opening, until it is inserted or taken.
    pub fn watch_opening(&self, device: DeviceId, progress: Arc<OpenProgress>) {
        self.table_mut().opening.insert(device, progress);
    }

    /// Starts serving a device.
    pub fn insert(&self, store: Arc<DeviceStore>) {
        let mut table = self.table_mut();
        table.failed.remove(&store.device());
        table.opening.remove(&store.device());
        table.stores.insert(store.device(), store);
    }

    /// Stops serving a device and returns its store. If a reason is given, the device is reported
    /// as failed.
    pub fn take(&self, device: DeviceId, failure: Option<String>) -> Option<Arc<DeviceStore>> {
        let mut table = self.table_mut();
        table.failed.remove(&device);
        table.opening.remove(&device);
        table.failed.extend(failure.map(|reason| (device, reason)));
        table.stores.remove(&device)
    }

    fn table(&self) -> RwLockReadGuard<'_, DeviceTable> {
        self.devices.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn table_mut(&self) -> RwLockWriteGuard<'_, DeviceTable> {
        self.devices.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns this node's id.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns a device, or `None` if it is not open on this node.
    pub fn get(&self, device: DeviceId) -> Option<Arc<DeviceStore>> {
        self.table().stores.get(&device).cloned()
    }

    /// Iterates over the open devices in id order.
    pub fn iter(&self) -> impl Iterator<Item = (DeviceId, Arc<DeviceStore>)> {
        self.table().stores.clone().into_iter()
    }

    /// Returns the usage and condition of this node's devices.
    pub fn report(&self) -> super::NodeReport {
        let opened = self.iter().map(|(id, store)| usage(id, &store));
        let failed = self.table().failed.clone();
        let failed = failed.into_iter().map(|(id, reason)| {
            let now = std::time::Instant::now();
            match self.table().opening.get(&id).map(|progress| progress.percent(now)) {
                None => failed_usage(id, reason),
                Some(None) => failed_usage(id, "its disk hangs while it is opened".to_owned()),
                Some(opening_percent) => {
                    DeviceUsage { opening_percent, ..failed_usage(id, reason) }
                }
            }
        });
        super::NodeReport { boot: self.boot.0, devices: opened.chain(failed).collect() }
    }

    /// Serves one connection until the peer closes it.
    ///
    /// # Errors
    /// Any I/O error from the connection. A malformed frame also closes the connection.
    pub async fn serve<S: AsyncRead + AsyncWrite + Unpin + Send>(
        &self,
        mut stream: S,
        chunks: &Chunks,
    ) -> io::Result<()> {
        while let Some((request, payload)) = read_frame::<_, Request>(&mut stream).await? {
            let (reply, bytes) = self.answer(request, payload, chunks).await;
            write_frame(&mut stream, &reply, &bytes).await?;
        }
        Ok(())
    }

    async fn answer(&self, request: Request, payload: Bytes, chunks: &Chunks) -> (Reply, Bytes) {
        if request.to_node != self.node.0 {
            let detail =
                format!("this is node {}, the request is for node {}", self.node, request.to_node);
            return (
                Reply { status: Status::WrongNode.into(), detail, ..Reply::default() },
                Bytes::new(),
            );
        }
        match self.execute(request, payload, chunks).await {
            Ok(answer) => answer,
            Err(refusal) => (refusal, Bytes::new()),
        }
    }

    #[expect(clippy::result_large_err, reason = "the reply is what is sent")]
    async fn execute(
        &self,
        request: Request,
        payload: Bytes,
        chunks: &Chunks,
    ) -> Result<(Reply, Bytes), Reply> {
        match request.what.ok_or(Malformed("it has no operation"))? {
            What::Put(put) => {
                let limit = put.limit();
                let header = header_from_wire(put.shard)?;
                self.device(put.device)?
                    .put_within(ShardRecord { header, checksums: put.checksums, payload }, limit)
                    .await?;
                Ok(done(Reply::default()))
            }
            What::Read(read) => {
                let key = name_from_wire(read.name)?;
                let check = if read.skip_check { BlockCheck::Skip } else { BlockCheck::Verify };
                let range = read.first_block..read.end_block;
                let blocks = self.device(read.device)?.read_with(key, range, check).await?;
                let reply = Reply {
                    shard: Some(header_to_wire(&blocks.header)),
                    first_block: blocks.first_block,
                    checksums: blocks.checksums,
                    ..Reply::default()
                };
                Ok((done(reply).0, blocks.payload))
            }
            What::Stat(stat) => {
                let header = self
                    .device(stat.device)?
                    .stat(name_from_wire(stat.name)?)
                    .await?
                    .ok_or(ReadError::NotFound)?;
                Ok(done(Reply { shard: Some(header_to_wire(&header)), ..Reply::default() }))
            }
            What::Delete(delete) => {
                let key = name_from_wire(delete.name)?;
                self.device(delete.device)?.delete_up_to(key, Revision(delete.up_to)).await?;
                Ok(done(Reply::default()))
            }
            What::Find(find) => {
                let shards =
                    self.device(find.device)?.find(instance_from_wire(find.instance)?).await?;
                Ok(done(Reply {
                    shards: shards.iter().map(header_to_wire).collect(),
                    ..Reply::default()
                }))
            }
            What::Repair(request) => repair(chunks, request).await,
            What::Ping(_ping) => {
                let report = self.report();
                Ok(done(Reply { devices: report.devices, boot: report.boot, ..Reply::default() }))
            }
            What::List(list) => {
                let after = list.after.map(|name| name_from_wire(Some(name))).transpose()?;
                let limit =
                    usize::try_from(list.limit.min(LIST_LENGTH_MAX)).expect("a thousand at most");
                let shards = self.device(list.device)?.list(after, limit).await?;
                Ok(done(Reply {
                    shards: shards.iter().map(header_to_wire).collect(),
                    ..Reply::default()
                }))
            }
        }
    }

    #[expect(clippy::result_large_err, reason = "the reply is what is sent")]
    fn device(&self, device: u64) -> Result<Arc<DeviceStore>, Reply> {
        self.get(DeviceId(device)).ok_or_else(|| self.refusal(DeviceId(device)))
    }

    /// Returns the error reply for a device that is not open on this node.
    pub(super) fn refusal(&self, device: DeviceId) -> Reply {
        let (status, detail) = match self.table().failed.get(&device) {
            Some(reason) => (Status::Failed, reason.clone()),
            None => (Status::NoDevice, format!("node {} has no device {device}", self.node)),
        };
        Reply { status: status.into(), detail, ..Reply::default() }
    }
}

#[expect(clippy::result_large_err, reason = "the reply is what is sent")]
async fn repair(chunks: &Chunks, request: RepairChunk) -> Result<(Reply, Bytes), Reply> {
    let chunk = ChunkId(instance_from_wire(request.chunk)?);
    let detail = match chunks.repair(DatasourceId(request.datasource), chunk).await {
        Ok(Repaired::Done) => return Ok(done(Reply::default())),
        Ok(Repaired::Waits(reason)) => reason,
        Err(error) => error.to_string(),
    };
    Err(Reply { status: Status::Failed.into(), detail, ..Reply::default() })
}

fn done(reply: Reply) -> (Reply, Bytes) {
    (Reply { status: Status::Ok.into(), ..reply }, Bytes::new())
}

/// Returns a device's usage and condition in wire form.
pub fn usage(id: DeviceId, store: &DeviceStore) -> DeviceUsage {
    let usage = match store.usage() {
        Ok(usage) => usage,
        Err(error) => {
            return failed_usage(id, format!("its free space cannot be read: {error}"));
        }
    };
    let spare_reserve_bytes = store.spare_reserve_bytes(&usage);
    let (condition, reason) = match usage.state {
        DeviceStoreState::Running | DeviceStoreState::Full if store.is_hung() => {
            let reason = "writes to its disk hang; it is used again as soon as they complete";
            (DeviceCondition::Failed, reason.to_owned())
        }
        DeviceStoreState::Running if store.was_refused() => {
            let reason = "its file system reports free space, but refused the last write; check \
                          its quotas, inodes and metadata space, and the limit of open files";
            (DeviceCondition::Working, reason.to_owned())
        }
        DeviceStoreState::Running => (DeviceCondition::Working, String::new()),
        DeviceStoreState::Full => (DeviceCondition::Full, String::new()),
        DeviceStoreState::Failed(reason) => (DeviceCondition::Failed, reason),
    };
    DeviceUsage {
        device: id.0,
        total_bytes: usage.total_bytes,
        free_bytes: usage.free_bytes,
        room_bytes: (condition != DeviceCondition::Failed).then_some(usage.room_bytes),
        spare_reserve_bytes,
        file_system: store.file_system(),
        live_bytes: usage.live_bytes,
        allocated_bytes: usage.allocated_bytes,
        reclaimable_bytes: usage.reclaimable_bytes,
        records: usage.records,
        condition: condition.into(),
        reason,
        written_bytes: usage.bytes_written,
        syncs: usage.fsyncs,
        opening_percent: None,
        sync_micros: store.sync_micros(),
    }
}

fn failed_usage(id: DeviceId, reason: String) -> DeviceUsage {
    DeviceUsage {
        device: id.0,
        condition: DeviceCondition::Failed.into(),
        reason,
        ..DeviceUsage::default()
    }
}
