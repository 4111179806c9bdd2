//! Transfers shards between nodes. [`ShardTransport`] reaches local devices directly and remote
//! ones with frames over mutual TLS.
//!
//! Invariant: each request specifies its node, device and instance. A misdirected request gets an
//! error, never the bytes of another shard. Every call has a deadline.

pub mod client;
mod pool;
pub mod server;

use std::fmt;
use std::ops::Range;

use futures_util::future::BoxFuture;
use skep_devices::device_store::{ShardBlocks, ShardHeader, ShardKey, ShardRecord};
use skep_placement::ids::{DeviceId, InstanceId, NodeId, Revision};

pub use skep_frames::{frame, messages, wire};

/// Shard operations on any device of the cluster.
pub trait ShardTransport: Send + Sync + fmt::Debug {
    /// Stores a shard and returns once it is durable.
    fn put(
        &self,
        device: DeviceId,
        record: ShardRecord,
    ) -> BoxFuture<'_, Result<(), TransportError>>;
    /// Stores a shard like [`Self::put`], and asks the device to count as full at a limit.
    fn put_within(
        &self,
        device: DeviceId,
        record: ShardRecord,
        limit: wire::FillLimit,
    ) -> BoxFuture<'_, Result<(), TransportError>>;
    /// Reads 64 KiB blocks of a shard; checksums were verified by the device and are verified again
    /// on arrival.
    fn read(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>>;
    /// Reads like [`Self::read`], but may skip the block checksums. The caller must verify the
    /// whole chunk instead.
    fn read_unchecked(
        &self,
        device: DeviceId,
        key: ShardKey,
        blocks: Range<u32>,
    ) -> BoxFuture<'_, Result<ShardBlocks, TransportError>>;
    /// Returns a shard's header without reading its payload.
    fn stat(
        &self,
        device: DeviceId,
        key: ShardKey,
    ) -> BoxFuture<'_, Result<ShardHeader, TransportError>>;
    /// Deletes a shard durably. Succeeds if the shard does not exist.
    fn delete(&self, device: DeviceId, key: ShardKey) -> BoxFuture<'_, Result<(), TransportError>> {
        self.delete_up_to(device, key, Revision::MAX)
    }
    /// Like [`Self::delete`], but keeps a copy that was written for a higher revision.
    fn delete_up_to(
        &self,
        device: DeviceId,
        key: ShardKey,
        up_to: Revision,
    ) -> BoxFuture<'_, Result<(), TransportError>>;
    /// Lists all shards of an instance on a device.
    fn find(
        &self,
        device: DeviceId,
        instance: InstanceId,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>>;
    /// Lists the shards on a device, in key order.
    fn list(
        &self,
        device: DeviceId,
        after: Option<ShardKey>,
        limit: u32,
    ) -> BoxFuture<'_, Result<Vec<ShardHeader>, TransportError>>;
    /// Requests the state of a node's devices.
    fn ping(&self, node: NodeId) -> BoxFuture<'_, Result<NodeReport, TransportError>>;
}

/// A node's reply to a ping.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeReport {
    /// The boot number of the node's process.
    pub boot: u64,
    /// The usage and condition of each device.
    pub devices: Vec<wire::DeviceUsage>,
}

/// An error from a shard operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The connection failed or timed out. The request may or may not have been executed.
    #[error("node {node} does not answer: {why}")]
    Unreachable {
        /// The unreachable node.
        node: NodeId,
        /// The connection error.
        why: String,
    },
    /// No node has the device.
    #[error("device {0} is on no node that is known here")]
    UnknownDevice(DeviceId),
    /// The device does not have the shard.
    #[error("device {0} does not have the shard")]
    NotFound(DeviceId),
    /// The stored bytes fail their checksum.
    #[error("the shard on device {device} is damaged: {why}")]
    Corrupt {
        /// The device that holds the shard.
        device: DeviceId,
        /// A description of the damage.
        why: String,
    },
    /// The device has no free space.
    #[error("device {0} is full")]
    Full(DeviceId),
    /// The device is out of service.
    #[error("device {device} is out of service: {why}")]
    Failed {
        /// The failed device.
        device: DeviceId,
        /// The cause of the failure.
        why: String,
    },
    /// The device rejected the request, or its reply was malformed.
    #[error("device {device} refuses the request: {why}")]
    Refused {
        /// The addressed device.
        device: DeviceId,
        /// The reason for the rejection.
        why: String,
    },
}
