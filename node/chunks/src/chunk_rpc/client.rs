//! The shard client. It calls local devices directly and remote ones through a connection pool,
//! with one request per connection at a time.
//!
//! Invariant: a connection returns to the pool only after a complete reply was read. A timeout or
//! error closes it, so a late reply is never matched with the next request.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_devices::device_store::{BlockCheck, ShardBlocks, ShardHeader, ShardKey, ShardRecord};
use skep_placement::checksum::verify_blocks;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, InstanceId, NodeId, Revision};
use skep_raft::metrics::PEER_CALLS_TOTAL;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, timeout, timeout_at};

use super::frame::{read_frame, write_frame};
use super::messages::{header_from_wire, header_to_wire, instance_to_wire, name_to_wire};
use super::pool::{ConnectionPools, Offer};
use super::server::LocalDevices;
use super::wire::request::What;
use super::wire::{self, Reply, Request, Status};
use super::{NodeReport, ShardTransport, TransportError};
use crate::chunk_io::metrics::CONNECTIONS_OPENED;

/// The timeout for connecting to a node.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for a shard request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a repair on another node, which may have to wait for its turn.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for a ping.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection with another node, opened for the transfer of shards.
pub trait ShardStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> ShardStream for S {}

/// Opens connections to other nodes and verifies the peer's identity.
pub trait ShardDialer: Send + Sync + fmt::Debug {
    /// Connects to a node.
    fn dial(&self, node: NodeId) -> BoxFuture<'_, io::Result<Box<dyn ShardStream>>>;
}

/// Maps devices to their nodes.
pub trait DeviceDirectory: Send + Sync + fmt::Debug {
    /// Returns the node that hosts a device, or `None` if the device is unknown.
    fn node_of(&self, device: DeviceId) -> Option<NodeId>;
}

/// The [`ShardTransport`] for local and remote devices.
pub struct ShardClient {
    local: LocalDevices,
    directory: Arc<dyn DeviceDirectory>,
    dialer: Arc<dyn ShardDialer>,
    pools: ConnectionPools<Box<dyn ShardStream>>,
    calls: metrics::Counter,
}

impl fmt::Debug for ShardClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShardClient").field("node", &self.local.node()).finish_non_exhaustive()
    }
}

impl ShardClient {
    /// Creates a client with an empty connection pool.
    pub fn new(
        local: LocalDevices,
        directory: Arc<dyn DeviceDirectory>,
        dialer: Arc<dyn ShardDialer>,
    ) -> Self {
        let calls = metrics::counter!(PEER_CALLS_TOTAL, "kind" => "shard");
        Self { local, directory, dialer, pools: ConnectionPools::new(), calls }
    }

    /// Asks the node of a device to repair a chunk. Returns false if the device is local, or if the
    /// other node has not confirmed the repair.
    pub async fn delegate_repair(
        &self,
        device: DeviceId,
        datasource: DatasourceId,
        chunk: ChunkId,
    ) -> bool {
        let node = self.directory.node_of(device).filter(|node| *node != self.local.node());
        let Some(node) = node else { return false };
        let chunk = Some(instance_to_wire(chunk.0));
        let what = What::Repair(wire::RepairChunk { datasource: datasource.0, chunk });
        let answer = self.call(node, what, &Bytes::new(), REPAIR_TIMEOUT).await;
        answer.is_ok_and(|(reply, _empty)| reply.status() == Status::Ok)
    }

    async fn call(
        &self,
        node: NodeId,
        what: What,
        payload: &Bytes,
        limit: Duration,
    ) -> Result<(Reply, Bytes), TransportError> {
        let request = Request { to_node: node.0, what: Some(what) };
        let unreachable = |why: String| TransportError::Unreachable { node, why };
        self.calls.increment(1);
        let pool = self.pools.of(node);
        let mut began = Instant::now();
        let turn = match pool.take().await {
            Offer::Dial(turn) => turn,
            Offer::Idle(stream) => {
                match timeout(limit, exchange(stream, &request, payload)).await {
                    Ok(Ok((stream, reply, bytes))) => {
                        self.pools.keep(&pool, stream, Instant::now());
                        return Ok((reply, bytes));
                    }
                    // The peer may have closed an idle connection. All shard requests are
                    // idempotent, so retry once on a new connection.
                    Ok(Err(_stale)) => {
                        pool.close_all();
                        began = Instant::now();
                        None
                    }
                    Err(_elapsed) => {
                        pool.close_surplus();
                        return Err(unreachable(format!("no answer in {limit:?}")));
                    }
                }
            }
        };
        let deadline = pool.stalled_since(began) + DIAL_TIMEOUT.min(limit);
        let dialled = timeout_at(deadline, self.dialer.dial(node)).await;
        drop(turn);
        let stream = match dialled {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(unreachable(error.to_string())),
            Err(_elapsed) => {
                return Err(unreachable(format!("no connection in {:?}", DIAL_TIMEOUT.min(limit))));
            }
        };
        pool.note_handshake(Instant::now());
        metrics::counter!(CONNECTIONS_OPENED).increment(1);
        match timeout(limit, exchange(stream, &request, payload)).await {
            Ok(Ok((stream, reply, bytes))) => {
                self.pools.keep(&pool, stream, Instant::now());
                Ok((reply, bytes))
            }
            Ok(Err(error)) => Err(unreachable(error.to_string())),
            Err(_elapsed) => Err(unreachable(format!("no answer in {limit:?}"))),
        }
    }

