//! Shard data as passed to and returned by the store.

use bytes::Bytes;

pub use skep_frames::shard::{HeaderFault, ShardHeader, ShardKey};

/// A shard to store.
#[derive(Clone, Debug)]
pub struct ShardRecord {
    /// The shard's metadata.
    pub header: ShardHeader,
    /// One checksum per block, seeded with the shard's address and computed by the gateway.
    pub checksums: Vec<u32>,
    /// The payload, which is `header.payload_length` bytes long.
    pub payload: Bytes,
}

/// Says whether a read compares the blocks with their checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockCheck {
    /// A damaged block fails the read.
    Verify,
    /// Damaged blocks are returned. The caller must verify the hash of the whole chunk.
    Skip,
}

/// Verified blocks read from a stored shard.
#[derive(Clone, Debug)]
pub struct ShardBlocks {
    /// The shard's metadata.
    pub header: ShardHeader,
    /// The number of the first block.
    pub first_block: u32,
    /// The bytes of the blocks; the last block of a shard may be shorter.
    pub payload: Bytes,
    /// One checksum per block in `payload`, so that the receiver can verify them again.
    pub checksums: Vec<u32>,
}
