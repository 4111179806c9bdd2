//! The configuration of a device store.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::sync::mpsc;

use super::events::DeviceEvent;
use super::files::{DeviceFiles, Space, SystemFiles};
use super::identity::DeviceIdentity;
use super::index::IndexProvider;
use super::limits::{
    COMPACTION_INTERVAL, INDEX_FLUSH_BYTES, SEGMENT_BYTES, SEGMENT_BYTES_SMALLEST, SEGMENTS_MIN,
};
use super::segment::DATA_START;

/// The options for opening a device.
#[derive(Clone, Debug)]
pub struct DeviceOptions {
    /// The data directory.
    pub folder: PathBuf,
    /// The identity that the folder must have.
    pub identity: DeviceIdentity,
    /// Allows initializing an empty folder. Set only when the device is added, never on a normal
    /// start.
    pub initialize: bool,
    /// The storage backend of the index.
    pub index: Arc<dyn IndexProvider>,
    /// The channel for events. The device also works without a receiver.
    pub events: Option<mpsc::Sender<DeviceEvent>>,
    /// The length in bytes at which a segment is sealed; on small disks it is shorter.
    pub segment_bytes: u64,
    /// Free bytes below which writes are refused.
    pub reserve_bytes: u64,
    /// The reserve in thousandths of the file system's size. The smaller of this and
    /// `reserve_bytes` applies.
    pub reserve_thousandths: u64,
    /// The number of reader threads, at least 1.
    pub readers: usize,
    /// The capacity of the read queue and of the write queue, at least 1.
    pub queue_max: usize,
    /// The maximum number of open segment files, at least 2.
    pub open_files_max: usize,
    /// The bytes written between index flushes.
    pub index_flush_bytes: u64,
    /// The interval between checks for segments to compact.
    pub compaction_interval: Duration,
    /// The handle through which compaction reports, and is paused and throttled.
    pub compaction: WorkerHandle,
    /// The file system.
    pub files: Arc<dyn DeviceFiles>,
}

/// An invalid value in [`DeviceOptions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OptionFault {
    /// `segment_bytes` is out of range.
    #[error("segments must be between {} bytes and 4 GiB", DATA_START * 2)]
    SegmentBytes,
    /// `readers` is out of range.
    #[error("a device needs between 1 and 64 reader threads")]
    Readers,
    /// `queue_max` is out of range.
    #[error("a device's queues must hold between 1 and 65536 requests")]
    Queue,
    /// `open_files_max` is too small.
    #[error("a device must be allowed at least 2 open segment files")]
    OpenFiles,
    /// `reserve_thousandths` would reserve the whole file system.
    #[error("a device's reserve must be below 1000 thousandths")]
    Reserve,
}

impl DeviceOptions {
    /// Returns the default options for a folder.
    pub fn new(
        folder: impl Into<PathBuf>,
        identity: DeviceIdentity,
        index: Arc<dyn IndexProvider>,
    ) -> Self {
        Self {
            folder: folder.into(),
            identity,
            initialize: false,
            index,
            events: None,
            segment_bytes: SEGMENT_BYTES,
            reserve_bytes: super::limits::RESERVE_BYTES,
            reserve_thousandths: super::limits::RESERVE_THOUSANDTHS,
            readers: 4,
            queue_max: 256,
            open_files_max: 512,
            index_flush_bytes: INDEX_FLUSH_BYTES,
            compaction_interval: COMPACTION_INTERVAL,
            compaction: WorkerHandle::unregistered(WorkerName::Compaction),
            files: Arc::new(SystemFiles),
        }
    }

    /// Returns the length at which a segment is sealed on a disk of this size.
    pub(super) fn segment_bytes_on(&self, space: Space) -> u64 {
        self.segment_bytes.min((space.total_bytes / SEGMENTS_MIN).max(SEGMENT_BYTES_SMALLEST))
    }

    /// Returns all faults in the options.
    pub fn validate(&self) -> Vec<OptionFault> {
        let checks = [
            ((2 * DATA_START..=1 << 32).contains(&self.segment_bytes), OptionFault::SegmentBytes),
            ((1..=64).contains(&self.readers), OptionFault::Readers),
            ((1..=65_536).contains(&self.queue_max), OptionFault::Queue),
            (self.open_files_max >= 2, OptionFault::OpenFiles),
            (self.reserve_thousandths < 1000, OptionFault::Reserve),
        ];
        checks.into_iter().filter(|(holds, _fault)| !holds).map(|(_holds, fault)| fault).collect()
    }
}
