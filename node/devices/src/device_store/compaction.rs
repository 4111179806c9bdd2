//! Compaction reclaims the space of deleted records by copying the live records out of a segment
//! and removing the segment.
//!
//! **A live record stays durable and reachable through the index after a crash at any step.** The
//! steps are:
//!
//! 1. Seal the segment and create a marker file showing that it is being emptied.
//! 2. Append copies of its live records. The index switches to a copy once the copy is durable.
//! 3. When no live record remains, drop the segment from the index and flush the index. Only then
//!    remove the segment file, and finally the marker.
//!
//! A crash may lose recent index changes or the whole index. Recovery then replays the segments,
//! where the last record of a shard wins unless a tombstone points to it. Three rules ensure that
//! this yields the same index:
//!
//! - *A tombstone outlives its target.* It is dropped only after the target's segment is removed.
//! - *A copy outlives its original.* While a segment is being emptied, no other segment is removed,
//!   even across restarts. Otherwise a shard that was copied and then deleted could lose both its
//!   copy and its tombstone, and the original would reappear.
//! - *A copy torn by a power failure is completed from its original* (see `recovery`), because the
//!   copy is the shard's last record.
//!
//! The second rule has one exception: a segment that keeps giving read errors stays on the disk,
//! and other segments are compacted again. A deleted shard can then reappear when the index is
//! rebuilt. No chunk record refers to it, so the orphan sweep frees it.
//!
//! The compaction thread reads and plans. The writer thread appends the copies in small batches,
//! with pauses for other writes.

mod choice;
mod plan;

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use skep_raft::workers::WorkerHandle;
use tokio::sync::{mpsc, oneshot};

use super::cipher::RecordCipher;
use super::errors::{ChangeError, IndexError};
use super::index::IndexEntry;
use super::limits::{COMPACTION_BYTES_PER_SECOND, MOVED_BYTES_MAX, READ_FAILURES_MAX};
use super::reader;
use super::record::{HEADER_LENGTH, Location, RecordKind};
use super::requests::WriterRequest;
use super::segment::{RecordBlocks, RecordFault, Segment};
use super::segment_check;
use super::shard::{BlockCheck, ShardRecord};
use super::shared::DeviceContext;
use choice::SegmentPicker;
use plan::CompactionPlan;

/// The interval at which a paused or throttled compaction asks whether it may continue.
const ADMISSION_INTERVAL: Duration = Duration::from_millis(50);

/// A record of a segment that is being emptied.
#[derive(Debug)]
pub(super) enum MovedRecord {
    /// A shard, its old index entry, and the cipher that has decrypted it.
    Shard { from: IndexEntry, record: ShardRecord, cipher: RecordCipher },
    /// A tombstone for the record at the entry's location.
    Tombstone(IndexEntry),
    /// A shard that is too damaged to copy.
    Lost(IndexEntry),
}

/// A compaction step that runs on the writer thread.
#[derive(Debug)]
pub(super) enum CompactionStep {
    /// Stops appending to this segment.
    Seal(u64),
    /// Appends copies of these records.
    Move(Vec<MovedRecord>),
    /// Drops the segment from the index if it has no live records.
    Forget(u64),
}

