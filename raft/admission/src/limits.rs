//! The shares, pauses and bounds of this crate.

use std::time::Duration;

/// The maximum number of requests that one account has in flight on a node.
pub const ACCOUNT_REQUESTS_MAX: usize = 1_024;

/// The memory that a request or socket may hold without counting towards the node's limit.
pub const HELD_BYTES_FREE: usize = 96 * 1024;

/// The number of lookups in one group that an account has open at other nodes.
pub const ACCOUNT_PEER_LOOKUPS_MAX: usize = 64;

/// The same for each kind of call whose reply can have several MiB.
pub const ACCOUNT_PEER_LARGE_CALLS_MAX: usize = 8;

/// The number of reads of the system group after which a request lets other tasks run.
pub const POLL_READS_BEFORE_YIELD: usize = 20_000;

/// The number of such reads at which a request fails if it has not let others run in between.
pub const POLL_READS_MAX: usize = 500_000;

/// The number of blocking threads that one account may use at once. A node with more processors
/// than this allows one thread per processor.
pub const ACCOUNT_THREADS_MIN: usize = 4;

/// An account's requests and streams take turns if the processors would need longer than this to
/// poll each of them once.
pub const ACCOUNT_ROUND_MAX: Duration = Duration::from_millis(25);

/// If an account's polls are longer than this on average, its requests yield once they are counted.
pub const ACCOUNT_POLL_LONG: Duration = Duration::from_micros(200);

/// The time after which a request or stream loses a turn that it has not used.
pub const ACCOUNT_TURN_MAX: Duration = Duration::from_secs(1);

/// The share of the processors, in eighths, that an account may use while no other is active.
pub const ACCOUNT_EIGHTHS_ALONE: u64 = 7;

/// The share of the processors, in eighths, that an account may use while others are active.
pub const ACCOUNT_EIGHTHS_CONTENDED: u64 = 3;

/// The share of the processors, in eighths, that the polls of several accounts may use together.
pub const EVERYBODY_EIGHTHS: u64 = 6;

/// The debt of all accounts together that halves each one's share. Twice as much leaves a third.
pub const EVERYBODY_DEBT_STEP: Duration = Duration::from_millis(50);

/// The share of the processors, in eighths, that all strangers together may use.
pub const CROWD_EIGHTHS: u64 = 4;

/// The time for which an account counts as active after its last work.
pub const ACCOUNT_ACTIVE: Duration = Duration::from_secs(1);

/// The burst allowance: an account is paused only once it needs longer than this to pay off the
/// work that it has done beyond its share.
pub const ACCOUNT_BURST: Duration = Duration::from_millis(250);

/// The maximum debt of an account: the time that it must stay idle to be within its share again.
pub const ACCOUNT_DEBT_MAX: Duration = Duration::from_secs(2);

/// The shortest pause of a request whose account is over its share. It lets other tasks run.
pub const ACCOUNT_PAUSE_MIN: Duration = Duration::from_millis(1);

/// How long a queue of paused requests waits for its first one to resume.
pub const ACCOUNT_RESUME_MAX: Duration = Duration::from_millis(10);

/// The longest single pause of a request whose account is over its share.
pub const ACCOUNT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Pauses end this long before a request's deadline, so that the request has time to finish.
pub const ACCOUNT_DEADLINE_KEPT: Duration = Duration::from_secs(3);

/// The most failed or slow requests that are logged in a second. Further ones are only counted.
pub(crate) const REQUESTS_LOGGED_PER_SECOND: u32 = 50;
