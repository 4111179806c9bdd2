//! A cache of immutable bytes, limited by the number and the total size of its values.

use std::collections::VecDeque;
use std::sync::Mutex;

use bytes::Bytes;

use crate::limits;

/// Keeps the most recently used values.
#[derive(Debug)]
pub(crate) struct ByteCache<K> {
    bytes_max: usize,
    /// The values, least recently used first.
    kept: Mutex<VecDeque<(K, Bytes)>>,
}

impl<K: PartialEq> ByteCache<K> {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, kept: Mutex::default() }
    }

    pub(crate) fn get(&self, key: &K) -> Option<Bytes> {
        let mut kept = self.kept.lock().expect("no holder of this lock panics");
        let place = kept.iter().rposition(|(known, _)| known == key)?;
        let (key, value) = kept.remove(place)?;
        kept.push_back((key, value.clone()));
        Some(value)
    }

    /// Keeps a copy, because the value may be a slice of a much larger buffer.
    pub(crate) fn keep(&self, key: K, value: &[u8]) {
        let mut kept = self.kept.lock().expect("no holder of this lock panics");
        kept.push_back((key, Bytes::copy_from_slice(value)));
        let mut bytes: usize = kept.iter().map(|(_, value)| value.len()).sum();
        while (bytes > self.bytes_max || kept.len() > limits::CACHED_VALUES)
            && let Some((_, oldest)) = kept.pop_front()
        {
            bytes -= oldest.len();
        }
    }
}