    /// Sends a request to a device's node. Any status other than [`Status::Ok`] becomes an error.
    async fn ask(
        &self,
        device: DeviceId,
        what: What,
        payload: Bytes,
    ) -> Result<(Reply, Bytes), TransportError> {
        let node = self.directory.node_of(device).ok_or(TransportError::UnknownDevice(device))?;
        if node == self.local.node() {
            // The device belongs to this node. If it were open, the caller would have used it
            // directly, so report why it is not.
            return Err(local_failure(device, node, &self.local.refusal(device)));
        }
        let (reply, bytes) = self.call(node, what, &payload, REQUEST_TIMEOUT).await?;
        match failure(device, node, &reply) {
            None => Ok((reply, bytes)),
            Some(error) => Err(error),
        }
    }

    async fn read_with(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
        check: BlockCheck,
    ) -> Result<ShardBlocks, TransportError> {
        if let Some(store) = self.local.get(device) {
            return store
                .read_with(key, blocks, check)
                .await
                .map_err(|error| local_failure(device, self.local.node(), &error.into()));
        }
        let name = Some(name_to_wire(key));
        let read = wire::ReadShard {
            device: device.0,
            name,
            first_block: blocks.start,
            end_block: blocks.end,
            skip_check: check == BlockCheck::Skip,
        };
        let (reply, payload) = self.ask(device, What::Read(read), Bytes::new()).await?;
        let header = header_from_wire(reply.shard).map_err(|error| malformed(device, error))?;
        if header.key() != key || reply.first_block != blocks.start {
            return Err(malformed(device, "it is for a different shard or block"));
        }
        if check == BlockCheck::Verify {
            verify_blocks(key.address(), reply.first_block, &payload, &reply.checksums)
                .map_err(|error| TransportError::Corrupt { device, why: error.to_string() })?;
        }
        Ok(ShardBlocks {
            header,
            first_block: reply.first_block,
            payload,
            checksums: reply.checksums,
        })
    }
}

async fn exchange(
    mut stream: Box<dyn ShardStream>,
    request: &Request,
    payload: &Bytes,
) -> io::Result<(Box<dyn ShardStream>, Reply, Bytes)> {
    write_frame(&mut stream, request, payload).await?;
    let (reply, bytes) =
        read_frame::<_, Reply>(&mut stream).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok((stream, reply, bytes))
}

fn failure(device: DeviceId, node: NodeId, reply: &Reply) -> Option<TransportError> {
    let why = reply.detail.clone();
    match reply.status() {
        Status::Ok => None,
        Status::NotFound => Some(TransportError::NotFound(device)),
        Status::Corrupt => Some(TransportError::Corrupt { device, why }),
        Status::Full => Some(TransportError::Full(device)),
        Status::Failed => Some(TransportError::Failed { device, why }),
        Status::NoDevice => Some(TransportError::UnknownDevice(device)),
        Status::WrongNode => Some(TransportError::Unreachable { node, why }),
        Status::Checksum | Status::Conflict | Status::Invalid | Status::Unspecified => {
            Some(TransportError::Refused { device, why })
        }
    }
}

/// Converts the error reply of a local device to a transport error.
fn local_failure(device: DeviceId, node: NodeId, refusal: &Reply) -> TransportError {
    failure(device, node, refusal)
        .unwrap_or_else(|| TransportError::Refused { device, why: "it gave no reason".into() })
}

fn malformed(device: DeviceId, error: impl fmt::Display) -> TransportError {
    TransportError::Refused { device, why: format!("its answer is malformed: {error}") }
}

