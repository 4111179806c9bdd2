//! The openraft configuration. Timers come from the options, and the rest is fixed.

use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy, StepDownPolicy};
use skep_placement::ids::GroupId;

use crate::consensus::limits;
use crate::options::MetadataOptions;

/// Builds the configuration of a group.
///
/// # Errors
/// The timers contradict each other.
pub(crate) fn config(
    options: &MetadataOptions,
    group: GroupId,
) -> Result<Arc<Config>, ConfigError> {
    let (election_timeout_min, election_timeout_max) = election_timeouts(options);
    let config = Config {
        cluster_name: format!("group {group}"),
        // The pulse sends the heartbeats, so their interval only says when one is logged as late.
        enable_tick: false,
        heartbeat_interval: milliseconds(options.heartbeat * 2).min(election_timeout_min - 1),
        election_timeout_min,
        election_timeout_max,
        // The fitness monitor allows campaigns, once the node can send a leader's heartbeats.
        enable_elect: false,
        enable_pre_vote: Some(true),
        // A follower whose disks were all put back gets its entries again, and `reversion.rs`
        // reports it. Refusing to send them would protect nothing: any later leader does so.
        allow_log_reversion: Some(true),
        // A restarted leader does not campaign at once, which would disturb its successor.
        enable_leader_restore: Some(false),
        snapshot_policy: SnapshotPolicy::Never,
        // Only `housekeeping/compaction.rs` purges, because it knows what a spare covers.
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: limits::APPEND_ENTRIES_MAX,
        install_snapshot_timeout: milliseconds(limits::SNAPSHOT_DEADLINE),
        removed_leader_step_down: StepDownPolicy::After(milliseconds(options.heartbeat)),
        // A leader that has lost its quorum pauses all its calls, so that followers that still
        // receive them can elect a new leader.
        quorum_loss_probe_interval: Some(milliseconds(options.election_timeout_max) * 2),
        backoff: Some("100ms 200ms 400ms ..1s".to_owned()),
        ..Config::default()
    };
    Ok(Arc::new(config.validate()?))
}

/// Returns the minimum and maximum election timeouts to pass to openraft, in milliseconds.
///
/// openraft waits for the leader's lease, which equals its maximum timeout, *and then* for an
/// election timeout. Passing the options unchanged would delay an election to twice the configured
/// maximum, which is longer than a request waits.
///
/// The minimum is also the time after which a candidate may start over, and the time that a
/// successor has to sync its log. It is therefore set to most of the lease.
fn election_timeouts(options: &MetadataOptions) -> (u64, u64) {
    let heartbeat = milliseconds(options.heartbeat);
    let lease = (milliseconds(options.election_timeout_max) / 2).max(heartbeat + 2);
    let least = milliseconds(options.election_timeout_min)
        .saturating_sub(lease)
        .max(lease * 2 / 3)
        .clamp(heartbeat + 1, lease - 1);
    (least, lease)
}

/// Returns the time within which a vote is expected, including its sync.
pub(crate) fn vote_timeout(options: &MetadataOptions) -> Duration {
    Duration::from_millis(election_timeouts(options).0)
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::replica::memory::MemoryStores;
    use crate::options::NodeIdentity;
    use skep_placement::ids::{BootNumber, ClusterId, NodeId};

    #[test]
    fn the_defaults_give_the_intended_timers() {
        let identity = NodeIdentity {
            cluster: ClusterId([1; 16]),
            node: NodeId(1),
            boot: BootNumber(1),
            data_dir: std::path::PathBuf::from("/nowhere"),
        };
        let options = MetadataOptions::new(
            identity,
            Arc::new(MemoryStores),
            Arc::new(|| 0),
            Arc::new(|_: &str| {}),
        );
        assert_eq!(options.validate(), Ok(()), "the defaults");
        let config = config(&options, GroupId::SYSTEM).expect("the defaults");
        let (lease, shortest, longest) =
            (config.election_timeout_max, config.election_timeout_min, config.election_timeout_max);
        assert_eq!(
            (config.heartbeat_interval, lease + shortest, lease + longest),
            (500, 1666, 2000),
            "silence until an election"
        );
        assert_eq!(
            (config.enable_pre_vote, config.allow_log_reversion),
            (Some(true), Some(true)),
            "elections"
        );
        assert!(!config.enable_elect, "an opened replica does not campaign");
        assert_eq!(config.snapshot_policy, SnapshotPolicy::Never, "snapshots");
    }
}
