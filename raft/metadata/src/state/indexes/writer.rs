//! Collects the changes of the indexes during one log entry.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::EntryId;

use super::derived::{IndexItem, fingerprint, items};
use crate::keys::StateKey;
use crate::keys::indexes::{ClassSizeKey, RootFilterKey};
use crate::state::read;
use crate::state::transaction::take;
use crate::store::{ReadState, StateError};

/// The pending rows. Those to which many rows contribute stay decoded until the end.
pub(super) struct IndexWriter<'a> {
    before: &'a dyn ReadState,
    rows: BTreeMap<Bytes, Option<Bytes>>,
    sizes: BTreeMap<u8, u64>,
    filters: BTreeMap<u8, Vec<[u8; 2]>>,
}

impl<'a> IndexWriter<'a> {
    pub(super) fn over(before: &'a dyn ReadState) -> Self {
        Self { before, rows: BTreeMap::new(), sizes: BTreeMap::new(), filters: BTreeMap::new() }
    }

    /// Follows the change of one row's value. `None` stands for an absent row.
    pub(super) fn replace(
        &mut self,
        key: &[u8],
        was: Option<Bytes>,
        is: Option<Bytes>,
    ) -> Result<(), StateError> {
        let was = items(key, was)?;
        let is = items(key, is)?;
        was.difference(&is).try_for_each(|item| self.remove(item))?;
        is.difference(&was).try_for_each(|item| self.add(item))
    }

    /// Writes a record, or deletes the row if the record is empty or 0.
    pub(super) fn put<K: StateKey>(&mut self, key: &K, record: &K::Record) {
        let value = Bytes::from(record.encode_to_vec());
        self.rows.insert(key.to_bytes(), (!value.is_empty()).then_some(value));
    }

    /// Returns the new values by key. `None` is a deletion.
    pub(super) fn into_rows(mut self) -> BTreeMap<Bytes, Option<Bytes>> {
        for (class, size) in std::mem::take(&mut self.sizes) {
            self.put(&ClassSizeKey { class }, &size);
        }
        for (first, filter) in std::mem::take(&mut self.filters) {
            self.put(&RootFilterKey { first }, &Bytes::from(filter.into_flattened()));
        }
        self.rows
    }

    fn add(&mut self, item: &IndexItem) -> Result<(), StateError> {
        match item {
            IndexItem::Key(key) => {
                self.rows.insert(key.clone(), Some(Bytes::new()));
            }
            IndexItem::ClassMember(class) => *self.size(*class)? += 1,
            IndexItem::Root(root) => {
                let added = fingerprint(*root);
                let filter = self.filter(*root)?;
                filter.insert(filter.partition_point(|other| *other <= added), added);
            }
        }
        Ok(())
    }

    fn remove(&mut self, item: &IndexItem) -> Result<(), StateError> {
        match item {
            IndexItem::Key(key) => {
                self.rows.insert(key.clone(), None);
            }
            IndexItem::ClassMember(class) => take(self.size(*class)?, 1, "workspaces of a class")?,
            IndexItem::Root(root) => {
                let filter = self.filter(*root)?;
                let Ok(place) = filter.binary_search(&fingerprint(*root)) else {
                    return Err(StateError::corrupt(format!("the root {root} is not indexed")));
                };
                filter.remove(place);
            }
        }
        Ok(())
    }

    fn size(&mut self, class: u8) -> Result<&mut u64, StateError> {
        Ok(match self.sizes.entry(class) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                new.insert(read::get(self.before, &ClassSizeKey { class })?.unwrap_or(0))
            }
        })
    }

    fn filter(&mut self, root: EntryId) -> Result<&mut Vec<[u8; 2]>, StateError> {
        let [first, ..] = root.0;
        Ok(match self.filters.entry(first) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let stored = read::get(self.before, &RootFilterKey { first })?.unwrap_or_default();
                new.insert(stored.as_chunks::<2>().0.to_vec())
            }
        })
    }
}
