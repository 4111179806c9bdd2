//! `repair/chunk`: the repair queue. `damaged/spare/chunk`: the queued chunks that lack shards,
//! with the most urgent first.

use skep_placement::ids::ChunkId;

use crate::keys::state_key;
use crate::wire::meta::v1::RepairRecord;

state_key!(
    /// The key of a chunk in the repair queue.
    RepairKey {
        /// The id of the chunk.
        chunk: ChunkId,
    } in Data, Repair holds RepairRecord
);
state_key!(
    /// The key of a queued chunk that lacks shards.
    DamagedKey {
        /// The number of further shards that it can lose, up to [`DamagedKey::SPARE_MAX`].
        spare: u32,
        /// The id of the chunk.
        chunk: ChunkId,
    } in Data, Damaged holds ()
);

impl DamagedKey {
    /// The cap on `spare`. Chunks with this many spare shards or more are equally urgent.
    pub const SPARE_MAX: u32 = 2;
}
