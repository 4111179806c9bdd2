//! Limits on the work that one account can cause, for itself or for those it shares with.

use std::time::Duration;

/// The average interval between two changes of rights by one user on one node. Each change forces
/// all commands in flight to be reauthorized.
pub const RIGHTS_CHANGE_INTERVAL: Duration = Duration::from_millis(200);
/// The number of changes of rights that a user can make without waiting.
pub const RIGHTS_CHANGES_AT_ONCE: u32 = 20;
/// The average interval between an account's other commands for the system group, on one node.
pub const SYSTEM_COMMAND_INTERVAL: Duration = Duration::from_millis(4);
/// The time before its deadline at which such a command stops waiting for its turn.
pub const SYSTEM_COMMAND_TIME: Duration = Duration::from_secs(1);
/// The maximum number of workspace roots in which one request names paths.
pub const ROOTS_NAMED_MAX: usize = 256;
/// The longest time for which one query of a feed keeps those of other accounts waiting.
pub const FEED_TURN_MAX: Duration = Duration::from_millis(500);
/// The time by which the updates of all sockets may exceed their share before they pause.
pub const SOCKET_UPDATES_BURST: Duration = Duration::from_millis(20);
/// Like [`RIGHTS_CHANGE_INTERVAL`], for an account's queues other than the general one.
pub const SIDE_LANE_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum memory for the proofs of rights that all requests hold.
pub const PROOFS_BYTES: usize = 128 << 20;
/// An account gets that total divided by this number, even if others have taken all of it.
pub const PROOFS_ALLOWANCE_DIVISOR: usize = 64;
