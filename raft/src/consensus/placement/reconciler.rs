//! Moves every group towards its intended replicas, while this node leads the system group.
//!
//! Each round inspects all groups and takes at most one step in each. The state machine validates
//! each command against the current record, and every step is safe to repeat, so it is harmless if
//! two reconcilers briefly overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::{MemberRole, NodeState};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::Instant;

use super::directory::{Directory, GroupEntry};
use super::load::{BusyParts, Load};
use super::plan::{ObservedGroup, ObservedNode, ReconcileAction, plan};
use super::steps::{self, GroupStep, StepResult};
use super::{balance, leader_survey, membership};
use crate::consensus::context::Context;
use crate::consensus::leadership::spread::LeaderSpread;
use crate::consensus::limits;
use crate::consensus::recovery::adoption::AdoptedPlacement;
use crate::consensus::replica::status;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{AdoptSystemRequest, GroupStatusRequest, ReplicaStatus};
use crate::workers::WorkerName;

/// The time at which each member last answered its leader, tracked since this node became the
/// system group's leader.
#[derive(Default)]
struct LastContact {
    at: BTreeMap<(GroupId, RaftId), Instant>,
    /// The time of the last step that changed something.
    stepped_at: Option<Instant>,
    /// The action that each group needed when it was last inspected.
    actions: BTreeMap<GroupId, ReconcileAction>,
}

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let mut leadership = context.leadership(GroupId::SYSTEM).subscribe();
    let mut stop = context.stop.subscribe();
    loop {
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            led = leadership.wait_for(|now| now.leads) => if led.is_err() { return },
        }
        let term = leadership.borrow_and_update().term;
        let mut contacts = LastContact::default();
        let mut spread = LeaderSpread::default();
        let mut busy = BusyParts::default();
        let mut changes = context.workers.get(WorkerName::Membership).queue_part(0);
        let mut moves = context.workers.get(WorkerName::Leaders).queue_part(0);
        loop {
            if let Err(why) = round(&context, &mut contacts, &mut spread, &mut busy).await {
                tracing::debug!(%why, "the reconciler round failed; will retry");
                context.workers.get(WorkerName::Membership).failed(why);
            }
            contacts.actions.retain(|group, action| {
                *action != ReconcileAction::Nothing
                    && context.directory().groups.contains_key(group)
            });
            changes.set(contacts.actions.len());
            moves.set(spread.moves_left);
            // One step usually makes the next possible a moment later.
            let mut pause = context.options.reconcile_interval;
            if contacts.stepped_at.is_some_and(|at| at.elapsed() < pause) {
                pause = pause.min(limits::RECONCILER_STEP_PAUSE);
            }
            if !context.sleep_until(Instant::now() + pause).await {
                return;
            }
            let now = *leadership.borrow_and_update();
            if !now.leads || now.term != term {
                break;
            }
        }
    }
}

/// Inspects all groups once and takes at most one step in each.
async fn round(
    context: &Arc<Context>,
    contacts: &mut LastContact,
    spread: &mut LeaderSpread,
    busy: &mut BusyParts,
) -> Result<(), String> {
    let Some((directory, silent_limit)) = read_cluster(context, busy).await? else { return Ok(()) };
    let leaders = leader_survey::leaders(context, &directory).await;
    for (group, found) in &leaders {
        record_contacts(contacts, *group, &directory.groups[group], found);
    }
    let mut nodes = observe_nodes(context, contacts, &directory).await;
    let mut planned = Vec::new();
    for (group, found) in &leaders {
        let (group, entry) = (*group, directory.groups[group].clone());
        let mut seen = observe_group(contacts, group, &entry, found, silent_limit);
        seen.waiting = waiting(context, group, &entry, &seen, &nodes).await;
        let action = next_action(context, group, &entry, &seen, &mut nodes).await;
        let (leader, waiting) = (NodeId(found.node), seen.waiting);
        planned.push(GroupStep { group, action, entry, leader, waiting });
    }
    if planned.iter().all(is_at_rest) {
        plan_moves(context, &mut planned, &leaders, nodes).await;
    }
    contacts.actions.extend(planned.iter().map(|step| (step.group, step.action)));
    planned.retain(|step| step.action != ReconcileAction::Nothing);
    // Finishing the system group's recovery allows replicas to be removed. Its records may be out
    // of date, so first wait until every group matches its record.
    let (last, planned): (Vec<_>, Vec<_>) = planned.into_iter().partition(|step| {
        step.group == GroupId::SYSTEM && step.action == ReconcileAction::FinishRecovery
    });
    match steps::take_all(context, planned).await {
        StepResult::Changed => contacts.stepped_at = Some(Instant::now()),
        StepResult::Postponed => {}
        StepResult::Unchanged => {
            let leaders: Vec<ReplicaStatus> = leaders.into_values().collect();
            if spread.step(context, &leaders, &directory).await {
                contacts.stepped_at = Some(Instant::now());
            }
            if let Some(step) = last.first() {
                steps::act(context, step).await?;
            }
        }
    }
    Ok(())
}

