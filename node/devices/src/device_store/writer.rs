//! The writer thread. It collects queued requests into a batch, writes and syncs the batch, updates
//! the index, and replies.
//!
//! **Nothing is acknowledged before it is durable, or after a write or sync has failed.** Such an
//! error fails the device, and the outcome of the requests in flight is unknown.

mod relocation;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use skep_frames::wire::FillLimit;
use skep_placement::checksum::verify_blocks;
use skep_placement::ids::Revision;
use tokio::sync::mpsc;

use super::appender::{AppendError, Appender};
use super::batch::{PendingReply, WriterBatch};
use super::cipher::RecordCipher;
use super::errors::{ChangeError, PutError};
use super::files::Space;
use super::fullness::Fullness;
use super::index::{IndexChange, IndexEntry, IndexedPosition};
use super::limits::{BATCH_BYTES_MAX, BATCH_REQUESTS_MAX};
use super::metrics;
use super::options::DeviceOptions;
use super::reader::read_entry;
use super::requests::WriterRequest;
use super::shard::{BlockCheck, ShardHeader, ShardKey, ShardRecord};
use super::shared::DeviceContext;

/// An error that stops all writes to this device.
enum Fatal {
    Device(String),
    Index(String),
}

/// An error from staging a put.
enum StagePutError {
    Refused(PutError),
    Fatal(Fatal),
}

/// An error from staging a tombstone or a compaction step.
enum StageChangeError {
    Full,
    Fatal(Fatal),
}

impl From<AppendError> for StagePutError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Full => StagePutError::Refused(PutError::Full),
            AppendError::Io(error) => {
                StagePutError::Fatal(Fatal::Device(format!("a write failed: {error}")))
            }
        }
    }
}

impl From<AppendError> for StageChangeError {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Full => StageChangeError::Full,
            AppendError::Io(error) => {
                StageChangeError::Fatal(Fatal::Device(format!("a write failed: {error}")))
            }
        }
    }
}

pub(super) struct DeviceWriter {
    shared: Arc<DeviceContext>,
    appender: Appender,
    index_flush_bytes: u64,
    unflushed_bytes: u64,
    /// A request that conflicted with the previous batch and starts the next one.
    carried: Option<WriterRequest>,
    /// The space of the file system at the start of the batch.
    space: Space,
    /// The payload bytes that the batch has written since.
    staged_bytes: u64,
}

impl DeviceWriter {
    pub(super) fn new(
        shared: Arc<DeviceContext>,
        appender: Appender,
        options: &DeviceOptions,
    ) -> Self {
        Self {
            shared,
            appender,
            index_flush_bytes: options.index_flush_bytes,
            unflushed_bytes: 0,
            carried: None,
            space: Space { total_bytes: 0, free_bytes: 0 },
            staged_bytes: 0,
        }
    }

    /// Runs until the store is closed or dropped. Dropping skips the final index flush, like a
    /// crash.
    pub(super) fn run(mut self, mut queue: mpsc::Receiver<WriterRequest>) {
        loop {
            let Some(first) = self.carried.take().or_else(|| queue.blocking_recv()) else { return };
            let requests = self.collect(first, &mut queue);
            let mut batch = WriterBatch::default();
            if let Err(fatal) = self.work(requests, &mut batch) {
                self.fail_device(&fatal);
                let reason = self.shared.failure().unwrap_or_default().to_owned();
                batch.waiting.drain(..).for_each(|waiting| waiting.fail(&reason));
            }
            if batch.is_last {
                return;
            }
        }
    }

    /// Collects queued requests up to the batch limits, with at most one request per shard.
    fn collect(
        &mut self,
        first: WriterRequest,
        queue: &mut mpsc::Receiver<WriterRequest>,
    ) -> Vec<WriterRequest> {
        let mut touched: BTreeSet<ShardKey> = first.key().into_iter().collect();
        let mut bytes = first.bytes();
        let needs_own_batch = first.needs_own_batch();
        let mut requests = vec![first];
        while !needs_own_batch && requests.len() < BATCH_REQUESTS_MAX && bytes < BATCH_BYTES_MAX {
            let Ok(request) = queue.try_recv() else { break };
            if request.needs_own_batch() || request.key().is_some_and(|key| !touched.insert(key)) {
                self.carried = Some(request);
                break;
            }
            bytes += request.bytes();
            requests.push(request);
        }
        requests
    }

