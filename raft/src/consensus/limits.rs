//! The size limits, timeouts and intervals of consensus.

use std::time::Duration;

/// The maximum size of a request or reply between nodes.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The number of lookups and scans after which a query moves to a blocking thread.
pub const INLINE_READS_MAX: usize = 128;

/// The memory at which a query is stopped. It is a last resort, because answers are paged.
pub const QUERY_MEMORY_BYTES_MAX: usize = 128 << 20;

/// The maximum number of commands in one entry.
pub const ENTRY_COMMANDS_MAX: usize = 512;

/// The maximum total size of the commands in one entry.
pub const ENTRY_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The maximum size of an encoded command, which leaves room in an entry for framing.
pub const COMMAND_BYTES_MAX: usize = ENTRY_BYTES_MAX - 1024;

/// The maximum number of commands queued at a leader, per group.
pub const WAITING_COMMANDS_MAX: usize = 4_096;

/// The maximum total size of queued and unapplied commands at a leader, per group.
pub const WAITING_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The part of that size that one account may take.
pub const WAITING_BYTES_PER_ACCOUNT_MAX: usize = WAITING_BYTES_MAX / 4;

/// The size that a smaller command counts as, so that one account cannot take all places either.
pub const WAITING_COMMAND_BYTES_MIN: usize = 4 * 1024;

/// The interval at which a hundredth of an account's written metadata stops counting as recent.
/// Half of it is left after about a week, for which the history keeps most rows.
pub const RECENT_WRITES_FADE_INTERVAL: Duration = Duration::from_secs(9_000);

/// The recent metadata that an account may write however little room is left above the floor.
pub const RECENT_WRITES_BYTES_FREE: u64 = 32 * 1024 * 1024;
/// The part of the room that no account's writes can claim, because compactions and snapshots keep
/// rows twice for a while. On a small disk it is half of the room.
pub const COMPACTION_ROOM_BYTES: u64 = 2 << 30;
/// The factor by which external users, visitors and bulk audit lines get less room than a user.
pub const SECONDARY_WRITER_DIVISOR: u64 = 4;
/// The room that a copy or a batch takes while it is in flight. That is four times the rows that it
/// may write: they raise the account's count, lower the room, and reach the disk late.
pub const LARGE_WRITE_ROOM_BYTES: u64 = 256 << 20;
/// The number of steps up to which a batch needs no such room.
pub const SMALL_BATCH_STEPS: usize = 4;

/// The divisor of the free space that an account's deletions and revocations may take while the
/// disk counts as full for it.
pub const RESERVE_SHARE_DIVISOR: u64 = 8;

/// The bytes that they may take however little is free.
pub const RESERVE_SHARE_BYTES_MIN: u64 = 1024 * 1024;

/// The longest time for which an account's command is proposed again while the group is busy.
pub const BUSY_WAIT_MAX: Duration = Duration::from_secs(15);

/// The time before its deadline after which such a command is not proposed again.
pub const BUSY_DEADLINE_KEPT: Duration = Duration::from_secs(1);

/// The total size of the outcomes in one reply to a gateway, unless there is only one large one.
pub const REPLY_OUTCOMES_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 2;

/// The maximum number of entries that are proposed but not yet applied, per group.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 4;

/// The maximum number of forwarding calls in flight to one leader.
pub const FORWARDS_IN_FLIGHT_MAX: usize = 4;

/// The number of waiting commands that justifies sending another entry or call while one is in
/// flight. An entry or call has a fixed cost several times that of its commands, so smaller batches
/// finish sooner if they wait and are combined.
pub const FURTHER_COMMANDS_MIN: usize = 128;

/// The number of commands in an entry from which the next entry waits for further ones.
pub const GATHER_COMMANDS_MIN: usize = 8;
/// The ratio of the time that the previous entry took to that wait.
pub const GATHER_DIVISOR: u32 = 2;
/// The shortest such wait, which is the resolution of the runtime's timers.
pub const GATHER_MIN: Duration = Duration::from_millis(1);
/// The longest such wait.
pub const GATHER_MAX: Duration = Duration::from_millis(4);

/// The total size of waiting commands that justifies another entry or call, like
/// [`FURTHER_COMMANDS_MIN`].
pub const FURTHER_BYTES_MIN: usize = 1024 * 1024;