/// Plans a group's next action, and updates `nodes` for the groups that are planned after it.
async fn next_action(
    context: &Arc<Context>,
    group: GroupId,
    entry: &GroupEntry,
    seen: &ObservedGroup,
    nodes: &mut BTreeMap<NodeId, ObservedNode>,
) -> ReconcileAction {
    let mut action = plan(group, entry, seen, nodes);
    // A node may have died since it last answered. Check again before placing a replica on it.
    while let ReconcileAction::Place(node, _) = action
        && let Some(chosen) = nodes.get_mut(&node)
        && status_of(context, node, GroupId::SYSTEM).await.is_none()
    {
        chosen.alive = false;
        action = plan(group, entry, seen, nodes);
    }
    if group != GroupId::SYSTEM {
        action.count_replicas(entry, nodes);
    }
    action
}

/// Returns true if a group has nothing under way. A node that has joined may never start its
/// replica of the system group, so that does not count.
fn is_at_rest(step: &GroupStep) -> bool {
    step.action == ReconcileAction::Nothing
        && step.entry.recovery.is_none()
        && (step.waiting.is_empty() || step.group == GroupId::SYSTEM)
}

/// Gives groups that are at rest the steps that even out the nodes' replicas.
async fn plan_moves(
    context: &Arc<Context>,
    planned: &mut [GroupStep],
    leaders: &BTreeMap<GroupId, ReplicaStatus>,
    nodes: BTreeMap<NodeId, ObservedNode>,
) {
    let mut rooms = context.clocks.peer_rooms();
    rooms.insert(context.options.node, context.space.room_bytes());
    let groups: BTreeMap<GroupId, GroupEntry> =
        planned.iter().map(|step| (step.group, step.entry.clone())).collect();
    let moves = balance::moves(&groups, nodes, |group, node| {
        let needed = leaders[&group].state_bytes.saturating_mul(limits::MOVED_REPLICA_ROOM_FACTOR);
        rooms.get(&node).is_none_or(|room| *room > needed)
    });
    for step in planned {
        let Some(node) = moves.get(&step.group).copied() else { continue };
        let answers =
            rooms.contains_key(&node) && status_of(context, node, GroupId::SYSTEM).await.is_some();
        // Until a new node has reported its room, a step without effect keeps the move queued.
        step.action = match answers {
            true => ReconcileAction::Place(node, MemberRole::Voter),
            false => ReconcileAction::Change,
        };
    }
}

/// Returns the current cluster map, and the time after which an unresponsive voter is replaced.
async fn read_cluster(
    context: &Context,
    busy: &mut BusyParts,
) -> Result<Option<(Directory, Duration)>, String> {
    let view = context
        .system(Instant::now() + limits::DEFAULT_DEADLINE)
        .await
        .map_err(|error| error.to_string())?;
    let mut directory = Directory::read(&view).map_err(|error| error.to_string())?;
    let datasources = view.datasources().map_err(|error| error.to_string())?;
    for group in busy.spare_groups(directory.level, &datasources) {
        directory.groups.entry(group).and_modify(|entry| entry.is_busy = false);
    }
    let silent_limit = match view.cluster().map_err(|error| error.to_string())? {
        Some(cluster) if cluster.silent_voter_seconds > 0 => {
            Duration::from_secs(cluster.silent_voter_seconds)
        }
        Some(_) => context.options.silent_voter,
        // The cluster has not been initialized yet.
        None => return Ok(None),
    };
    Ok(Some((directory, silent_limit)))
}

/// Records when each member last answered its leader. A new member counts as having just answered.
fn record_contacts(
    contacts: &mut LastContact,
    group: GroupId,
    entry: &GroupEntry,
    found: &ReplicaStatus,
) {
    let now = Instant::now();
    for member in &entry.members {
        contacts.at.entry((group, member.raft)).or_insert(now);
    }
    for lag in &found.lags {
        let at = contacts.at.entry((group, RaftId(lag.raft_id))).or_insert(now);
        if lag.heard {
            let last = now.checked_sub(Duration::from_millis(lag.silent_ms)).unwrap_or(*at);
            *at = (*at).max(last);
        }
    }
}

