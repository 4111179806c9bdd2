//! Reads whole chunks for a backup, and stores lost ones again from it.
//!
//! Invariant: as in every re-encoding, the bytes must match the chunk's hash, and the record
//! changes by compare-and-set once all new shards are durable. So a refill can be repeated.

use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::choose::DeviceFailure;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId};

use super::chunk_reader::{fetch_record, read_range};
use crate::chunk_io::repair::repairer::ChunkRepair;
use crate::chunk_io::write::chunk_store::{DurableChunk, Plaintext, store_as};
use crate::chunk_io::write::encoded::run_cpu_bound;
use crate::chunk_io::{ChunkReadError, ChunkSource, Chunks, RepairError, StoreError};

/// A failure to store a lost chunk again.
#[derive(Debug, thiserror::Error)]
pub enum RefillError {
    #[error("the bytes do not match the hash of chunk {0}")]
    WrongBytes(ChunkId),
    #[error(transparent)]
    Record(#[from] ChunkReadError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Commit(#[from] RepairError),
}

impl Chunks {
    /// Reads and verifies a chunk, whose record may be outdated. Returns `None` if that fails and
    /// the group knows the chunk to be lost.
    pub async fn read_whole(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
    ) -> Result<Option<Bytes>, ChunkReadError> {
        let whole = 0..record.length as usize;
        let error = match read_range(&self.shared, datasource, chunk, record, whole, None).await {
            Ok(pieces) => return Ok(Some(pieces.concat().into())),
            Err(error) => error,
        };
        let current = fetch_record(&self.shared, datasource, chunk).await?;
        if current.as_ref().unwrap_or(record).is_unreadable() { Ok(None) } else { Err(error) }
    }

    /// Stores a chunk as a new instance, if it is still unreadable.
    pub async fn refill(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        bytes: Bytes,
    ) -> Result<(), RefillError> {
        let shared = &self.shared;
        let record = fetch_record(shared, datasource, chunk).await?;
        let Some(record) = record.filter(meta::ChunkRecord::is_unreadable) else { return Ok(()) };
        let blake3 = ChunkSource::of_record(datasource, chunk, &record)?.blake3;
        let pieces = [bytes.clone()];
        if !run_cpu_bound(bytes.len(), move || blake3.matches(&pieces)).await {
            return Err(RefillError::WrongBytes(chunk));
        }
        let instance = shared.ids.draw(shared.ids.registered().await.map_err(StoreError::from)?);
        let plaintext = Plaintext { bytes, blake3, crc64: record.crc64 };
        let DurableChunk { chunk: mut new, owner } =
            store_as(Arc::clone(shared), datasource, chunk, instance, plaintext).await?;
        // A write may leave its slowest shard behind, but a replacement must be complete.
        let written = meta::ChunkRecord::from(&new);
        let mut late: Vec<(u8, DeviceId)> = (0..).zip(written.device_ids()).collect();
        late.retain(|(shard, _)| (written.missing >> *shard) & 1 == 1);
        ChunkRepair::new(shared, datasource, chunk, &written, 0)?.store(&late).await?;
        new.missing = 0;
        ChunkRepair::new(shared, datasource, chunk, &record, 0)?.replace_by(owner, new).await?;
        Ok(())
    }

    /// Returns true if a device of the cluster refuses writes for lack of space.
    pub(crate) fn has_full_device(&self) -> bool {
        self.shared.health.failures().values().any(|failure| *failure == DeviceFailure::Full)
    }
}
