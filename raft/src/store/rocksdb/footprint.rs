//! The memory and the disk space that one store takes.
//!
//! When a node's write buffers are full, RocksDB flushes only the store that is being written to.
//! If idle stores kept their buffers, a busy one would write a tiny table after every entry.

use rocksdb::FlushOptions;
use skep_metadata::store::{Family, StateError};

use super::{RocksShared, RocksStore, failed, handle};

/// The size of a store's write buffers below which a flush frees too little.
const RELEASED_BYTES_MIN: u64 = 384 << 10;
const BUFFERED: &str = "rocksdb.cur-size-active-mem-table";

impl RocksStore {
    /// Starts a flush if the node's write buffers are half full and this store has a part in that.
    pub(crate) fn release_memory(&self, shared: &RocksShared) -> Result<(), StateError> {
        let buffers = &shared.write_buffers;
        if buffers.get_usage() < buffers.get_buffer_size() / 2
            || self.total(BUFFERED) < RELEASED_BYTES_MIN
        {
            return Ok(());
        }
        let families = Family::ALL.into_iter().map(|family| handle(&self.db, family));
        let families = families.collect::<Result<Vec<_>, StateError>>()?;
        let mut options = FlushOptions::default();
        options.set_wait(false);
        self.db.flush_cfs_opt(&families, &options).map_err(failed)
    }

    /// Returns the bytes in tables, blob files and write buffers.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.total("rocksdb.live-sst-files-size")
            + self.total("rocksdb.live-blob-file-size")
            + self.total(BUFFERED)
    }

    /// Adds up a property over all column families.
    fn total(&self, property: &str) -> u64 {
        let of = |family: Family| -> Option<u64> {
            self.db.property_int_value_cf(handle(&self.db, family).ok()?, property).ok()?
        };
        Family::ALL.into_iter().filter_map(of).sum()
    }
}
