//! The rows that recent log entries have read. Most entries read the same counters, sessions and
//! folders as the ones before them.
//!
//! Invariant: whenever an entry is applied, each cached row equals the row in the store. Entries
//! are applied one at a time, every commit updates the cache, and a failed commit or a new store
//! clears it. Queries read older snapshots, so they must not use it.

use std::collections::HashMap;
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use skep_metadata::store::{Changes, Direction, Family, ReadState, Rows, StateError};

/// The size up to which the cache of a family is kept for the next entry.
const KEPT_BYTES_MAX: usize = 64 << 10;
/// The size up to which it grows while a large entry is applied.
const BYTES_MAX: usize = 2 << 20;
/// The maximum size of a cached row.
const ROW_BYTES_MAX: usize = 8 << 10;
/// The memory that a row takes besides its key and value.
const ROW_OVERHEAD_BYTES: usize = 96;

/// The cached rows of one replica.
#[derive(Default)]
pub(super) struct RowCache {
    families: Mutex<[CachedFamily; Family::ALL.len()]>,
}

#[derive(Default)]
struct CachedFamily {
    /// A value of `None` means that the store has no such row.
    rows: HashMap<Box<[u8]>, Option<Bytes>, foldhash::fast::RandomState>,
    bytes: usize,
}

impl RowCache {
    /// Returns a view that reads through this cache. `state` must include the last commit.
    pub(super) fn over<'a>(&'a self, state: &'a dyn ReadState) -> impl ReadState {
        ReadThrough { cache: self, state }
    }

    /// Follows a commit.
    pub(super) fn update(&self, changes: &Changes) {
        let mut families = self.lock();
        for (family, key, value) in changes.iter() {
            families[family as usize].update(key, value);
        }
        for family in families.iter_mut().filter(|family| family.bytes > KEPT_BYTES_MAX) {
            *family = CachedFamily::default();
        }
    }

    pub(super) fn clear(&self) {
        *self.lock() = Default::default();
    }

    fn lock(&self) -> MutexGuard<'_, [CachedFamily; Family::ALL.len()]> {
        self.families.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CachedFamily {
    fn insert(&mut self, key: &[u8], value: Option<&Bytes>) {
        // A large batch looks for many new names, which must not take the room of its folders.
        let bytes_max = if value.is_some() { BYTES_MAX } else { 2 * KEPT_BYTES_MAX };
        let bytes = row_bytes(key, value);
        if bytes <= ROW_BYTES_MAX && self.bytes + bytes <= bytes_max {
            self.bytes += bytes;
            self.rows.insert(key.into(), value.cloned());
        }
    }

    fn update(&mut self, key: &[u8], value: Option<&Bytes>) {
        let Some(cached) = self.rows.get_mut(key) else { return };
        self.bytes -= row_bytes(key, cached.as_ref());
        match (cached, value) {
            // The copy keeps the buffers of the entry from staying alive.
            (Some(old), Some(new)) if row_bytes(key, value) <= ROW_BYTES_MAX => {
                *old = Bytes::copy_from_slice(new);
                self.bytes += row_bytes(key, value);
            }
            // Few rows are read soon after they were created or deleted.
            _ => {
                self.rows.remove(key);
            }
        }
    }
}

fn row_bytes(key: &[u8], value: Option<&Bytes>) -> usize {
    ROW_OVERHEAD_BYTES + key.len() + value.map_or(0, Bytes::len)
}

struct ReadThrough<'a> {
    cache: &'a RowCache,
    state: &'a dyn ReadState,
}

impl ReadState for ReadThrough<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let mut families = self.cache.lock();
        let cached = &mut families[family as usize];
        if let Some(known) = cached.rows.get(key) {
            return Ok(known.clone());
        }
        let value = self.state.get(family, key)?;
        cached.insert(key, value.as_ref());
        Ok(value)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        self.state.scan(family, start, end, direction)
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::store::{MemoryStore, StateStore};

    use super::*;

    #[test]
    fn the_cache_equals_the_store_and_stays_small() {
        let (store, cache) = (MemoryStore::new(), RowCache::default());
        let mut seed = 1_u32;
        let mut below = |limit: usize| {
            seed = crc32c::crc32c_append(seed, b"next");
            seed as usize % limit
        };
        for round in 0..=u8::MAX {
            let (snapshot, mut changes) = (store.snapshot(), Changes::new());
            for _ in 0..60 {
                let (family, key) = (Family::ALL[below(4)], Bytes::from(below(60).to_string()));
                let cached = cache.over(snapshot.as_ref()).get(family, &key);
                assert_eq!(cached, snapshot.get(family, &key));
                match below(7) {
                    0 => changes.delete(family, key),
                    1 | 2 => changes.put(family, key, vec![round; below(10_000)].into()),
                    _ => {}
                }
            }
            cache.update(&changes);
            store.commit(changes).expect("memory does not fail");
            for family in cache.lock().iter() {
                let sizes = family.rows.iter().map(|(key, value)| row_bytes(key, value.as_ref()));
                assert_eq!(family.bytes, sizes.sum::<usize>());
                assert!(family.bytes <= KEPT_BYTES_MAX);
            }
        }
    }
}
