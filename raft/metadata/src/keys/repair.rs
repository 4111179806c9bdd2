//! `repair/chunk`: the repair queue.

use skep_placement::ids::ChunkId;

use super::state_key;
use crate::wire::meta::v1::RepairRecord;

state_key!(
    /// The key of a chunk in the repair queue.
    RepairKey {
        /// The id of the chunk.
        chunk: ChunkId,
    } in Data, Repair holds RepairRecord
);
