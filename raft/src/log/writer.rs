//! The writer: a single thread that groups queued requests into batches and syncs them in order.
//!
//! **A batch is written only after the previous one is durable.** A valid batch therefore *proves*
//! that all earlier ones were durable, which lets recovery distinguish corruption from a torn tail.
//!
//! After a failed write or sync, nothing more is written or acknowledged. The only exception is a
//! write that finds the disk full, which is retried after releasing reserved space.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Instant;

use metrics::counter;

use super::batch::BatchBody;
use super::durable::{DurableState, SegmentUse};
use super::error::LogError;
use super::files::{LogFile, LogFiles, write_with_space};
use super::header::LogSegmentHeader;
use super::memory::{OnDurable, QueuedWrite};
use super::record::{GroupKey, Record};
use super::recovery::LogOwner;
use super::segment::{self, OpenLogSegment};
use super::shared::{LogShared, Pressure};
use super::slot::RecordLocation;
use super::{Salt, cipher, limits, metrics as names};

/// The writer thread's next action.
enum WriterAction {
    /// Requests are queued.
    Batch,
    /// The log is idle. An empty batch is due, to prove to recovery that the last one was durable.
    Settle,
    /// The log has failed, or it is closing and the queue is empty.
    Stop,
}

/// The only writer of the log's segments.
pub(crate) struct LogWriter {
    pub(crate) shared: Arc<LogShared>,
    pub(crate) files: Arc<dyn LogFiles>,
    pub(crate) identity: LogOwner,
    pub(crate) salt: Salt,
    pub(crate) segment_bytes_max: u64,
    pub(crate) durable: DurableState,
    pub(crate) segment: OpenLogSegment,
    pub(crate) next_number: u64,
    /// True if the last batch holds requests and no batch follows it yet, so that recovery would
    /// have no proof that it was durable.
    pub(crate) unproven: bool,
}

impl std::fmt::Debug for LogWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer")
            .field("segment", &self.segment)
            .field("next_number", &self.next_number)
            .finish_non_exhaustive()
    }
}

/// A record of the batch that is being written.
struct BatchedRecord {
    key: GroupKey,
    record: Record,
    sequence: u64,
    start: usize,
    length: usize,
}

impl LogWriter {
    /// Writes until the log is closed or fails. Treats a panic as a failure, so that pending
    /// requests do not wait forever.
    pub(crate) fn run(mut self) {
        let shared = Arc::clone(&self.shared);
        if catch_unwind(AssertUnwindSafe(|| self.work())).is_err() {
            shared.fail(&LogError::Stopped { reason: "its writer panicked".into() }, Vec::new());
        }
    }

    fn work(&mut self) {
        loop {
            let written = match self.wait() {
                WriterAction::Batch => self.step().map(drop),
                WriterAction::Settle => self.settle(),
                WriterAction::Stop => {
                    // `settle` reports its own failure.
                    let _reported = self.settle();
                    return;
                }
            };
            if written.is_err() {
                return;
            }
        }
    }

    fn wait(&self) -> WriterAction {
        let mut memory = self.shared.memory();
        let quiet_since = Instant::now();
        loop {
            if memory.stopped.is_some() {
                return WriterAction::Stop;
            }
            if !memory.waiting.is_empty() {
                return WriterAction::Batch;
            }
            if memory.closing {
                return WriterAction::Stop;
            }
            let left = self.shared.idle_delay.saturating_sub(quiet_since.elapsed());
            if (self.unproven && left.is_zero()) || self.is_retired(self.segment.number) {
                return WriterAction::Settle;
            }
            memory = if self.unproven {
                let (memory, _timed_out) = self
                    .shared
                    .work
                    .wait_timeout(memory, left)
                    .unwrap_or_else(PoisonError::into_inner);
                memory
            } else {
                self.shared.work.wait(memory).unwrap_or_else(PoisonError::into_inner)
            };
        }
    }

    /// Writes one batch of queued requests. Returns false if the queue was empty.
    ///
    /// # Errors
    /// The log has failed, now or earlier. All pending requests have been notified.
    pub(crate) fn step(&mut self) -> Result<bool, LogError> {
        let taken = {
            let mut memory = self.shared.memory();
            if let Some(reason) = &memory.stopped {
                return Err(LogError::Stopped { reason: Arc::clone(reason) });
            }
            memory.take_batch()
        };
        if taken.is_empty() {
            return Ok(false);
        }
        if taken.iter().all(|waiting| waiting.record.is_none()) {
            self.shared.acknowledge(taken.into_iter().filter_map(|waiting| waiting.done).collect());
            return Ok(true);
        }
        self.write(taken, true).map(|()| true)
    }

