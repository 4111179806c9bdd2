//! The limits of the segment log.

use std::time::Duration;

/// A segment file is closed before it grows beyond this many bytes.
pub const SEGMENT_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The maximum bytes of records in a batch. A larger entry gets a batch of its own.
pub const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// The maximum payload of an entry in bytes: 4 MiB of commands plus framing.
pub const ENTRY_BYTES_MAX: usize = 4 * 1024 * 1024 + 64 * 1024;

/// The maximum payload bytes that one read returns, unless a single entry is larger.
pub const READ_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The maximum bytes of cached payloads per node.
pub const CACHE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The maximum number of cached payloads per node.
pub const CACHE_ENTRIES_MAX: usize = 256 * 1024;

/// The maximum total size of a node's segments. Beyond it,
/// [`Pressure::full`](super::Pressure::full) is set and proposals must be rejected. The log itself
/// keeps accepting writes, because rejecting them would also block the purges that free space.
pub const KEPT_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Once the log exceeds [`KEPT_BYTES_MAX`] divided by this, the groups that pin the oldest segment
/// are asked to take a snapshot.
pub const PRESSURE_DIVISOR: u64 = 2;

/// The maximum bytes queued for the writer per node. Further appends wait.
pub const WAITING_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The idle time after which an empty batch is written. Its presence proves to recovery that the
/// previous batch was durable.
pub const IDLE_DELAY: Duration = Duration::from_millis(5);

/// Groups a node may hold in its log, counting those that are about to be removed.
pub const GROUPS_MAX: usize = 1024;

/// The plausible sector sizes in bytes.
pub const SECTOR_BYTES: std::ops::RangeInclusive<u32> = 512..=65_536;

/// The sector size in bytes to assume if the device reports none.
pub const SECTOR_BYTES_UNKNOWN: u32 = 4096;

/// The largest gap in bytes between two entries that are fetched with a single read.
pub const READ_GAP_BYTES_MAX: u32 = 64 * 1024;

/// The bytes reserved for use when the disk is full.
pub const SET_ASIDE_BYTES: u64 = 16 * 1024 * 1024;

/// Limits the reserve on a small disk to the disk's size divided by this.
pub const SET_ASIDE_DIVISOR: u64 = 64;

/// Reserved space is released when free space falls below this many bytes.
pub const NEEDED_BYTES_FREE: u64 = 2 * 1024 * 1024;
