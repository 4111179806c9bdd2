//! The caches through which a node's stores read their tables.
//!
//! Ids are random. In a large store, each row that is in use therefore lies in a block of its own,
//! among a hundred that are not. So lookups cache single rows. Those have a cache to themselves,
//! because the blocks that pass through a common one would evict them before their second use.

use rocksdb::Cache;

/// Two caches of equal size. Clones share them.
#[derive(Clone)]
pub(super) struct ReadCaches {
    /// Indexes, filters and blocks of rows.
    pub(super) blocks: Cache,
    /// The rows and inline contents that lookups have found. Each is cached for one file, and files
    /// never change, so none can be stale.
    pub(super) rows: Cache,
}

impl ReadCaches {
    pub(super) fn new(total_bytes: usize) -> Self {
        let half = || Cache::new_lru_cache(total_bytes / 2);
        Self { blocks: half(), rows: half() }
    }
}
