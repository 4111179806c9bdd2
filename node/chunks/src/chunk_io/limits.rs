//! Limits and timeouts for reading and writing contents.

use std::time::Duration;

/// Reads and writes up to this size use a separate memory budget.
pub const SMALL_REQUEST_BYTES_MAX: u64 = 256 << 10;

/// The most bytes of a body for which memory is reserved from the budget in one step.
pub const CHARGED_AT_ONCE_BYTES: usize = 256 << 10;

/// How long a gateway waits for the cluster before it leaves its unused shards to the orphan sweep.
pub const CLEAN_UP_WAIT: Duration = Duration::from_secs(4);

/// The age from which a shard is confirmed with its device before it is recorded.
pub(super) const CONFIRM_AFTER: Duration = Duration::from_secs(1);

/// How long a write waits for these confirmations.
pub(super) const CONFIRM_TIME_MAX: Duration = Duration::from_secs(1);

/// The most chunks of one file that are encoded and sent concurrently, if syncs are fast.
pub const CHUNKS_IN_FLIGHT_MAX: usize = 4;

/// The same if syncs are slow. More shards then share each sync.
pub(super) const SLOW_CHUNKS_IN_FLIGHT_MAX: usize = 8;

/// The size up to which a piece's MD5 is computed on a thread of the runtime.
pub(super) const MD5_INLINE_BYTES_MAX: usize = 64 << 10;

/// The number of MD5 streams in one vector.
pub(super) const MD5_LANES: usize = 8;

/// The number of streams from which a vector is faster than hashing them in turn.
pub(super) const MD5_SHARING_MIN: usize = 3;

/// The bytes of each stream that a thread hashes before it takes in new streams.
pub(super) const MD5_STEP_BYTES: usize = 128 << 10;

/// The size above which a write is registered as an upload in the metadata.
pub const UNREGISTERED_BYTES_MAX: u64 = 64 << 20;

/// The duration after which a write is registered as an upload in the metadata.
pub const UNREGISTERED_TIME_MAX: Duration = Duration::from_secs(60);

/// The most chunks in one append command. The format allows up to 1,024.
pub const APPEND_CHUNKS_MAX: usize = 64;

/// The interval at which stored chunks are appended to their upload.
pub const APPEND_AFTER: Duration = Duration::from_secs(20);

/// How long an upload lives without an append.
pub const UPLOAD_LEASE: Duration = Duration::from_secs(15 * 60);

/// How long a client may take to fill a chunk before the partial chunk is stored.
pub const CHUNK_FILL_TIME_MAX: Duration = Duration::from_secs(10);

/// How long a client may send nothing before its write fails.
pub const BODY_IDLE_MAX: Duration = Duration::from_secs(60);

/// How long a request that holds no memory waits for some.
pub const BUDGET_WAIT_MAX: Duration = Duration::from_secs(30);

/// How long a write waits for more memory before it stores a partial chunk to release the memory it
/// holds.
pub const SHORT_WAIT_MAX: Duration = Duration::from_secs(1);

/// The number of a user's chunks that must be on their way to the devices for the user's other
/// writes to keep waiting for memory. With fewer, a write stores its partial chunk.
pub const CHUNKS_STORING_MIN: usize = 2;

/// The interval at which a write that waits for memory checks [`CHUNKS_STORING_MIN`].
pub const STORING_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// How long a write waits for a chunk's remaining shards once the write quorum is reached. Later
/// shards are left to the repair queue.
pub const LINGER: Duration = Duration::from_millis(30);

/// How long a write waits for this process to be registered with the cluster.
pub const REGISTRATION_WAIT_MAX: Duration = Duration::from_secs(4);

/// How long a write waits for a new datasource to appear in this node's cluster map.
pub(super) const MAP_WAIT_MAX: Duration = Duration::from_secs(4);

/// The total size of the chunks that one node repairs or moves at a time, for each of its devices.
pub const REPAIRS_MIB_MAX: usize = 16;

/// The factor by which those chunks stay below the memory budget, on a node with several devices.
pub(super) const REPAIRS_BUDGET_DIVISOR: usize = 4;

/// The room for uploads below which a node's re-encodings borrow from it one at a time.
pub(super) const SHARED_BORROWING_BYTES_MIN: u64 = 4 << 30;

/// How often a writer tries to repair a chunk while background work keeps changing its record.
pub const REPAIR_ATTEMPTS_MAX: usize = 3;

/// The timeout for one query that a client waits for.
pub const METADATA_DEADLINE: Duration = Duration::from_secs(4);

/// The timeout for background commands, such as repairs and upload aborts.
pub const BACKGROUND_DEADLINE: Duration = Duration::from_secs(10);

/// Chunks fetched ahead of a reader.
pub const READ_AHEAD_CHUNKS: usize = 3;

/// How long a client may take to read a fetched chunk. The rest is then refetched in short pieces.
pub const UNREAD_TIME_MAX: Duration = Duration::from_secs(5);

/// Once too many clients hold whole chunks, further clients get copied pieces of this size. This
/// bounds the memory that each further stalled client can hold. A read also fetches pieces of this
/// size if its client is slow or memory is short.
pub const COPIED_PIECE_BYTES: usize = 128 << 10;

/// How long a download waits before it tries again to enter a full queue for memory.
pub const QUEUE_RETRY_AFTER: Duration = Duration::from_secs(1);

/// The number of chunks requested per manifest page.
pub const MANIFEST_PAGE: u32 = 256;

/// The least time that a shard read may take before another shard is requested as a hedge.
pub const HEDGE_AFTER: Duration = Duration::from_millis(250);

/// How long a content is kept once no version refers to it.
pub const GRACE: Duration = Duration::from_secs(24 * 60 * 60);

/// The most times a read refetches a chunk record that keeps changing.
pub const REFETCHES_MAX: usize = 8;

/// The most combinations of k shards to try after a hash mismatch. This covers every erasure code
/// up to 8+3, which has 165.
pub const COMBINATIONS_MAX: usize = 512;

/// The shortest lease of a reader's pin. It outlasts the election of a new leader.
pub const PIN_LEASE_MIN: Duration = Duration::from_secs(10);

/// The longest lease of a reader's pin. The state machine refuses leases of more than a week.
pub const PIN_LEASE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The time limit for checking the file versions that a recovery took from uncommitted log entries
/// (the log's tail).
pub const TAIL_CHECK_TIME_MAX: Duration = Duration::from_secs(60);

/// How long that check waits for a device.
pub const TAIL_STAT_TIME_MAX: Duration = Duration::from_secs(2);

/// The number of changes, or of a file's versions, that the same check reads in one query.
pub const TAIL_PAGE: u32 = 1_000;

/// The age up to which a chunk that lacks a shard may use all the room that its upload could have.
/// It bounds how many chunks a full disk can make larger.
pub(super) const FRESH_CHUNK_AGE_MAX: Duration = Duration::from_secs(300);
