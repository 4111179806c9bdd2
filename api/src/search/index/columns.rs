//! Keeps the numeric columns of segments open. In an encrypted index, opening one decrypts it all.
//!
//! Invariant: the columns of a segment never change, so its id is enough to find them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tantivy::columnar::ColumnValues;
use tantivy::index::SegmentId;
use tantivy::{Result, SegmentReader};

type NumberColumn = Arc<dyn ColumnValues<u64>>;

/// The columns that have been used, by segment and name.
#[derive(Default)]
pub(super) struct OpenColumns(Mutex<BTreeMap<(SegmentId, &'static str), NumberColumn>>);

impl OpenColumns {
    pub(super) fn get(&self, segment: &SegmentReader, name: &'static str) -> Result<NumberColumn> {
        let key = (segment.segment_id(), name);
        if let Some(column) = self.0.lock()?.get(&key) {
            return Ok(Arc::clone(column));
        }
        let column = segment.fast_fields().u64(name)?.first_or_default_col(0);
        self.0.lock()?.insert(key, Arc::clone(&column));
        Ok(column)
    }

    /// Closes the columns of all other segments.
    pub(super) fn keep_only(&self, segments: &[SegmentReader]) -> Result<()> {
        self.0.lock()?.retain(|(id, _), _| segments.iter().any(|kept| kept.segment_id() == *id));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tantivy::TantivyDocument;

    use super::*;
    use crate::search::index::{SIZE, SearchIndex};

    #[test]
    fn a_column_stays_open_as_long_as_its_segment() {
        let folder = tempfile::TempDir::new().unwrap();
        let index = SearchIndex::open(folder.path(), None).unwrap();
        let mut writer = index.open_writer().unwrap();
        let mut document = TantivyDocument::new();
        document.add_u64(index.size, 7);
        writer.add_document(document).unwrap();
        writer.commit().unwrap();
        let sizes = || {
            index.reload().unwrap();
            index.columns.get(index.reader.searcher().segment_reader(0), SIZE).unwrap()
        };
        let first = sizes();
        assert_eq!(first.get_val(0), 7);
        assert!(Arc::ptr_eq(&first, &sizes()));

        writer.delete_all_documents().unwrap();
        writer.commit().unwrap();
        index.reload().unwrap();
        assert_eq!(Arc::strong_count(&first), 1);
    }
}
