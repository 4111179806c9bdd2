//! The device store keeps shards in one data directory.
//!
//! A device is a folder with append-only segment files and an index that can be rebuilt from them.
//! It knows nothing about other devices or about placement. One thread writes, several read, and
//! one compacts. Callers await their replies asynchronously.
//!
//! **A shard acknowledged by [`DeviceStore::put`] is durable, and a read returns either its exact
//! bytes or an error.** Shards are never overwritten, and only [`DeviceStore::delete`] deletes
//! them.

mod adoption;
mod aligned;
mod allocation;
mod appender;
mod batch;
mod candidates;
mod cipher;
mod compaction;
mod direct_read;
mod errors;
mod events;
mod failpoints;
mod fields;
mod files;
mod fullness;
mod identity;
mod index;
mod inspect;
pub mod limits;
pub mod metrics;
mod options;
mod progress;
mod reader;
mod record;
mod recovery;
mod replies;
mod requests;
mod reserve;
mod scan;
mod segment;
mod segment_check;
mod segment_set;
mod shard;
mod shared;
mod stall;
#[cfg(test)]
mod tests;
mod usage;
mod whole_shard;
mod writer;

use std::convert::Infallible;
use std::fs::{File, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use skep_cipher::DiskKey;
use skep_frames::wire::FillLimit;
use skep_placement::ids::{DeviceId, InstanceId, Revision};
use tokio::sync::{mpsc, oneshot};

pub use adoption::adopt;
pub use candidates::SweepCandidates;
pub use errors::{ChangeError, IndexError, OpenError, PutError, ReadError};
pub use events::DeviceEvent;
pub use failpoints::{FAILPOINTS, SKIP_SYNC};
pub use files::{DeviceFiles, SegmentFile, Space, SystemFiles};
pub use fullness::Fullness;
pub use identity::RECORDS_FOLDER;
pub use identity::check_key;
pub use identity::is_key_copy;
pub use identity::is_vacant;
pub use identity::original_identity;
pub use identity::{DeviceIdentity, GROWTH_MARK_FILE, IDENTITY_FILE, identity_of};
pub use index::{Change, IndexBackend, IndexProvider, KeyValue, MemoryIndexes, RocksIndexes};
pub use inspect::{InspectedRecord, SegmentInspection, inspect_segment};
pub use options::{DeviceOptions, OptionFault};
pub use progress::OpenProgress;
pub use record::{Location, RecordHeader, RecordKind};
pub use recovery::needs_rebuild;
pub use segment::{RecordFault, SegmentClass, SegmentHeader};
pub use shard::{BlockCheck, HeaderFault, ShardBlocks, ShardHeader, ShardKey, ShardRecord};
pub use usage::{DeviceStoreState, DeviceUsage};

use cipher::KeyFingerprint;
use compaction::Compactor;
use events::Events;
use requests::{ReaderRequest, ReplySender, WriterRequest};
use reserve::Reserve;
use segment_set::{SEGMENT_FOLDER, SegmentSet};
use shared::{DeviceContext, DeviceParts};
use writer::DeviceWriter;

/// One open device.
#[derive(Debug)]
pub struct DeviceStore {
    shared: Arc<DeviceContext>,
    /// `None` once the store is closed.
    queues: RwLock<Option<Queues>>,
    /// Closes when the last thread has exited.
    ended: tokio::sync::Mutex<mpsc::Receiver<Infallible>>,
    has_unreported_loss: AtomicBool,
}

#[derive(Clone, Debug)]
struct Queues {
    writes: mpsc::Sender<WriterRequest>,
    reads: mpsc::Sender<ReaderRequest>,
    /// Dropping this sender stops compaction. Nothing is ever sent on it.
    _open: std::sync::mpsc::Sender<Infallible>,
}

impl DeviceStore {
    /// Opens a device: verifies its identity, locks the folder, and brings the index up to date.
    /// A device that is initialized with a key is encrypted, and opens only with that key.
    ///
    /// This blocks while it scans unindexed records, so call it where blocking is allowed.
    ///
    /// # Errors
    /// [`OpenError`], whose message includes the folder and a remedy.
    pub fn open(options: DeviceOptions, key: Option<DiskKey>) -> Result<DeviceStore, OpenError> {
        Self::open_watched(options, key, &OpenProgress::default())
    }

    /// Like [`Self::open`], but another thread can watch and cancel the opening.
    pub fn open_watched(
        mut options: DeviceOptions,
        key: Option<DiskKey>,
        progress: &OpenProgress,
    ) -> Result<DeviceStore, OpenError> {
        let faults = options.validate();
        if !faults.is_empty() {
            return Err(OpenError::Options(faults));
        }
        let folder = options.folder.clone();
        let folder = folder.as_path();
        let io = |source| OpenError::io(folder, source);
        if !std::fs::exists(folder).map_err(io)? {
            return Err(OpenError::Missing { folder: folder.to_owned() });
        }
        options.segment_bytes = options.segment_bytes_on(options.files.space(folder).map_err(io)?);
        let lock = admit(&options, key.as_ref())?;
        close_subfolders(folder);
        let files = Arc::clone(&options.files);
        let segments =
            SegmentSet::list(folder, options.identity, files, options.open_files_max, key)
                .map_err(io)?;
        let segments = Arc::new(segments);
        let events = Events { device: options.identity.device, sender: options.events.clone() };
        let recovery::RecoveredDevice { index, appender, corrupt } =
            recovery::recover(&options, &segments, &events, progress).inspect_err(|error| {
                // A damaged index may open successfully and fail only when recovery looks up a key.
                if matches!(error, OpenError::Index { .. }) {
                    let _best_effort = recovery::mark_for_rebuild(folder);
                }
            })?;
        // Recovery may have created the index.
        close_subfolders(folder);
        let shared = Arc::new(DeviceContext::new(DeviceParts {
            folder: folder.to_owned(),
            identity: options.identity,
            files: Arc::clone(&options.files),
            reserve: Reserve {
                bytes: options.reserve_bytes,
                thousandths: options.reserve_thousandths,
            },
            segments,
            index,
            events,
            lock,
        }));
        shared.count(&shared.counts.corrupt, metrics::RECORDS_CORRUPT, corrupt);
        shared.measure_allocation().map_err(io)?;
        let writer = DeviceWriter::new(Arc::clone(&shared), appender, &options);
        start(shared, writer, &options).map_err(io)
    }

    /// Returns true if recovery at startup found that records may have been lost, and the cluster
    /// may not have been told yet.
    pub fn has_unreported_loss(&self) -> bool {
        self.has_unreported_loss.load(Ordering::Relaxed)
    }

    /// Records that the cluster knows about the lost records.
    pub async fn note_loss_reported(&self) {
        self.has_unreported_loss.store(false, Ordering::Relaxed);
        let mark = self.shared.folder.join(recovery::LOSS_MARK);
        // Ignore errors. If the marker file stays, the only cost is a needless scrub after the next
        // start.
        let _best_effort = tokio::task::spawn_blocking(|| std::fs::remove_file(mark)).await;
    }

    /// Returns true if the index should be compared with the chunk records: once after the opening,
    /// and whenever it has dropped a damaged record.
    pub fn take_check_request(&self) -> bool {
        self.shared.needs_check.swap(false, Ordering::AcqRel)
    }

    /// Returns what the sweep has still to look at on this device.
    pub fn sweep_candidates(&self) -> Arc<SweepCandidates> {
        Arc::clone(&self.shared.candidates)
    }

    /// Returns the device's id.
    pub fn device(&self) -> DeviceId {
        self.shared.identity.device
    }

    /// Stores a shard durably. Storing the same shard again succeeds, and replaces the stored copy
    /// only if that is damaged or was written for a lower revision.
    ///
    /// # Errors
    /// [`PutError`]. After `Failed`, the shard may or may not be stored.
    ///
    /// # Cancel safety
    /// If the future is dropped, the shard may or may not be stored.
    pub async fn put(&self, record: ShardRecord) -> Result<(), PutError> {
        self.put_within(record, FillLimit::Full).await
    }

    /// Returns the part of the reserve that [`FillLimit::HalfReserve`] may use at this usage.
    pub fn spare_reserve_bytes(&self, usage: &DeviceUsage) -> u64 {
        let space = Space { total_bytes: usage.total_bytes, free_bytes: usage.free_bytes };
        self.shared.reserve.spare(space)
    }

    /// Returns the number by which the kernel knows the device's file system.
    pub fn file_system(&self) -> Option<u64> {
        Some(rustix::fs::stat(&self.shared.folder).ok()?.st_dev)
    }

    /// Stores a shard like [`Self::put`], but counts the device as full at `limit`.
    pub async fn put_within(&self, record: ShardRecord, limit: FillLimit) -> Result<(), PutError> {
        let (answer, answered) = oneshot::channel();
        let writes = self.queues().ok_or(PutError::Closed)?.writes;
        writes
            .send(WriterRequest::Put { record, limit, answer })
            .await
            .map_err(|_closed| PutError::Closed)?;
        drop(writes);
        answered.await.unwrap_or_else(|_ended| Err(PutError::Failed { reason: self.unanswered() }))
    }

    /// Deletes a shard durably and frees its space. Returns `false` if it did not exist.
    ///
    /// # Errors
    /// [`ChangeError`]. After `Failed`, the shard may or may not be deleted.
    ///
    /// # Cancel safety
    /// If the future is dropped, the shard may or may not be deleted.
    pub async fn delete(&self, key: ShardKey) -> Result<bool, ChangeError> {
        self.delete_up_to(key, Revision::MAX).await
    }

    /// Like [`Self::delete`], but keeps a copy that was written for a higher revision.
    ///
    /// # Errors
    /// [`ChangeError`]. After `Failed`, the shard may or may not be deleted.
    pub async fn delete_up_to(&self, key: ShardKey, up_to: Revision) -> Result<bool, ChangeError> {
        self.change(|answer| WriterRequest::Delete { key, up_to, answer }).await
    }

    /// Reads and verifies blocks of a shard. The end of the range is clamped to the shard's length.
    ///
    /// # Errors
    /// [`ReadError`]. For `Corrupt`, the device also sends an event.
    pub async fn read(&self, key: ShardKey, blocks: Range<u32>) -> Result<ShardBlocks, ReadError> {
        self.read_with(key, blocks, BlockCheck::Verify).await
    }

    /// Reads like [`Self::read`], but lets the caller choose whether the blocks are verified.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn read_with(
        &self,
        key: ShardKey,
        blocks: Range<u32>,
        check: BlockCheck,
    ) -> Result<ShardBlocks, ReadError> {
        let is_open = self.queues.read().unwrap_or_else(PoisonError::into_inner).is_some();
        if is_open && let Some(found) = whole_shard::read_cached(&self.shared, key, &blocks, check)
        {
            return Ok(found);
        }
        self.ask(|answer| ReaderRequest::Read { key, blocks, check, answer }).await
    }

    /// Returns a shard's header from the index, or `None` if the shard does not exist.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn stat(&self, key: ShardKey) -> Result<Option<ShardHeader>, ReadError> {
        self.ask(|answer| ReaderRequest::Stat { key, answer }).await
    }

    /// Returns the shards of an instance in order, up to `LIST_LIMIT_MAX`.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn find(&self, instance: InstanceId) -> Result<Vec<ShardHeader>, ReadError> {
        self.ask(|answer| ReaderRequest::Find { instance, answer }).await
    }

    /// Lists the shards that follow `after`, in key order. `limit` is capped at `LIST_LIMIT_MAX`.
    /// An empty page marks the end.
    pub async fn list(
        &self,
        after: Option<ShardKey>,
        limit: usize,
    ) -> Result<Vec<ShardHeader>, ReadError> {
        self.ask(|answer| ReaderRequest::List { after, limit, answer }).await
    }

    /// Lists a page of the shards of all placement groups that follow `after`. An empty page marks
    /// the end. This call blocks the thread.
    pub fn list_all(&self, after: Option<ShardKey>) -> Result<Vec<ShardHeader>, IndexError> {
        self.shared.index.list_all(after, limits::LIST_LIMIT_MAX)
    }

    /// Returns the device's state and statistics.
    ///
    /// # Errors
    /// Any error from querying the file system's free space.
    pub fn usage(&self) -> io::Result<DeviceUsage> {
        usage::measure(&self.shared)
    }

    /// Returns true if the file system had no room for the last shard, although it reported enough.
    pub fn was_refused(&self) -> bool {
        self.shared.was_refused.load(Ordering::Relaxed)
    }

    /// Returns the moving average of the time that a batch waits for its sync.
    pub fn sync_micros(&self) -> u64 {
        self.shared.counts.sync_micros.load(Ordering::Relaxed)
    }

    /// Finishes queued requests, flushes the index, stops the threads and unlocks the folder. Later
    /// requests fail with `Closed`. Closing is idempotent.
    ///
    /// # Errors
    /// [`ChangeError::Failed`] if the device had failed or the flush fails. The next start then has
    /// more to scan.
    pub async fn close(&self) -> Result<(), ChangeError> {
        let result = match self.change(|answer| WriterRequest::Close { answer }).await {
            Err(ChangeError::Closed) => Ok(()),
            other => other,
        };
        self.end().await;
        self.shared.unlock();
        result
    }

    /// Drops the queues and waits for the threads to exit.
    async fn end(&self) {
        self.queues.write().unwrap_or_else(PoisonError::into_inner).take();
        let nothing = self.ended.lock().await.recv().await;
        debug_assert!(nothing.is_none(), "no one can send on this channel");
    }

    fn queues(&self) -> Option<Queues> {
        self.queues.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn change<T>(
        &self,
        request: impl FnOnce(ReplySender<Result<T, ChangeError>>) -> WriterRequest,
    ) -> Result<T, ChangeError> {
        let (answer, answered) = oneshot::channel();
        let writes = self.queues().ok_or(ChangeError::Closed)?.writes;
        writes.send(request(answer)).await.map_err(|_closed| ChangeError::Closed)?;
        drop(writes);
        answered
            .await
            .unwrap_or_else(|_ended| Err(ChangeError::Failed { reason: self.unanswered() }))
    }

    async fn ask<T>(
        &self,
        request: impl FnOnce(ReplySender<Result<T, ReadError>>) -> ReaderRequest,
    ) -> Result<T, ReadError> {
        let (answer, answered) = oneshot::channel();
        let reads = self.queues().ok_or(ReadError::Closed)?.reads;
        reads.send(request(answer)).await.map_err(|_closed| ReadError::Closed)?;
        drop(reads);
        answered.await.unwrap_or(Err(ReadError::Closed))
    }

    /// Returns the reason why a request got no reply.
    fn unanswered(&self) -> String {
        self.shared.failure().unwrap_or("its writer thread exited").to_owned()
    }
}

