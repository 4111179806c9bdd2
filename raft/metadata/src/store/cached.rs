//! A cache of point lookups on a snapshot. It helps because every request reads the same few rows.
//!
//! Invariant: the cache is never stale, because a snapshot never changes.

use std::ops::Bound;
use std::sync::{PoisonError, RwLock};

use bytes::Bytes;

use super::cache_map::CacheMap;
use super::{Direction, Family, LastRow, PerFamily, ReadState, Rows, StateError};

/// The estimated memory of a cached row besides its key and value.
const ROW_OVERHEAD_BYTES: usize = 128;

/// The maximum size of a cached key, and of a cached value.
const ROW_BYTES_MAX: usize = 4_096;

/// The maximum memory of the cached rows per family. Further rows are not cached.
const BYTES_MAX: usize = 2 << 20;

/// The same after [`ReadState::shrink_cache`].
const SHRUNK_BYTES_MAX: usize = 8 << 10;

/// A snapshot with a bounded cache of point lookups.
pub struct CachedState {
    state: Box<dyn ReadState>,
    rows: PerFamily<RwLock<FamilyCache>>,
    for_readers: bool,
}

#[derive(Default)]
struct FamilyCache {
    rows: CacheMap<Bytes, Option<Bytes>>,
    bytes: usize,
}

impl FamilyCache {
    fn has_room(&self) -> bool {
        self.bytes < BYTES_MAX
    }
}

impl std::fmt::Debug for CachedState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CachedState").finish_non_exhaustive()
    }
}

impl CachedState {
    /// Creates a cache for applying commands, or for a view of the system group.
    pub fn over(state: Box<dyn ReadState>) -> Self {
        Self { state, rows: PerFamily::default(), for_readers: false }
    }

    /// Creates a cache to be shared by readers. It also caches missing keys, but not inline
    /// contents.
    pub fn for_readers(state: Box<dyn ReadState>) -> Self {
        Self { for_readers: true, ..Self::over(state) }
    }

    /// Returns a cached row, or reads it from `state`, which is this snapshot or its memory-only
    /// view.
    fn get_or_read(
        &self,
        state: &dyn ReadState,
        family: Family,
        key: &[u8],
    ) -> Result<Option<Bytes>, StateError> {
        let rows = self.rows.of(family);
        let has_room = {
            let rows = rows.read().unwrap_or_else(PoisonError::into_inner);
            if let Some(known) = rows.rows.get(key) {
                return Ok(known.clone());
            }
            rows.has_room()
        };
        let value = state.get(family, key)?;
        if has_room && key.len() <= ROW_BYTES_MAX && self.should_cache(family, value.as_ref()) {
            let mut rows = rows.write().unwrap_or_else(PoisonError::into_inner);
            if rows.has_room() {
                rows.bytes += ROW_OVERHEAD_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len);
                rows.rows.insert(Bytes::copy_from_slice(key), value.clone());
            }
        }
        Ok(value)
    }

    fn should_cache(&self, family: Family, value: Option<&Bytes>) -> bool {
        match value {
            Some(value) => {
                value.len() <= ROW_BYTES_MAX && !(self.for_readers && family == Family::Inline)
            }
            // When a command finds a tree or content key missing, it usually creates it next, so
            // that miss is not worth caching.
            None => self.for_readers || family == Family::Meta,
        }
    }
}

impl ReadState for CachedState {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.get_or_read(self.state.as_ref(), family, key)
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

    fn last_rows<'a>(&'a self, family: Family) -> LastRow<'a> {
        self.state.last_rows(family)
    }

    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        self.state.count(family, start, end)
    }

    fn shrink_cache(&self) {
        for family in Family::ALL {
            *self.rows.of(family).write().unwrap_or_else(PoisonError::into_inner) =
                FamilyCache { rows: CacheMap::default(), bytes: BYTES_MAX - SHRUNK_BYTES_MAX };
        }
    }

    fn in_memory<'a>(&'a self) -> Option<Box<dyn ReadState + 'a>> {
        let below = self.state.in_memory()?;
        Some(Box::new(MemoryOnlyView { cached: self, below }))
    }
}

/// A memory-only view, which serves the cached rows and those that the store has in memory.
struct MemoryOnlyView<'a> {
    cached: &'a CachedState,
    below: Box<dyn ReadState + 'a>,
}