impl ShardTransport for ShardClient {
    fn put(
        &self,
        device: DeviceId,
        record: ShardRecord,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        self.put_within(device, record, wire::FillLimit::Full)
    }

    fn put_within(
        &self,
        device: DeviceId,
        record: ShardRecord,
        limit: wire::FillLimit,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        Box::pin(async move {
            if let Some(store) = self.local.get(device) {
                return store
                    .put_within(record, limit)
                    .await
                    .map_err(|error| local_failure(device, self.local.node(), &error.into()));
            }
            let shard = Some(header_to_wire(&record.header));
            let put = wire::PutShard {
                device: device.0,
                shard,
                checksums: record.checksums,
                limit: limit.into(),
            };
            self.ask(device, What::Put(put), record.payload).await.map(|_done| ())
        })
    }

    fn read(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>> {
        Box::pin(self.read_with(device, key, blocks, BlockCheck::Verify))
    }

    fn read_unchecked(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>> {
        Box::pin(self.read_with(device, key, blocks, BlockCheck::Skip))
    }

    fn stat(
        &self,
        device: DeviceId,
        key: ShardKey,
    ) -> BoxFuture<'_, Result<ShardHeader, TransportError>> {
        Box::pin(async move {
            if let Some(store) = self.local.get(device) {
                let found = store
                    .stat(key)
                    .await
                    .map_err(|error| local_failure(device, self.local.node(), &error.into()))?;
                return found.ok_or(TransportError::NotFound(device));
            }
            let stat = wire::StatShard { device: device.0, name: Some(name_to_wire(key)) };
            let (reply, _empty) = self.ask(device, What::Stat(stat), Bytes::new()).await?;
            header_from_wire(reply.shard).map_err(|error| malformed(device, error))
        })
    }

    fn delete_up_to(
        &self,
        device: DeviceId,
        key: ShardKey,
        up_to: Revision,
    ) -> BoxFuture<'_, Result<(), TransportError>> {
        Box::pin(async move {
            if let Some(store) = self.local.get(device) {
                return store
                    .delete_up_to(key, up_to)
                    .await
                    .map(|_was_there| ())
                    .map_err(|error| local_failure(device, self.local.node(), &error.into()));
            }
            let delete = wire::DeleteShard {
                device: device.0,
                up_to: up_to.0,
                name: Some(name_to_wire(key)),
            };
            self.ask(device, What::Delete(delete), Bytes::new()).await.map(|_done| ())
        })
    }

    fn find(
        &self,
        device: DeviceId,
        instance: InstanceId,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>> {
        Box::pin(async move {
            if let Some(store) = self.local.get(device) {
                return store
                    .find(instance)
                    .await
                    .map_err(|error| local_failure(device, self.local.node(), &error.into()));
            }
            let find =
                wire::FindInstance { device: device.0, instance: Some(instance_to_wire(instance)) };
            let (reply, _empty) = self.ask(device, What::Find(find), Bytes::new()).await?;
            headers(device, reply.shards)
        })
    }

    fn list(
        &self,
        device: DeviceId,
        after: Option<ShardKey>,
        limit: u32,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>> {
        Box::pin(async move {
            if let Some(store) = self.local.get(device) {
                let limit = usize::try_from(limit).expect("usize has at least 32 bits");
                return store
                    .list(after, limit)
                    .await
                    .map_err(|error| local_failure(device, self.local.node(), &error.into()));
            }
            let after = after.map(name_to_wire);
            let list = wire::ListShards { device: device.0, after, limit };
            let (reply, _empty) = self.ask(device, What::List(list), Bytes::new()).await?;
            headers(device, reply.shards)
        })
    }

    fn ping(&self, node: NodeId) -> BoxFuture<'_, Result<NodeReport, TransportError>> {
        Box::pin(async move {
            if node == self.local.node() {
                return Ok(self.local.report());
            }
            let (reply, _empty) =
                self.call(node, What::Ping(wire::Ping {}), &Bytes::new(), PING_TIMEOUT).await?;
            match failure(DeviceId(0), node, &reply) {
                None => Ok(NodeReport { boot: reply.boot, devices: reply.devices }),
                Some(_refused) => Err(TransportError::Unreachable { node, why: reply.detail }),
            }
        })
    }
}

fn headers(device: DeviceId, shards: Vec<wire::Shard>) -> Result<Vec<ShardHeader>, TransportError> {
    shards
        .into_iter()
        .map(|shard| header_from_wire(Some(shard)).map_err(|error| malformed(device, error)))
        .collect()
}