/// An error that interrupts the compaction of a segment.
#[derive(Debug, thiserror::Error)]
enum CompactionError {
    #[error("the device is closing")]
    Closed,
    #[error(transparent)]
    Device(#[from] ChangeError),
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error("a record can't be read now: {0}")]
    Record(#[from] RecordFault),
    #[error("file system error: {0}")]
    Io(#[from] std::io::Error),
    #[error("part of the segment is unreadable")]
    Unreadable,
    #[error("the segment still has live records")]
    InUse,
}

/// The thread that empties segments.
pub(super) struct Compactor {
    pub(super) shared: Arc<DeviceContext>,
    /// A weak sender, so that compaction does not keep the store open.
    pub(super) writes: mpsc::WeakSender<WriterRequest>,
    /// Disconnects when the store closes.
    pub(super) open: Receiver<Infallible>,
    pub(super) worker: WorkerHandle,
    pub(super) interval: Duration,
    pub(super) segment_bytes: u64,
    /// The time of the last check of the open segments.
    pub(super) checked_at: Cell<Instant>,
}

impl Compactor {
    /// Periodically compacts segments until the store closes.
    pub(super) fn run(self) {
        let mut choice =
            SegmentPicker::new(self.segment_bytes, self.interval, self.worker.queue_part(0));
        while self.wait(self.interval).is_ok() {
            while self.shared.failure().is_none() {
                match self.work(&mut choice) {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(CompactionError::Closed) => return,
                    Err(stop) => {
                        self.worker.failed(&stop);
                        tracing::warn!(
                            folder = %self.shared.folder.display(),
                            error = %stop,
                            "failed to compact a segment; will retry"
                        );
                        break;
                    }
                }
            }
        }
    }

    /// Compacts one segment. Returns `false` if none is worth compacting.
    fn work(&self, choice: &mut SegmentPicker) -> Result<bool, CompactionError> {
        self.shared.measure_allocation()?;
        let next = choice.next(&self.shared)?.filter(|_| !self.worker.is_paused());
        let Some(number) = next else { return Ok(false) };
        let _busy = self.worker.busy();
        let compacted = self.compact(number, choice).inspect_err(|_stop| choice.postpone(number));
        if matches!(compacted, Err(CompactionError::Unreadable | CompactionError::Record(_))) {
            let failures = choice.count_read_failure(number);
            if failures >= READ_FAILURES_MAX {
                self.shared.segments.abandon_emptying(number)?;
            }
            if failures == READ_FAILURES_MAX {
                self.report_unreadable(number)?;
            }
        }
        compacted.map(|()| true)
    }

    /// Reads the live shards of a segment, so that the unreadable ones are reported and repaired.
    fn report_unreadable(&self, number: u64) -> Result<(), CompactionError> {
        for IndexEntry { header, .. } in self.shared.index.in_segment(number)? {
            let started = Instant::now();
            let _reported =
                reader::read(&self.shared, header.key(), &(0..u32::MAX), BlockCheck::Verify);
            self.pause(header.payload_length.into(), started)?;
        }
        Ok(())
    }

    fn compact(&self, number: u64, choice: &mut SegmentPicker) -> Result<(), CompactionError> {
        self.run_step(CompactionStep::Seal(number))?;
        if self.shared.index.live_in(number).records == 0
            && self.shared.segments.has_lost_header(number)
        {
            // Recovery skips such a segment, so its tombstones have no effect and need no copies.
            self.remove(number)?;
            return Ok(self.shared.measure_allocation()?);
        }
        let segment = self.shared.segments.get(number)?;
        let plan = self.plan(&segment)?;
        if let Some(replayed) = self.shared.segments.replayed_of_unread(number)
            && (plan.is_complete() || plan.records > replayed)
        {
            // The node reopens the device, and the new index has the records that were skipped.
            self.shared
                .fail_index(&format!("segment {number} is readable again and must be indexed"));
            return Ok(());
        }
        if !plan.is_complete() {
            return Err(CompactionError::Unreadable);
        }
        if choice.is_futile(number, &plan, &self.shared) {
            return Ok(());
        }
        self.empty(&segment, plan)?;
        tracing::debug!(
            folder = %self.shared.folder.display(),
            segment = number,
            "a segment was compacted"
        );
        Ok(self.shared.measure_allocation()?)
    }

    /// Finds the records of a segment that must be kept.
    fn plan<'a>(&self, segment: &'a Segment) -> Result<CompactionPlan<'a>, CompactionError> {
        let mut plan = CompactionPlan::new(segment)?;
        loop {
            let started = Instant::now();
            let read = plan.scan_more(&self.shared)?;
            if read == 0 {
                return Ok(plan);
            }
            self.pause(read, started)?;
        }
    }

    fn empty(&self, segment: &Segment, plan: CompactionPlan<'_>) -> Result<(), CompactionError> {
        let number = segment.header.number;
        // The scan may have missed a live record. `resolve_missed` copies it if it is readable.
        if !plan.survivors.is_empty() || self.shared.index.live_in(number).records > 0 {
            self.shared.segments.begin_emptying(number)?;
        }
        let mut moved = Vec::new();
        let (mut bytes, mut started) = (0, Instant::now());
        for offset in plan.survivors {
            let Some((record, length)) = self.read(segment, offset)? else { continue };
            moved.push(record);
            bytes += length;
            if bytes >= MOVED_BYTES_MAX {
                self.run_step(CompactionStep::Move(std::mem::take(&mut moved)))?;
                self.pause(std::mem::take(&mut bytes), started)?;
                started = Instant::now();
            }
        }
        self.run_step(CompactionStep::Move(moved))?;
        self.resolve_missed(segment)?;
        self.remove(number)
    }

