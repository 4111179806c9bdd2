//! A write-back cache for records that the commands of a log entry update repeatedly. Each record
//! is decoded once, and encoded once after the last command.
//!
//! Invariant: [`Decoded::roll_back`] restores every record to its value at the last
//! [`Decoded::mark`].

use std::collections::BTreeMap;

/// A cached record and its dirty flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CachedRecord<V> {
    record: V,
    is_changed: bool,
}

/// The cached records of one kind, with an undo log.
#[derive(Debug)]
pub(crate) struct Decoded<K, V> {
    held: BTreeMap<K, CachedRecord<V>>,
    /// The value of each changed record at the savepoint. A batch can change one record many times.
    undo: BTreeMap<K, Option<CachedRecord<V>>>,
}

impl<K, V> Default for Decoded<K, V> {
    fn default() -> Self {
        Self { held: BTreeMap::new(), undo: BTreeMap::new() }
    }
}

impl<K: Ord + Copy, V: Copy> Decoded<K, V> {
    pub(crate) fn get(&self, key: K) -> Option<V> {
        self.held.get(&key).map(|held| held.record)
    }

    /// Caches an unchanged record, so that it need not be decoded again.
    pub(crate) fn hold(&mut self, key: K, record: V) {
        assert!(self.undo.is_empty(), "a record cached after a change would survive its rollback");
        self.held.entry(key).or_insert(CachedRecord { record, is_changed: false });
    }

    pub(crate) fn set(&mut self, key: K, record: V) {
        let before = self.held.insert(key, CachedRecord { record, is_changed: true });
        self.undo.entry(key).or_insert(before);
    }

    /// Evicts a record, so that reads fall through to the underlying state.
    pub(crate) fn forget(&mut self, key: K) {
        if let Some(before) = self.held.remove(&key) {
            self.undo.entry(key).or_insert(Some(before));
        }
    }

    /// Sets a savepoint: the changes so far can no longer be rolled back.
    pub(crate) fn mark(&mut self) {
        // Unlike `clear`, this keeps the map's memory for the next command.
        while self.undo.pop_last().is_some() {}
    }

    /// Undoes all changes since the last savepoint.
    pub(crate) fn roll_back(&mut self) {
        while let Some((key, before)) = self.undo.pop_last() {
            match before {
                Some(before) => self.held.insert(key, before),
                None => self.held.remove(&key),
            };
        }
    }

    /// Iterates over the changed records in key order.
    pub(crate) fn changed(&self) -> impl Iterator<Item = (K, V)> {
        self.held.iter().filter(|(_, held)| held.is_changed).map(|(key, held)| (*key, held.record))
    }
}

#[cfg(test)]
mod tests {
    use super::Decoded;

    #[test]
    fn rollback_restores_the_savepoint() {
        let mut decoded: Decoded<u8, u8> = Decoded::default();
        decoded.hold(1, 10);
        decoded.hold(1, 99);
        decoded.set(2, 20);
        decoded.mark();
        decoded.set(1, 11);
        decoded.set(1, 12);
        decoded.set(3, 30);
        decoded.forget(2);
        decoded.forget(4);
        assert_eq!(decoded.undo.len(), 3, "a record is remembered once, however often it changes");
        assert_eq!((decoded.get(1), decoded.get(2), decoded.get(3)), (Some(12), None, Some(30)));
        decoded.roll_back();
        assert_eq!((decoded.get(1), decoded.get(2), decoded.get(3)), (Some(10), Some(20), None));
        assert_eq!(
            decoded.changed().collect::<Vec<_>>(),
            [(2, 20)],
            "unchanged records are not written"
        );
        decoded.forget(2);
        decoded.mark();
        decoded.roll_back();
        assert_eq!(decoded.changed().count(), 0);
    }
}
