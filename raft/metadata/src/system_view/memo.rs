//! Remembers small results that depend only on one snapshot and on their key.
//!
//! Invariant: a result is never stale, because a memo belongs to one snapshot.

use std::borrow::Borrow;
use std::hash::Hash;
use std::sync::{OnceLock, PoisonError, RwLock};

use crate::store::StateError;
use crate::store::cache_map::CacheMap;

/// The maximum number of results in one memo. A full memo starts again.
const RESULTS_MAX: usize = 2_048;

/// The results of one function, or `None` once the snapshot has been superseded.
pub(crate) struct Memo<Key, Value>(RwLock<Option<CacheMap<Key, Value>>>);

impl<Key, Value> Default for Memo<Key, Value> {
    fn default() -> Self {
        Self(RwLock::new(Some(CacheMap::default())))
    }
}

impl<Key: Eq + Hash, Value: Clone> Memo<Key, Value> {
    pub(crate) fn get<Asked: Eq + Hash + ?Sized>(&self, key: &Asked) -> Option<Value>
    where
        Key: Borrow<Asked>,
    {
        self.0.read().unwrap_or_else(PoisonError::into_inner).as_ref()?.get(key).cloned()
    }

    pub(crate) fn insert(&self, key: Key, value: Value) {
        if let Some(results) = self.0.write().unwrap_or_else(PoisonError::into_inner).as_mut() {
            if results.len() >= RESULTS_MAX {
                results.clear();
            }
            results.insert(key, value);
        }
    }

    /// Frees the results, and keeps no more.
    pub(super) fn close(&self) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Returns a value of which a snapshot has only one. A failure to read it is not remembered.
pub(crate) fn read_once<Value: Clone>(
    known: &OnceLock<Value>,
    read: impl FnOnce() -> Result<Value, StateError>,
) -> Result<Value, StateError> {
    match known.get() {
        Some(value) => Ok(value.clone()),
        None => read().map(|value| known.get_or_init(|| value).clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Memo, RESULTS_MAX};

    #[test]
    fn a_memo_is_bounded_and_keeps_nothing_once_closed() {
        let memo = Memo::<usize, usize>::default();
        (0..=RESULTS_MAX).for_each(|key| memo.insert(key, 7));
        assert_eq!((memo.get(&0), memo.get(&RESULTS_MAX)), (None, Some(7)));
        memo.close();
        memo.insert(0, 7);
        assert_eq!((memo.get(&0), memo.get(&RESULTS_MAX)), (None, None));
    }
}