    /// Writes a batch that holds no requests, only the commit positions that are still unwritten.
    /// It does nothing unless one of two cases applies. First, no batch follows the last one yet:
    /// recovery could then mistake damage to that batch for a torn tail, and one more batch rules
    /// that out. Second, the log is closing, so unwritten commit positions would be lost. It also
    /// leaves a retired segment.
    ///
    /// # Errors
    /// See [`Self::step`].
    pub(crate) fn settle(&mut self) -> Result<(), LogError> {
        let last_chance = {
            let memory = self.shared.memory();
            if let Some(reason) = &memory.stopped {
                return Err(LogError::Stopped { reason: Arc::clone(reason) });
            }
            memory.closing && memory.has_committed()
        };
        let is_due = self.unproven || last_chance || self.is_retired(self.segment.number);
        if is_due { self.write(Vec::new(), false) } else { Ok(()) }
    }

    fn is_retired(&self, segment: u64) -> bool {
        segment <= self.shared.retired_up_to.load(Ordering::Relaxed)
    }

    /// Marks the last batch as durable. The mark only reaches the page cache, so no request waits
    /// for a second sync, and it is still exact after a crash of the process.
    fn mark_end(&self) {
        let end = self.durable.end(self.next_number - 1);
        let marked = *self.shared.end.lock().unwrap_or_else(PoisonError::into_inner);
        assert!(marked.batch <= end.batch, "a lower mark would hide the loss of a batch");
        self.files.mark_end(end);
        *self.shared.end.lock().unwrap_or_else(PoisonError::into_inner) = end;
    }

    fn write(&mut self, taken: Vec<QueuedWrite>, unproven: bool) -> Result<(), LogError> {
        let (body, batched, done) = self.encode_batch(taken);
        let written = Arc::clone(&self.shared.sync_times).measure(|| self.write_batch(body));
        match written {
            Ok(offset) => {
                self.unproven = unproven;
                self.index_batch(batched, offset);
                if unproven {
                    self.mark_end();
                }
                self.shared.acknowledge(done);
                self.remove_oldest().inspect_err(|error| self.shared.fail(error, Vec::new()))
            }
            Err(error) => {
                self.shared.fail(&error, done);
                Err(error)
            }
        }
    }

    /// Encodes the dequeued requests and the commit positions that may be written with them.
    fn encode_batch(
        &self,
        taken: Vec<QueuedWrite>,
    ) -> (BatchBody, Vec<BatchedRecord>, Vec<OnDurable>) {
        assert!(
            taken.is_sorted_by_key(|request| request.sequence),
            "requests must reach the disk in submission order"
        );
        let bytes: usize = taken.iter().flat_map(|it| &it.record).map(Record::length).sum();
        // One further sector is for the padding, and one for the commit positions.
        let mut body = BatchBody::with_capacity(bytes + 2 * self.segment.sector as usize);
        let mut batched = Vec::with_capacity(taken.len());
        let mut done = Vec::new();
        let committed = self.shared.memory().take_committed();
        let records = taken
            .into_iter()
            .filter_map(|waiting| {
                done.extend(waiting.done);
                waiting.record.map(|record| (waiting.key, waiting.sequence, record))
            })
            .chain(
                committed.into_iter().map(|(key, position)| (key, 0, Record::Committed(position))),
            );
        for (key, sequence, record) in records {
            let length = record.length();
            let start = body.push(key, &record);
            batched.push(BatchedRecord { key, record, sequence, start, length });
        }
        (body, batched, done)
    }

    /// Writes and syncs a batch. Returns its offset in the segment.
    fn write_batch(&mut self, body: BatchBody) -> Result<u64, LogError> {
        let full =
            self.segment.end + body.stored_bytes(self.segment.sector) > self.segment_bytes_max;
        if (full && self.segment.end > self.segment.start) || self.is_retired(self.segment.number) {
            self.roll()?;
        }
        let segment = &self.segment;
        assert!(
            segment.end.is_multiple_of(u64::from(segment.sector)),
            "batch at byte {} would share a sector with acknowledged data",
            segment.end
        );
        let bytes = body.frame(
            self.next_number,
            segment.salt,
            segment.sector,
            &segment.cipher,
            segment.end,
        );
        let name = || segment::name(segment.number);
        fail::fail_point!("log-before-write");
        write_with_space(&*self.files, || segment.file.write_at(&bytes, segment.end))
            .map_err(|error| LogError::io("write", name(), error))?;
        fail::fail_point!("log-before-sync");
        sync(segment.file.as_ref()).map_err(|error| LogError::io("sync", name(), error))?;
        fail::fail_point!("log-after-sync");
        let length = u64::try_from(bytes.len()).expect("a length fits into 64 bits");
        let offset = self.segment.end;
        self.segment.end += length;
        self.next_number += 1;
        counter!(names::BATCHES).increment(1);
        counter!(names::SYNCS).increment(1);
        counter!(names::BYTES).increment(length);
        Ok(offset)
    }

