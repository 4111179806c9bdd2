//! The space that a device leaves free on its file system, which determines when it is full.
//!
//! **Fullness is always computed from the current free space.** A cached flag would never be
//! cleared, because a device that reports itself as full receives no more writes.

use super::files::Space;
use super::limits::PAYLOAD_BYTES_MAX;

/// The space that shard writes must leave free. The smaller of the two values applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reserve {
    pub(super) bytes: u64,
    /// Thousandths of the file system's size.
    pub(super) thousandths: u64,
}

impl Reserve {
    /// Returns how many bytes may be written before only the reserve is left.
    pub(super) fn available(self, space: Space) -> u64 {
        space.free_bytes.saturating_sub(self.size(space))
    }

    /// Returns whether compaction may copy `bytes`. It may use half of the reserve, since it then
    /// frees the originals, or else half of the free space. Otherwise a disk that has lost its
    /// reserve, to another program or to btrfs's own metadata, would stay full for good.
    pub(super) fn admits_copies(self, space: Space, bytes: u64) -> bool {
        space.free_bytes >= bytes + bytes.min(self.size(space) / 2)
    }

    /// Returns the free part of the reserve that re-encodings may use. They leave half of it,
    /// because they free the old shards only when every voter has their command.
    pub(super) fn spare(self, space: Space) -> u64 {
        space.free_bytes.min(self.size(space)).saturating_sub(self.size(space) / 2)
    }

    fn size(self, space: Space) -> u64 {
        self.bytes.min(space.total_bytes / 1000 * self.thousandths)
    }

    /// Returns whether writers should skip the device because the next shard may not fit.
    pub(super) fn is_reached(self, space: Space) -> bool {
        self.available(space) < u64::from(PAYLOAD_BYTES_MAX)
    }
}