    fn work(&mut self, requests: Vec<WriterRequest>, batch: &mut WriterBatch) -> Result<(), Fatal> {
        self.measure_space()?;
        let mut stopped = None;
        for request in requests {
            if let Some(reason) = self.shared.failure() {
                refuse(request, reason, batch);
            } else if let Err(fatal) = self.stage(request, batch) {
                // Fail the device now, so that the remaining requests are rejected with this
                // reason.
                self.fail_device(&fatal);
                stopped = Some(fatal);
            }
        }
        if let Some(fatal) = stopped {
            return Err(fatal);
        }
        if self.shared.failure().is_some() {
            return Ok(());
        }
        let began = Instant::now();
        fail::fail_point!(super::failpoints::BEFORE_SYNC);
        let synced = self.appender.sync();
        if self.appender.syncs > 0 {
            self.note_sync(began);
        }
        self.count_appends();
        synced.map_err(|error| Fatal::Device(format!("an fdatasync failed: {error}")))?;
        self.index_batch(batch)?;
        // A batch without a put holds at most the copies that compaction makes of known shards.
        for change in batch.changes.iter().filter(|_| batch.written > 0) {
            if let IndexChange::Insert(entry) = change {
                self.shared.candidates.add(entry.header.instance);
            }
        }
        fail::fail_point!(super::failpoints::BEFORE_ACKNOWLEDGE);
        self.shared.count(&self.shared.counts.writes, metrics::SHARDS_WRITTEN, batch.written);
        self.shared.count(&self.shared.counts.deletions, metrics::SHARDS_DELETED, batch.deleted);
        batch.waiting.drain(..).for_each(PendingReply::acknowledge);
        Ok(())
    }

    /// Measures the free space for a new batch.
    fn measure_space(&mut self) -> Result<(), Fatal> {
        if self.shared.failure().is_some() {
            return Ok(());
        }
        let space = self.shared.files.space(&self.shared.folder);
        self.space = space
            .map_err(|error| Fatal::Device(format!("its free space can't be read: {error}")))?;
        self.staged_bytes = 0;
        Ok(())
    }

    fn stage(&mut self, request: WriterRequest, batch: &mut WriterBatch) -> Result<(), Fatal> {
        match request {
            WriterRequest::Put { record, limit, answer } => {
                match self.stage_put(&record, limit, batch) {
                    Ok(()) => batch.waiting.push(PendingReply::Put(answer)),
                    Err(StagePutError::Refused(error)) => drop(answer.send(Err(error))),
                    Err(StagePutError::Fatal(fatal)) => {
                        batch.waiting.push(PendingReply::Put(answer));
                        return Err(fatal);
                    }
                }
            }
            WriterRequest::Delete { key, up_to, answer } => {
                match self.stage_delete(key, up_to, batch) {
                    Ok(was_there) => batch.waiting.push(PendingReply::Delete(answer, was_there)),
                    Err(StageChangeError::Full) => drop(answer.send(Err(ChangeError::Full))),
                    Err(StageChangeError::Fatal(fatal)) => {
                        batch.waiting.push(PendingReply::Delete(answer, false));
                        return Err(fatal);
                    }
                }
            }
            WriterRequest::Compact { step, answer } => match self.compact(step, batch) {
                Ok(is_done) => batch.waiting.push(PendingReply::Compact(answer, is_done)),
                Err(StageChangeError::Full) => drop(answer.send(Err(ChangeError::Full))),
                Err(StageChangeError::Fatal(fatal)) => {
                    batch.waiting.push(PendingReply::Compact(answer, false));
                    return Err(fatal);
                }
            },
            WriterRequest::Close { answer } => {
                batch.is_last = true;
                batch.waiting.push(PendingReply::Close(answer));
            }
        }
        Ok(())
    }

