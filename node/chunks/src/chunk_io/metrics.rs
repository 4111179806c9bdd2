//! Names of this module's metrics.

/// The 64 KiB shard blocks requested by reads.
pub const BLOCKS_READ: &str = "skep_shard_blocks_read_total";
/// Label of [`BLOCKS_READ`]: [`FIRST`] or [`AGAIN`].
pub const ASKED: &str = "asked";
/// The label value for the initial requests of a read.
pub const FIRST: &str = "first";
/// The label value for extra requests after a shard was slow, damaged or missing.
pub const AGAIN: &str = "again";
/// Chunks read with at least one shard reconstructed from parity.
pub const DEGRADED_READS: &str = "skep_degraded_chunk_reads_total";
/// Reads that requested an extra shard because one was slow.
pub const HEDGED_READS: &str = "skep_hedged_chunk_reads_total";
/// Whole chunks that downloads compared with their CRC-64, by `result` (passed, failed).
pub(crate) const FAST_CHECKS: &str = "skep_chunk_fast_checks_total";
/// Chunks stored.
pub const CHUNKS_STORED: &str = "skep_chunks_stored_total";
/// Chunks stored in a smaller erasure code than the profile's.
pub const CHUNKS_SHRUNK: &str = "skep_chunks_shrunk_total";
/// Chunk writes that ranked all devices, because one of their set could not be used.
pub const CHUNK_RANKINGS: &str = "skep_chunk_rankings_total";
/// Chunks that this node has repaired, moved or re-encoded.
pub const CHUNKS_REPAIRED: &str = "skep_chunks_repaired_total";
/// Plaintext bytes of stored chunks.
pub const CHUNK_BYTES_STORED: &str = "skep_chunk_bytes_stored_total";
/// Shards that the scrub has checked, by `result` (intact, damaged, absent, unread).
pub const SCRUBBED_SHARDS: &str = "skep_scrub_shards_total";
/// Shards found damaged or absent.
pub const DAMAGED_SHARDS: &str = "skep_damaged_shards_total";
/// Chunks whose shards passed their checksums but did not decode to the expected hash.
pub const WRONG_CHUNKS: &str = "skep_wrong_chunks_total";
/// Connections for shards that this node has opened.
pub(crate) const CONNECTIONS_OPENED: &str = "skep_shard_connections_opened_total";

/// Registers the help texts.
pub fn describe() {
    metrics::describe_counter!(
        BLOCKS_READ,
        "64 KiB shard blocks requested by reads: initially (first), or after a slow, damaged or \
         missing shard (again)"
    );
    metrics::describe_counter!(
        DEGRADED_READS,
        "chunks read with a shard reconstructed from parity"
    );
    metrics::describe_counter!(
        HEDGED_READS,
        "chunk reads that requested an extra shard because one was slow"
    );
    metrics::describe_counter!(
        CHUNKS_REPAIRED,
        "chunks repaired, moved or re-encoded by this node"
    );
    metrics::describe_counter!(
        FAST_CHECKS,
        "whole chunks that downloads compared with their CRC-64, by result"
    );
    metrics::describe_counter!(CHUNKS_STORED, "chunks written to devices by this node");
    metrics::describe_counter!(
        CHUNK_RANKINGS,
        "chunk writes that ranked all devices because one of their own was down, full or slow"
    );
    metrics::describe_counter!(
        CHUNKS_SHRUNK,
        "chunks written with a smaller code because too few failure domains were available"
    );
    metrics::describe_counter!(
        CHUNK_BYTES_STORED,
        "plaintext bytes of chunks written by this node"
    );
    metrics::describe_counter!(
        WRONG_CHUNKS,
        "chunks whose shards passed their checksums but did not match the chunk's hash"
    );
    metrics::describe_counter!(CONNECTIONS_OPENED, "connections for shards that this node opened");
    metrics::describe_counter!(SCRUBBED_SHARDS, "shards checked by the scrub, by result");
    metrics::describe_counter!(DAMAGED_SHARDS, "shards that readers found damaged or absent");
}
