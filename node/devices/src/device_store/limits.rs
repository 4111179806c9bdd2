//! The limits of the device store, and the sizes that are part of its format.

use std::time::Duration;

pub use skep_frames::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};

/// Shards with a payload of at least this length go into the large class.
pub const LARGE_BYTES_MIN: u32 = 64 * 1024;

/// Shards of chunks with at least this length bypass the page cache when they are written and first
/// read. Smaller files stay in it, because they are often read again soon.
pub const UNCACHED_CHUNK_BYTES_MIN: u32 = 4 * 1024 * 1024;

/// The longest payload that is read without a reader thread if it is in the page cache.
pub const CACHED_READ_BYTES_MAX: u32 = 512 * 1024;

/// The alignment of large records and of their payloads.
pub const LARGE_ALIGNMENT: u64 = 4096;

/// The alignment of small records.
pub const SMALL_ALIGNMENT: u64 = 8;

/// The length at which a segment is sealed and the next one begins.
pub const SEGMENT_BYTES: u64 = 1 << 30;

/// The maximum number of shards in one page of a listing.
pub const LIST_LIMIT_MAX: usize = 10_000;

/// The maximum number of requests in a batch, which shares one fdatasync.
pub const BATCH_REQUESTS_MAX: usize = 256;

/// The payload size at which a batch stops taking further requests.
pub const BATCH_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// The bytes written between index flushes. This roughly bounds the scan after a crash.
pub const INDEX_FLUSH_BYTES: u64 = 1 << 30;

/// The maximum number of index changes per batch during recovery.
pub const RECOVERY_BATCH_MAX: usize = 4096;

/// The interval between checks for segments to compact, and for damage to open segments.
pub const COMPACTION_INTERVAL: Duration = Duration::from_secs(5);

/// How long a segment is left alone after its compaction has failed.
pub const COMPACTION_RETRY_PAUSE: Duration = Duration::from_secs(60);

/// The number of compactions that fail to read a segment before it stops blocking the others.
pub(super) const READ_FAILURES_MAX: u64 = 3;

/// The maximum read rate of compaction.
pub const COMPACTION_BYTES_PER_SECOND: u64 = 32 * 1024 * 1024;

/// The bytes that compaction copies before it yields to other writes. The last record may exceed
/// this limit.
pub const MOVED_BYTES_MAX: u64 = 1024 * 1024;

/// The least space that compacting a segment with live records must reclaim. It is capped at an
/// eighth of the segment size.
pub const RECLAIMED_BYTES_MIN: u64 = 4 * 1024 * 1024;

/// The free disk space required to flush the index.
pub const FLUSH_BYTES_FREE: u64 = 32 * 1024 * 1024;

/// The number of segments that should fit on a disk. Small disks use shorter segments, so that
/// compacting one needs little free space.
pub const SEGMENTS_MIN: u64 = 64;

/// The length at which a segment is sealed on the smallest disks.
pub const SEGMENT_BYTES_SMALLEST: u64 = 8 * 1024 * 1024;
/// The maximum number of files that a device's index keeps open.
pub const INDEX_FILES_MAX: u16 = 128;

/// The space that a device leaves free by default, in bytes.
pub const RESERVE_BYTES: u64 = 16 << 30;

/// The same in thousandths of its file system, which applies if that is less.
pub const RESERVE_THOUSANDTHS: u64 = 50;
