//! Replays sealed segments and the newest segment of a class, which may end in a torn write.

use std::io;
use std::path::Path;

use super::intake::Intake;
use crate::device_store::errors::{IndexError, OpenError};
use crate::device_store::record::{Location, RecordHeader};
use crate::device_store::scan::{ScanItem, SegmentScan};
use crate::device_store::segment::{RecordFault, Segment};

/// An error from replaying a segment.
#[derive(Debug)]
pub(super) enum ReadSegmentError {
    Io(io::Error),
    Index(IndexError),
}

impl ReadSegmentError {
    pub(super) fn into_open_error(self, folder: &Path) -> OpenError {
        match self {
            ReadSegmentError::Io(source) => OpenError::io(folder, source),
            ReadSegmentError::Index(source) => {
                OpenError::Index { folder: folder.to_owned(), source }
            }
        }
    }
}

impl From<io::Error> for ReadSegmentError {
    fn from(error: io::Error) -> Self {
        ReadSegmentError::Io(error)
    }
}

impl From<IndexError> for ReadSegmentError {
    fn from(error: IndexError) -> Self {
        ReadSegmentError::Index(error)
    }
}

/// Replays a segment that was fully synced before the next one was created.
pub(super) fn read_sealed(
    segment: &Segment,
    from: u64,
    intake: &mut Intake<'_>,
) -> Result<(), ReadSegmentError> {
    let place = |offset| Location { segment: segment.header.number, offset };
    let mut scan = SegmentScan::new(segment, from, segment.file.length()?);
    let mut last_end = from;
    let mut replayed = 0;
    for item in scan.by_ref() {
        intake.progress.advance()?;
        match item {
            ScanItem::Record { offset, header, end } => {
                intake.take(place(offset), &header)?;
                last_end = end;
                replayed += 1;
            }
            ScanItem::Bad { offset } => intake.report(None, place(offset)),
        }
    }
    let tail = scan.tail();
    if tail.unreadable {
        intake.report_unread(place(last_end), replayed)?;
    } else if tail.garbage {
        intake.report(None, place(last_end));
    }
    Ok(())
}

/// A corrupt region in the newest segment. It is part of a torn tail unless a valid record follows.
struct SuspectRegion {
    offset: u64,
    header: Option<RecordHeader>,
}

/// The end of the newest segment of a class.
#[derive(Clone, Copy, Debug)]
pub(super) struct SegmentEnd {
    /// The end of its last good record.
    pub(super) end: u64,
    /// True if nothing followed that record. Otherwise appends must go to a new segment, so that no
    /// location is reused.
    pub(super) is_whole: bool,
}

/// Replays the newest segment of a class and truncates a torn tail.
pub(super) fn read_newest(
    segment: &Segment,
    from: u64,
    intake: &mut Intake<'_>,
) -> Result<SegmentEnd, ReadSegmentError> {
    // Do not trust the page cache: sync what the previous process wrote, then read from the disk.
    segment.file.sync_data()?;
    segment.file.forget_cached()?;
    let length = segment.file.length()?;
    let place = |offset| Location { segment: segment.header.number, offset };
    let synced = synced_mark(segment, from, length);
    let mut scan = SegmentScan::new(segment, from, length);
    let mut suspects: Vec<SuspectRegion> = Vec::new();
    let mut good_end = from;
    let mut is_unreadable = false;
    for item in scan.by_ref() {
        intake.progress.advance()?;
        match item {
            ScanItem::Bad { offset } => suspects.push(SuspectRegion { offset, header: None }),
            ScanItem::Record { offset, header, end } => {
                let fault = if end <= synced {
                    None
                } else {
                    segment.read_record(offset, 0, u32::MAX).err()
                };
                let fault = fault.filter(|_fault| !intake.is_deleted(place(offset)));
                let is_completed =
                    fault.is_some() && complete_copy(segment, offset, &header, intake)?;
                if let Some(fault) = fault.filter(|_fault| !is_completed) {
                    if matches!(fault, RecordFault::Io(_)) {
                        // The record may be intact, so it must not get a tombstone.
                        is_unreadable = true;
                    } else {
                        suspects.push(SuspectRegion { offset, header: Some(header) });
                    }
                    continue;
                }
                for SuspectRegion { offset, header } in suspects.drain(..) {
                    intake.quarantine(place(offset), header.as_ref());
                }
                intake.take(place(offset), &header)?;
                good_end = end;
            }
        }
    }
    let tail = scan.tail();
    if is_unreadable || tail.unreadable {
        intake.report_unread(place(good_end), 0)?;
        return Ok(SegmentEnd { end: good_end, is_whole: false });
    }
    let is_torn = tail.garbage || !suspects.is_empty();
    if is_torn {
        tracing::info!(
            segment = segment.header.number,
            offset = good_end,
            "truncating the torn tail of a segment"
        );
        segment.file.set_length(good_end)?;
        segment.file.sync_data()?;
    }
    Ok(SegmentEnd { end: good_end, is_whole: !is_torn })
}

/// Rewrites the payload of a torn compaction copy from its original. Returns `false` if there is no
/// original.
///
/// Otherwise the copy would be quarantined as the shard's last record, which would also lose the
/// acknowledged original.
fn complete_copy(
    segment: &Segment,
    offset: u64,
    header: &RecordHeader,
    intake: &mut Intake<'_>,
) -> Result<bool, ReadSegmentError> {
    let place = Location { segment: segment.header.number, offset };
    let Some(mut original) = intake.original(place, header)? else { return Ok(false) };
    original.cipher.apply(0, &mut original.payload);
    segment
        .file
        .write_all_at(&original.payload, offset + header.payload_at(segment.header.class))?;
    segment.file.sync_data()?;
    Ok(true)
}

/// Returns the offset up to which the previous process is known to have synced.
fn synced_mark(segment: &Segment, from: u64, length: u64) -> u64 {
    let marks = SegmentScan::new(segment, from, length).filter_map(|item| match item {
        // A record cannot have been written after a sync that went beyond its own offset. So if its
        // `synced` field says that, the value is bogus and is ignored.
        ScanItem::Record { offset, header, .. } => {
            (header.synced <= offset).then_some(header.synced)
        }
        ScanItem::Bad { .. } => None,
    });
    marks.max().unwrap_or(from).max(from)
}
