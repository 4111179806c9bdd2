//! Size limits for frames and shards, and the block size of shards.

use skep_placement::limits::{CHECKSUM_BLOCK_LENGTH_BYTES, PAYLOAD_LENGTH_BYTES_MAX};

/// The maximum length of a frame header. It fits a listing of 1,000 shards.
pub const HEADER_LENGTH_BYTES_MAX: usize = 256 << 10;

/// Payload bytes that one checksum covers.
pub const BLOCK_BYTES: u32 = 64 * 1024;
const _: () = assert!(
    BLOCK_BYTES as usize == CHECKSUM_BLOCK_LENGTH_BYTES,
    "the block size must match skep-placement"
);

/// The maximum payload of a shard: a full copy of a chunk plus encryption overhead.
pub const PAYLOAD_BYTES_MAX: u32 = (4 << 20) + (64 << 10);
const _: () = assert!(
    PAYLOAD_BYTES_MAX as usize == PAYLOAD_LENGTH_BYTES_MAX,
    "the payload limit must match skep-placement"
);
