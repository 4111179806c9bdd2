//! The status report of a replica.

use std::sync::PoisonError;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant, ServerState};
use skep_placement::ids::NodeId;

use super::Replica;
use crate::consensus::context::Context;
use crate::types::LogId;
use crate::wire::raft::v1::{MemberLag, MemberNode, ReplicaStatus};

/// Returns the status of all local replicas, including those that are too damaged to start.
pub(crate) fn of_all(context: &Context) -> Vec<ReplicaStatus> {
    let mut stopped = context.damaged.borrow().clone();
    let mut all = Vec::new();
    for replica in context.replicas() {
        stopped.remove(&replica.alarm.key);
        all.push(ReplicaStatus { scrub: replica.scrub_record(), ..of(context, &replica) });
    }
    all.extend(stopped.into_iter().map(|(key, damage)| ReplicaStatus {
        group: key.group.0,
        raft_id: key.raft.0,
        node: context.options.node.0,
        state: state_name(ServerState::Shutdown).to_owned(),
        damage: damage.cause,
        ..ReplicaStatus::default()
    }));
    if let Some(first) = all.first_mut() {
        (first.warnings, first.warning_kinds) = context.warnings.texts_and_kinds();
    }
    all
}

/// Returns the status of the local replicas that lead, as the reconciler needs it.
pub(crate) fn of_leaders(context: &Context) -> Vec<ReplicaStatus> {
    let leaders = context.replicas().into_iter().filter(|replica| replica.leads());
    leaders
        .map(|replica| ReplicaStatus {
            marks: Vec::new(),
            state_bytes: replica.state.store().size_bytes(),
            ..of(context, &replica)
        })
        .collect()
}

/// Returns the status of a local replica.
pub(crate) fn of(context: &Context, replica: &Replica) -> ReplicaStatus {
    let metrics = replica.raft.metrics().borrow_watched().clone();
    let membership = metrics.membership_config.membership();
    let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
    let last = metrics.last_log_index.unwrap_or(0);
    let leader = metrics.current_leader.unwrap_or(0);
    let node = |member: u64| membership.get_node(&member).map_or(NodeId(0), |node| node.node());
    let heard = |member: u64| {
        metrics.heartbeat.as_ref().and_then(|heard| heard.get(&member).copied().flatten())
    };
    let leading_for = replica.leading_for(metrics.current_term);
    let lags = metrics.replication.iter().flatten().map(|(member, matched)| {
        // A leader sends no heartbeats to itself.
        let silent = if *member == replica.id.0 {
            Some(0)
        } else {
            heard(*member).map(|at| millis(at.elapsed()))
        };
        // A member that has never answered has been behind since this leader was elected, so use
        // the time since then as its lag.
        let lag = matched.map_or(leading_for, |matched| replica.timeline.lag(matched.index));
        MemberLag {
            raft_id: *member,
            entries: last.saturating_sub(index(*matched)),
            lag_ms: millis(lag),
            heard: silent.is_some(),
            silent_ms: silent.unwrap_or(0),
        }
    });
    let election_reason = replica.timeline.election_reason(metrics.current_term);
    ReplicaStatus {
        group: replica.group.0,
        generation: context.generation(replica.group).unwrap_or_default().0,
        raft_id: replica.id.0,
        node: context.options.node.0,
        leader,
        leader_node: node(leader).0,
        term: metrics.current_term,
        last_log_index: last,
        applied_index: index(metrics.last_applied),
        snapshot_index: index(metrics.snapshot),
        state: state_name(metrics.state).to_owned(),
        voters: membership.voter_ids().collect(),
        learners: membership.non_write_voter_ids().collect(),
        joint: membership.get_joint_config().len() > 1,
        nodes: membership
            .nodes()
            .map(|(member, node)| MemberNode { raft_id: *member, node: node.node_id })
            .collect(),
        lag: 0,
        leader_clock_skew_ms: context
            .clocks
            .offsets()
            .own()
            .map_or(0, |off| off.unsigned_abs() / 1_000),
        lags: lags.collect(),
        marks: replica.state.marks(),
        hashing: replica.state.unchecked.is_pending(),
        state_hash: replica.hash.lock().unwrap_or_else(PoisonError::into_inner).clone(),
        damage: replica.alarm.damage().map(|damage| damage.cause).unwrap_or_default(),
        scrub: None,
        state_bytes: 0,
        warnings: Vec::new(),
        warning_kinds: Vec::new(),
        faults: context.fitness.view().faults(),
        unsettled: metrics.membership_config != metrics.committed_membership_config,
        commit_index: index(metrics.cluster_committed),
        log_bytes: context.log.stored_bytes(replica.alarm.key),
        snapshot_age_seconds: replica.latest.age().map(|age| age.as_secs()),
        election_reason: election_reason.unwrap_or_default().into(),
        leading_seconds: leading_for.as_secs(),
    }
}

fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn state_name(state: ServerState) -> &'static str {
    match state {
        ServerState::Leader => "leader",
        ServerState::Follower => "follower",
        ServerState::Candidate => "candidate",
        ServerState::Learner => "learner",
        ServerState::Shutdown => "stopped",
    }
}
