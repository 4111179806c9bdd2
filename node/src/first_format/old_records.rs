//! The records of format 1 that today's messages cannot decode, with the fields that are needed.

use bytes::Bytes;
use prost::Message;
use skep_metadata::keys::KeyKind;
use skep_metadata::store::{Family, ReadState, StateError};
use skep_metadata::wire::meta::v1::{Code, InstanceId};

#[derive(Message)]
pub(super) struct OldDatasource {
    #[prost(uint64, tag = "3")]
    pub(super) pool: u64,
    /// The key of the hashes that named its chunks.
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) chunk_key_sealed: Bytes,
}

#[derive(Message)]
pub(super) struct OldManifestPart {
    #[prost(message, repeated, tag = "1")]
    pub(super) chunks: Vec<OldManifestChunk>,
    #[prost(uint64, tag = "2")]
    pub(super) offset: u64,
}

#[derive(Message)]
pub(super) struct OldManifestChunk {
    /// The keyed hash of the plaintext.
    #[prost(bytes = "vec", tag = "1")]
    pub(super) hash: Vec<u8>,
}

#[derive(Message)]
pub(super) struct OldChunk {
    /// This becomes both the id of the chunk and that of its instance.
    #[prost(message, required, tag = "1")]
    pub(super) write: InstanceId,
    #[prost(uint64, tag = "2")]
    pub(super) begun: u64,
    #[prost(uint32, tag = "3")]
    pub(super) length: u32,
    #[prost(message, required, tag = "4")]
    pub(super) code: Code,
}

impl OldChunk {
    pub(super) fn named(state: &dyn ReadState, hash: &[u8]) -> Result<Self, StateError> {
        require(state, Family::Data, &[&[KeyKind::Chunk.number()], hash].concat())
    }
}

/// Reads a record that must exist.
pub(super) fn require<M: Message + Default>(
    state: &dyn ReadState,
    family: Family,
    key: &[u8],
) -> Result<M, StateError> {
    let record = state.get(family, key)?.and_then(|value| M::decode(value).ok());
    record.ok_or_else(|| StateError::corrupt(format!("the row {key:02x?} is missing or malformed")))
}