    /// Starts a new segment for the next batch.
    fn roll(&mut self) -> Result<(), LogError> {
        let header = LogSegmentHeader {
            cluster: self.identity.cluster,
            node: self.identity.node,
            segment: self.segment.number + 1,
            first: self.next_number,
            salt: (self.salt)(),
            key_prefix: cipher::new_prefix(self.files.as_ref())?,
            sector: self.files.sector_bytes(),
            hard_state: self.durable.hard_state.clone(),
        };
        assert!(
            !self.durable.segments.contains_key(&header.segment),
            "rolling over would overwrite segment {}",
            header.segment
        );
        let _changing = self.shared.folder();
        self.segment = segment::create(self.files.as_ref(), &header, None)?;
        counter!(names::SYNCS).increment(1);
        self.shared.memory().files.insert(self.segment.number, self.segment.reader());
        self.durable.segments.insert(
            self.segment.number,
            SegmentUse { bytes: self.segment.end, ..SegmentUse::default() },
        );
        Ok(())
    }

    /// Records the effects and entry locations of a batch that has become durable.
    fn index_batch(&mut self, batched: Vec<BatchedRecord>, offset: u64) {
        let segment = self.segment.number;
        let mut memory = self.shared.memory();
        let mut entries = 0;
        for batched in batched {
            self.durable.apply(segment, batched.key, &batched.record);
            if let Record::Entry(entry) = &batched.record {
                entries += 1;
                let start = u64::try_from(batched.start).expect("a length fits into 64 bits");
                let location = RecordLocation {
                    segment,
                    offset: u32::try_from(offset + start).expect("a segment is smaller than 4 GiB"),
                    length: u32::try_from(batched.length).expect("a record is smaller than 4 GiB"),
                };
                assert!(
                    u64::from(location.offset) + u64::from(location.length) <= self.segment.end,
                    "entry at {location:?} extends beyond the synced part of its segment"
                );
                memory.locate(batched.key, entry.position.index, batched.sequence, location);
            }
        }
        memory.evict();
        drop(memory);
        if let Some(segment_use) = self.durable.segments.get_mut(&segment) {
            segment_use.bytes = self.segment.end;
        }
        counter!(names::ENTRIES).increment(entries);
    }

    /// Unlinks unneeded segments, oldest first, and reports how full the log is and which groups
    /// prevent old segments from being deleted.
    ///
    /// # Errors
    /// Unlinking a file or syncing the folder failed.
    pub(crate) fn remove_oldest(&mut self) -> Result<(), LogError> {
        while let Some(oldest) = self.durable.removable() {
            assert!(oldest < self.segment.number, "cannot unlink the active segment {oldest}");
            // Entries are removed from memory first and on disk second. Once the durable state no
            // longer needs a segment, nothing in memory can refer to it.
            let in_use = self.shared.memory().has_log_starting_in(oldest);
            assert!(!in_use, "cannot unlink segment {oldest}: it still has live entries");
            let name = segment::name(oldest);
            let _changing = self.shared.folder();
            fail::fail_point!("log-before-unlink");
            match self.files.unlink(&name) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                unlinked => unlinked.map_err(|error| LogError::io("unlink", &name, error))?,
            }
            self.files
                .sync_folder()
                .map_err(|error| LogError::io("sync the folder of", &name, error))?;
            self.durable.segments.remove(&oldest);
            self.shared.memory().files.remove(&oldest);
        }
        let kept_bytes = self.durable.kept_bytes();
        let room_bytes = self.shared.kept_bytes_max / limits::PRESSURE_DIVISOR;
        *self.shared.excess.lock().unwrap_or_else(PoisonError::into_inner) =
            self.durable.excess(room_bytes, |segment| self.is_retired(segment));
        let pressed = kept_bytes > room_bytes
            || self.durable.segments.keys().next().is_some_and(|oldest| self.is_retired(*oldest));
        let pinning = if pressed { self.durable.pinning() } else { Vec::new() };
        self.shared.publish(Pressure {
            kept_bytes,
            full: kept_bytes >= self.shared.kept_bytes_max,
            pinning,
        });
        Ok(())
    }
}

/// Syncs a batch. Failpoints can fail the sync, or skip it to check that the power-cut tests detect
/// data loss.
fn sync(file: &dyn LogFile) -> io::Result<()> {
    fail::fail_point!("log-skip-sync", |_left_out| Ok(()));
    fail::fail_point!("log-fail-sync", |_failed| Err(io::Error::other(
        "a test has this sync fail"
    )));
    file.sync_data()
}