/// Locks the folder, initializes it if requested, and verifies its identity.
fn admit(options: &DeviceOptions, key: Option<&DiskKey>) -> Result<File, OpenError> {
    let DeviceOptions { folder, identity, .. } = options;
    let io = |source| OpenError::io(folder, source);
    let is_device = identity::exists(folder).map_err(io)?;
    if !is_device && !options.initialize {
        return Err(OpenError::NotADevice { folder: folder.clone() });
    }
    if !is_device && !is_vacant(folder).map_err(io)? {
        return Err(OpenError::NotEmpty { folder: folder.clone() });
    }
    if is_device {
        // Check before locking, which may create a file: never write to another node's device.
        identity::check_owner(folder, *identity)?;
        check_key(folder, key)?;
    }
    let lock = identity::lock(folder)?;
    // Check again under the lock, since another process may have initialized the folder.
    if !identity::exists(folder).map_err(io)? {
        std::fs::create_dir_all(folder.join(SEGMENT_FOLDER)).map_err(io)?;
        // Write the identity last, so that its presence implies a fully initialized device.
        identity::write(folder, *identity, KeyFingerprint::of(key))?;
    }
    identity::check(folder, *identity)?;
    identity::compare_keys(folder, identity::fingerprint(folder)?, key)?;
    Ok(lock)
}

