//! Limits on searching and indexing.

use std::time::Duration;

/// The maximum total length of the words in one search.
pub(crate) const WORDS_BYTES_MAX: usize = 256;

/// The maximum number of folders that one search may name.
pub(crate) const FOLDERS_MAX: usize = 64;

/// The number of results in a page, unless the client asks for another.
pub(crate) const PAGE_DEFAULT: usize = 50;

/// The maximum number of results in a page.
pub(crate) const PAGE_MAX: usize = 200;

/// The maximum number of candidates that one search examines.
pub(crate) const CANDIDATES_MAX: usize = 1_000;

/// The number of entries that a search or the follower reads concurrently.
pub(crate) const READS_AT_ONCE: usize = 16;

/// The time that a search waits for the index to catch up.
pub(super) const CATCH_UP_WAIT: Duration = Duration::from_secs(2);

/// The interval at which the index catches up while nobody searches.
pub(super) const FOLLOW_INTERVAL: Duration = Duration::from_secs(10);

/// The pause before the first rebuild. It doubles with each further one.
pub(super) const REBUILD_PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest pause between rebuilds.
pub(super) const REBUILD_PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// The memory in which the index's writer builds a segment.
pub(super) const WRITER_BYTES: usize = 32 << 20;

/// The size of the pending updates at which they are committed.
pub(super) const PENDING_BYTES_MAX: usize = 8 << 20;

/// The amount of a document's text that is indexed.
pub(super) const TEXT_BYTES_MAX: usize = 256 << 10;

/// The maximum size of an office document whose text is indexed, both packed and unpacked.
pub(super) const OFFICE_BYTES_MAX: u64 = 4 << 20;

/// The number of times that the bytes of an office document may be read while it is unpacked.
pub(super) const OFFICE_PASSES_MAX: usize = 5;
