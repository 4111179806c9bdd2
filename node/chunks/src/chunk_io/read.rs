//! Fetches shards, verifies them, and turns them back into the bytes of a range.

pub(super) mod chunk_reader;
pub(super) mod content_pin;
pub(super) mod content_reader;
pub(super) mod range_read;
pub(super) mod read_times;
pub(super) mod shard_search;
pub(super) mod whole_chunk;
