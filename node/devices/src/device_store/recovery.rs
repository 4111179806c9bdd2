//! Recovery at startup: opens or rebuilds the index and replays the records that it lacks.
//!
//! Every record that recovery accepts is durable, because the newest segments are synced, dropped
//! from the page cache and reread before any request is served. Only these segments can have a torn
//! tail, which is truncated. All other damage is reported.
//!
//! Invariant: a record is never taken for deleted because it could not be read. A segment that gave
//! read errors is marked, and the index is rebuilt once more of it is readable. So it is if a
//! segment that was missing has returned.

mod intake;
mod tail;

use std::path::Path;
use std::sync::Arc;

use super::aligned::AlignedBuffer;
use super::appender::{ActiveSegment, AppendError, Appender};
use super::errors::{IndexError, OpenError};
use super::events::{DeviceEvent, Events};
use super::index::{IndexedPosition, ShardIndex};
use super::limits::FLUSH_BYTES_FREE;
use super::options::DeviceOptions;
use super::progress::OpenProgress;
use super::record::{Location, RecordKind};
use super::scan::{ScanItem, SegmentScan};
use super::segment::{DATA_START, RecordFault, Segment, SegmentClass, is_damage};
use super::segment_set::SegmentSet;
use intake::Intake;

pub(super) const INDEX_FOLDER: &str = "index";
pub(super) const REBUILD_MARK: &str = "skep-index-rebuild";
/// A marker file. It is created when records are found to be lost, and removed once the cluster has
/// been told.
pub(super) const LOSS_MARK: &str = "skep-lost-records";

/// The state of a device after recovery.
#[derive(Debug)]
pub(super) struct RecoveredDevice {
    pub(super) index: ShardIndex,
    pub(super) appender: Appender,
    /// The number of corrupt records found.
    pub(super) corrupt: u64,
}

/// Returns true if a device has to be opened again, so that its index is rebuilt.
pub fn needs_rebuild(folder: &Path) -> bool {
    folder.join(REBUILD_MARK).exists()
}

/// Marks a failed index to be rebuilt when the device is next opened.
pub(super) fn mark_for_rebuild(folder: &Path) -> std::io::Result<()> {
    // Check that the identity file exists. If the disk has been unmounted, the marker would
    // otherwise be written to the empty mount point.
    std::fs::metadata(folder.join(super::IDENTITY_FILE))?;
    std::fs::write(folder.join(REBUILD_MARK), b"")
}

/// Brings the index up to date with the segments.
pub(super) fn recover(
    options: &DeviceOptions,
    segments: &Arc<SegmentSet>,
    events: &Events,
    progress: &OpenProgress,
) -> Result<RecoveredDevice, OpenError> {
    let folder = options.folder.as_path();
    let index_failed = |source| OpenError::Index { folder: folder.to_owned(), source };
    let (index, is_rebuild) = open_index(options, segments, events)?;
    if is_rebuild {
        segments.clear_unread().map_err(|source| OpenError::io(folder, source))?;
    }
    let positions = index.ledger().positions;
    let mut appender = Appender {
        buffer: AlignedBuffer::default(),
        segments: Arc::clone(segments),
        device: options.identity.device,
        segment_bytes: options.segment_bytes,
        large: None,
        small: None,
        syncs: 0,
        bytes_written: 0,
    };
    progress.begin(segments.count());
    let mut intake = Intake::new(&index, segments, events, progress);
    // The order of replay matters. Tombstones are stored in small segments, so replay the large
    // segments first: a tombstone then finds its target in the index. The exception is the newest
    // large segment, which comes last. By then its deleted records are known, so their punched
    // payloads are not mistaken for torn writes.
    let [large, small] = positions;
    let newest_large = read_class(SegmentClass::Large, large, segments, &mut intake, folder)?;
    let newest_small = read_class(SegmentClass::Small, small, segments, &mut intake, folder)?;
    let small_read = read_newest(newest_small, &mut intake, folder)?;
    let large_read = read_newest(newest_large, &mut intake, folder)?;
    let read_to = [large_read.to, small_read.to];
    (appender.large, appender.small) = (large_read.active, small_read.active);
    for (class, is_torn) in
        [(SegmentClass::Large, large_read.is_torn), (SegmentClass::Small, small_read.is_torn)]
    {
        if is_torn {
            // Start a new segment, so that truncated locations are never reused.
            ignore_full(appender.begin_segment(class), folder)?;
        }
    }
    if intake.corrupt > 0 {
        mark_loss(folder);
    }
    intake.commit().map_err(index_failed)?;
    let Intake { quarantined, corrupt, .. } = intake;
    for entry in &quarantined {
        // Write a tombstone for each corrupt record. A later recovery does not verify the payloads
        // in older segments, so without the tombstone it would accept the record as valid.
        ignore_full(appender.append_tombstone(entry), folder)?;
    }
    appender.sync().map_err(|source| OpenError::io(folder, source))?;
    // Advance the indexed position even for a size class that has no active segment. Otherwise the
    // next recovery could replay that class's records again, but not the tombstones that deleted
    // them.
    let [large, small] = appender.positions();
    let positions = [large.or(read_to[0]), small.or(read_to[1])];
    index.commit(&[], Some(positions)).map_err(index_failed)?;
    // Flush the index so that it lists the active segments. If one of their files is missing after
    // a crash, recovery can then notice it.
    let space = options.files.space(folder).map_err(|source| OpenError::io(folder, source))?;
    if space.free_bytes >= FLUSH_BYTES_FREE {
        index.flush().map_err(index_failed)?;
    }
    if is_rebuild {
        let shards = index.ledger().total.records;
        if shards > 0 {
            events.send(DeviceEvent::IndexRebuilt { device: events.device, shards });
        }
    }
    Ok(RecoveredDevice { index, appender, corrupt })
}

