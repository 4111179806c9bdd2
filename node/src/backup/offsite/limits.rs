//! The sizes and times of off-site backups.

use std::time::Duration;

/// The size at which a pack is full.
pub(super) const PACK_BYTES: usize = 16 << 20;
/// The number of packs that are on their way to or from a bucket at once.
pub(super) const BUCKET_PACKS_IN_FLIGHT: usize = 4;
/// The largest gap between two blobs that one request reads.
pub(super) const READ_GAP_BYTES_MAX: u64 = 256 << 10;
/// The number of pages of rows that are read together.
pub(super) const PAGES_PER_READ: usize = 64;
/// The number of chunks that are read together. It covers a pack of the smallest files.
pub(super) const CHUNKS_PER_READ_MAX: usize = 4_096;
/// The average size of a page of rows.
pub(super) const PAGE_BYTES_MEAN: usize = 64 << 10;
/// The size at which a page of rows ends in any case.
pub(super) const PAGE_BYTES_MAX: usize = 1 << 20;
/// The size at which a batch of chunks that are copied at once is full.
pub(super) const BATCH_BYTES: u64 = 8 << 20;
/// The number of small requests that are in flight at once.
pub(super) const REQUESTS_MAX: usize = 32;
/// The number of times that a target is asked for what no seal can prove, such as an absence.
pub(super) const ANSWERS_NEEDED: usize = 2;
/// The number of kept indexes that each run reads from the target again.
pub(super) const INDEXES_READ_AGAIN: usize = 8;
/// The time without a run after which the kept indexes of a target are removed.
pub(super) const INDEX_CACHE_UNUSED_MAX: Duration = Duration::from_secs(100 * 86_400);
/// The number of files that are extracted at once.
pub(super) const EXTRACTED_FILES_MAX: usize = 4;
/// The size of a call that carries one chunk.
pub(crate) const CHUNK_MESSAGE_BYTES_MAX: usize = 5 << 20;
/// The percentage of a pack that must be in use, or else `prune` rewrites it.
pub(super) const PACK_USE_PERCENT_MIN: u64 = 80;
/// The time in which a target must answer a small request.
pub(super) const ANSWER_DEADLINE: Duration = Duration::from_secs(60);
/// The time for which a request to a bucket is repeated after its first failure.
pub(super) const OUTAGE_WAIT: Duration = Duration::from_secs(300);
/// The same for a server that has never answered, whose address may be mistyped.
pub(super) const FIRST_CONTACT_WAIT: Duration = Duration::from_secs(3);
/// The time in which a bucket must answer a small request, with all its retries.
pub(super) const RETRIED_ANSWER_DEADLINE: Duration = Duration::from_secs(450);
/// The age up to which a signed request is sent again. S3 refuses it after 15 minutes.
pub(super) const SIGNATURE_AGE_MAX: Duration = Duration::from_secs(600);
/// The time in which a bucket must take or deliver a pack.
pub(super) const TRANSFER_DEADLINE: Duration = Duration::from_secs(900);
/// The time in which a signed request to a bucket must end, with all its retries.
pub(super) const OPERATION_DEADLINE: Duration = Duration::from_secs(1560);
/// The same for an operation on a folder, and for the next name of its listing.
pub(super) const STALL_DEADLINE: Duration = Duration::from_secs(300);
/// The time for which a listing of the packs may bring only other objects.
pub(super) const STRAY_LISTING_WAIT: Duration = Duration::from_secs(120);
/// The number of such objects in a row that may take any time.
pub(super) const STRAY_OBJECTS_FREE: u64 = 100;
/// The time for which a scheduled run may be without its lease before it counts as hung.
pub(super) const SILENT_RUN_WAIT: Duration = Duration::from_secs(300);
/// The size of the largest object. A manifest of this size lists 400 GiB of rows.
pub(super) const OBJECT_BYTES_MAX: usize = 256 << 20;
/// The size of the largest other answer of a bucket, such as an error or a page of a listing.
pub(super) const REPLY_BYTES_MAX: usize = 8 << 20;
/// The memory for the listing of any folder but that of the packs, which is never collected.
pub(super) const LISTING_BYTES_MAX: usize = 128 << 20;
/// The interval at which a lock in a target is renewed.
pub(super) const LOCK_RENEWAL: Duration = Duration::from_secs(30);
/// The age at which others ignore a lock. Its holder gives up at half of this.
pub(super) const LOCK_LEASE: Duration = Duration::from_secs(1800);
