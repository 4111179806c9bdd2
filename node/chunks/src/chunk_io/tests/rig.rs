//! The test fixture: a gateway, one in-memory device per node, and scripted metadata groups.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::BoxFuture;
use futures_util::{TryStreamExt, stream};
use skep_devices::device_store::{ShardBlocks, ShardHeader, ShardKey, ShardRecord};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::checksum::block_checksums;
use skep_placement::chunk::PgCount;
use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{
    BootNumber, ChunkId, DatasourceId, DeviceId, InstanceId, NodeId, PoolId, Revision,
};
use skep_placement::limits::CHECKSUM_BLOCK_LENGTH_BYTES;
use skep_placement::placement_map::{PlacementGroup, preference_list};
use skep_placement::profile::{FailureDomain, Profile};
use skep_ports::{
    BodyError, ByteStream, ChunkIo, ContentWriteRequest, ReadRequest, WriteError, Written,
};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout};

use super::scripted_groups::ScriptedGroups;
use crate::chunk_io::{Chunks, ChunksOptions, Damage, Groups, Times, instance_id};
use crate::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use crate::chunk_rpc::{NodeReport, ShardTransport, TransportError};
use crate::cluster_map::{ClusterMap, ClusterMaps, DatasourceMap, PoolMap};
use crate::device_health::DeviceHealth;

pub(super) const DATASOURCE: DatasourceId = DatasourceId(1);
const POOL: PoolId = PoolId(1);
/// The timeout for every wait in these tests.
const LIMIT: Duration = Duration::from_secs(20);

/// A fault injected into a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DeviceFault {
    /// Requests hang.
    Silent,
    /// The node is unreachable.
    Down,
    /// Shards are listed, but fail their checksums.
    Corrupt,
}

#[derive(Debug, Default)]
struct FakeDeviceState {
    shards: BTreeMap<(DeviceId, ShardKey), ShardRecord>,
    faults: BTreeMap<DeviceId, DeviceFault>,
    reads: Vec<(DeviceId, u8)>,
    deleted: BTreeSet<(DeviceId, ShardKey)>,
}

/// Devices in memory.
#[derive(Debug)]
pub(super) struct Devices {
    state: Mutex<FakeDeviceState>,
    /// Incremented on every operation, to wake waiting tests.
    happened: watch::Sender<u64>,
}

impl Devices {
    fn state(&self) -> MutexGuard<'_, FakeDeviceState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set(&self, device: DeviceId, fault: DeviceFault) {
        self.state().faults.insert(device, fault);
    }

    /// Clears a device's fault.
    pub(super) fn heal(&self, device: DeviceId) {
        self.state().faults.remove(&device);
    }

    /// Returns all stored shards.
    pub(super) fn stored(&self) -> Vec<(DeviceId, ShardKey)> {
        self.state().shards.keys().copied().collect()
    }

    /// Returns every shard that was ever deleted.
    pub(super) fn deleted(&self) -> BTreeSet<(DeviceId, ShardKey)> {
        self.state().deleted.clone()
    }

    /// Returns the device and shard index of each read request.
    pub(super) fn reads(&self) -> Vec<(DeviceId, u8)> {
        self.state().reads.clone()
    }

    pub(super) fn payload(&self, device: DeviceId, shard: u8) -> Option<Bytes> {
        let state = self.state();
        let mut found =
            state.shards.iter().filter(|((on, key), _)| *on == device && key.shard == shard);
        found.next().map(|(_, record)| record.payload.clone())
    }

    /// Replaces a shard's payload with wrong bytes and matching checksums.
    pub(super) fn spoil(&self, device: DeviceId, shard: u8) {
        let mut state = self.state();
        for ((_, key), record) in
            state.shards.iter_mut().filter(|((on, key), _)| *on == device && key.shard == shard)
        {
            record.payload = vec![0xee; record.payload.len()].into();
            record.checksums = block_checksums(key.address(), &record.payload);
        }
    }

    /// Removes all shards from a device.
    pub(super) fn lose(&self, device: DeviceId) {
        self.state().shards.retain(|(on, _), _| *on != device);
    }

    fn notify(&self) {
        self.happened.send_modify(|count| *count += 1);
    }

    /// Waits for a condition on the devices. Panics on timeout.
    pub(super) async fn until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let mut happened = self.happened.subscribe();
        let waited = timeout(LIMIT, happened.wait_for(|_count| condition(self))).await;
        assert!(waited.is_ok(), "timed out waiting for: {what}");
    }

    async fn fault(&self, device: DeviceId) -> Result<(), TransportError> {
        let fault = self.state().faults.get(&device).cloned();
        match fault {
            Some(DeviceFault::Silent) => std::future::pending().await,
            Some(DeviceFault::Down) => Err(TransportError::Unreachable {
                node: NodeId(device.0),
                why: "injected fault".into(),
            }),
            Some(DeviceFault::Corrupt) | None => Ok(()),
        }
    }
}

