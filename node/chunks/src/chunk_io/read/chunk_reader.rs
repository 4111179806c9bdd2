//! Reads a byte range of one chunk.
//!
//! Normally only the data shards that overlap the range are read. If one of them is slow, damaged
//! or missing, the range is reconstructed from the same blocks of k other shards.
//!
//! Invariants that keep corrupt bytes from being returned:
//! - Only shards of one instance (encoding of the chunk) are combined: the one in the chunk record.
//! - For part of a chunk, the device and the reader both verify every block's checksum.
//! - A whole chunk is verified against its BLAKE3 hash. On a mismatch, it is read again with block
//!   checksums, and then other combinations of shards are tried ([`shard_search`]).
//!   Only a download may accept it by its CRC-64 instead ([`fast_checksum`]).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use skep_devices::device_store::BlockCheck;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::chunk::ChunkChecksum;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, GroupId, InstanceId};
use skep_placement::profile::Code;
use tokio::time::Instant;

use super::range_read::RangeRead;
use super::shard_search;
use crate::chunk_io::limits::{METADATA_DEADLINE, REFETCHES_MAX};
use crate::chunk_io::write::encoded::run_vector_pass;
use crate::chunk_io::{ChunkIoContext, fast_checksum, instance_id, instance_record};
use crate::cluster_map::code;

/// An error from reading a range of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChunkReadError {
    /// Fewer than k shards are readable.
    #[error("chunk {chunk}: {found} of the {needed} shards needed can be read ({why})")]
    TooFewShards {
        /// The chunk being read.
        chunk: ChunkId,
        /// The number of shards that were read.
        found: usize,
        /// The number of shards required (k).
        needed: usize,
        /// The most recent device error.
        why: String,
    },
    /// The chunk record has missing or invalid fields.
    #[error("chunk {0} has a malformed record")]
    Record(ChunkId),
    /// The shards pass their checksums, but no k of them decode to the chunk's hash.
    #[error("chunk {0}: the readable shards do not match the chunk's hash")]
    WrongChunk(ChunkId),
    /// The chunk record could not be refetched.
    #[error("chunk {chunk}: {why}")]
    Metadata {
        /// The chunk being read.
        chunk: ChunkId,
        /// The error from the metadata group.
        why: String,
    },
}

/// An instance to read from, with the possible locations of its shards.
#[derive(Clone, Debug)]
pub struct ChunkSource {
    /// The datasource that owns the chunk.
    pub datasource: DatasourceId,
    /// The chunk's id.
    pub chunk: ChunkId,
    /// The instance that the chunk record refers to.
    pub instance: InstanceId,
    /// The erasure code of the instance.
    pub code: Code,
    /// The plaintext length in bytes.
    pub length: usize,
    /// The hash of the plaintext.
    pub blake3: ChunkChecksum,
    /// A bit mask of the shards that are not durable according to the record.
    pub missing: u32,
    /// The revision of the record.
    pub revision: u64,
    /// The devices to try for each shard, most likely first.
    pub order: Vec<Vec<DeviceId>>,
}

impl ChunkSource {
    /// Locates the instance that a chunk record refers to.
    pub(crate) fn of_record(
        datasource: DatasourceId,
        chunk: ChunkId,
        record: &meta::ChunkRecord,
    ) -> Result<Self, ChunkReadError> {
        let malformed = || ChunkReadError::Record(chunk);
        let code = record.code.as_ref().and_then(code).ok_or_else(malformed)?;
        let instance = instance_id(record.instance.as_ref().ok_or_else(malformed)?);
        let blake3 = ChunkChecksum::from_bytes(&record.blake3).ok_or_else(malformed)?;
        let order = record.devices.iter().map(|device| vec![DeviceId(*device)]).collect();
        let length = usize::try_from(record.length).expect("usize has at least 32 bits");
        Ok(Self {
            datasource,
            chunk,
            instance,
            code,
            length,
            blake3,
            missing: record.missing,
            revision: record.revision,
            order,
        })
    }