/// The time after which an entry in flight no longer holds back the next one. A leader learns that
/// it has lost its quorum only when it proposes again. This must exceed the leader's lease.
pub const ENTRY_SLOW: Duration = Duration::from_millis(1_100);

/// Returns true if commands of these sizes justify an entry or call while others are in flight.
pub(crate) fn justifies_parallel_send(sizes: impl ExactSizeIterator<Item = usize>) -> bool {
    sizes.len() >= FURTHER_COMMANDS_MIN || sizes.sum::<usize>() >= FURTHER_BYTES_MIN
}

/// The maximum payload of a call on a line (the multiplexed stream to a peer). Larger calls get
/// their own RPC, so that they do not delay others.
pub const LINE_CALL_BYTES_MAX: usize = 64 * 1024;

/// The maximum number of calls waiting to be written to a line.
pub const LINE_CALLS_MAX: usize = 1_024;

/// The maximum number of calls served concurrently per line. This exceeds what all groups of a node
/// can have in flight.
pub const LINE_ANSWERS_MAX: usize = 1_024;

/// The least room in the buffer for one read from a line's connection.
pub const LINE_READ_BYTES: usize = 16 * 1024;

/// The silence after which the calling end of a line sends a ping.
pub const LINE_PING_INTERVAL: Duration = Duration::from_millis(1_500);

/// The interval at which the serving end of a line checks that it still hears the caller.
pub const LINE_CALLER_INTERVAL: Duration = Duration::from_secs(5);

/// The number of silent intervals in a row after which either end closes a line.
pub const LINE_SILENT_INTERVALS_MAX: u32 = 3;

/// The maximum number of lines waiting to be opened.
pub const LINES_OPENING_MAX: usize = 256;

/// The maximum number of entries in one append. The log reader limits their size.
pub const APPEND_ENTRIES_MAX: u64 = 256;

/// The maximum number of entries applied by one blocking task.
pub const APPLY_ENTRIES_MAX: usize = 64;

/// The payload size at which a blocking task takes no further entries to apply.
pub const APPLY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The maximum payload size of the entries that are applied at once on a thread of the runtime.
pub const BRIEF_APPLY_BYTES_MAX: usize = 96 * 1024;
/// The maximum number of rows that those entries may read.
pub const BRIEF_APPLY_READS_MAX: usize = 512;
/// The most rounds in a row that go straight to a blocking thread after such attempts have failed.
pub const BRIEF_APPLY_SKIPS_MAX: u32 = 32;

/// The maximum span of unanswered sequence numbers in a session. This must stay below the state
/// machine's session window.
pub const UNANSWERED_MAX: usize = 4_000;

/// The idle time after which a session is not reused, because the group will soon close it.
pub const SESSION_IDLE_MAX: Duration = Duration::from_secs(50 * 60);

/// The idle time after which a group closes a session.
pub const SESSION_UNUSED_SECONDS: u64 = 3_600;

/// The maximum number of readers waiting for a read id, per group.
pub const WAITING_READERS_MAX: usize = 16_384;

/// The default timeout of a request.
pub const DEFAULT_DEADLINE: Duration = Duration::from_secs(4);

/// The pause between attempts to reach a leader.
pub const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The maximum number of times that a read round yields to let more readers join.
pub const READERS_TURNS_MAX: usize = 8;

/// The maximum number of readers waiting for a node's next read round.
pub const ROUND_READERS_MAX: usize = 4 * WAITING_READERS_MAX;

/// The maximum number of read rounds in flight on a slow network.
pub(crate) const ROUNDS_IN_FLIGHT_MAX: u8 = 4;

/// The time beyond two usual round trips after which a read round passes its readers on.
pub const ROUND_DEADLINE: Duration = Duration::from_millis(50);

/// The time beyond two usual round trips from which a reply in a round counts as slow.
pub const ROUND_REPLY_SLOW: Duration = Duration::from_millis(10);

/// The number of slow replies in a row after which rounds avoid a node.
pub const ROUND_SLOW_REPLIES_MAX: u32 = 32;

/// The longest time for which rounds avoid a node before they try it again.
pub const NODE_AVOIDED_MAX: Duration = Duration::from_secs(10);

/// The number of calls in a round from which a pause may follow it.
pub const PACED_CALLS_MIN: usize = 3;

/// The number of active readers from which it does. A request may count twice.
pub const PACED_READERS_MIN: usize = 5;

/// The ratio of that pause to the time that the round took.
pub const ROUND_PAUSE_FACTOR: u32 = 3;

