//! The key and the metadata of a shard.
//!
//! Invariant: a [`ShardHeader`] that passes [`ShardHeader::fault`] has a shard index below k+m and
//! a payload of 1 to `PAYLOAD_BYTES_MAX` bytes, so its checksum table has a known, bounded length.

use std::fmt;

use skep_placement::checksum::ShardAddress;
use skep_placement::ids::{ChunkId, DatasourceId, InstanceId, PgId, Revision, Stamp};
use skep_placement::profile::Code;

use crate::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};

/// Identifies one shard of an instance. An instance is one stored encoding of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardKey {
    /// The instance it belongs to.
    pub instance: InstanceId,
    /// The zero-based index in the erasure code. Data shards come first.
    pub shard: u8,
}

impl ShardKey {
    /// Returns the address that seeds the shard's checksums.
    pub fn address(self) -> ShardAddress {
        ShardAddress { instance: self.instance, index: self.shard }
    }
}

impl fmt::Display for ShardKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.instance, self.shard)
    }
}

/// The metadata stored with a shard's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardHeader {
    /// The datasource that owns the chunk.
    pub datasource: DatasourceId,
    /// The chunk that the instance encodes.
    pub chunk: ChunkId,
    /// The instance it belongs to.
    pub instance: InstanceId,
    /// The zero-based index in the erasure code.
    pub shard: u8,
    /// The erasure code of the instance.
    pub code: Code,
    /// The time when the gateway started writing the instance, by the gateway's clock.
    pub began: Stamp,
    /// The placement group it was written for.
    pub pg: PgId,
    /// The revision of the chunk record that this copy was written for: 0 for the original write. A
    /// repair uses the revision of the chunk record that it read, plus one.
    pub revision: Revision,
    /// Length of the chunk in bytes, before encryption.
    pub plaintext_length: u32,
    /// Length of this shard in bytes.
    pub payload_length: u32,
    /// The version of the datasource's key if the chunk is encrypted.
    pub key_version: Option<u32>,
}

/// The reason why a shard header is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderFault {
    /// The index is not below k+m.
    #[error("its index is not below the number of shards of its code")]
    ShardIndex,
    /// The payload length is zero.
    #[error("its payload is empty")]
    PayloadEmpty,
    /// The payload is longer than any chunk can be.
    #[error("its payload is longer than {PAYLOAD_BYTES_MAX} bytes")]
    PayloadTooLong,
}

impl ShardHeader {
    /// Returns the shard's key.
    pub fn key(&self) -> ShardKey {
        ShardKey { instance: self.instance, shard: self.shard }
    }

    /// Returns the number of 64 KiB blocks in the payload. The last block may be shorter.
    pub fn blocks(&self) -> u32 {
        self.payload_length.div_ceil(BLOCK_BYTES)
    }

    /// Validates the header. Returns `None` if it is valid.
    pub fn fault(&self) -> Option<HeaderFault> {
        if self.shard >= self.code.total() {
            Some(HeaderFault::ShardIndex)
        } else if self.payload_length == 0 {
            Some(HeaderFault::PayloadEmpty)
        } else if self.payload_length > PAYLOAD_BYTES_MAX {
            Some(HeaderFault::PayloadTooLong)
        } else {
            None
        }
    }
}
