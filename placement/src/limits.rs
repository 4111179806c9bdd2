//! The limits of this crate. Every constant that affects stored or transmitted data is defined
//! here.

/// Longest plaintext of one chunk, in bytes.
pub const CHUNK_LENGTH_BYTES_MAX: usize = 4 << 20;

/// Longest payload the codec takes, in bytes: a chunk and what encryption adds to it.
pub const PAYLOAD_LENGTH_BYTES_MAX: usize = CHUNK_LENGTH_BYTES_MAX + (64 << 10);

/// Longest content that is stored inline in the metadata, in bytes, inclusive.
pub const INLINE_LENGTH_BYTES_MAX: usize = 4 << 10;

/// Longest chunk that is stored as whole copies (the erasure code 1+m), in bytes, inclusive.
pub const WHOLE_COPY_LENGTH_BYTES_MAX: usize = 128 << 10;

/// Bytes of a shard that share one checksum; the last block of a shard may be shorter.
pub const CHECKSUM_BLOCK_LENGTH_BYTES: usize = 64 << 10;

/// Placement groups of a new pool; a power of two.
pub const PLACEMENT_GROUPS_PER_POOL: u32 = 1024;

/// The maximum number of placement groups in a pool; a power of two.
pub const PLACEMENT_GROUPS_PER_POOL_MAX: u32 = 1 << 16;

/// The maximum number of shards in an instance (k+m).
pub const SHARDS_MAX: u8 = 32;

/// The maximum number of devices in a cluster.
pub const DEVICES_MAX: usize = 4096;

/// Longest name of a zone, in bytes.
pub const ZONE_LENGTH_BYTES_MAX: usize = 255;
