//! Computes how much a device can take before it reaches a [`FillLimit`].
//!
//! Repairs plan with the devices' reports, which are a second old. So the device applies the same
//! rule again when a shard arrives. The fractions are of what the device holds and could still
//! take, because other files on its file system are beyond the cluster's control.

use skep_frames::wire::{self, FillLimit};

use super::files::Space;
use super::limits::PAYLOAD_BYTES_MAX;
use super::shared::DeviceContext;

/// The live bytes for each dead byte that compaction may leave even on a full disk.
const LIVE_PER_LASTING_DEAD_BYTE: u64 = 16;

/// The figures of one device, named as in its report.
#[derive(Clone, Copy, Debug)]
pub struct Fullness {
    live_bytes: u64,
    free_bytes: u64,
    room_bytes: u64,
    reclaimable_bytes: u64,
    spare_reserve_bytes: u64,
}

impl Fullness {
    /// Reads a report. Returns `None` if it has no figures.
    pub fn reported(usage: &wire::DeviceUsage) -> Option<Self> {
        (usage.total_bytes > 0).then(|| Self {
            live_bytes: usage.live_bytes,
            free_bytes: usage.free_bytes,
            room_bytes: usage.room_bytes.unwrap_or(usage.free_bytes),
            reclaimable_bytes: usage.reclaimable_bytes,
            spare_reserve_bytes: usage.spare_reserve_bytes,
        })
    }

    pub(super) fn measured(shared: &DeviceContext, space: Space) -> Self {
        let live_bytes = shared.index.ledger().total.bytes;
        Self {
            live_bytes,
            free_bytes: space.free_bytes,
            room_bytes: shared.reserve.available(space),
            reclaimable_bytes: shared.allocation().reclaimable_bytes,
            spare_reserve_bytes: shared.reserve.spare(space),
        }
    }

    /// Returns the bytes that can be written now within a limit.
    pub fn room(self, limit: FillLimit) -> u64 {
        match limit {
            FillLimit::FourFifths => {
                self.leaving(5, self.free_bytes).min(self.room(FillLimit::NearlyFull))
            }
            FillLimit::NearlyFull => {
                // Much dead space is compacted only once the disk is full, so it counts as free.
                let lasting = self.live_bytes / LIVE_PER_LASTING_DEAD_BYTE;
                let dead = self.reclaimable_bytes.saturating_sub(lasting);
                self.leaving(20, self.upload_room().saturating_add(dead)).min(self.room_bytes)
            }
            FillLimit::Full | FillLimit::Unspecified => self.room_bytes,
            FillLimit::HalfReserve => self.room_bytes.saturating_add(self.spare_reserve_bytes),
        }
    }

    /// Returns the bytes that the device holds once it has reached a limit.
    pub fn capacity(self, limit: FillLimit) -> u64 {
        self.live_bytes.saturating_add(self.room(limit))
    }

    /// Returns the bytes that can be written before uploads skip the device.
    pub fn upload_room(self) -> u64 {
        self.room_bytes.saturating_sub(PAYLOAD_BYTES_MAX.into())
    }

    /// Returns how much of `free_bytes` may be used if 1 / `parts` of the device is to stay free.
    fn leaving(self, parts: u8, free_bytes: u64) -> u64 {
        free_bytes.saturating_sub(free_bytes.saturating_add(self.live_bytes) / u64::from(parts))
    }
}
