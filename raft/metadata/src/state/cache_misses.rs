//! Estimates how many reads of a command may have missed the store's cache.
//!
//! A miss takes far longer than a hit, so a count of reads alone would let a command that visits
//! scattered rows hold up its group for many seconds. The real cache differs between replicas, so
//! this uses a model: a read is a miss unless the command has recently read the same key.

use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

use super::limits;

/// The misses of one command.
#[derive(Default)]
pub(super) struct CacheMisses {
    recent: Mutex<HashSet<Box<[u8]>>>,
    count: AtomicUsize,
}

impl CacheMisses {
    pub(super) fn note_read(&self, key: &[u8]) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.contains(key) {
            return;
        }
        if recent.len() >= limits::CACHED_KEYS_ASSUMED {
            recent.clear();
        }
        recent.insert(key.into());
        self.count.fetch_add(1, Relaxed);
    }

    /// Returns the number of ordinary reads that take as long as the misses.
    pub(super) fn as_reads(&self) -> usize {
        self.count.load(Relaxed) * limits::READS_PER_CACHE_MISS
    }
}