    /// Reads a record for copying and returns it with its length, or `None` if it is unusable.
    ///
    /// A damaged payload is reported and copied unchanged, because some blocks may be intact.
    fn read(
        &self,
        segment: &Segment,
        offset: u64,
    ) -> Result<Option<(MovedRecord, u64)>, CompactionError> {
        let Some(header) = or_damaged(segment.read_header(offset))? else { return Ok(None) };
        if let RecordKind::Tombstone(target) = header.kind {
            let deleted = IndexEntry { header: header.shard, location: target, table_checksum: 0 };
            return Ok(Some((MovedRecord::Tombstone(deleted), HEADER_LENGTH as u64)));
        }
        let location = Location { segment: segment.header.number, offset };
        let from =
            IndexEntry { header: header.shard, location, table_checksum: header.table_checksum };
        let found = match or_damaged(segment.read_record(offset, 0, u32::MAX))? {
            Some(found) => Some(found),
            None => {
                let known = self.shared.index.get(header.shard.key())?;
                if known.is_none_or(|known| known.location != location) {
                    // The shard has since been deleted and its payload punched out.
                    return Ok(None);
                }
                self.shared.report_corrupt(header.shard.key(), location);
                or_damaged(segment.read_unverified(offset, 0, u32::MAX))?
            }
        };
        Ok(found.map(|RecordBlocks { header, payload, checksums, cipher }| {
            let length = payload.len() as u64;
            (
                MovedRecord::Shard {
                    from,
                    cipher,
                    record: ShardRecord {
                        header: header.shard,
                        checksums,
                        payload: payload.into(),
                    },
                },
                length,
            )
        }))
    }

    /// Handles indexed shards that the scan missed. Copies those that are readable, and reports the
    /// others and removes them from the index.
    fn resolve_missed(&self, segment: &Segment) -> Result<(), CompactionError> {
        let number = segment.header.number;
        if self.shared.index.live_in(number).records == 0 {
            return Ok(());
        }
        for entry in self.shared.index.in_segment(number)? {
            let found = self.read(segment, entry.location.offset)?.map(|(record, _length)| record);
            let is_lost = found.is_none();
            if is_lost {
                self.shared.report_corrupt(entry.header.key(), entry.location);
            }
            self.run_step(CompactionStep::Move(vec![found.unwrap_or(MovedRecord::Lost(entry))]))?;
            // The report may be too late to look up the shard's chunk in the index.
            self.shared.needs_check.fetch_or(is_lost, Ordering::AcqRel);
        }
        Ok(())
    }

    /// Removes a segment that has no live records.
    fn remove(&self, number: u64) -> Result<(), CompactionError> {
        self.run_step(CompactionStep::Forget(number))?;
        // The flush is skipped on a full disk, which must not block the removal. After a crash,
        // recovery then finds the segment missing and rebuilds the index: slow, but correct.
        self.shared.flush_index()?;
        if self.shared.failure().is_some() {
            return Err(CompactionError::Closed);
        }
        let live = self.shared.index.live_in(number).records;
        assert_eq!(live, 0, "cannot remove segment {number}: it has live records");
        Ok(self.shared.segments.remove(number)?)
    }

    /// Runs a step on the writer thread and waits for it.
    fn run_step(&self, step: CompactionStep) -> Result<(), CompactionError> {
        let writes = self.writes.upgrade().ok_or(CompactionError::Closed)?;
        let (answer, answered) = oneshot::channel();
        writes
            .blocking_send(WriterRequest::Compact { step, answer })
            .map_err(|_closed| CompactionError::Closed)?;
        drop(writes);
        let is_done = answered.blocking_recv().map_err(|_ended| CompactionError::Closed)??;
        if is_done { Ok(()) } else { Err(CompactionError::InUse) }
    }

    /// Sleeps as long as the work took, or longer if the rate limit requires it.
    fn pause(&self, bytes: u64, started: Instant) -> Result<(), CompactionError> {
        let by_rate = Duration::from_micros(bytes * 1_000_000 / COMPACTION_BYTES_PER_SECOND);
        self.worker.done(bytes);
        self.wait(by_rate.max(started.elapsed()))?;
        while !self.worker.try_admit(bytes) {
            self.wait(ADMISSION_INTERVAL)?;
        }
        Ok(())
    }

    /// Sleeps, and runs the check for deleted or overwritten segment files if it is due. This way a
    /// long or throttled compaction does not delay that check.
    fn wait(&self, time: Duration) -> Result<(), CompactionError> {
        match self.open.recv_timeout(time) {
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Err(CompactionError::Closed),
            Ok(nothing) => match nothing {},
        }
        if self.checked_at.get().elapsed() >= self.interval && self.shared.failure().is_none() {
            self.checked_at.set(Instant::now());
            segment_check::run(&self.shared);
        }
        Ok(())
    }
}

/// Maps corruption to `None` but passes I/O errors on. An I/O error may be transient, so it must
/// not lead to the segment's removal, which could destroy the only copy of an intact record.
fn or_damaged<T>(read: Result<T, RecordFault>) -> Result<Option<T>, RecordFault> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(fault @ RecordFault::Io(_)) => Err(fault),
        Err(_damaged) => Ok(None),
    }
}