/// The longest such pause.
pub const ROUND_PAUSE_MAX: Duration = Duration::from_millis(6);

/// The longest time for which a follower without readers is not told of a datasource's commit.
pub const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(20);

/// The number of a node's concurrent queries to one group up to which lookups go to the leader.
pub const LEADER_LOOKUPS_MAX: usize = 2;

/// The time for which a node that has left a query unanswered is asked last.
pub const SLOW_HOLDER_AVOIDED: Duration = Duration::from_secs(20);

/// The number of upkeep intervals after which an idle replica frees files and memory.
pub const IDLE_UPKEEP_ROUNDS: u64 = 10;

/// The timeout of one read id call, after which the leader is looked up again.
pub const READ_ID_ATTEMPT: Duration = Duration::from_millis(1_000);

/// The time after which an unanswered query is also sent to another replica.
pub const QUERY_HEDGE_AFTER: Duration = Duration::from_secs(1);

/// The timeout of one proposal call, after which the leader is looked up again. The session ensures
/// that the retry does not apply the command twice.
pub const PROPOSAL_ATTEMPT: Duration = Duration::from_millis(2_000);

/// The interval at which an unanswered proposal checks whether a new leader has been elected.
pub const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The margin before a reader's deadline at which fetching stops, so that the reader is told why
/// the fetch failed.
pub const ANSWER_MARGIN: Duration = Duration::from_millis(50);

/// The number of leader redirects that are followed between pauses.
pub const HOPS_MAX: u32 = 4;

/// The timeout of an append, a vote or a hand-over, which wait for the receiver's disk.
pub const APPEND_DEADLINE: Duration = Duration::from_secs(5);

/// The size of entries for which an append gets another second.
pub(crate) const APPEND_BYTES_PER_SECOND_MIN: usize = 128 * 1024;

/// The time without progress after which no log is kept for a follower that has got a snapshot.
pub(crate) const CATCH_UP_STALL_MAX: Duration = Duration::from_secs(60);

/// The fullness of the log from which a purge no longer waits for appends to slow followers.
pub(crate) const LOG_URGENT_PERCENT: u64 = 75;

/// The pause between warnings that a snapshot cannot be sent to a member.
pub(crate) const SNAPSHOT_WARNING_PAUSE: Duration = Duration::from_secs(300);

/// The timeout for transferring one part of a snapshot, and for the final installation.
pub const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(60);

/// The size of one part of a snapshot transfer.
pub const SNAPSHOT_PART_BYTES: usize = 1024 * 1024;

/// The maximum number of files in a snapshot. Their list, with hashes, must fit into one message.
pub const SNAPSHOT_FILES_MAX: usize = 250_000;

/// The size of the files from which an offer takes no more, so that they are hashed in time.
pub(crate) const OFFERED_BYTES_MAX: u64 = 128 << 20;

/// The maximum number of files in one offer.
pub(crate) const OFFERED_FILES_MAX: usize = 256;

/// The time after which an unused snapshot is removed. A new one can be built on demand.
pub const SNAPSHOT_KEPT: Duration = Duration::from_secs(120);

/// The maximum lag at which a member counts as caught up, so that it may vote or lead.
pub const CAUGHT_UP_ENTRIES: u64 = 1_000;

/// The timeout of one step of a membership change.
pub const CHANGE_DEADLINE: Duration = Duration::from_secs(8);

/// The pause between the reconciler's rounds while it is making progress.
pub const RECONCILER_STEP_PAUSE: Duration = Duration::from_millis(100);

/// The number of groups in which the reconciler takes a step at the same time.
pub const RECONCILED_GROUPS_MAX: usize = 16;

/// The time that the reconciler waits for further nodes once every group's leader has answered.
pub const LEADER_SURVEY_LINGER: Duration = Duration::from_millis(100);

/// The free space that a node needs to take over a replica, as a multiple of the replica's size.
pub const MOVED_REPLICA_ROOM_FACTOR: u64 = 2;

/// A part is busy if this multiple of its spaces reaches those of the fullest further part.
pub const BUSY_PART_FACTOR: u64 = 4;

/// The number of nodes for which leading the system group counts as leading one more group.
pub const NODES_PER_SYSTEM_WEIGHT: usize = 5;

/// How long the creation of a datasource waits for its group to get all its voters.
pub const FIRST_VOTERS_WAIT: Duration = Duration::from_secs(15);

