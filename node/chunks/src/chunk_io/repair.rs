//! Finds missing and damaged shards, and rebuilds them from the others.

pub(super) mod repair_memory;
pub(super) mod repair_room;
pub(super) mod repairer;
pub(super) mod rescue;
pub(super) mod scrubber;
pub(super) mod shard_confirmation;
pub(super) mod tail_check;
