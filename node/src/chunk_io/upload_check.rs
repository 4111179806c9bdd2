//! Rechecks the durability of a resumable upload before its commit. Its parts may have arrived
//! hours ago and through other nodes, so their devices are read from the upload's manifest.

use std::collections::BTreeSet;
use std::sync::Arc;

use skep_api::ports::WriteError;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId};
use tokio::time::Instant;

use super::chunk_store::StoreError;
use super::content_writer::unavailable;
use super::durability_check::{out_of_service, restore_quorums};
use super::limits::METADATA_DEADLINE;
use super::{ChunkIoContext, instance_id};

pub(super) async fn check(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    upload: u64,
) -> Result<(), WriteError> {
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
        let (out, mut affected) = (out_of_service(shared), BTreeSet::new());
        for placed in page.chunks {
            let record = placed.record.unwrap_or_default();
            next.offset += u64::from(record.length);
            if record.missing != 0 || record.device_ids().iter().any(|device| out.contains(device))
            {
                affected.extend(placed.chunk.map(|chunk| ChunkId(instance_id(&chunk))));
            }
        }
        restore_quorums(shared, datasource, affected).await.map_err(unavailable)?;
        if !page.more {
            return Ok(());
        }
    }
}