/// Ignores a full disk: the device must still open to serve reads and deletions.
fn ignore_full(appended: Result<(), AppendError>, folder: &Path) -> Result<(), OpenError> {
    match appended {
        Ok(()) | Err(AppendError::Full) => Ok(()),
        Err(AppendError::Io(source)) => Err(OpenError::io(folder, source)),
    }
}

/// Opens the index, or creates an empty one if it does not match the segments. Also returns whether
/// the index has to be rebuilt.
///
/// Only the index records which segments existed. If it has to be rebuilt, a missing segment cannot
/// be detected, so the device must assume that records were lost.
fn open_index(
    options: &DeviceOptions,
    segments: &SegmentSet,
    events: &Events,
) -> Result<(ShardIndex, bool), OpenError> {
    let DeviceOptions { folder, identity, index: provider, .. } = options;
    let index_folder = folder.join(INDEX_FOLDER);
    let mark = folder.join(REBUILD_MARK);
    let is_marked = std::fs::exists(&mark).map_err(|source| OpenError::io(&mark, source))?;
    if !is_marked {
        let opened =
            provider.open(&index_folder).and_then(|backend| ShardIndex::open(backend, *identity));
        match opened {
            Ok(Some(index)) if fits(&index, segments, events) => {
                if index.is_new && !options.initialize {
                    mark_loss(folder);
                }
                let is_empty = index.ledger().segments.is_empty();
                return Ok((index, is_empty && segments.count() > 0));
            }
            Ok(_outdated) => {
                tracing::warn!(
                    folder = %folder.display(),
                    "the device's index does not match its segments; rebuilding it"
                );
            }
            Err(error) => {
                tracing::warn!(
                    folder = %folder.display(),
                    %error,
                    "the device's index can't be opened"
                );
            }
        }
    }
    let failed = |source| OpenError::Index { folder: folder.clone(), source };
    mark_loss(folder);
    provider.destroy(&index_folder).map_err(failed)?;
    let opened =
        provider.open(&index_folder).and_then(|backend| ShardIndex::open(backend, *identity));
    let index = opened.and_then(|index| index.ok_or(IndexError::Damaged)).map_err(failed)?;
    if is_marked {
        std::fs::remove_file(&mark).map_err(|source| OpenError::io(&mark, source))?;
    }
    Ok((index, true))
}

/// Returns whether every segment known to the index exists and reaches the indexed position, and
/// the index knows every older segment that holds shards.
fn fits(index: &ShardIndex, segments: &SegmentSet, events: &Events) -> bool {
    let ledger = index.ledger();
    let mut fits = true;
    for number in ledger.segments.keys().copied() {
        segments.retire_number(number);
        if !segments.exists(number) {
            let location = Location { segment: number, offset: 0 };
            events.send(DeviceEvent::Corrupt { device: events.device, shard: None, location });
            fits = false;
        }
    }
    let is_short = |position: &Location| match segments.get(position.segment) {
        Ok(segment) => {
            let length = segment.file.length().unwrap_or(u64::MAX);
            length.next_multiple_of(segment.header.class.alignment()) < position.offset
        }
        // A damaged header is reported when the segment is read.
        Err(_damaged) => false,
    };
    let mut classes = [SegmentClass::Large, SegmentClass::Small].into_iter().zip(ledger.positions);
    let has_returned = classes.any(|(class, position)| {
        segments.numbers(class).into_iter().any(|number| {
            position.is_some_and(|position| number < position.segment)
                && !ledger.segments.contains_key(&number)
                && !segments.is_unread(number)
                && segments.emptying() != Some(number)
                && may_hold_shards(segments, number)
        })
    });
    fits && !has_returned && !ledger.positions.iter().flatten().any(is_short)
}

