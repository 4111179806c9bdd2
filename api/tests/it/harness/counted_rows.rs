//! Counts the rows about people, grants, workspaces and jobs that are read from a store.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;
use skep_metadata::keys::KeyKind;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};

/// A snapshot that counts. It ignores the kinds of rows that a node's background tasks read.
pub(crate) struct CountedRows {
    pub(crate) state: Box<dyn ReadState>,
    pub(crate) count: Arc<AtomicUsize>,
}

impl CountedRows {
    fn note(&self, key: &[u8]) {
        let records = KeyKind::User.number()..=KeyKind::Owned.number();
        let indexes = 160..=167;
        if records.contains(&key[0]) || indexes.contains(&key[0]) {
            self.count.fetch_add(1, Relaxed);
        }
    }
}

impl ReadState for CountedRows {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.note(key);
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        // The seek counts instead of the first row, because random ids decide whether it finds one.
        if let Bound::Included(key @ [_, ..]) | Bound::Excluded(key @ [_, ..]) = start {
            self.note(key);
        }
        let rows = self.state.scan(family, start, end, direction);
        Box::new(rows.enumerate().map(move |(position, row)| {
            if let (1.., Ok((key, _))) = (position, &row) {
                self.note(key);
            }
            row
        }))
    }
}
