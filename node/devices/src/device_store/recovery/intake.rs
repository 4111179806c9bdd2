//! Replays scanned records into the index.
//!
//! Replaying a record is idempotent. A later record of a shard replaces an earlier one. Their order
//! is well defined: a shard's content never changes, so both records are in the same size class,
//! and the segments of a class are read in order. A tombstone deletes only the record at its target
//! location.

use std::collections::BTreeSet;

use super::tail::ReadSegmentError;
use crate::device_store::errors::IndexError;
use crate::device_store::events::{DeviceEvent, Events};
use crate::device_store::index::{IndexChange, IndexEntry, ShardIndex};
use crate::device_store::limits::RECOVERY_BATCH_MAX;
use crate::device_store::progress::OpenProgress;
use crate::device_store::record::{Location, RecordHeader, RecordKind};
use crate::device_store::segment::{RecordBlocks, RecordFault, SegmentClass};
use crate::device_store::segment_set::SegmentSet;
use crate::device_store::shard::ShardKey;

#[derive(Debug)]
pub(super) struct Intake<'a> {
    index: &'a ShardIndex,
    segments: &'a SegmentSet,
    events: &'a Events,
    pub(super) progress: &'a OpenProgress,
    changes: Vec<IndexChange>,
    touched: BTreeSet<ShardKey>,
    /// The newest large segment. It is replayed after the tombstones, so tombstones that point into
    /// it are remembered in `deleted`.
    newest_large: Option<u64>,
    deleted: BTreeSet<Location>,
    /// Records with a valid header but a corrupt payload.
    pub(super) quarantined: Vec<IndexEntry>,
    /// The number of corrupt locations reported.
    pub(super) corrupt: u64,
}

impl<'a> Intake<'a> {
    pub(super) fn new(
        index: &'a ShardIndex,
        segments: &'a SegmentSet,
        events: &'a Events,
        progress: &'a OpenProgress,
    ) -> Self {
        let newest_large = segments.numbers(SegmentClass::Large).last().copied();
        let (changes, touched, deleted, quarantined) = Default::default();
        Self {
            index,
            segments,
            events,
            progress,
            changes,
            touched,
            newest_large,
            deleted,
            quarantined,
            corrupt: 0,
        }
    }

    /// Returns whether a tombstone for this location was seen. If so, the payload may be punched.
    pub(super) fn is_deleted(&self, location: Location) -> bool {
        self.deleted.contains(&location)
    }

    pub(super) fn take(
        &mut self,
        location: Location,
        header: &RecordHeader,
    ) -> Result<(), IndexError> {
        let key = header.shard.key();
        if self.changes.len() >= RECOVERY_BATCH_MAX || self.touched.contains(&key) {
            self.commit()?;
        }
        self.touched.insert(key);
        let known = self.index.get(key)?;
        match header.kind {
            RecordKind::Shard => {
                if self.is_deleted(location) {
                    // If this deleted record is a copy made by compaction, the index may still
                    // point to the earlier original. Remove that entry too, or the shard would
                    // reappear.
                    self.changes.extend(
                        known.filter(|known| known.location < location).map(IndexChange::Remove),
                    );
                    return Ok(());
                }
                if known.is_some_and(|known| known.location == location) {
                    return Ok(());
                }
                self.changes.extend(known.map(IndexChange::Remove));
                self.changes.push(IndexChange::Insert(entry(location, header)));
            }
            RecordKind::Tombstone(target) => {
                let deleted = known.filter(|known| known.location == target);
                self.changes.extend(deleted.map(IndexChange::Remove));
                if self.newest_large == Some(target.segment) {
                    self.deleted.insert(target);
                }
                self.segments.retire_number(target.segment);
                // Punch the payload again, in case the process crashed between writing the
                // tombstone and punching.
                self.segments.punch(target);
            }
        }
        Ok(())
    }

    /// Reads the original of a compaction copy. Returns `None` if it is missing or also damaged.
    pub(super) fn original(
        &mut self,
        copy: Location,
        header: &RecordHeader,
    ) -> Result<Option<RecordBlocks>, ReadSegmentError> {
        self.commit()?;
        let is_original = |known: &IndexEntry| {
            known.location < copy
                && known.header == header.shard
                && known.table_checksum == header.table_checksum
        };
        let Some(known) = self.index.get(header.shard.key())?.filter(is_original) else {
            return Ok(None);
        };
        let segment = self.segments.get(known.location.segment);
        match segment.and_then(|segment| segment.read_record(known.location.offset, 0, u32::MAX)) {
            Ok(found) => Ok(Some(found)),
            // The original may be intact, so refuse to open the device until it is readable.
            Err(RecordFault::Io(error)) => Err(error.into()),
            Err(_damaged) => Ok(None),
        }
    }

    /// Reports a corrupt record and queues a tombstone for it.
    pub(super) fn quarantine(&mut self, location: Location, header: Option<&RecordHeader>) {
        let shard = header.filter(|header| header.kind == RecordKind::Shard);
        self.quarantined.extend(shard.map(|header| entry(location, header)));
        self.report(shard.map(|header| header.shard.key()), location);
    }

    /// Reports a read error, which may be transient, and marks its segment. At least `replayed` of
    /// its records were taken.
    pub(super) fn report_unread(
        &mut self,
        location: Location,
        replayed: u64,
    ) -> std::io::Result<()> {
        self.report(None, location);
        self.segments.mark_unread(location.segment, replayed)
    }

    pub(super) fn report(&mut self, shard: Option<ShardKey>, location: Location) {
        self.corrupt += 1;
        self.events.send(DeviceEvent::Corrupt { device: self.events.device, shard, location });
    }

    pub(super) fn commit(&mut self) -> Result<(), IndexError> {
        self.index.commit(&self.changes, None)?;
        self.changes.clear();
        self.touched.clear();
        Ok(())
    }
}

fn entry(location: Location, header: &RecordHeader) -> IndexEntry {
    IndexEntry { header: header.shard, location, table_checksum: header.table_checksum }
}