/// Returns all nodes with their liveness in the system group, of which every node is a member.
async fn observe_nodes(
    context: &Arc<Context>,
    contacts: &LastContact,
    directory: &Directory,
) -> BTreeMap<NodeId, ObservedNode> {
    let members = directory.groups.get(&GroupId::SYSTEM);
    // A removed node gets no replica, and its address may now be that of its successor.
    let unplaced = directory
        .nodes
        .iter()
        .filter_map(|(id, node)| (node.state != NodeState::Removed).then_some(id))
        .filter(|node| members.is_none_or(|group| group.on(**node).is_none()));
    // After a recovery, some nodes are not yet members of the system group again. Its leader sends
    // them no heartbeats, so ask them directly whether they are alive.
    let asked = unplaced.map(|node| async move {
        status_of(context, *node, GroupId::SYSTEM).await.map(|_status| *node)
    });
    let answering: BTreeSet<NodeId> = join_all(asked).await.into_iter().flatten().collect();
    let alive = |node: NodeId| {
        let Some(member) = members.and_then(|group| group.on(node)) else {
            return answering.contains(&node);
        };
        let at = contacts.at.get(&(GroupId::SYSTEM, member.raft));
        node == context.options.node || at.is_some_and(|at| at.elapsed() <= limits::ALIVE_WITHIN)
    };
    let mut loads = BTreeMap::<NodeId, Load>::new();
    for (_, entry) in directory.groups.iter().filter(|(group, _)| **group != GroupId::SYSTEM) {
        for member in entry.members.iter().filter(|member| member.role != MemberRole::Leaving) {
            loads.entry(member.node).or_default().add(entry.is_busy, 1);
        }
    }
    directory
        .nodes
        .iter()
        .map(|(id, node)| {
            let replicas = loads.get(id).copied().unwrap_or_default();
            (
                *id,
                ObservedNode {
                    zone: node.zone.clone(),
                    state: node.state,
                    alive: alive(*id),
                    replicas,
                },
            )
        })
        .collect()
}

fn observe_group(
    contacts: &LastContact,
    group: GroupId,
    entry: &GroupEntry,
    found: &ReplicaStatus,
    limit: Duration,
) -> ObservedGroup {
    let silent =
        |raft: &RaftId| contacts.at.get(&(group, *raft)).is_some_and(|at| at.elapsed() >= limit);
    ObservedGroup {
        voters: found.voters.iter().copied().map(RaftId).collect(),
        learners: found.learners.iter().copied().map(RaftId).collect(),
        settled: !found.joint && !found.unsettled,
        silent: entry.members.iter().map(|member| member.raft).filter(silent).collect(),
        waiting: BTreeSet::new(),
    }
}

/// Returns the placements that are not yet members and that their nodes have not started.
async fn waiting(
    context: &Arc<Context>,
    group: GroupId,
    entry: &GroupEntry,
    seen: &ObservedGroup,
    nodes: &BTreeMap<NodeId, ObservedNode>,
) -> BTreeSet<RaftId> {
    let mut waiting = BTreeSet::new();
    for member in &entry.members {
        let known = seen.voters.contains(&member.raft) || seen.learners.contains(&member.raft);
        if known || member.role == MemberRole::Leaving {
            continue;
        }
        // Waiting for a hung node once for each group would make the round very long.
        let is_asked = group == GroupId::SYSTEM
            || nodes.get(&member.node).is_some_and(|node| node.alive)
            || context.clocks.has_heard(member.node);
        let status = if is_asked { status_of(context, member.node, group).await } else { None };
        let begun = status.as_ref().is_some_and(|status| status.raft_id == member.raft.0);
        if !begun {
            if group == GroupId::SYSTEM && status.is_some() {
                announce_placement(
                    context,
                    member.node,
                    AdoptedPlacement { generation: entry.generation, raft: member.raft },
                )
                .await;
            }
            waiting.insert(member.raft);
        }
    }
    waiting
}

/// Fetches the status of a node's replica of a group.
pub(crate) async fn status_of(
    context: &Arc<Context>,
    node: NodeId,
    group: GroupId,
) -> Option<ReplicaStatus> {
    if node == context.options.node {
        return context.replica(group).map(|replica| status::of(context, &replica));
    }
    let mut client = MetadataClient::new(context.peers.channel(node).ok()?);
    let request = GroupStatusRequest {
        envelope: Some(context.envelope(group, RaftId(0), RaftId(0))),
        all: false,
    };
    let reply = tokio::time::timeout(limits::STATUS_DEADLINE, client.group_status(request))
        .await
        .ok()?
        .ok()?;
    reply.into_inner().replicas.into_iter().next()
}

/// Tells a node its new placement, if the node's system replica belongs to an older generation. A
/// failure is harmless, because the next round sends it again.
async fn announce_placement(context: &Context, node: NodeId, adopted: AdoptedPlacement) {
    let Ok(channel) = context.peers.channel(node) else { return };
    let request = AdoptSystemRequest {
        envelope: Some(context.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0))),
        generation: adopted.generation.0,
        raft_id: adopted.raft.0,
    };
    let told = tokio::time::timeout(
        limits::STATUS_DEADLINE,
        MetadataClient::new(channel).adopt_system(request),
    )
    .await;
    if let Ok(Err(status)) = told {
        tracing::warn!(%node, %status, "a node did not adopt the recovered system group");
    }
}

/// Returns true if a step changed something.
pub(crate) fn made_progress(step: &membership::MembershipStep) -> bool {
    !matches!(
        step,
        membership::MembershipStep::Settled
            | membership::MembershipStep::Wait
            | membership::MembershipStep::CatchUp(_)
    )
}
