//! The index maps each shard on the device to its location in the segments.
//!
//! It can be rebuilt from the segments, so acknowledgements do not depend on syncing it. Each batch
//! atomically writes its entries and the segment positions up to which the index is complete. After
//! a crash, a backend holds a prefix of the batches, so the positions are always accurate. Recovery
//! scans the records after them.

mod entry;
mod ledger;
mod memory;
mod rocks;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Bound;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use skep_placement::ids::InstanceId;

use super::errors::IndexError;
use super::identity::DeviceIdentity;
use super::shard::{ShardHeader, ShardKey};

pub(super) use entry::IndexEntry;
pub(super) use ledger::{IndexedPosition, Ledger, SegmentLive};
pub use memory::MemoryIndexes;
pub use rocks::RocksIndexes;

/// Opens the index of a device.
pub trait IndexProvider: Send + Sync + fmt::Debug {
    /// Opens the index in a folder, creating an empty one if none exists.
    ///
    /// # Errors
    /// [`IndexError`] if the index is damaged. The caller can destroy and rebuild it.
    fn open(&self, folder: &Path) -> Result<Box<dyn IndexBackend>, IndexError>;

    /// Removes the index in a folder, whatever its state.
    ///
    /// # Errors
    /// [`IndexError`] if something can't be removed.
    fn destroy(&self, folder: &Path) -> Result<(), IndexError>;
}

/// One change of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Sets a key to a value.
    Set(Vec<u8>, Vec<u8>),
    /// Removes a key.
    Remove(Vec<u8>),
}

/// A key and its value.
pub type KeyValue = (Vec<u8>, Vec<u8>);

/// An ordered map of bytes. After a crash it holds a prefix of the batches written, at least up to
/// the last flush.
pub trait IndexBackend: Send + Sync + fmt::Debug {
    /// Returns the value of a key.
    ///
    /// # Errors
    /// [`IndexError::Backend`].
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError>;

