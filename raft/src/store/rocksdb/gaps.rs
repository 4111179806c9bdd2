//! Remembers the ranges of a snapshot that hold no rows but are slow to cross.
//!
//! RocksDB keeps a deleted row as a tombstone until it is compacted, and every scan steps over it.
//! A command's reads cannot be charged for that, because replicas compact at different times. So a
//! batch that scanned the same tombstones in each step could stop its group for minutes.
//!
//! Invariant: a snapshot never changes, so a remembered gap never changes the result of a scan.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The number of gaps at which all are forgotten.
const GAPS_MAX: usize = 16_384;

/// The gaps in one family, as a map from each one's first key to the key just after it.
#[derive(Default)]
pub(super) struct Gaps(Mutex<BTreeMap<Vec<u8>, Vec<u8>>>);

impl Gaps {
    /// Records that there is no row from `start` up to, but not including, `end`.
    pub(super) fn add(&self, start: Vec<u8>, end: Vec<u8>) {
        if start >= end {
            return;
        }
        let mut gaps = self.lock();
        if gaps.len() >= GAPS_MAX {
            gaps.clear();
        }
        gaps.insert(start, end);
    }

    /// Returns the end of a gap that includes `key`.
    pub(super) fn end_after(&self, key: &[u8]) -> Option<Vec<u8>> {
        let gaps = self.lock();
        let (_, end) =
            gaps.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back()?;
        (end.as_slice() > key).then(|| end.clone())
    }

    /// Returns the start of a gap that includes the keys just before `key`.
    pub(super) fn start_before(&self, key: &[u8]) -> Option<Vec<u8>> {
        let gaps = self.lock();
        let (start, end) =
            gaps.range::<[u8], _>((Bound::Unbounded, Bound::Excluded(key))).next_back()?;
        (end.as_slice() >= key).then(|| start.clone())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, Vec<u8>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
