//! Determines which records of a segment compaction must keep.

use crate::device_store::errors::IndexError;
use crate::device_store::limits::MOVED_BYTES_MAX;
use crate::device_store::record::{Location, RecordHeader, RecordKind};
use crate::device_store::scan::{ScanItem, SegmentScan};
use crate::device_store::segment::{DATA_START, RecordFault, Segment};
use crate::device_store::shared::DeviceContext;

/// An incremental scan for the records to keep.
pub(super) struct CompactionPlan<'a> {
    segment: &'a Segment,
    scan: SegmentScan<'a>,
    read_to: u64,
    /// The offsets of the records to keep: shards that the index points to, and tombstones whose
    /// target segment still exists.
    pub(super) survivors: Vec<u64>,
    /// The total size of the tombstones to keep.
    pub(super) tombstone_bytes: u64,
    /// The number of readable records, dead or alive.
    pub(super) records: u64,
}

impl<'a> CompactionPlan<'a> {
    pub(super) fn new(segment: &'a Segment) -> Result<Self, RecordFault> {
        let scan = SegmentScan::new(segment, DATA_START, segment.file.length()?);
        Ok(Self {
            segment,
            scan,
            read_to: DATA_START,
            survivors: Vec::new(),
            tombstone_bytes: 0,
            records: 0,
        })
    }

    /// Scans about [`MOVED_BYTES_MAX`] more bytes. Returns the number scanned, or 0 at the end.
    pub(super) fn scan_more(&mut self, shared: &DeviceContext) -> Result<u64, IndexError> {
        let from = self.read_to;
        while self.read_to - from < MOVED_BYTES_MAX {
            match self.scan.next() {
                Some(ScanItem::Record { offset, header, end }) => {
                    self.read_to = end;
                    self.records += 1;
                    if self.survives(
                        Location { segment: self.segment.header.number, offset },
                        &header,
                        shared,
                    )? {
                        self.survivors.push(offset);
                        let is_tombstone = matches!(header.kind, RecordKind::Tombstone(_));
                        self.tombstone_bytes += if is_tombstone { end - offset } else { 0 };
                    }
                }
                Some(ScanItem::Bad { .. }) => {}
                None => break,
            }
        }
        Ok(self.read_to - from)
    }

    /// Returns whether all scanned bytes were readable. If not, the scan may have missed a
    /// tombstone that must be kept.
    pub(super) fn is_complete(&self) -> bool {
        !self.scan.tail().unreadable
    }

    fn survives(
        &self,
        location: Location,
        header: &RecordHeader,
        shared: &DeviceContext,
    ) -> Result<bool, IndexError> {
        Ok(match header.kind {
            RecordKind::Shard => shared
                .index
                .get(header.shard.key())?
                .is_some_and(|known| known.location == location),
            RecordKind::Tombstone(target) => {
                target.segment != location.segment && shared.segments.exists(target.segment)
            }
        })
    }
}