    /// Returns the value of a key if it can be found without reading the disk.
    fn get_cached(&self, _key: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Returns up to `limit` pairs in key order, from `from` to `to` (exclusive).
    ///
    /// # Errors
    /// [`IndexError::Backend`].
    fn scan(
        &self,
        from: Bound<&[u8]>,
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<KeyValue>, IndexError>;

    /// Writes a batch atomically.
    ///
    /// # Errors
    /// [`IndexError::Backend`].
    fn write(&self, changes: Vec<Change>) -> Result<(), IndexError>;

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// [`IndexError::Backend`].
    fn flush(&self) -> Result<(), IndexError>;
}

/// The insertion or removal of one shard.
#[derive(Clone, Copy, Debug)]
pub(super) enum IndexChange {
    Insert(IndexEntry),
    Remove(IndexEntry),
}

/// The index of one device.
#[derive(Debug)]
pub(super) struct ShardIndex {
    backend: Box<dyn IndexBackend>,
    identity: DeviceIdentity,
    ledger: Mutex<Ledger>,
    /// True if nothing was stored when the index was opened.
    pub(super) is_new: bool,
}

impl ShardIndex {
    /// Loads the ledger, which holds the indexed positions and the live data of each segment.
    /// Returns `None` if the index belongs to another device or format.
    pub(super) fn open(
        backend: Box<dyn IndexBackend>,
        identity: DeviceIdentity,
    ) -> Result<Option<Self>, IndexError> {
        let is_new = backend.scan(Bound::Unbounded, &[0xff], 1)?.is_empty();
        if is_new {
            return Ok(Some(Self { backend, identity, ledger: Mutex::default(), is_new }));
        }
        let Some(stored) = backend.get(ledger::META_KEY)? else { return Ok(None) };
        let Some(mut ledger) = Ledger::decode_meta(&stored, identity) else { return Ok(None) };
        let mut from = ledger::SEGMENT_START.to_vec();
        loop {
            let page = backend.scan(Bound::Excluded(&from), ledger::SEGMENT_END, 1000)?;
            let Some((last, _value)) = page.last() else { break };
            from.clone_from(last);
            for (key, value) in &page {
                ledger.load_segment(key, value).ok_or(IndexError::Damaged)?;
            }
        }
        Ok(Some(Self { backend, identity, ledger: Mutex::new(ledger), is_new }))
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        // A panic cannot leave the ledger half updated, so poisoning can be ignored.
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks up a shard.
    pub(super) fn get(&self, key: ShardKey) -> Result<Option<IndexEntry>, IndexError> {
        let Some(value) = self.backend.get(&entry::shard_key(key))? else { return Ok(None) };
        IndexEntry::decode(key, &value).map(Some).ok_or(IndexError::Damaged)
    }

    /// Looks up a shard without reading the disk. `None` does not mean that it is absent.
    pub(super) fn get_cached(&self, key: ShardKey) -> Option<IndexEntry> {
        IndexEntry::decode(key, &self.backend.get_cached(&entry::shard_key(key))?)
    }

    /// Returns up to `limit` shards of an instance.
    pub(super) fn find(
        &self,
        instance: InstanceId,
        limit: usize,
    ) -> Result<Vec<ShardHeader>, IndexError> {
        let (from, to) = entry::instance_range(instance);
        let found = self.backend.scan(Bound::Included(&from), &to, limit)?;
        found
            .iter()
            .map(|(key, value)| entry::decode_pair(key, value).ok_or(IndexError::Damaged))
            .collect()
    }

    /// Atomically writes the changes and, if given, the positions up to which the index is
    /// complete.
    pub(super) fn commit(
        &self,
        changes: &[IndexChange],
        positions: Option<[IndexedPosition; 2]>,
    ) -> Result<(), IndexError> {
        let mut ledger = self.ledger();
        let mut batch = Vec::with_capacity(2 * changes.len() + 4);
        let mut segments = BTreeSet::new();
        for change in changes {
            match change {
                IndexChange::Insert(entry) => {
                    let key = entry.header.key();
                    batch.push(Change::Set(entry::shard_key(key), entry.encode()));
                    batch.push(Change::Set(entry::group_key(entry.header.pg, key), Vec::new()));
                    ledger.insert(entry);
                    segments.insert(entry.location.segment);
                }
                IndexChange::Remove(entry) => {
                    let key = entry.header.key();
                    batch.push(Change::Remove(entry::shard_key(key)));
                    batch.push(Change::Remove(entry::group_key(entry.header.pg, key)));
                    ledger.remove(entry);
                    segments.insert(entry.location.segment);
                }
            }
        }
        if let Some(positions) = positions {
            segments.extend(ledger.advance(positions));
        }
        batch.push(Change::Set(ledger::META_KEY.to_vec(), ledger.encode_meta(self.identity)));
        for segment in segments {
            let (key, value) = ledger.encode_segment(segment);
            batch.push(Change::Set(key, value));
        }
        drop(ledger);
        // After an error the ledger is ahead of the backend. The caller then fails the device, and
        // the index is rebuilt.
        self.backend.write(batch)
    }

    /// Returns the number and size of a segment's live records.
    pub(super) fn live_in(&self, segment: u64) -> SegmentLive {
        self.ledger().segments.get(&segment).copied().unwrap_or_default()
    }

    /// Lists the shards that follow `after`, in key order.
    pub(super) fn list_all(
        &self,
        after: Option<ShardKey>,
        limit: usize,
    ) -> Result<Vec<ShardHeader>, IndexError> {
        let (start, end) = entry::shard_range();
        let from = after.map_or(start, entry::shard_key);
        let page = self.backend.scan(Bound::Excluded(&from), &end, limit)?;
        page.iter()
            .map(|(key, value)| entry::decode_pair(key, value).ok_or(IndexError::Damaged))
            .collect()
    }

    /// Returns all entries that point into a segment. This scans the whole index.
    pub(super) fn in_segment(&self, segment: u64) -> Result<Vec<IndexEntry>, IndexError> {
        let (mut from, end) = entry::shard_range();
        let mut found = Vec::new();
        loop {
            let page = self.backend.scan(Bound::Excluded(&from), &end, 1000)?;
            let Some((last, _value)) = page.last() else { return Ok(found) };
            from.clone_from(last);
            for (key, value) in &page {
                let entry = entry::decode_entry(key, value).ok_or(IndexError::Damaged)?;
                found.extend((entry.location.segment == segment).then_some(entry));
            }
        }
    }

    /// Drops a segment that is about to be removed. Returns `false` if it has live records or is
    /// still active.
    pub(super) fn forget(&self, segment: u64) -> Result<bool, IndexError> {
        let is_forgotten = self.ledger().forget(segment);
        if is_forgotten {
            self.backend.write(vec![Change::Remove(ledger::segment_key(segment))])?;
        }
        Ok(is_forgotten)
    }

    pub(super) fn flush(&self) -> Result<(), IndexError> {
        self.backend.flush()
    }
}