    fn stage_put(
        &mut self,
        record: &ShardRecord,
        limit: FillLimit,
        batch: &mut WriterBatch,
    ) -> Result<(), StagePutError> {
        check(record).map_err(StagePutError::Refused)?;
        let key = record.header.key();
        let known = self
            .shared
            .index
            .get(key)
            .map_err(|error| StagePutError::Fatal(Fatal::Index(error.to_string())))?;
        let mut is_intact = false;
        if let Some(known) = &known {
            is_intact = self.is_stored(known, record).map_err(StagePutError::Refused)?;
            // If the stored copy has a lower revision, write the shard again, because a deletion of
            // that copy may be in flight.
            if is_intact && known.header.revision >= record.header.revision {
                return Ok(());
            }
        }
        let length = record.payload.len() as u64;
        let room = match limit {
            // An upload should not wait for the locks behind the other figures.
            FillLimit::Full => self.shared.reserve.available(self.space),
            _ => Fullness::measured(&self.shared, self.space).room(limit),
        };
        if room < self.staged_bytes + length {
            return Err(StagePutError::Refused(PutError::Full));
        }
        let appended = self.appender.append_shard(record);
        let was_refused = matches!(appended, Err(AppendError::Full));
        self.shared.was_refused.store(was_refused, Ordering::Relaxed);
        let entry = appended?;
        self.staged_bytes += length;
        if is_intact {
            // The old copy is intact, so sync the new copy before writing the old one's tombstone.
            // Otherwise a power cut could keep the tombstone and lose the new copy.
            self.appender.sync().map_err(AppendError::Io)?;
        }
        if let Some(old) = known {
            self.appender.append_tombstone(&old)?;
            batch.changes.push(IndexChange::Remove(old));
            batch.freed.push(old);
        }
        batch.changes.push(IndexChange::Insert(entry));
        batch.written += 1;
        Ok(())
    }

    /// Returns whether the shard is already stored intact. A damaged copy must be replaced.
    fn is_stored(&self, known: &IndexEntry, record: &ShardRecord) -> Result<bool, PutError> {
        if !same_content(&known.header, &record.header) || self.has_other_table(known, record) {
            return Err(PutError::Conflict);
        }
        match read_entry(&self.shared, known, &(0..known.header.blocks()), BlockCheck::Verify) {
            Ok(stored) if stored.checksums == record.checksums => Ok(true),
            Ok(_other_bytes) => Err(PutError::Conflict),
            Err(fault) if fault.is_damage() => Ok(false),
            Err(fault) => Err(PutError::Failed { reason: fault.to_string() }),
        }
    }

    /// Returns true if the stored shard is known to have other checksums. An encrypted one cannot
    /// be compared without the nonce in its header.
    fn has_other_table(&self, known: &IndexEntry, record: &ShardRecord) -> bool {
        let differs = |cipher: RecordCipher| {
            crc32c::crc32c(&cipher.encrypt_table(&record.checksums)) != known.table_checksum
        };
        if self.shared.segments.key.is_none() {
            return differs(RecordCipher::default());
        }
        let segment = self.shared.segments.get(known.location.segment);
        segment
            .and_then(|segment| segment.read_cipher(known.location.offset))
            .is_ok_and(|(_header, cipher)| differs(cipher))
    }

    fn stage_delete(
        &mut self,
        key: ShardKey,
        up_to: Revision,
        batch: &mut WriterBatch,
    ) -> Result<bool, StageChangeError> {
        let known = self
            .shared
            .index
            .get(key)
            .map_err(|error| StageChangeError::Fatal(Fatal::Index(error.to_string())))?;
        let Some(entry) = known.filter(|known| known.header.revision <= up_to) else {
            return Ok(false);
        };
        self.appender.append_tombstone(&entry)?;
        batch.changes.push(IndexChange::Remove(entry));
        batch.freed.push(entry);
        batch.deleted += 1;
        Ok(true)
    }

