//! Frees surplus copies of shards. A copy is surplus if its chunk is still in use, but the chunk's
//! record no longer lists the copy's device.
//!
//! Invariants:
//! - A copy is deleted only after every voter has the command that put it on the surplus list, so a
//!   recovery from any voter finds its shards.
//! - A deletion names that command's index, and the device keeps a copy that was written for a
//!   higher revision. So a deletion may arrive at any time, even after the shard has moved back.
//! - If a copy was listed before the group was recovered from a loss of quorum, it is kept until
//!   the device in the chunk's record is seen to have the shard. The move that made it surplus may
//!   never have been committed, and the nodes that were lost may have deleted the new copy.

use futures_util::{StreamExt, stream};
use skep_devices::device_store::{ShardHeader, ShardKey};
use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_placement::ids::{DeviceId, Revision};
use skep_raft::errors::ProposeError;

use super::calls::{GroupCallError, GroupCalls};
use super::collect::{CONCURRENCY, CollectWorker, PAGE, ShardDeletion, precedes_recovery};
use crate::chunk_rpc::{ShardTransport, TransportError};

impl CollectWorker {
    /// Deletes the copies listed up to the index `replicated`, and returns their number.
    pub(super) async fn free_surplus(
        &self,
        group: GroupCalls<'_>,
        replicated: u64,
    ) -> Result<usize, GroupCallError> {
        let (mut after, mut deleted) = (None, 0);
        loop {
            let query = meta::query::What::Surplus(meta::SurplusQuery { after, limit: PAGE });
            let meta::answer::What::Surplus(mut page) = group.ask(query).await? else {
                return Err(GroupCallError::Answer);
            };
            after = page.copies.last().filter(|_| page.more).and_then(|record| record.copy);
            page.copies.retain(|record| record.index <= replicated);
            let deletions =
                stream::iter(page.copies).map(|record| self.free(group, record, replicated));
            let outcomes = deletions
                .buffer_unordered(CONCURRENCY)
                .filter_map(std::future::ready)
                .collect()
                .await;
            let (copies, leaves_shards) = Self::unlisted(outcomes);
            if !copies.is_empty() {
                fail::fail_point!("move-freed");
                deleted += copies.len();
                let gone = meta::SurplusDeleted { copies, leaves_shards };
                group.propose(What::SurplusDeleted(gone)).await?;
            }
            if after.is_none() {
                return Ok(deleted);
            }
        }
    }

    async fn free(
        &self,
        group: GroupCalls<'_>,
        record: meta::SurplusRecord,
        replicated: u64,
    ) -> Option<(meta::SurplusRecord, ShardDeletion)> {
        let copy = record.copy?;
        let key = ShardKey { instance: copy.instance?.into(), shard: copy.shard.try_into().ok()? };
        if precedes_recovery(record.index, replicated) {
            self.confirm_move(group, DeviceId(copy.device), key).await?;
        }
        fail::fail_point!("move-before-free");
        let up_to = Revision(record.index);
        Some((record, self.delete_shard(DeviceId(copy.device), key, up_to, record.since).await))
    }

    /// Checks that the copy on `device` can be deleted, and returns `None` if the chunk may still
    /// need it. If the device that the record lists does not have the shard, also queues the chunk
    /// for repair.
    async fn confirm_move(
        &self,
        group: GroupCalls<'_>,
        device: DeviceId,
        key: ShardKey,
    ) -> Option<()> {
        if self.maps.current().view.state(device).is_gone() {
            return Some(());
        }
        let chunk = match self.transport.stat(device, key).await {
            Err(TransportError::NotFound(_)) => return Some(()),
            found => Some(found.ok()?.chunk.0.into()),
        };
        let query = meta::query::What::Chunk(meta::ChunkQuery { chunk });
        let instance = Some(key.instance.into());
        let record = match group.ask(query).await.ok()? {
            meta::answer::What::Chunk(record) if record.instance == instance => record,
            _replaced_or_released => return Some(()),
        };
        let (missing, revision) = (1 << key.shard, Some(record.revision));
        if record.missing & missing != 0 {
            return None;
        }
        let recorded = DeviceId(*record.devices.get(usize::from(key.shard))?);
        let found = self.transport.stat(recorded, key).await;
        if matches!(found, Err(TransportError::NotFound(_))) {
            let report = meta::ReportDamage { chunk, instance, missing, revision };
            group.propose(What::ReportDamage(report)).await.ok()?;
        }
        found.ok().map(|_header| ())
    }
}

/// Lists a stray copy as surplus, such as one on a device that returned after it was rebuilt.
///
/// If the recorded copy is absent or damaged, the stray copy may be the only one. It is then kept,
/// and the chunk is queued for repair.
pub(super) async fn release_stray(
    group: GroupCalls<'_>,
    transport: &dyn ShardTransport,
    device: DeviceId,
    header: &ShardHeader,
    stray: meta::StrayCopy,
) -> Result<(), ProposeError> {
    let (chunk, instance) = (Some(header.chunk.0.into()), Some(header.instance.into()));
    let (shard, revision) = (u32::from(header.shard), stray.revision);
    let recorded = DeviceId(stray.recorded_device);
    let what = match transport.read(recorded, header.key(), 0..header.blocks()).await {
        Ok(_stored) => {
            let copy = Some(meta::ShardCopy { instance, shard, device: device.0 });
            What::ReleaseCopy(meta::ReleaseCopy { chunk, copy, revision })
        }
        Err(TransportError::NotFound(_) | TransportError::Corrupt { .. }) => {
            let (missing, revision) = (1 << shard, Some(revision));
            What::ReportDamage(meta::ReportDamage { chunk, instance, missing, revision })
        }
        Err(_unreachable) => return Ok(()),
    };
    match group.propose(what).await {
        // The record has changed. The next sweep looks at the copy again.
        Err(ProposeError::Rejected(_)) => Ok(()),
        other => other,
    }
}
