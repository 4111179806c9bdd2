//! Checks one chunk for the scrub. Unlike a download, it reads every shard, including parity.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::join_all;
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::checksum::block_count;
use skep_placement::chunk::ChunkChecksum;
use skep_placement::erasure::{decode, encode, shard_length};
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId};
use skep_placement::profile::Code;
use tokio::sync::Semaphore;

use crate::chunk_io::read::shard_search;
use crate::chunk_io::write::encoded::run_cpu_bound;
use crate::chunk_io::{ChunkReadError, ChunkSource, Chunks};
use crate::chunk_rpc::TransportError;

/// The limit on concurrent reads of each device. A device that is not listed has none.
pub(crate) type DeviceTurns = BTreeMap<DeviceId, Semaphore>;

/// The state of a chunk's shards, as bit masks. Shards that already await repair are in no mask.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShardFindings {
    /// The shards that pass their checksums.
    pub(crate) intact: u32,
    /// The shards that fail their checksums.
    pub(crate) damaged: u32,
    /// The shards that their devices do not have.
    pub(crate) absent: u32,
    /// The shards on devices that do not answer.
    pub(crate) unread: u32,
    /// True if the intact shards contradicted each other. The wrong ones have been reported.
    pub(crate) had_wrong_shard: bool,
}

impl Chunks {
    /// Reads all shards of a chunk from the devices that its record names.
    pub(crate) async fn scrub(
        &self,
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
        turns: &DeviceTurns,
    ) -> Result<ShardFindings, ChunkReadError> {
        let source = ChunkSource::of_record(datasource, chunk, record)?;
        let ChunkSource { instance, code, length, blake3, .. } = source;
        let blocks = u32::try_from(block_count(shard_length(code, length))).unwrap_or(u32::MAX);
        let read = |(shard, device): (u8, DeviceId)| async move {
            let _turn = match turns.get(&device) {
                Some(turns) => turns.acquire().await.ok(),
                None => None,
            };
            if record.missing & (1 << shard) != 0 || !self.shared.health.answers(device) {
                return None;
            }
            Some(self.shared.transport.read(device, ShardKey { instance, shard }, 0..blocks).await)
        };
        let reads = join_all((0..code.total()).zip(record.device_ids()).map(read)).await;
        let (mut findings, mut shards) = (ShardFindings::default(), Vec::new());
        for (shard, read) in reads.into_iter().enumerate() {
            let mask = match &read {
                Some(Ok(_)) => &mut findings.intact,
                Some(Err(TransportError::Corrupt { .. })) => &mut findings.damaged,
                Some(Err(TransportError::NotFound(_))) => &mut findings.absent,
                Some(Err(_)) | None => &mut findings.unread,
            };
            *mask |= (1 << shard) & !record.missing;
            shards.push(read.and_then(Result::ok).map(|blocks| blocks.payload));
        }
        if findings.intact.count_ones() >= u32::from(code.data())
            && !run_cpu_bound(length, move || are_consistent(code, length, blake3, &shards)).await
        {
            shard_search::read_whole(&self.shared, &source).await?;
            findings.had_wrong_shard = true;
        }
        Ok(findings)
    }
}

/// Returns true if all given shards encode the recorded chunk. A shard that was already wrong when
/// its checksums were computed fails only this test.
fn are_consistent(
    code: Code,
    length: usize,
    hash: ChunkChecksum,
    shards: &[Option<Bytes>],
) -> bool {
    let owned = shards.iter().map(|shard| shard.as_deref().map(<[u8]>::to_vec)).collect();
    decode(code, length, owned).is_ok_and(|payload| {
        let mut pairs = encode(code, &payload).into_iter().zip(shards);
        hash.matches(&[&payload])
            && pairs.all(|(right, found)| found.as_ref().is_none_or(|found| *found == right))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_wrong_shard_contradicts_the_others() {
        let payload: Vec<u8> = (0..=250).cycle().take(9_001).collect();
        for code in ["1+1", "2+1", "4+2"].map(|text| text.parse::<Code>().unwrap()) {
            let check = |shards: Vec<Vec<u8>>| {
                let shards: Vec<_> = shards.into_iter().map(|one| Some(one.into())).collect();
                are_consistent(code, payload.len(), ChunkChecksum::of(&payload), &shards)
            };
            assert!(check(encode(code, &payload)));
            assert!(!check(encode(code, &vec![0; payload.len()])), "they agree on other bytes");
            for wrong in 0..usize::from(code.total()) {
                let mut shards = encode(code, &payload);
                shards[wrong][7] ^= 1;
                assert!(!check(shards), "shard {wrong} of {code}");
            }
        }
    }
}