    /// Makes the batch visible in the index, frees deleted payloads, and advances the index
    /// positions.
    fn index_batch(&mut self, batch: &mut WriterBatch) -> Result<(), Fatal> {
        assert!(self.appender.is_synced(), "records must be durable before they are indexed");
        assert!(batch.frees_only_removed(), "a payload must leave the index before it is freed");
        let failed = |error: super::errors::IndexError| Fatal::Index(error.to_string());
        fail::fail_point!(super::failpoints::BEFORE_INDEX);
        let index = &self.shared.index;
        let before = index.ledger().positions;
        let [large, small] = self.appender.positions();
        let positions = [large.or(before[0]), small.or(before[1])];
        if batch.freed.is_empty() {
            if positions != before || !batch.changes.is_empty() {
                index.commit(&batch.changes, Some(positions)).map_err(failed)?;
            }
        } else {
            // Remove the entries before punching, so that readers do not mistake the holes for
            // damage. Advance the positions last, so that recovery repeats the punch after a crash.
            index.commit(&batch.changes, None).map_err(failed)?;
            fail::fail_point!(super::failpoints::DELETE);
            let refused = batch
                .freed
                .iter()
                .filter(|entry| !self.shared.segments.punch(entry.location))
                .count();
            metrics::counter(metrics::PUNCHES_FAILED, self.shared.identity.device)
                .increment(refused as u64);
            index.commit(&[], Some(positions)).map_err(failed)?;
        }
        // Flush the index when a new segment has been started, so that it lists every segment with
        // an acknowledged record. Otherwise, if that segment's file were lost, recovery would not
        // notice.
        let segment = |position: IndexedPosition| position.map(|position| position.segment);
        let has_new_segment = positions.map(segment) != before.map(segment);
        if has_new_segment || self.unflushed_bytes >= self.index_flush_bytes || batch.is_last {
            self.shared.flush_index().map_err(failed)?;
            self.unflushed_bytes = 0;
        }
        Ok(())
    }

    fn note_sync(&self, began: Instant) {
        let average = &self.shared.counts.sync_micros;
        let took = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
        average.store(average.load(Ordering::Relaxed) / 8 * 7 + took / 8, Ordering::Relaxed);
    }

    fn count_appends(&mut self) {
        let bytes = std::mem::take(&mut self.appender.bytes_written);
        self.unflushed_bytes += bytes;
        self.shared.count(&self.shared.counts.bytes_written, metrics::BYTES_WRITTEN, bytes);
        let syncs = std::mem::take(&mut self.appender.syncs);
        self.shared.count(&self.shared.counts.fsyncs, metrics::FSYNCS, syncs);
    }

    fn fail_device(&self, fatal: &Fatal) {
        match fatal {
            Fatal::Device(reason) => self.shared.fail(reason),
            Fatal::Index(reason) => self.shared.fail_index(reason),
        }
    }
}

/// Rejects a request because the device has failed. A close request still stops the thread.
fn refuse(request: WriterRequest, reason: &str, batch: &mut WriterBatch) {
    let reason = reason.to_owned();
    match request {
        WriterRequest::Put { answer, .. } => drop(answer.send(Err(PutError::Failed { reason }))),
        WriterRequest::Delete { answer, .. } | WriterRequest::Compact { answer, .. } => {
            drop(answer.send(Err(ChangeError::Failed { reason })));
        }
        WriterRequest::Close { answer } => {
            batch.is_last = true;
            drop(answer.send(Err(ChangeError::Failed { reason })));
        }
    }
}

/// Returns whether two headers describe the same shard. Placement group and revision may differ,
/// because a shard can move away and back.
fn same_content(stored: &ShardHeader, sent: &ShardHeader) -> bool {
    let group_of_sent = ShardHeader { pg: sent.pg, revision: sent.revision, ..*stored };
    group_of_sent == *sent
}

/// Validates the header, lengths and checksums of an incoming shard.
fn check(record: &ShardRecord) -> Result<(), PutError> {
    if let Some(fault) = record.header.fault() {
        return Err(PutError::Header(fault));
    }
    let ShardRecord { header, checksums, payload } = record;
    if payload.len() != header.payload_length as usize
        || checksums.len() != header.blocks() as usize
    {
        return Err(PutError::Length);
    }
    verify_blocks(header.key().address(), 0, payload, checksums)
        .map_err(|wrong| PutError::Checksum { block: wrong.block })
}
