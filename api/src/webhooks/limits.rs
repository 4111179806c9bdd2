//! The limits of webhooks. The state machine limits their number and their texts.

use std::time::Duration;

/// The length of the key of the signatures.
pub(super) const SECRET_BYTES: usize = 32;
/// The most changes in one message.
pub(super) const MESSAGE_CHANGES: u32 = 100;
/// The time for a receiver to accept a connection.
pub(super) const CONNECT_WAIT: Duration = Duration::from_secs(5);
/// The time from the start of a post to the head of its answer.
pub(super) const ANSWER_WAIT: Duration = Duration::from_secs(15);
/// The time within which a full message must be answered for the next one to be larger.
pub(super) const GROWTH_ANSWER_MAX: Duration = Duration::from_secs(8);
/// The time for which a connection is kept. It must end before the receiver closes it.
pub(super) const CONNECTION_IDLE: Duration = Duration::from_secs(1);
/// The pause of a hook that has caught up, in which a burst gathers into one message.
pub(super) const GATHER_PAUSE: Duration = Duration::from_millis(200);
/// The pause after a first failure. It doubles with each further one.
pub(super) const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause after a receiver's failure.
pub(super) const RETRY_PAUSE_MAX: Duration = Duration::from_secs(600);
/// The longest pause after a failure to read the feed, which calls no receiver.
pub(super) const READ_PAUSE_MAX: Duration = Duration::from_secs(10);
/// The least time between two writes of a hook's progress. Each costs every node its cached view.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// The same for a position that has only passed changes that the hook does not send.
pub(super) const QUIET_REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// The age at which a follower is replaced, because its rights hold the time of their decision.
pub(super) const FOLLOWER_AGE_MAX: Duration = Duration::from_secs(60);
/// The interval at which a node looks for new, deleted and retried hooks.
pub(super) const LOOK_INTERVAL: Duration = Duration::from_millis(500);
