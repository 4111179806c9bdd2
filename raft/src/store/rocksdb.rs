//! Stores each group's state in its own RocksDB. All groups of a node share the caches, write
//! buffers and background threads.
//!
//! RocksDB's write-ahead log is disabled, because the Raft log serves that purpose. Each Raft entry
//! is one write batch across all column families, and the families are flushed atomically. **An
//! entry is therefore never half applied**: a crash leaves the state after some complete entry,
//! together with that entry's log id.

mod caches;
mod file_check;
mod footprint;
mod gaps;
mod owned_snapshot;
mod read;
mod small_tables;

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, ChecksumType, ColumnFamily, ColumnFamilyDescriptor, DB,
    DBCompressionType, Env, ErrorKind, FlushOptions, Options, SliceTransform, WriteBatch,
    WriteBufferManager, WriteOptions, properties,
};
use rustix::process::{Resource, getrlimit};
use skep_cipher::DiskKey;
use skep_metadata::store::{Changes, Family, ReadState, StateError, StateStore};

use self::caches::ReadCaches;
use self::owned_snapshot::OwnedSnapshot;

/// The resources shared by all stores of a node. Cheap to clone.
#[derive(Clone)]
pub struct RocksShared {
    caches: ReadCaches,
    write_buffers: WriteBufferManager,
    env: Env,
    pub(crate) key: Option<DiskKey>,
    background_jobs: i32,
}

/// The length of a tree key's kind and first id. Most scans stay within one such prefix.
const PREFIX_BYTES: usize = 17;
/// Makes a write buffer search for a new row's place from the previous row of the same kind. Most
/// kinds are written in ascending order. The Rust bindings have no setter for this option.
const INSERT_HINTS: &str = "memtable_insert_with_hint_prefix_extractor=fixed:1";
/// Preallocated space would use up what a node needs to start on a full disk, and btrfs does not
/// free the part of it that a file leaves unused.
const NO_PREALLOCATION: &str = "allow_fallocate=false";
/// The write buffer size per column family. A node-wide limit bounds their total.
const WRITE_BUFFER_BYTES: usize = 32 << 20;
/// The fraction of a write buffer used for its Bloom filter. Even an empty buffer has the whole
/// filter, so it is sized for one that shares the node's limit with several others.
const MEMTABLE_FILTER_RATIO: f64 = 0.002;
/// The step by which a write buffer grows. With RocksDB's default of 1 MiB, a dozen nearly empty
/// stores would reach the node's limit.
const ARENA_BLOCK_BYTES: usize = 32 << 10;
/// The number of consecutive rows in a table of which at most half may be tombstones.
const TOMBSTONE_RUN: usize = 1 << 16;
/// The largest size of the level into which flushed tables are merged. Ids are random, so each such
/// merge rewrites most of that level, and it adds only a few MiB.
const BASE_LEVEL_BYTES: u64 = 32 << 20;
/// The number of files that every store may keep open.
const OPEN_FILES_MIN: u16 = 512;
/// The divisor of the process's limit on open files that a live store may use. A node leaves a
/// quarter of that limit to its databases, and only very large ones use their share.
const OPEN_FILES_DIVISOR: u64 = 64;
/// The oldest part of the blob files, whose contents a compaction moves into new ones.
const BLOB_AGE_CUTOFF: f64 = 0.25;
/// The size of the caches that each opened checkpoint has to itself.
const CHECKPOINT_CACHE_BYTES: usize = 8 << 20;

/// The sizes of the resources shared by all stores of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RocksOptions {
    /// The size of the caches for blocks and for rows together, in bytes.
    pub block_cache_bytes: usize,
    /// Memory for changes that are not flushed yet, in bytes.
    pub write_buffer_bytes: usize,
    /// Threads that flush and compact.
    pub background_threads: u8,
}

impl Default for RocksOptions {
    fn default() -> Self {
        Self { block_cache_bytes: 128 << 20, write_buffer_bytes: 64 << 20, background_threads: 2 }
    }
}

impl fmt::Debug for RocksShared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RocksShared")
            .field("write_buffer_bytes", &self.write_buffers.get_usage())
            .finish_non_exhaustive()
    }
}

impl RocksShared {
    /// Creates the shared cache, write buffer manager and thread pools.
    /// With a key, all stores and their checkpoints are encrypted.
    ///
    /// # Errors
    /// RocksDB cannot create its environment.
    pub fn new(options: RocksOptions, key: Option<DiskKey>) -> Result<Self, StateError> {
        let caches = ReadCaches::new(options.block_cache_bytes);
        // Write buffers are not charged to a cache, because they would empty it as they fill.
        let write_buffers =
            WriteBufferManager::new_write_buffer_manager(options.write_buffer_bytes, false);
        let mut env = match &key {
            None => Env::new().map_err(failed)?,
            Some(key) => skep_cipher::encrypted_env(key)
                .map_err(|error| StateError::Storage { detail: error.to_string() })?,
        };
        let background_jobs = i32::from(options.background_threads.max(2));
        env.set_background_threads(background_jobs);
        env.set_high_priority_background_threads(1);
        Ok(Self { caches, write_buffers, env, key, background_jobs })
    }

