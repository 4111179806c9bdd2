//! Rewrites a chunk from shards that a normal repair would not use: shards on failed devices that
//! still serve reads, or shards of the chunk's previous instance (encoding).
//!
//! Invariant: as in every re-encoding, the bytes must match the chunk's hash, and the record
//! changes by compare-and-set once all new shards are durable. So a needless rescue is harmless.

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId};

use super::repairer::ChunkRepair;
use crate::chunk_io::read::chunk_reader::fetch_record;
use crate::chunk_io::write::chunk_store::DurableChunk;
use crate::chunk_io::write::durability_check::rewrite_chunk;
use crate::chunk_io::{Chunks, DeviceTurns, Repaired, StoreError, instance_id};

/// The two chunk records that a rescue works with.
struct Rescue<'a> {
    /// The instance to read.
    from: &'a meta::ChunkRecord,
    /// The chunk's record, which is to be replaced.
    current: &'a meta::ChunkRecord,
}

impl Chunks {
    /// Rewrites a chunk that has k readable shards only if those on failed devices are counted too.
    /// Returns `None` if that is not possible now.
    pub(crate) async fn rescue_from_failed_devices(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
    ) -> Option<Repaired> {
        let (health, devices) = (&self.shared.health, record.device_ids());
        // Count a shard on a failed device even if the record marks it as missing. That mark is set
        // when the device's grace period ends, and does not mean that the shard is unreadable.
        let readable = (0..u32::BITS).zip(&devices).filter(|(shard, device)| {
            health.is_unwritable(**device)
                || (health.answers(**device) && record.missing >> shard & 1 == 0)
        });
        if readable.count() < record.code?.data as usize {
            return None;
        }
        self.rescue(datasource, chunk, Rescue { from: record, current: record }).await
    }

    /// Returns true if an instance on the delete list can safely be deleted, because its chunk is
    /// gone or is readable from the instance that replaced it (its successor).
    ///
    /// A group recovery may have applied a re-encoding that was never committed, and the nodes that
    /// were lost may have deleted the new shards. So if the successor is incomplete, this first
    /// tries to rewrite the chunk from the listed instance.
    pub(crate) async fn secure_successor(
        &self,
        datasource: DatasourceId,
        listed: &meta::StoredChunk,
    ) -> bool {
        let chunk = ChunkId(instance_id(&listed.chunk.unwrap_or_default()));
        let current = match fetch_record(&self.shared, datasource, chunk).await {
            Ok(Some(current)) => current,
            Ok(None) => return true,
            Err(_unavailable) => return false,
        };
        let _memory = self.shared.repairs.acquire(current.length).await;
        let turns = DeviceTurns::new();
        let found = self.scrub(datasource, chunk, &current, &turns).await.unwrap_or_default();
        let (intact, code) = (found.intact.count_ones(), current.code.unwrap_or_default());
        let rescue = Rescue { from: &listed.into(), current: &current };
        intact == code.data + code.parity
            || self.rescue(datasource, chunk, rescue).await.is_some()
            || intact >= code.data
    }

    /// Returns `None` if the rescue has failed. The caller tries again in its next round.
    async fn rescue(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        Rescue { from, current }: Rescue<'_>,
    ) -> Option<Repaired> {
        let rescue = Box::pin(async {
            let DurableChunk { chunk: new, owner } =
                rewrite_chunk(&self.shared, datasource, chunk, from).await?;
            let repair = ChunkRepair::new(&self.shared, datasource, chunk, current, 0)?;
            Ok::<_, StoreError>(repair.replace_by(owner, new).await?)
        });
        let rescued = rescue.await;
        rescued.inspect_err(|error| tracing::debug!(%chunk, %error, "a rescue has failed")).ok()
    }
}