impl ShardTransport for Devices {
    fn put(
        &self,
        device: DeviceId,
        record: ShardRecord,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        Box::pin(async move {
            self.fault(device).await?;
            // Copy the payload, since a slice would hold the gateway's memory reservation forever.
            let record = ShardRecord { payload: Bytes::copy_from_slice(&record.payload), ..record };
            self.state().shards.insert((device, record.header.key()), record);
            self.notify();
            Ok(())
        })
    }

    fn read(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>> {
        Box::pin(async move {
            self.state().reads.push((device, key.shard));
            self.notify();
            self.fault(device).await?;
            if self.state().faults.get(&device) == Some(&DeviceFault::Corrupt) {
                return Err(TransportError::Corrupt { device, why: "injected fault".into() });
            }
            let record = self.state().shards.get(&(device, key)).cloned();
            let record = record.ok_or(TransportError::NotFound(device))?;
            let at = |block: u32| {
                (usize::try_from(block).unwrap() * CHECKSUM_BLOCK_LENGTH_BYTES)
                    .min(record.payload.len())
            };
            let payload = record.payload.slice(at(blocks.start)..at(blocks.end));
            Ok(ShardBlocks {
                header: record.header,
                first_block: blocks.start,
                payload,
                checksums: Vec::new(),
            })
        })
    }

    fn put_within(
        &self,
        device: DeviceId,
        record: ShardRecord,
        _limit: crate::chunk_rpc::wire::FillLimit,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        self.put(device, record)
    }

    fn read_unchecked(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>> {
        self.read(device, key, blocks)
    }

    fn stat(
        &self,
        device: DeviceId,
        key: ShardKey,
    ) -> BoxFuture<'_, Result<ShardHeader, TransportError>> {
        let found = self.state().shards.get(&(device, key)).map(|record| record.header);
        Box::pin(async move {
            self.fault(device).await?;
            found.ok_or(TransportError::NotFound(device))
        })
    }

    fn delete_up_to(
        &self,
        device: DeviceId,
        key: ShardKey,
        up_to: Revision,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        let mut state = self.state();
        state.shards.retain(|at, record| *at != (device, key) || record.header.revision > up_to);
        state.deleted.insert((device, key));
        drop(state);
        self.notify();
        Box::pin(async { Ok(()) })
    }

    fn find(
        &self,
        _device: DeviceId,
        _instance: InstanceId,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn list(
        &self,
        device: DeviceId,
        after: Option<ShardKey>,
        limit: u32,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>> {
        let state = self.state();
        let found =
            state.shards.iter().filter(|((on, key), _)| *on == device && Some(*key) > after);
        let page = found.map(|(_, record)| record.header).take(limit.try_into().unwrap()).collect();
        Box::pin(async { Ok(page) })
    }

    fn ping(&self, node: NodeId) -> BoxFuture<'_, Result<NodeReport, TransportError>> {
        Box::pin(async move {
            self.fault(DeviceId(node.0)).await?;
            let usage = DeviceUsage {
                device: node.0,
                condition: DeviceCondition::Working.into(),
                ..DeviceUsage::default()
            };
            Ok(NodeReport { boot: 1, devices: vec![usage] })
        })
    }
}

/// A gateway and its fake dependencies.
pub(super) struct Rig {
    pub(super) chunks: Chunks,
    pub(super) devices: Arc<Devices>,
    pub(super) groups: Arc<ScriptedGroups>,
    pub(super) maps: ClusterMaps,
    pub(super) health: DeviceHealth,
    pub(super) damages: mpsc::Receiver<Damage>,
    /// The placement set of every chunk in order of preference, followed by the spare devices.
    pub(super) set: Vec<DeviceId>,
}

/// The configuration of a [`Rig`].
pub(super) struct Settings {
    pub(super) nodes: u64,
    pub(super) profile: &'static str,
    pub(super) budget_bytes: usize,
    pub(super) times: Times,
    pub(super) is_encrypted: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            nodes: 4,
            profile: "2+1",
            budget_bytes: 64 << 20,
            times: Times::default(),
            is_encrypted: false,
        }
    }
}