/// Closes a device's subfolders to other users, because its own folder may be an open mount point.
/// The group keeps its access, which Kubernetes needs.
fn close_subfolders(folder: &Path) {
    for name in [SEGMENT_FOLDER, recovery::INDEX_FOLDER, RECORDS_FOLDER] {
        let path = folder.join(name);
        let Ok(mode) = path.metadata().map(|it| it.permissions().mode()) else { continue };
        let closed = mode & !0o007;
        if closed != mode
            && let Err(error) = std::fs::set_permissions(&path, Permissions::from_mode(closed))
        {
            tracing::warn!(%error, "other users can read {}; run `chmod o=` on it", path.display());
        }
    }
}

/// Starts the threads.
fn start(
    shared: Arc<DeviceContext>,
    writer: DeviceWriter,
    options: &DeviceOptions,
) -> io::Result<DeviceStore> {
    let device = shared.identity.device;
    let (writes, write_queue) = mpsc::channel(options.queue_max);
    let (reads, read_queue) = mpsc::channel(options.queue_max);
    let (running, ended) = mpsc::channel::<Infallible>(1);
    let read_queue = Arc::new(Mutex::new(read_queue));
    for _reader in 0..options.readers {
        let (shared, queue, running) =
            (Arc::clone(&shared), Arc::clone(&read_queue), running.clone());
        std::thread::Builder::new().name(format!("device-{device}-read")).spawn(move || {
            reader::run(&shared, &queue);
            // Drop the state before signaling the exit, so that no thread still holds the folder
            // lock once all have signaled.
            drop(shared);
            drop(running);
        })?;
    }
    let (open, is_open) = std::sync::mpsc::channel();
    let compactor = Compactor {
        shared: Arc::clone(&shared),
        writes: writes.downgrade(),
        open: is_open,
        worker: options.compaction.clone(),
        interval: options.compaction_interval,
        segment_bytes: options.segment_bytes,
        checked_at: std::time::Instant::now().into(),
    };
    let compacting = running.clone();
    std::thread::Builder::new().name(format!("device-{device}-compact")).spawn(move || {
        compactor.run();
        drop(compacting);
    })?;
    let failing = Arc::clone(&shared);
    std::thread::Builder::new().name(format!("device-{device}-write")).spawn(move || {
        let is_panic =
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| writer.run(write_queue)))
                .is_err();
        if is_panic {
            failing.fail("its writer thread panicked");
        }
        drop(failing);
        drop(running);
    })?;
    let has_unreported_loss = shared.folder.join(recovery::LOSS_MARK).exists().into();
    Ok(DeviceStore {
        has_unreported_loss,
        shared,
        queues: RwLock::new(Some(Queues { writes, reads, _open: open })),
        ended: tokio::sync::Mutex::new(ended),
    })
}