fn may_hold_shards(segments: &SegmentSet, number: u64) -> bool {
    let segment = match segments.get(number) {
        Ok(segment) => segment,
        Err(fault) => return matches!(fault, RecordFault::Io(_)),
    };
    let Ok(length) = segment.file.length() else { return true };
    let mut scan = SegmentScan::new(&segment, DATA_START, length);
    scan.any(|it| matches!(it, ScanItem::Record { header, .. } if header.kind == RecordKind::Shard))
        || scan.tail().unreadable
}

/// The part of a class that remains after its sealed segments are replayed.
#[derive(Debug)]
enum Newest {
    /// The newest segment, and the offset from which it is not yet indexed.
    Segment(Arc<Segment>, u64),
    /// The class has no segment, or its newest one is damaged. Holds the position reached.
    Nothing(IndexedPosition),
}

/// Replays the unindexed records of a class, except those in its newest segment.
fn read_class(
    class: SegmentClass,
    position: IndexedPosition,
    segments: &SegmentSet,
    intake: &mut Intake<'_>,
    folder: &Path,
) -> Result<Newest, OpenError> {
    let start = position.unwrap_or(Location { segment: 0, offset: DATA_START });
    let (indexed, numbers): (Vec<u64>, Vec<u64>) =
        segments.numbers(class).into_iter().partition(|number| *number < start.segment);
    intake.progress.pass_segments(indexed.len());
    let newest = numbers.last().copied();
    let mut reached = position;
    for number in numbers {
        let from = if number == start.segment { start.offset } else { DATA_START };
        reached = Some(Location { segment: number, offset: from });
        match segments.get(number) {
            Ok(segment) if newest == Some(number) => return Ok(Newest::Segment(segment, from)),
            Ok(segment) => {
                tail::read_sealed(&segment, from, intake)
                    .map_err(|error| error.into_open_error(folder))?;
            }
            Err(RecordFault::Io(source)) if !is_damage(&source) => {
                return Err(OpenError::io(folder, source));
            }
            Err(RecordFault::Io(_)) => intake
                .report_unread(Location { segment: number, offset: 0 }, 0)
                .map_err(|source| OpenError::io(folder, source))?,
            Err(_damaged) => intake.report(None, Location { segment: number, offset: 0 }),
        }
        intake.progress.pass_segments(1);
    }
    Ok(Newest::Nothing(reached))
}

/// The result of replaying the newest segment of a class.
#[derive(Debug)]
struct NewestRead {
    /// The segment to continue appending to, if its tail is clean.
    active: Option<ActiveSegment>,
    /// True if the tail was torn or unreadable.
    is_torn: bool,
    /// The position that the replay reached.
    to: IndexedPosition,
}

fn read_newest(
    newest: Newest,
    intake: &mut Intake<'_>,
    folder: &Path,
) -> Result<NewestRead, OpenError> {
    match newest {
        Newest::Nothing(to) => Ok(NewestRead { active: None, is_torn: false, to }),
        Newest::Segment(segment, from) => {
            let read = tail::read_newest(&segment, from, intake)
                .map_err(|error| error.into_open_error(folder))?;
            let to = Location { segment: segment.header.number, offset: read.end };
            let active =
                read.is_whole.then(|| ActiveSegment { segment, end: read.end, synced: read.end });
            Ok(NewestRead { active, is_torn: !read.is_whole, to: Some(to) })
        }
    }
}

/// Creates the marker file which says that records were lost. Call this before the index forgets
/// them. A failure is only logged, because a device must still open on a full disk.
pub(super) fn mark_loss(folder: &Path) {
    let marked = std::fs::write(folder.join(LOSS_MARK), b"")
        .and_then(|()| std::fs::File::open(folder)?.sync_all());
    if let Err(error) = marked {
        tracing::error!(folder = %folder.display(), %error, "records are lost; run `skep scrub`");
    }
}