/// Returns a cluster map with a single placement group.
pub(super) fn map(
    settings: &Settings,
    index: u64,
    topology: u64,
    acting: Option<Vec<DeviceId>>,
) -> ClusterMap {
    let device = |node: u64| Device {
        id: DeviceId(node),
        node: NodeId(node),
        zone: "z".into(),
        weight: 1,
        state: DeviceState::Up,
    };
    let view = ClusterView::new((1..=settings.nodes).map(device));
    let profile = Profile { code: settings.profile.parse().unwrap(), domain: FailureDomain::Node };
    let count = PgCount::new(1).unwrap();
    let pg = count.group_of(POOL, &ChunkId::default());
    let total = usize::from(profile.code.total());
    let acting = acting.unwrap_or_else(|| {
        preference_list(&view, pg, profile.domain).into_iter().take(total).collect()
    });
    let group = PlacementGroup::new(acting);
    let pool = PoolMap {
        scheme: profile.into(),
        balanced: false,
        automatic: false,
        count,
        topology,
        groups: vec![group],
    };
    let datasource = DatasourceMap { pool: POOL, name: "test".into(), degraded_to_devices: false };
    ClusterMap {
        index,
        level: skep_metadata::level::Level::NEWEST,
        topology,
        view,
        nodes: (1..=settings.nodes)
            .map(|node| (NodeId(node), meta::NodeRecord::default()))
            .collect(),
        pools: BTreeMap::from([(POOL, pool)]),
        datasources: BTreeMap::from([(DATASOURCE, datasource)]),
    }
}

impl Rig {
    pub(super) fn new(settings: &Settings) -> Self {
        let map = map(settings, 1, 1, None);
        let pool = &map.pools[&POOL];
        let pg = pool.count.group_of(POOL, &ChunkId::default());
        let set = preference_list(&map.view, pg, FailureDomain::Node);
        let maps = ClusterMaps::new(map);
        let devices =
            Arc::new(Devices { state: Mutex::default(), happened: watch::Sender::new(0) });
        let groups = Arc::new(ScriptedGroups::default());
        let health = DeviceHealth::default();
        let (sender, damages) = mpsc::channel(16);
        let chunks = Chunks::new(ChunksOptions {
            node: NodeId(1),
            boot: watch::channel(Some(BootNumber(1))).1,
            counter_start: 0,
            maps: maps.clone(),
            health: health.clone(),
            transport: Arc::clone(&devices) as Arc<dyn ShardTransport>,
            metadata: Arc::clone(&groups) as Arc<dyn Groups>,
            budget_bytes: settings.budget_bytes,
            damages: sender,
            times: settings.times,
            is_encrypted: settings.is_encrypted,
        });
        Self { chunks, devices, groups, maps, health, damages, set }
    }

    pub(super) async fn write(&self, body: ByteStream) -> Result<Written, WriteError> {
        timeout(LIMIT, self.chunks.write(request(), body)).await.expect("the write finishes")
    }

    /// Writes and commits `bytes`, and returns the file's chunks.
    pub(super) async fn store(&self, bytes: &Bytes) -> Vec<meta::StoredChunk> {
        let written = self.write(at_once(bytes)).await.unwrap();
        self.commit(written).await.unwrap();
        self.newest_file()
    }

    /// Returns the chunks of the file that was committed last.
    pub(super) fn newest_file(&self) -> Vec<meta::StoredChunk> {
        match self.groups.committed().pop().unwrap().from {
            Some(meta::new_content::From::Chunks(list)) => list.chunks,
            Some(meta::new_content::From::Upload(upload)) => self.groups.appended(upload),
            other => panic!("{other:?}"),
        }
    }

    /// Commits written content as a file.
    pub(super) async fn commit(&self, written: Written) -> Result<Proposed, ProposeError> {
        timeout(LIMIT, written.content.commit(put_file().into(), Instant::now() + LIMIT))
            .await
            .expect("the commit finishes")
    }

    /// Waits for all background tasks.
    pub(super) async fn settle(&self) {
        timeout(LIMIT, self.chunks.close()).await.expect("the tasks finish");
    }

