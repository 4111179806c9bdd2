//! Finds the leaders of all groups with one call to each node.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, timeout_at};

use super::directory::Directory;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::status;
use crate::wire::raft::v1::ReplicaStatus;

/// Returns the status of each group's leader, as far as one is found.
pub(super) async fn leaders(
    context: &Context,
    directory: &Directory,
) -> BTreeMap<GroupId, ReplicaStatus> {
    let mut calls = FuturesUnordered::new();
    for (id, node) in &directory.nodes {
        if node.state != NodeState::Removed || *id == context.options.node {
            calls.push(ask(context, *id));
        }
    }
    let mut found = BTreeMap::<GroupId, ReplicaStatus>::new();
    let mut deadline = Instant::now() + limits::STATUS_DEADLINE;
    while let Ok(Some(replicas)) = timeout_at(deadline, calls.next()).await {
        for replica in replicas.unwrap_or_default() {
            let group = GroupId(replica.group);
            let generation = directory.groups.get(&group).map(|entry| entry.generation.0);
            let leads = replica.leader == replica.raft_id && replica.state == "leader";
            // A deposed leader may not know yet that it has a successor.
            let is_latest = found.get(&group).is_none_or(|other| other.term < replica.term);
            if leads && is_latest && generation == Some(replica.generation) {
                found.insert(group, replica);
            }
        }
        // A hung node must not slow down the steps that replace it.
        if found.len() == directory.groups.len() {
            deadline = deadline.min(Instant::now() + limits::LEADER_SURVEY_LINGER);
        }
    }
    found
}

async fn ask(context: &Context, node: NodeId) -> Option<Vec<ReplicaStatus>> {
    if node == context.options.node {
        return Some(status::of_leaders(context));
    }
    let envelope = context.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0));
    Some(context.lines.led_groups(node, envelope).await.ok()?.replicas)
}