/// The timeout of the reconciler's status calls to other nodes.
pub const STATUS_DEADLINE: Duration = Duration::from_secs(2);

/// The period within which a node must have answered to be assigned a replica.
pub const ALIVE_WITHIN: Duration = Duration::from_secs(10);

/// The maximum number of voters in the system group, unless a profile needs more.
pub const SYSTEM_VOTERS_MAX: usize = 5;

/// The maximum number of voters in a datasource's group, unless its profile needs more.
pub const DATASOURCE_VOTERS_MAX: usize = 3;

/// The maximum number of voters in any group, whatever its profile.
pub const VOTERS_MAX: usize = 7;

/// The time that a leader waits for its successor to take over.
pub const HAND_OVER_DEADLINE: Duration = Duration::from_secs(5);

/// The syncs that a hand-over can need: two for the successor's log, and two for the votes.
pub(crate) const HAND_OVER_SYNCS: u32 = 4;

/// The maximum number of queued recovery orders for the system replica.
pub const ORDERS_MAX: usize = 4;

/// The timeout for recovering from a replica, which involves copying its state and applying its
/// log.
pub const RECOVERY_DEADLINE: Duration = Duration::from_secs(300);

/// The time allowed for reachable nodes to adopt a recovered group.
pub const ADOPTION_DEADLINE: Duration = Duration::from_secs(20);

/// The timeout for reading a peer's clock. A slower reply would be too imprecise.
pub const CLOCK_DEADLINE: Duration = Duration::from_secs(1);

/// The time for which a clock reading stays valid.
pub const CLOCK_READING_KEPT: Duration = Duration::from_secs(15);

/// The interval between clock readings until the cluster time is first known.
pub const FIRST_CLOCK_INTERVAL: Duration = Duration::from_millis(100);

/// The period after process start during which a leader holds commands back until it knows the
/// cluster time. This is slightly longer than [`CLOCK_DEADLINE`].
pub const FIRST_CLOCK_DEADLINE: Duration = Duration::from_millis(1_500);

/// The number of polling intervals for which a clock jump must last before the cluster time follows
/// it.
pub const CLOCK_STEP_INTERVALS: u32 = 15;

/// The maximum offset of a leader's clock from its peers' median. A correction of the cluster time
/// that is larger than this counts as a jump (see [`CLOCK_STEP_INTERVALS`]).
pub const LEADER_CLOCK_OFF_MICROS_MAX: u64 = 2_000_000;

/// The pause between hand-over attempts of a leader whose clock is off.
pub const CLOCK_HAND_OVER_PAUSE: Duration = Duration::from_secs(60);

/// The pause between hand-over attempts of a leader that is low on space. It is short, because the
/// group accepts no new data until an attempt succeeds.
pub const SPACE_HAND_OVER_PAUSE: Duration = Duration::from_secs(5);

/// The interval between measurements of free space.
pub const SPACE_INTERVAL: Duration = Duration::from_secs(1);

/// The interval at which a replica checks its snapshots and removes replaced states.
pub const UPKEEP_INTERVAL: Duration = Duration::from_millis(500);

/// The pause between the rounds that merge small files of states.
pub(crate) const STORE_FILES_INTERVAL: Duration = Duration::from_secs(60);

/// The maximum number of merges in one such round, per state.
pub(crate) const STORE_MERGES_MAX: usize = 8;

/// The minimum interval between reloads of the cluster map.
pub const DIRECTORY_INTERVAL: Duration = Duration::from_millis(20);

/// The maximum number of uploads that one command expires.
pub const EXPIRED_UPLOADS_MAX: u32 = 256;

/// The time that a stopped replica waits for readers to release its state.
pub const RELEASE_DEADLINE: Duration = Duration::from_secs(5);