    /// Reads a range of a single-chunk file.
    pub(super) async fn read(
        &self,
        stored: &meta::StoredChunk,
        range: Range<u64>,
    ) -> Result<Bytes, BodyError> {
        self.read_placed(
            vec![meta::PlacedChunk {
                chunk: stored.chunk,
                record: Some(meta::ChunkRecord::from(stored)),
            }],
            range,
        )
        .await
    }

    /// Reads a whole file using the group's current chunk records.
    pub(super) async fn read_file(&self, chunks: &[meta::StoredChunk]) -> Result<Bytes, BodyError> {
        let placed: Vec<_> = chunks.iter().map(|stored| self.groups.placed(stored)).collect();
        let length = chunks.iter().map(|stored| u64::from(stored.length)).sum();
        self.read_placed(placed, 0..length).await
    }

    async fn read_placed(
        &self,
        chunks: Vec<meta::PlacedChunk>,
        range: Range<u64>,
    ) -> Result<Bytes, BodyError> {
        timeout(LIMIT, read_to_end(self.open(Bytes::new(), chunks, range)))
            .await
            .expect("the read finishes")
    }

    /// Opens a stream over a range on behalf of the user `reader`.
    pub(super) fn open(
        &self,
        reader: Bytes,
        chunks: Vec<meta::PlacedChunk>,
        range: Range<u64>,
    ) -> ByteStream {
        let first = meta::ContentAnswer { chunks, ..meta::ContentAnswer::default() };
        let request = ReadRequest {
            datasource: DATASOURCE,
            reader,
            connection: None,
            first,
            offset: range.start,
            length: range.end - range.start,
        };
        self.chunks.read(request)
    }

    /// Takes a device down and marks it as down in the gateway.
    pub(super) fn fail(&self, device: DeviceId) {
        self.devices.set(device, DeviceFault::Down);
        let (node, why) = (NodeId(device.0), "injected fault".into());
        self.health.note(device, &TransportError::Unreachable { node, why });
    }

    pub(super) async fn damage(&mut self) -> Damage {
        timeout(LIMIT, self.damages.recv())
            .await
            .expect("damage is reported")
            .expect("the gateway is running")
    }
}

/// Reads a stream to its end. Like a server, it drops each piece promptly, because pieces hold the
/// gateway's memory.
pub(super) async fn read_to_end(reading: ByteStream) -> Result<Bytes, BodyError> {
    let read = reading.try_fold(BytesMut::new(), |mut read, piece| async move {
        read.extend_from_slice(&piece);
        Ok(read)
    });
    read.await.map(BytesMut::freeze)
}

pub(super) fn request() -> ContentWriteRequest {
    ContentWriteRequest {
        from: String::new(),
        datasource: DATASOURCE,
        actor: meta::Actor::default(),
        account: Bytes::new(),
        expected_length: None,
        want_md5: false,
        is_part: false,
        request_id: String::new(),
        rights_index: 1,
    }
}

/// Returns data large enough to be erasure-coded, and irregular enough to expose offset errors.
pub(super) fn large() -> Bytes {
    (0..300_001_u32)
        .map(|place| (place.wrapping_mul(2_654_435_761) >> 24).to_le_bytes()[0])
        .collect()
}

/// Returns the id of a stored chunk.
pub(super) fn chunk_of(stored: &meta::StoredChunk) -> ChunkId {
    ChunkId(stored.chunk.unwrap().into())
}

/// Returns the instance id of a stored chunk.
pub(super) fn instance_of(stored: &meta::StoredChunk) -> InstanceId {
    instance_id(stored.instance.as_ref().unwrap())
}

/// Returns a command that commits a content as a file.
fn put_file() -> meta::Command {
    let what = Some(meta::tree_command::What::PutFile(meta::PutFile::default()));
    meta::Command {
        what: Some(meta::command::What::Tree(meta::TreeCommand { what })),
        ..meta::Command::default()
    }
}

pub(super) fn at_once(bytes: &Bytes) -> ByteStream {
    Box::pin(stream::iter([Ok(bytes.clone())]))
}

/// Returns a body and the sender that feeds it.
pub(super) fn body() -> (mpsc::UnboundedSender<Bytes>, ByteStream) {
    let (sender, mut pieces) = mpsc::unbounded_channel();
    (
        sender,
        Box::pin(stream::poll_fn(move |context| {
            pieces.poll_recv(context).map(|piece| piece.map(Ok))
        })),
    )
}
