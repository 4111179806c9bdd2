//! Encodes a chunk into the shards of one instance and computes their checksums.
//!
//! Data shards are slices of the plaintext, so only parity and a padded tail need new buffers.

use bytes::Bytes;
use skep_devices::device_store::{ShardHeader, ShardRecord};
use skep_placement::checksum::{ShardAddress, block_checksums};
use skep_placement::erasure::{data_shard, encode_parity, shard_length};
use skep_placement::ids::{ChunkId, DatasourceId, InstanceId, PgId, Revision, Stamp};
use skep_placement::profile::Code;

/// Larger inputs are hashed and encoded on a blocking thread.
const INLINE_WORK_BYTES_MAX: usize = 64 << 10;

/// The same limit for a single pass of vector code, which takes a fraction of a millisecond.
const INLINE_PASS_BYTES_MAX: usize = 1 << 20;

/// The header fields shared by all shards of an instance.
#[derive(Clone, Copy, Debug)]
pub struct InstanceHeader {
    /// The datasource that owns the chunk.
    pub datasource: DatasourceId,
    /// The chunk, whose id stays when it is encoded again.
    pub chunk: ChunkId,
    /// This encoding of the chunk.
    pub instance: InstanceId,
    /// The numbers of data and parity shards.
    pub code: Code,
    /// The time at which the write began.
    pub began: Stamp,
    /// The placement group.
    pub pg: PgId,
}

/// The shards of one instance.
#[derive(Clone, Debug)]
pub struct Encoded {
    pub(crate) writing: InstanceHeader,
    plaintext_length: u32,
    shards: Vec<(Bytes, Vec<u32>)>,
}

impl Encoded {
    /// Encodes a chunk.
    pub async fn new(writing: InstanceHeader, plaintext: Bytes) -> Self {
        run_cpu_bound(plaintext.len(), move || Self::encode(writing, &plaintext)).await
    }

    fn encode(writing: InstanceHeader, plaintext: &Bytes) -> Self {
        let length = shard_length(writing.code, plaintext.len());
        let data = (0..writing.code.data()).map(|index| {
            let start = usize::from(index) * length;
            match start + length <= plaintext.len() {
                true => plaintext.slice(start..start + length),
                false => Bytes::from(data_shard(writing.code, plaintext, index).into_owned()),
            }
        });
        let parity = encode_parity(writing.code, plaintext).into_iter().map(Bytes::from);
        let shards = (0..).zip(data.chain(parity)).map(|(index, bytes)| {
            let checksums =
                block_checksums(ShardAddress { instance: writing.instance, index }, &bytes);
            (bytes, checksums)
        });
        let plaintext_length = u32::try_from(plaintext.len()).expect("a chunk is at most 4 MiB");
        Self { writing, plaintext_length, shards: shards.collect() }
    }

    /// Returns one shard, ready to send, or `None` if `index` is out of range.
    pub fn record(&self, index: u8, revision: Revision) -> Option<ShardRecord> {
        let (payload, checksums) = self.shards.get(usize::from(index))?;
        let InstanceHeader { datasource, chunk, instance, code, began, pg } = self.writing;
        let header = ShardHeader {
            datasource,
            chunk,
            instance,
            shard: index,
            code,
            began,
            pg,
            revision,
            plaintext_length: self.plaintext_length,
            payload_length: u32::try_from(payload.len())
                .expect("a shard is no longer than a chunk"),
            key_version: None,
        };
        Some(ShardRecord { header, checksums: checksums.clone(), payload: payload.clone() })
    }
}

/// Runs CPU-bound work, on a blocking thread if its input size `bytes` is large.
pub(crate) async fn run_cpu_bound<T: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    if bytes <= INLINE_WORK_BYTES_MAX {
        return work();
    }
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

/// Runs one pass of BLAKE3 or the codec, on a blocking thread if `bytes` is very large.
pub(crate) async fn run_vector_pass<T: Send + 'static>(
    bytes: usize,
    pass: impl FnOnce() -> T + Send + 'static,
) -> T {
    if bytes <= INLINE_PASS_BYTES_MAX { pass() } else { run_cpu_bound(bytes, pass).await }
}