    fn database_options(&self) -> Result<Options, StateError> {
        let mut options =
            Options::default().get_options_from_string(NO_PREALLOCATION).map_err(failed)?;
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_env(&self.env);
        options.set_write_buffer_manager(&self.write_buffers);
        options.set_row_cache(&self.caches.rows);
        options.set_max_background_jobs(self.background_jobs);
        options.set_atomic_flush(true);
        options.set_paranoid_checks(true);
        options.set_max_open_files(OPEN_FILES_MIN.into());
        options.set_keep_log_file_num(4);
        options.set_max_log_file_size(1 << 20);
        options.set_bytes_per_sync(1 << 20);
        Ok(options)
    }

    fn family_options(&self, family: Family) -> Result<Options, StateError> {
        let mut blocks = BlockBasedOptions::default();
        blocks.set_block_cache(&self.caches.blocks);
        blocks.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
        blocks.set_partition_filters(true);
        blocks.set_metadata_block_size(4 << 10);
        blocks.set_block_size(16 << 10);
        blocks.set_bloom_filter(10.0, false);
        blocks.set_optimize_filters_for_memory(true);
        blocks.set_cache_index_and_filter_blocks(true);
        blocks.set_cache_index_and_filter_blocks_with_high_priority(true);
        blocks.set_pin_l0_filter_and_index_blocks_in_cache(true);
        blocks.set_pin_top_level_index_and_filter(true);
        blocks.set_checksum_type(ChecksumType::XXH3);
        blocks.set_format_version(5);
        let mut options =
            Options::default().get_options_from_string(INSERT_HINTS).map_err(failed)?;
        options.set_block_based_table_factory(&blocks);
        options.set_write_buffer_size(WRITE_BUFFER_BYTES);
        options.set_arena_block_size(ARENA_BLOCK_BYTES);
        options.set_level_compaction_dynamic_level_bytes(true);
        // Use LZ4 on all levels. The data is mostly ids and hashes, which stronger compression does
        // not shrink.
        options.set_compression_type(DBCompressionType::Lz4);
        if matches!(family, Family::Meta | Family::Tree | Family::Data) {
            // Commands check that a key is absent before creating it, so most lookups find nothing.
            // A Bloom filter on the write buffer makes those lookups cheap.
            options.set_memtable_whole_key_filtering(true);
            options.set_memtable_prefix_bloom_ratio(MEMTABLE_FILTER_RATIO);
            options.set_max_bytes_for_level_base(BASE_LEVEL_BYTES);
        }
        // Queues are deleted from the front, and every scan of one crosses those tombstones.
        // Compact a table that has a long run of them, even if its level is not full.
        options.add_compact_on_deletion_collector_factory(TOMBSTONE_RUN, TOMBSTONE_RUN / 2, 0.0);
        if family == Family::Tree {
            options.set_prefix_extractor(SliceTransform::create_fixed_prefix(PREFIX_BYTES));
        }
        if family == Family::Inline {
            // Keep file contents in blob files, so that compactions rarely rewrite them.
            options.set_enable_blob_files(true);
            options.set_min_blob_size(256);
            options.set_blob_cache(&self.caches.rows);
            options.set_blob_file_size(64 << 20);
            options.set_blob_compression_type(DBCompressionType::Lz4);
            options.set_enable_blob_gc(true);
            options.set_blob_gc_age_cutoff(BLOB_AGE_CUTOFF);
        }
        Ok(options)
    }

    fn descriptors(&self) -> Result<Vec<ColumnFamilyDescriptor>, StateError> {
        let describe = |family: Family| {
            Ok(ColumnFamilyDescriptor::new(family.name(), self.family_options(family)?))
        };
        Family::ALL.into_iter().map(describe).collect()
    }
}

/// The state of a group on disk. Clones are cheap and share the database.
#[derive(Clone)]
pub struct RocksStore {
    db: Arc<DB>,
}

impl fmt::Debug for RocksStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RocksStore").field("path", &self.db.path()).finish()
    }
}

impl RocksStore {
    /// Opens the store in a folder, creating it if necessary.
    ///
    /// # Errors
    /// [`StateError::Storage`]: the folder is used by another process, is damaged, or cannot be
    /// written.
    pub fn open(dir: &Path, shared: &RocksShared) -> Result<Self, StateError> {
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let share = u16::try_from(limit / OPEN_FILES_DIVISOR).unwrap_or(u16::MAX);
        let mut options = shared.database_options()?;
        options.set_max_open_files(share.max(OPEN_FILES_MIN).into());
        let db = DB::open_cf_descriptors(&options, dir, shared.descriptors()?).map_err(failed)?;
        Ok(Self { db: Arc::new(db) })
    }

