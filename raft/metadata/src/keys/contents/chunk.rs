//! `chunk/id`: the one live instance of a chunk.

use skep_placement::ids::ChunkId;

use crate::keys::state_key;
use crate::wire::meta::v1::ChunkRecord;

state_key!(
    /// The key of a chunk record.
    ChunkKey {
        /// The id of the chunk.
        chunk: ChunkId,
    } in Data, Chunk holds ChunkRecord
);