/// The polling interval while waiting for a state to be released.
pub const RELEASE_PAUSE: Duration = Duration::from_millis(5);
/// The maximum number of rows that one pruning step deletes.
pub const PRUNED_ROWS_MAX: u32 = 1_000;
/// The maximum number of files that one pruning step evaluates. Each can need the disk, and all
/// writes and reads of the group wait for the step.
pub(crate) const PRUNED_FILES_MAX: u32 = 100;
/// The maximum number of consecutive steps that apply a versioning policy.
pub(crate) const POLICY_STEPS_MAX: usize = 1_000;
/// The maximum number of due rows of one kind that are counted for the pruning worker's queue.
pub const DUE_ROWS_COUNTED_MAX: usize = 10_000;
/// The maximum number of commands with which one sweep prunes the audit log.
pub const META_PRUNE_STEPS_MAX: usize = 500;
/// The maximum number of consecutive steps of one kind, before other sweeps get a turn.
pub const PRUNING_STEPS_MAX: usize = 100;
/// The time after which a sweep starts no further step of one kind. A busy group rests for half.
pub const SWEEP_TIME_MAX: Duration = Duration::from_secs(4);
/// The time in each round of upkeep during which a leader carries out lifecycle rules.
pub(crate) const EXPIRY_TURN: Duration = Duration::from_millis(100);
/// The number of expiries that a leader proposes at once.
pub(crate) const EXPIRIES_AT_ONCE: usize = 32;
/// The minimum interval between checks for condemned contents.
pub const COLLECT_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// The maximum interval between checks for condemned contents.
pub const COLLECT_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// The maximum number of chunks that one collection command releases.
pub const RELEASED_CHUNKS_MAX: u32 = 1_000;
/// The time that cluster initialization waits for the first datasource to become available.
pub const FIRST_DATASOURCE_WAIT: Duration = Duration::from_secs(30);
/// The polling interval while waiting for the first datasource.
pub const FIRST_DATASOURCE_LOOK: Duration = Duration::from_millis(20);

/// The pause after the first attempt to rebuild a damaged replica. It doubles with each attempt.
pub const REBUILD_PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause between attempts to rebuild a damaged replica.
pub const REBUILD_PAUSE_MAX: Duration = Duration::from_secs(30);
/// The time for which a starting node with a damaged log or system replica asks its peers for help.
pub const DAMAGED_START_DEADLINE: Duration = Duration::from_secs(60);
/// The interval at which the end of the log is copied to devices.
pub const END_MARK_INTERVAL: Duration = Duration::from_millis(250);
/// The number of devices that get the end of the log.
pub const END_MARK_DEVICES: usize = 2;
/// The interval at which a node checks that its sole voters have spare copies.
pub const SPARE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after no device has taken a spare copy.
pub const SPARE_RETRY_PAUSE: Duration = Duration::from_secs(30);
/// The number of devices that get a spare copy.
pub(crate) const SPARE_DEVICES: usize = 2;
/// The shortest pause after which the spare copies of changed states are renewed.
pub(crate) const SPARE_PAUSE_MIN: Duration = Duration::from_secs(10);
/// The length of that pause as a multiple of the time that the last renewal took.
pub(crate) const SPARE_PAUSE_FACTOR: u32 = 20;
/// The size up to which a spare copy is renewed after every snapshot.
pub const SPARE_SMALL_BYTES: u64 = 64 * 1024 * 1024;
/// The size up to which all files of a renewed spare copy are read.
pub(crate) const SPARE_READ_WHOLE_BYTES: u64 = 2 * 1024 * 1024;
/// The interval at which a node looks for diverged states that were set aside.
pub const SET_ASIDE_INTERVAL: Duration = Duration::from_secs(2);
/// The time for which the status shows a fault that has been repaired.
pub const WARNING_LIFETIME: Duration = Duration::from_secs(24 * 3_600);
/// The time after which a further report of a reverted follower counts as a new event.
pub const REVERSION_COUNTED_AFTER: Duration = Duration::from_secs(10);
/// The pause between the requests of a node that rejoins under new Raft ids.
pub const REJOIN_PAUSE: Duration = Duration::from_millis(200);
/// The time for which a replica waits for its peers to hash their states.
pub const COMPARISON_DEADLINE: Duration = Duration::from_secs(6 * 3_600);
/// The minimum interval between two attempts to move a group's leader to balance the load.
pub const LEADER_MOVE_PAUSE: Duration = Duration::from_secs(60);
/// The maximum lag in entries of a voter that is made leader to balance the load. Commands wait
/// while it catches up.
pub const SUCCESSOR_LAG_MAX: u64 = 16;

/// The resolution at which a replica records when its log entries arrived. These arrival times are
/// used to report a member's lag as a duration.
pub const APPEND_TIME_RESOLUTION: Duration = Duration::from_millis(10);
/// The maximum number of arrival times that a replica keeps.
pub const APPEND_TIMES_MAX: usize = 256;