    /// Makes the read look for each shard on every device that answers. This is needed if the
    /// metadata was restored from a backup or an old replica, and so does not know where shards
    /// have moved since.
    fn anywhere(mut self, shared: &ChunkIoContext) -> Self {
        let devices = shared.answering_devices();
        self.order.fill(devices);
        // Mark all shards as missing, so that no damage is reported when a device lacks one.
        Self { missing: u32::MAX, ..self }
    }
}

/// Reads `range`, which must be within the chunk, as one piece per data shard.
///
/// If too few shards are found, refetches the record and retries if the shards have moved.
/// A whole chunk that has the checksum `crc64` is returned without computing its BLAKE3.
pub(crate) async fn read_range(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    record: &meta::ChunkRecord,
    range: Range<usize>,
    crc64: Option<u64>,
) -> Result<Vec<Bytes>, ChunkReadError> {
    let mut source = ChunkSource::of_record(datasource, chunk, record)?;
    for _ in 0..REFETCHES_MAX {
        let missed = match read_pieces(shared, &source, range.clone(), crc64).await {
            Err(error @ ChunkReadError::TooFewShards { .. }) => error,
            other => return other,
        };
        let Some(record) = Box::pin(fetch_record(shared, datasource, chunk)).await? else {
            return Err(missed);
        };
        let now = ChunkSource::of_record(datasource, chunk, &record)?;
        if (now.instance, now.revision) == (source.instance, source.revision) {
            return read_pieces(shared, &now.anywhere(shared), range, crc64).await.or(Err(missed));
        }
        source = now;
    }
    Err(ChunkReadError::Metadata {
        chunk,
        why: "its record changes faster than it can be read".into(),
    })
}

pub(crate) async fn fetch_record(
    shared: &ChunkIoContext,
    datasource: DatasourceId,
    chunk: ChunkId,
) -> Result<Option<meta::ChunkRecord>, ChunkReadError> {
    let query = meta::Query {
        what: Some(meta::query::What::Chunk(meta::ChunkQuery {
            chunk: Some(instance_record(chunk.0)),
        })),
        reach: None,
    };
    let answer = shared
        .metadata
        .query(GroupId::from(datasource), query, Instant::now() + METADATA_DEADLINE)
        .await;
    match answer.map_err(|error| ChunkReadError::Metadata { chunk, why: error.to_string() })?.what {
        Some(meta::answer::What::Chunk(record)) => Ok(Some(record)),
        _absent => Ok(None),
    }
}

/// Reads a range from one instance into one buffer.
pub(crate) async fn read_source(
    shared: &Arc<ChunkIoContext>,
    source: &ChunkSource,
    range: Range<usize>,
) -> Result<Bytes, ChunkReadError> {
    Ok(read_pieces(shared, source, range, None).await?.concat().into())
}

async fn read_pieces(
    shared: &Arc<ChunkIoContext>,
    source: &ChunkSource,
    range: Range<usize>,
    crc64: Option<u64>,
) -> Result<Vec<Bytes>, ChunkReadError> {
    if range != (0..source.length) {
        return RangeRead::new(shared, source, range, BlockCheck::Verify).run().await;
    }
    // The chunk's hash covers every byte, so skip the block checksums at first. Only if the hash
    // does not match, read again with checksums to find the damaged shard.
    for check in [BlockCheck::Skip, BlockCheck::Verify] {
        let pieces = RangeRead::new(shared, source, range.clone(), check).run().await?;
        // This pass is too short to be worth a blocking thread.
        if crc64.is_some_and(|expected| fast_checksum::matches(expected, &pieces)) {
            return Ok(pieces);
        }
        let expected = source.blake3;
        let verify = move || expected.matches(&pieces).then_some(pieces);
        if let Some(pieces) = run_vector_pass(source.length, verify).await {
            return Ok(pieces);
        }
    }
    Ok(vec![Box::pin(shard_search::read_whole(shared, source)).await?])
}
