//! The state and statistics of a device.

use std::io;
use std::sync::atomic::Ordering;

use super::shared::DeviceContext;

/// The operations that a device accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceStoreState {
    /// The device accepts reads and writes.
    Running,
    /// Only the reserve is left. The device accepts reads and deletions.
    Full,
    /// The device failed for this reason and is read-only until the process restarts.
    Failed(String),
}

/// The state and statistics of a device. Operation counters start at zero when it is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceUsage {
    /// The operations that the device currently accepts.
    pub state: DeviceStoreState,
    /// Size of its file system.
    pub total_bytes: u64,
    /// Free bytes of its file system, the reserve included.
    pub free_bytes: u64,
    /// The bytes that can be written before only the reserve is left.
    pub room_bytes: u64,
    /// The disk usage as `du` reports it, measured every few seconds.
    pub allocated_bytes: u64,
    /// Payload bytes of the shards it holds.
    pub live_bytes: u64,
    /// The part of `allocated_bytes` that deleted shards use and compaction can free. The remainder
    /// consists of `live_bytes`, headers and the index.
    pub reclaimable_bytes: u64,
    /// The number of stored shards.
    pub records: u64,
    /// The number of segment files.
    pub segments: u64,
    /// Shards written.
    pub writes: u64,
    /// Shards deleted.
    pub deletions: u64,
    /// Record bytes written.
    pub bytes_written: u64,
    /// The number of fdatasync calls.
    pub fsyncs: u64,
    /// Blocks that were read and passed their checksum.
    pub blocks_read: u64,
    /// Corrupt records found.
    pub corrupt: u64,
}

/// Returns the device's current state and statistics.
pub(super) fn measure(shared: &DeviceContext) -> io::Result<DeviceUsage> {
    let space = shared.files.space(&shared.folder)?;
    let state = match shared.failure() {
        Some(reason) => DeviceStoreState::Failed(reason.to_owned()),
        None if shared.reserve.is_reached(space) => DeviceStoreState::Full,
        None => DeviceStoreState::Running,
    };
    let live = shared.index.ledger().total;
    let (allocated_bytes, reclaimable_bytes) = {
        let allocation = shared.allocation();
        (allocation.total_bytes, allocation.reclaimable_bytes)
    };
    let counts = &shared.counts;
    Ok(DeviceUsage {
        state,
        total_bytes: space.total_bytes,
        free_bytes: space.free_bytes,
        room_bytes: shared.reserve.available(space),
        allocated_bytes,
        live_bytes: live.bytes,
        reclaimable_bytes,
        records: live.records,
        segments: shared.segments.count(),
        writes: counts.writes.load(Ordering::Relaxed),
        deletions: counts.deletions.load(Ordering::Relaxed),
        bytes_written: counts.bytes_written.load(Ordering::Relaxed),
        fsyncs: counts.fsyncs.load(Ordering::Relaxed),
        blocks_read: counts.blocks_read.load(Ordering::Relaxed),
        corrupt: counts.corrupt.load(Ordering::Relaxed),
    })
}