impl ReadState for MemoryOnlyView<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.cached.get_or_read(self.below.as_ref(), family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        self.below.scan(family, start, end, direction)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{Changes, MemoryStore, StateStore};

    #[test]
    fn reads_match_the_underlying_snapshot() {
        let store = MemoryStore::new();
        let mut changes = Changes::new();
        let long = Bytes::from(vec![7; ROW_BYTES_MAX + 1]);
        changes.put(Family::Meta, Bytes::from_static(b"a"), Bytes::from_static(b"1"));
        changes.put(Family::Tree, Bytes::from_static(b"a"), Bytes::from_static(b"2"));
        changes.put(Family::Meta, Bytes::from_static(b"long"), long.clone());
        store.commit(changes).expect("memory commits");
        let state = CachedState::over(store.snapshot());
        for _twice in 0..2 {
            assert_eq!(
                state.get(Family::Meta, b"a").expect("read"),
                Some(Bytes::from_static(b"1"))
            );
            assert_eq!(
                state.get(Family::Tree, b"a").expect("read"),
                Some(Bytes::from_static(b"2")),
                "families are cached separately"
            );
            assert_eq!(state.get(Family::Data, b"a").expect("read"), None);
            assert_eq!(state.get(Family::Meta, b"long").expect("read"), Some(long.clone()));
        }
        assert_eq!(
            state.rows.of(Family::Meta).read().expect("not poisoned").rows.len(),
            1,
            "long rows are not cached"
        );
        assert_eq!(
            state.rows.of(Family::Data).read().expect("not poisoned").rows.len(),
            0,
            "misses are cached only in the meta family"
        );
        assert_eq!(state.count(Family::Meta, Bound::Unbounded, Bound::Unbounded).expect("read"), 2);
    }

    #[test]
    fn the_row_count_is_bounded() {
        let state = CachedState::over(MemoryStore::new().snapshot());
        let most = BYTES_MAX.div_ceil(ROW_OVERHEAD_BYTES + 4);
        for number in 0..=u32::try_from(most).expect("small") {
            assert_eq!(state.get(Family::Meta, &number.to_be_bytes()).expect("read"), None);
        }
        assert_eq!(state.rows.of(Family::Meta).read().expect("not poisoned").rows.len(), most);
    }

    #[test]
    fn long_keys_are_not_cached_and_a_shrunk_cache_stays_small() {
        let state = CachedState::over(MemoryStore::new().snapshot());
        let rows_after_reading = |key_bytes| {
            for byte in 0..100 {
                assert_eq!(state.get(Family::Meta, &vec![byte; key_bytes]).expect("read"), None);
            }
            state.rows.of(Family::Meta).read().expect("not poisoned").rows.len()
        };
        assert_eq!(rows_after_reading(ROW_BYTES_MAX + 1), 0);
        assert_eq!(rows_after_reading(ROW_BYTES_MAX), 100);
        state.shrink_cache();
        assert_eq!(rows_after_reading(ROW_BYTES_MAX), 2);
    }

    #[test]
    fn readers_cache_misses_but_not_inline_contents() {
        let store = MemoryStore::new();
        let mut changes = Changes::new();
        changes.put(Family::Inline, Bytes::from_static(b"a"), Bytes::from_static(b"content"));
        changes.put(Family::Tree, Bytes::from_static(b"a"), Bytes::from_static(b"1"));
        store.commit(changes).expect("memory commits");
        let state = CachedState::for_readers(store.snapshot());
        for _twice in 0..2 {
            assert_eq!(state.get(Family::Tree, b"b").expect("read"), None);
            assert_eq!(
                state.get(Family::Tree, b"a").expect("read"),
                Some(Bytes::from_static(b"1"))
            );
            assert_eq!(
                state.get(Family::Inline, b"a").expect("read"),
                Some(Bytes::from_static(b"content"))
            );
        }
        let kept = |family| state.rows.of(family).read().expect("not poisoned").rows.len();
        assert_eq!((kept(Family::Tree), kept(Family::Inline)), (2, 0));
    }

    #[test]
    fn long_rows_are_bounded_by_their_bytes() {
        let store = MemoryStore::new();
        let mut changes = Changes::new();
        let long = Bytes::from(vec![7; ROW_BYTES_MAX]);
        let keys: Vec<Bytes> =
            (0..1_000_u32).map(|number| Bytes::copy_from_slice(&number.to_be_bytes())).collect();
        keys.iter().for_each(|key| changes.put(Family::Data, key.clone(), long.clone()));
        store.commit(changes).expect("memory commits");
        let state = CachedState::for_readers(store.snapshot());
        for key in &keys {
            assert_eq!(state.get(Family::Data, key).expect("read").as_ref(), Some(&long));
        }
        let rows = state.rows.of(Family::Data).read().expect("not poisoned");
        assert!(
            rows.bytes <= BYTES_MAX + ROW_BYTES_MAX + ROW_OVERHEAD_BYTES + 4
                && rows.rows.len() < 600,
            "{} rows, {} bytes",
            rows.rows.len(),
            rows.bytes
        );
    }
}
