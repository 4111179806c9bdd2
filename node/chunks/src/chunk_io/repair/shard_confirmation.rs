//! Asks devices whether they still have shards, just before a command records them. The index check
//! cannot know these shards yet.
//!
//! Invariant: only a device's answer that it lacks a shard fails the write. A device that has
//! merely crashed, or is silent, fails nothing.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::DeviceId;
use skep_raft::errors::ProposeError;
use tokio::time::timeout;

use crate::chunk_io::ChunkIoContext;
use crate::chunk_io::limits::CONFIRM_TIME_MAX;
use crate::chunk_rpc::TransportError;

/// Shards, by the device that has acknowledged them.
pub(crate) type DeviceShards = BTreeMap<DeviceId, Vec<ShardKey>>;

/// Fails if a device has lost one of the shards, as the group does for shards that were collected.
pub(crate) async fn confirm(
    shared: &ChunkIoContext,
    mut shards: DeviceShards,
) -> Result<(), ProposeError> {
    shards.retain(|device, _| shared.health.answers(*device));
    let asked = try_join_all(shards.into_iter().map(|(device, keys)| ask(shared, device, keys)));
    match timeout(CONFIRM_TIME_MAX, asked).await {
        Ok(Err(lost)) => Err(lost),
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}

async fn ask(
    shared: &ChunkIoContext,
    device: DeviceId,
    keys: Vec<ShardKey>,
) -> Result<(), ProposeError> {
    for key in keys {
        match shared.transport.stat(device, key).await {
            Ok(_header) => {}
            Err(error) if !matches!(error, TransportError::NotFound(_)) => break,
            Err(_absent) => {
                tracing::warn!(%device, %key, "a shard was lost before it could be recorded");
                return Err(ProposeError::Rejected(meta::Rejection {
                    code: meta::RejectionCode::InstanceTooOld.into(),
                    detail: format!("device {device} has lost a shard; write the chunk again"),
                    ..meta::Rejection::default()
                }));
            }
        }
    }
    Ok(())
}
