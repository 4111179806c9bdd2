//! Rechecks the durability of a resumable upload before its commit. Its parts may have arrived
//! hours ago and through other nodes, so their devices are read from the upload's manifest.
//!
//! The devices are asked for each shard, because one of them may have lost records that the scrub
//! has yet to look for.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId};
use skep_ports::WriteError;
use tokio::time::Instant;

use super::chunk_store::StoreError;
use super::content_writer::{unavailable, wait_for_map};
use super::durability_check::{out_of_service, restore_quorum};
use crate::chunk_io::limits::METADATA_DEADLINE;
use crate::chunk_io::{ChunkIoContext, instance_id};
use crate::chunk_rpc::TransportError;

/// The number of chunks whose devices are asked at once.
const CHUNKS_AT_ONCE: usize = 8;

pub(crate) async fn check(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    upload: u64,
) -> Result<(), WriteError> {
    wait_for_map(shared, datasource).await?;
    let mut next = meta::ContentQuery { content: upload, is_upload: true, ..Default::default() };
    loop {
        let query =
            meta::Query { what: Some(meta::query::What::Content(next.clone())), reach: None };
        let deadline = Instant::now() + METADATA_DEADLINE;
        let answer = shared.metadata.query(datasource.into(), query, deadline).await;
        let answer =
            answer.map_err(|error| unavailable(StoreError::Unavailable(error.to_string())))?;
        // The commit will report that the upload is gone.
        let Some(meta::answer::What::Content(page)) = answer.what else { return Ok(()) };
        let chunks: Vec<_> =
            page.chunks.into_iter().filter_map(|it| it.chunk.zip(it.record)).collect();
        for some in chunks.chunks(CHUNKS_AT_ONCE) {
            let out = out_of_service(shared);
            let lacking = some.iter().map(|(_, record)| devices_without(shared, record, &out));
            for ((chunk, record), lacking) in some.iter().zip(join_all(lacking).await) {
                next.offset += u64::from(record.length);
                if record.missing != 0 || !lacking.is_empty() {
                    let (chunk, out) = (ChunkId(instance_id(chunk)), &out | &lacking);
                    restore_quorum(shared, datasource, chunk, &out).await.map_err(unavailable)?;
                }
            }
        }
        if !page.more {
            return Ok(());
        }
    }
}

/// Returns the devices of a chunk that are in `out`, or that answer that they lack their shard.
async fn devices_without(
    shared: &ChunkIoContext,
    record: &meta::ChunkRecord,
    out: &BTreeSet<DeviceId>,
) -> BTreeSet<DeviceId> {
    let instance = instance_id(&record.instance.unwrap_or_default());
    let lacks = |(shard, device): (u8, DeviceId)| async move {
        if out.contains(&device) {
            return Some(device);
        }
        let is_stored = record.missing & (1 << shard) == 0;
        let found = shared.transport.stat(device, ShardKey { instance, shard }).await;
        let is_lost =
            matches!(found, Err(TransportError::NotFound(_) | TransportError::Corrupt { .. }));
        (is_stored && is_lost).then_some(device)
    };
    join_all((0..).zip(record.device_ids()).map(lacks)).await.into_iter().flatten().collect()
}
