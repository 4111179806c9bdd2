//! The names of the consensus metrics. The `group` label is the group's id and has at most 64
//! values.

use metrics::{Unit, describe_counter, describe_gauge, describe_histogram};

/// Commands proposed by this process, by `group` and `result` (done, rejected, unavailable,
/// unknown, busy, other).
pub const COMMANDS_TOTAL: &str = "skep_raft_commands_total";

/// Seconds from a command's proposal to its outcome as its caller saw it, by `group`.
pub const COMMAND_SECONDS: &str = "skep_raft_command_seconds";

/// Commands per log entry built by a local leader, by `group`.
pub const ENTRY_COMMANDS: &str = "skep_raft_entry_commands";

/// The same for all groups, in buckets that can be added up across nodes.
pub const ENTRY_BATCH_SIZE: &str = "skep_raft_entry_batch_size";

/// Commands per call forwarded to a remote leader.
pub const FORWARDED_COMMANDS: &str = "skep_raft_forwarded_commands";

/// Commands queued at a local leader, by `group`.
pub const WAITING_COMMANDS: &str = "skep_raft_waiting_commands";

/// Read ids fetched, by `group`; many reads share one.
pub const READ_IDS_TOTAL: &str = "skep_raft_read_ids_total";

/// Calls to other nodes, by `kind`. Elections, snapshots and administration are not counted.
pub const PEER_CALLS_TOTAL: &str = "skep_peer_calls_total";

/// Writes to the connections of lines. Calls or replies that are ready together share one.
pub(crate) const PEER_SENDS_TOTAL: &str = "skep_peer_sends_total";

/// Reads that could not use their request's read id.
pub(crate) const READ_FALLBACKS_TOTAL: &str = "skep_raft_read_fallbacks_total";

/// Entries applied to the local state, by `group`.
pub const APPLIED_ENTRIES_TOTAL: &str = "skep_raft_applied_entries_total";

/// Snapshots built, by `group`.
pub const SNAPSHOTS_BUILT_TOTAL: &str = "skep_raft_snapshots_built_total";

/// Snapshots received and installed, by `group`.
pub const SNAPSHOTS_INSTALLED_TOTAL: &str = "skep_raft_snapshots_installed_total";

/// 1 if this node leads the group and 0 otherwise, by `group`.
pub const LEADS: &str = "skep_raft_leads";

/// Calls from other nodes rejected for an invalid envelope, by `reason`.
pub const REFUSED_CALLS_TOTAL: &str = "skep_raft_refused_calls_total";

/// Steps that the reconciler took, by `step`.
pub const RECONCILER_STEPS_TOTAL: &str = "skep_raft_reconciler_steps_total";

/// Findings of damage in local replicas, by `group`.
pub const REPLICAS_DAMAGED_TOTAL: &str = "skep_raft_replicas_damaged_total";
/// Local replicas whose rows differed from those of the majority, by `group`.
pub const REPLICAS_DIVERGED_TOTAL: &str = "skep_raft_replicas_diverged_total";
/// Local replicas whose state was replaced because it was damaged, by `group`.
pub const REPLICAS_REBUILT_TOTAL: &str = "skep_raft_replicas_rebuilt_total";
/// Damaged logs that this process abandoned when it started.
pub const LOGS_ABANDONED_TOTAL: &str = "skep_raft_logs_abandoned_total";
/// Scrubs that found the log of this running node damaged.
pub const LOGS_DAMAGED_TOTAL: &str = "skep_raft_logs_damaged_total";
/// Times that a local leader found that a node had lost acknowledged entries.
pub const FOLLOWERS_REVERTED_TOTAL: &str = "skep_raft_followers_reverted_total";
/// Verified copies of a sole voter's state that were written to a device, by `group`.
pub const SPARES_WRITTEN_TOTAL: &str = "skep_raft_spares_written_total";
/// Seconds that this node's clock is ahead of its peers' median.
pub const CLOCK_OFFSET_SECONDS: &str = "skep_raft_clock_offset_seconds";

/// Registers the help text of every metric in this crate. The node calls this once.
pub fn describe() {
    skep_admission::metrics::describe();
    describe_counter!(COMMANDS_TOTAL, "Commands proposed by this node, by group and result.");
    describe_histogram!(
        COMMAND_SECONDS,
        Unit::Seconds,
        "Time from a command's proposal to its outcome as its caller saw it, by group."
    );
    describe_histogram!(
        ENTRY_COMMANDS,
        Unit::Count,
        "Commands per log entry built by a local leader, by group."
    );
    describe_histogram!(
        FORWARDED_COMMANDS,
        Unit::Count,
        "Commands per call forwarded to a remote leader."
    );
    describe_histogram!(ENTRY_BATCH_SIZE, "Commands per log entry built by a local leader.");
    describe_gauge!(WAITING_COMMANDS, Unit::Count, "Commands queued at a local leader, by group.");
    describe_counter!(
        READ_IDS_TOTAL,
        "Read ids fetched from leaders, by group; many reads share one."
    );
    describe_counter!(
        PEER_CALLS_TOTAL,
        "Calls to other nodes, by kind: append, heartbeat, propose, standings (read rounds), \
         read_id (reads that no round served), lookup, query, status or shard."
    );
    describe_counter!(
        PEER_SENDS_TOTAL,
        "Writes of small metadata calls and replies to other nodes; many share one."
    );
    describe_counter!(READ_FALLBACKS_TOTAL, "Reads that could not use their request's read id.");
    describe_counter!(APPLIED_ENTRIES_TOTAL, "Entries applied to the state here, by group.");
    describe_counter!(SNAPSHOTS_BUILT_TOTAL, "Snapshots built here, by group.");
    describe_counter!(
        SNAPSHOTS_INSTALLED_TOTAL,
        "Snapshots received and installed here, by group."
    );
    describe_gauge!(LEADS, "1 if this node leads the group, else 0.");
    describe_counter!(
        REFUSED_CALLS_TOTAL,
        "Calls from other nodes rejected for an invalid envelope, by reason."
    );
    describe_counter!(
        RECONCILER_STEPS_TOTAL,
        "Steps taken to change the members of groups, by step."
    );
    describe_gauge!(
        CLOCK_OFFSET_SECONDS,
        Unit::Seconds,
        "Seconds that this node's clock is ahead of its peers' median."
    );
    describe_counter!(REPLICAS_DAMAGED_TOTAL, "Findings of damage in replicas here, by group.");
    describe_counter!(REPLICAS_DIVERGED_TOTAL, "Replicas here that differed from the majority.");
    describe_counter!(REPLICAS_REBUILT_TOTAL, "Damaged replicas rebuilt here, by group.");
    describe_counter!(LOGS_ABANDONED_TOTAL, "Damaged logs abandoned when this process started.");
    describe_counter!(LOGS_DAMAGED_TOTAL, "Scrubs that found this node's Raft log damaged.");
    describe_counter!(
        FOLLOWERS_REVERTED_TOTAL,
        "Followers found to have lost acknowledged entries."
    );
    describe_counter!(
        SPARES_WRITTEN_TOTAL,
        "Spare copies of a sole voter's state written, by group."
    );
    crate::log::metrics::describe();
    crate::workers::metrics::describe();
}
