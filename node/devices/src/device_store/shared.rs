//! The state shared by a device's threads: segments, index, failure state and counters.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::allocation::Allocation;
use super::candidates::SweepCandidates;
use super::errors::IndexError;
use super::events::{DeviceEvent, Events};
use super::files::DeviceFiles;
use super::identity::DeviceIdentity;
use super::index::ShardIndex;
use super::limits::FLUSH_BYTES_FREE;
use super::metrics;
use super::record::Location;
use super::recovery;
use super::reserve::Reserve;
use super::segment_set::SegmentSet;
use super::shard::ShardKey;
use super::stall::StallWatch;

#[derive(Debug)]
pub(super) struct DeviceContext {
    pub(super) folder: PathBuf,
    pub(super) identity: DeviceIdentity,
    pub(super) files: Arc<dyn DeviceFiles>,
    pub(super) reserve: Reserve,
    pub(super) segments: Arc<SegmentSet>,
    pub(super) index: ShardIndex,
    pub(super) events: Events,
    pub(super) counts: DeviceCounters,
    pub(super) candidates: Arc<SweepCandidates>,
    /// True if the index may lack shards, and no index check has been scheduled for that yet.
    pub(super) needs_check: AtomicBool,
    /// True if the file system had no room for the last shard, although it reported enough.
    pub(super) was_refused: AtomicBool,
    pub(super) stall: Arc<StallWatch>,
    /// The reason why the device no longer accepts writes.
    failed: OnceLock<String>,
    allocation: Mutex<Allocation>,
    pub(super) lock: Mutex<Option<File>>,
}

/// Counters since the device was opened.
#[derive(Debug, Default)]
pub(super) struct DeviceCounters {
    pub(super) writes: AtomicU64,
    pub(super) deletions: AtomicU64,
    pub(super) bytes_written: AtomicU64,
    pub(super) fsyncs: AtomicU64,
    /// The moving average of the time that a batch waits for its sync.
    pub(super) sync_micros: AtomicU64,
    pub(super) blocks_read: AtomicU64,
    pub(super) corrupt: AtomicU64,
}

/// The arguments of [`DeviceContext::new`].
#[derive(Debug)]
pub(super) struct DeviceParts {
    pub(super) folder: PathBuf,
    pub(super) identity: DeviceIdentity,
    pub(super) files: Arc<dyn DeviceFiles>,
    pub(super) reserve: Reserve,
    pub(super) segments: Arc<SegmentSet>,
    pub(super) index: ShardIndex,
    pub(super) events: Events,
    pub(super) lock: File,
}

impl DeviceContext {
    pub(super) fn new(parts: DeviceParts) -> Self {
        let DeviceParts { folder, identity, files, reserve, segments, index, events, lock } = parts;
        let candidates = SweepCandidates::with_cursor_in(&folder.join(recovery::INDEX_FOLDER));
        Self {
            folder,
            identity,
            files,
            reserve,
            segments,
            index,
            events,
            counts: DeviceCounters::default(),
            candidates: Arc::new(candidates),
            needs_check: AtomicBool::new(true),
            was_refused: AtomicBool::new(false),
            stall: Arc::default(),
            failed: OnceLock::new(),
            allocation: Mutex::default(),
            lock: Mutex::new(Some(lock)),
        }
    }

    /// Increments a counter and its corresponding metric.
    pub(super) fn count(&self, count: &AtomicU64, metric: &'static str, amount: u64) {
        if amount > 0 {
            count.fetch_add(amount, Ordering::Relaxed);
            metrics::counter(metric, self.identity.device).increment(amount);
        }
    }

    /// Returns the latest measurement of disk usage.
    pub(super) fn allocation(&self) -> MutexGuard<'_, Allocation> {
        self.allocation.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the measurement of disk usage.
    pub(super) fn measure_allocation(&self) -> io::Result<()> {
        let measured = Allocation::measure(self)?;
        *self.allocation() = measured;
        Ok(())
    }

    /// Flushes the index, unless the disk is nearly full.
    ///
    /// Skipping the flush only lengthens the scan at the next start, whereas a failed flush would
    /// fail a device that can still serve reads and deletions.
    pub(super) fn flush_index(&self) -> Result<(), IndexError> {
        let has_room =
            self.files.space(&self.folder).is_ok_and(|space| space.free_bytes >= FLUSH_BYTES_FREE);
        if has_room { self.index.flush() } else { Ok(()) }
    }

    /// Reports a damaged record.
    pub(super) fn report_corrupt(&self, key: ShardKey, location: Location) {
        self.count(&self.counts.corrupt, metrics::RECORDS_CORRUPT, 1);
        self.events.send(DeviceEvent::Corrupt {
            device: self.identity.device,
            shard: Some(key),
            location,
        });
    }

    /// Returns the reason why the device has failed, if it has.
    pub(super) fn failure(&self) -> Option<&str> {
        self.failed.get().map(String::as_str)
    }

    /// Marks the device as failed. Only the first reason is kept.
    pub(super) fn fail(&self, reason: &str) {
        if self.failed.set(reason.to_owned()).is_ok() {
            self.events.send(DeviceEvent::Failed {
                device: self.identity.device,
                reason: reason.to_owned(),
            });
        }
    }

    /// Marks the device as failed, and its index to be rebuilt at the next start.
    pub(super) fn fail_index(&self, reason: &str) {
        if let Err(error) = recovery::mark_for_rebuild(&self.folder) {
            tracing::warn!(
                folder = %self.folder.display(),
                %error,
                "the index can't be marked for rebuilding"
            );
        }
        self.fail(reason);
    }

    /// Releases the folder lock.
    pub(super) fn unlock(&self) {
        self.lock.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}
