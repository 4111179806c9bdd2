//! The compaction steps that run on the writer thread, which alone may append records and change
//! the index.

use super::{DeviceWriter, Fatal, StageChangeError};
use crate::device_store::appender::AppendError;
use crate::device_store::batch::WriterBatch;
use crate::device_store::compaction::{CompactionStep, MovedRecord};
use crate::device_store::errors::IndexError;
use crate::device_store::index::{IndexChange, IndexEntry};
use crate::device_store::segment::SegmentClass;

fn index_failed(error: IndexError) -> StageChangeError {
    StageChangeError::Fatal(Fatal::Index(error.to_string()))
}

impl DeviceWriter {
    /// Performs a compaction step. Returns `false` if the segment to forget is still in use.
    pub(super) fn compact(
        &mut self,
        step: CompactionStep,
        batch: &mut WriterBatch,
    ) -> Result<bool, StageChangeError> {
        // `is_live` reads the index, which does not show changes staged in this batch.
        assert!(batch.changes.is_empty(), "a compaction step must have its own batch");
        match step {
            CompactionStep::Seal(segment) => {
                self.seal(segment)?;
                Ok(true)
            }
            CompactionStep::Move(records) => {
                for record in records {
                    self.relocate(record, batch)?;
                }
                Ok(true)
            }
            CompactionStep::Forget(segment) => {
                self.shared.index.forget(segment).map_err(index_failed)
            }
        }
    }

    /// Ensures that a segment receives no further appends.
    fn seal(&mut self, segment: u64) -> Result<(), AppendError> {
        for class in [SegmentClass::Large, SegmentClass::Small] {
            if self.appender.segments.numbers(class).last() == Some(&segment) {
                self.appender.begin_segment(class)?;
            }
        }
        Ok(())
    }

    /// Appends a copy of a record. The index switches to the copy once the batch is durable.
    fn relocate(
        &mut self,
        record: MovedRecord,
        batch: &mut WriterBatch,
    ) -> Result<(), StageChangeError> {
        match record {
            MovedRecord::Shard { from, record, cipher } => {
                if self.is_live(&from)? {
                    let copy = self.appender.append_with(&record, &cipher)?;
                    assert_ne!(
                        copy.location.segment, from.location.segment,
                        "a segment must be sealed before its records are copied"
                    );
                    batch.changes.push(IndexChange::Remove(from));
                    batch.changes.push(IndexChange::Insert(copy));
                }
            }
            MovedRecord::Tombstone(deleted) => self.appender.append_tombstone(&deleted)?,
            MovedRecord::Lost(entry) => {
                if self.is_live(&entry)? {
                    batch.changes.push(IndexChange::Remove(entry));
                }
            }
        }
        Ok(())
    }

    /// Returns whether the index still points to this location. The shard may have been deleted or
    /// repaired since compaction read it.
    fn is_live(&self, entry: &IndexEntry) -> Result<bool, StageChangeError> {
        let known = self.shared.index.get(entry.header.key()).map_err(index_failed)?;
        Ok(known.is_some_and(|known| known.location == entry.location))
    }
}