    /// Opens a checkpoint read-only.
    ///
    /// # Errors
    /// [`StateError::Storage`]: there is no store in the folder, or it is damaged.
    pub fn open_read_only(dir: &Path, shared: &RocksShared) -> Result<Self, StateError> {
        // Use a separate cache. The checkpoint shares its files with the live store, so the shared
        // cache would serve their blocks from memory and hide damage on disk.
        let shared =
            RocksShared { caches: ReadCaches::new(CHECKPOINT_CACHE_BYTES), ..shared.clone() };
        let db = DB::open_cf_descriptors_read_only(
            &shared.database_options()?,
            dir,
            shared.descriptors()?,
            false,
        )
        .map_err(failed)?;
        Ok(Self { db: Arc::new(db) })
    }

    /// Returns a snapshot whose scans add nothing to the caches.
    pub(crate) fn snapshot_for_walk(&self) -> Box<dyn ReadState> {
        let mut snapshot = OwnedSnapshot::of(Arc::clone(&self.db));
        snapshot.caches_scans = false;
        Box::new(snapshot)
    }

    /// Commits changes, or fails with [`StateError::NotInMemory`] while writes are stalled.
    pub(crate) fn commit_at_once(&self, changes: &Changes) -> Result<(), StateError> {
        let mut options = WriteOptions::default();
        options.set_no_slowdown(true);
        self.write(changes, options)
    }

    fn write(&self, changes: &Changes, mut options: WriteOptions) -> Result<(), StateError> {
        // Besides its key and value, each row stores its family and two lengths.
        let bytes = changes
            .iter()
            .map(|(_, key, value)| key.len() + value.map_or(0, Bytes::len) + 12)
            .sum::<usize>();
        let mut batch = WriteBatch::with_capacity_bytes(bytes + 12);
        for (family, key, value) in changes.iter() {
            let handle = handle(&self.db, family)?;
            match value {
                Some(value) if family == Family::Inline => {
                    batch.put_cf(handle, key, inline_value(value));
                }
                Some(value) => batch.put_cf(handle, key, value),
                None => batch.delete_cf(handle, key),
            }
        }
        options.disable_wal(true);
        self.db.write_opt(batch, &options).map_err(failed)
    }

    /// Blocks until all changes so far are durable.
    ///
    /// # Errors
    /// [`StateError::Storage`]: the node must stop.
    pub fn flush(&self) -> Result<(), StateError> {
        let families = Family::ALL
            .iter()
            .map(|family| handle(&self.db, *family))
            .collect::<Result<Vec<&ColumnFamily>, StateError>>()?;
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.db.flush_cfs_opt(&families, &options).map_err(failed)
    }

    /// Writes the state as it is now into a folder that must not exist yet, sharing files by hard
    /// links.
    ///
    /// # Errors
    /// [`StateError::Storage`]: the folder exists, or cannot be written.
    pub fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        self.flush()?;
        Checkpoint::new(&self.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint(dir))
            .map_err(failed)
    }

    /// Returns the number of failed flushes and compactions since the store was opened.
    ///
    /// # Errors
    /// [`StateError::Storage`]: RocksDB does not report the number.
    pub fn background_errors(&self) -> Result<u64, StateError> {
        let count = self.db.property_int_value(properties::BACKGROUND_ERRORS).map_err(failed)?;
        count.ok_or_else(|| StateError::Storage {
            detail: "the number of background errors is not known".to_owned(),
        })
    }
}

impl StateStore for RocksStore {
    fn snapshot(&self) -> Box<dyn ReadState> {
        Box::new(OwnedSnapshot::of(Arc::clone(&self.db)))
    }

    fn commit(&self, changes: Changes) -> Result<(), StateError> {
        self.write(&changes, WriteOptions::default())
    }
}

/// Returns the value unchanged, unless a test has armed [`super::FLIP_BIT`].
fn inline_value(value: &[u8]) -> Cow<'_, [u8]> {
    fail::fail_point!(super::FLIP_BIT, |_| {
        let mut flipped = value.to_vec();
        flipped.iter_mut().rev().take(1).for_each(|last| *last ^= 1);
        Cow::Owned(flipped)
    });
    Cow::Borrowed(value)
}

fn handle(db: &DB, family: Family) -> Result<&ColumnFamily, StateError> {
    db.cf_handle(family.name())
        .ok_or_else(|| StateError::Storage { detail: format!("the store has no family {family}") })
}

fn failed(error: rocksdb::Error) -> StateError {
    if error.kind() == ErrorKind::Incomplete {
        return StateError::NotInMemory;
    }
    StateError::Storage { detail: error.into_string() }
}
