//! Moves every group towards its intended replicas, while this node leads the system group.
//!
//! Each round inspects all groups and takes at most one step. The state machine validates each
//! command against the current record, and every step is safe to repeat, so it is harmless if two
//! reconcilers briefly overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, DropMember, FinishRecovery, MemberRole, Outcome, PlaceMember,
    SetMemberRole, cluster_command, command, outcome,
};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::Instant;

use super::directory::{Directory, GroupEntry};
use super::membership;
use super::plan::{ObservedGroup, ObservedNode, ReconcileAction, plan};
use crate::consensus::context::Context;
use crate::consensus::leadership::spread::LeaderSpread;
use crate::consensus::limits;
use crate::consensus::recovery::adoption::AdoptedPlacement;
use crate::consensus::replica::status;
use crate::consensus::transport::codec::optional_node;
use crate::metrics as names;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{
    AdoptSystemRequest, ChangeMemberRequest, GroupStatusRequest, MemberNode, ReplicaStatus, Status,
};
use crate::workers::WorkerName;

/// The time at which each member last answered its leader, tracked since this node became the
/// system group's leader.
#[derive(Default)]
struct LastContact {
    at: BTreeMap<(GroupId, RaftId), Instant>,
    /// The last known leader of each group.
    leaders: BTreeMap<GroupId, NodeId>,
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
        let mut changes = context.workers.get(WorkerName::Membership).queue_part(0);
        let mut moves = context.workers.get(WorkerName::Leaders).queue_part(0);
        loop {
            if let Err(why) = round(&context, &mut contacts, &mut spread).await {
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

/// Inspects all groups once and takes at most one step.
async fn round(
    context: &Arc<Context>,
    contacts: &mut LastContact,
    spread: &mut LeaderSpread,
) -> Result<(), String> {
    let Some((directory, silent_limit)) = read_cluster(context).await? else { return Ok(()) };
    let (mut nodes, mut system_recovered, mut leaders) = (None, None, Vec::new());
    let mut is_held_back = false;
    // The system group comes first, because node liveness is derived from it.
    for (group, entry) in &directory.groups {
        let Some(found) = leader_status(context, contacts, *group, entry).await else { continue };
        record_contacts(contacts, *group, entry, &found);
        let nodes = match &mut nodes {
            Some(nodes) => nodes,
            unknown => unknown.insert(observe_nodes(context, contacts, &directory).await),
        };
        let mut seen = observe_group(contacts, *group, entry, &found, silent_limit);
        seen.waiting = waiting(context, *group, entry, &seen).await;
        let mut action = plan(*group, entry, &seen, nodes);
        // A node may have died since it last answered. Check again before placing a replica on it.
        while let ReconcileAction::Place(node, _) = action
            && let Some(chosen) = nodes.get_mut(&node)
            && status_of(context, node, GroupId::SYSTEM).await.is_none()
        {
            chosen.alive = false;
            action = plan(*group, entry, &seen, nodes);
        }
        contacts.actions.insert(*group, action);
        // Finishing the system group's recovery allows replicas to be removed. Its records may be
        // out of date, so first wait until every group matches its record.
        if *group == GroupId::SYSTEM && action == ReconcileAction::FinishRecovery {
            system_recovered = Some(ReconcileAction::FinishRecovery);
            continue;
        }
        let target = ActionTarget {
            group: *group,
            entry,
            leader: NodeId(found.node),
            waiting: &seen.waiting,
        };
        let worker = context.workers.get(WorkerName::Membership);
        if action != ReconcileAction::Nothing && !worker.try_admit(0) {
            is_held_back = true;
            continue;
        }
        if act(context, &target, action).await? {
            // End the round only after a step that changed something. Otherwise a stuck group would
            // end every round, and the groups after it would never get a turn.
            let _counted = worker.try_admit(1);
            worker.done(1);
            contacts.stepped_at = Some(Instant::now());
            return Ok(());
        }
        leaders.push(found);
    }
    if is_held_back {
        return Ok(());
    }
    spread.step(context, &leaders).await;
    if let (Some(action), Some(entry)) = (system_recovered, directory.groups.get(&GroupId::SYSTEM))
    {
        let target = ActionTarget {
            group: GroupId::SYSTEM,
            entry,
            leader: context.options.node,
            waiting: &BTreeSet::new(),
        };
        act(context, &target, action).await?;
    }
    Ok(())
}

/// Returns the current cluster map, and the time after which an unresponsive voter is replaced.
async fn read_cluster(context: &Context) -> Result<Option<(Directory, Duration)>, String> {
    let view = context
        .system(Instant::now() + limits::DEFAULT_DEADLINE)
        .await
        .map_err(|error| error.to_string())?;
    let directory = Directory::read(&view).map_err(|error| error.to_string())?;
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

/// The group that an action applies to.
struct ActionTarget<'a> {
    group: GroupId,
    entry: &'a GroupEntry,
    leader: NodeId,
    waiting: &'a BTreeSet<RaftId>,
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
    let unplaced = directory
        .nodes
        .keys()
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
    directory
        .nodes
        .iter()
        .map(|(id, node)| {
            let datasources =
                directory.groups.iter().filter(|(group, _)| **group != GroupId::SYSTEM);
            let replicas = datasources.filter(|(_, entry)| entry.on(*id).is_some()).count();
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
) -> BTreeSet<RaftId> {
    let mut waiting = BTreeSet::new();
    for member in &entry.members {
        let known = seen.voters.contains(&member.raft) || seen.learners.contains(&member.raft);
        if known || member.role == MemberRole::Leaving {
            continue;
        }
        let status = status_of(context, member.node, group).await;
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

/// Returns the status of a group's leader, or `None` if no leader is found.
async fn leader_status(
    context: &Arc<Context>,
    contacts: &mut LastContact,
    group: GroupId,
    entry: &GroupEntry,
) -> Option<ReplicaStatus> {
    let mut asked = Vec::new();
    let mut next = contacts.leaders.get(&group).copied();
    let mut others = entry
        .members
        .iter()
        .filter(|member| member.role != MemberRole::Leaving)
        .map(|member| member.node);
    while let Some(node) = next.take().or_else(|| others.find(|node| !asked.contains(node))) {
        asked.push(node);
        let Some(found) = status_of(context, node, group).await else { continue };
        if found.leader == found.raft_id && found.state == "leader" {
            contacts.leaders.insert(group, node);
            return Some(found);
        }
        next = optional_node(found.leader_node).filter(|leader| !asked.contains(leader));
    }
    contacts.leaders.remove(&group);
    None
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

/// Executes an action. Returns false if nothing changed, so that the round can try the next group.
async fn act(
    context: &Arc<Context>,
    target: &ActionTarget<'_>,
    action: ReconcileAction,
) -> Result<bool, String> {
    let group = target.group;
    let (name, what) = match action {
        ReconcileAction::Nothing => return Ok(false),
        ReconcileAction::Change => return change(context, target).await,
        ReconcileAction::Place(node, role) => {
            let place = PlaceMember { group: group.0, node: node.0, role: role.into() };
            ("place", cluster_command::What::PlaceMember(place))
        }
        ReconcileAction::SetRole(raft, role) => {
            let set = SetMemberRole { group: group.0, raft_id: raft.0, role: role.into() };
            ("set-role", cluster_command::What::SetMemberRole(set))
        }
        ReconcileAction::FinishRecovery => {
            let finish = FinishRecovery { group: group.0, generation: target.entry.generation.0 };
            ("finish-recovery", cluster_command::What::FinishRecovery(finish))
        }
        ReconcileAction::Forget(raft) => (
            "forget",
            cluster_command::What::DropMember(DropMember { group: group.0, raft_id: raft.0 }),
        ),
    };
    tracing::info!(%group, ?action, "the reconciler takes a step");
    metrics::counter!(names::RECONCILER_STEPS_TOTAL, "step" => name).increment(1);
    let cluster = ClusterCommand { what: Some(what) };
    let command = Command { what: Some(command::What::Cluster(cluster)), ..Command::default() };
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    let outcome = context
        .propose(GroupId::SYSTEM, command, deadline)
        .await
        .map_err(|error| error.to_string())?;
    match outcome {
        Outcome { what: Some(outcome::What::Rejection(rejection)), .. } => {
            Err(format!("a step in group {group} was refused: {rejection:?}"))
        }
        _ => Ok(true),
    }
}

/// Asks the leader to take one step towards the record. Placements that have not started are sent
/// without a node, which makes the leader wait for them.
async fn change(context: &Arc<Context>, target: &ActionTarget<'_>) -> Result<bool, String> {
    let group = target.group;
    let mut request = ChangeMemberRequest {
        envelope: Some(context.envelope(group, RaftId(0), RaftId(0))),
        ..ChangeMemberRequest::default()
    };
    for member in &target.entry.members {
        match member.role {
            MemberRole::Voter => request.voters.push(member.raft.0),
            MemberRole::Learner => request.learners.push(member.raft.0),
            MemberRole::Leaving | MemberRole::Unspecified => continue,
        }
        if !target.waiting.contains(&member.raft) {
            request.nodes.push(MemberNode { raft_id: member.raft.0, node: member.node.0 });
        }
    }
    if target.leader == context.options.node {
        let replica =
            context.replica(group).ok_or_else(|| "the local replica has stopped".to_owned())?;
        let wanted = membership::TargetMembership::of(&request);
        let stepped =
            tokio::time::timeout(limits::CHANGE_DEADLINE, membership::step(&replica, &wanted))
                .await;
        let step = stepped.map_err(|_elapsed| "the membership change timed out".to_owned())??;
        return Ok(made_progress(&step));
    }
    let channel = context.peers.channel(target.leader).map_err(|error| error.to_string())?;
    let asked = tokio::time::timeout(
        limits::CHANGE_DEADLINE,
        MetadataClient::new(channel).change_member(request),
    )
    .await;
    let reply = asked
        .map_err(|_elapsed| "the membership change timed out".to_owned())?
        .map_err(|status| status.to_string())?
        .into_inner();
    match reply.status() {
        Status::Ok => Ok(reply.moved),
        status => {
            Err(format!("group {group} was not changed: {} {}", status.as_str_name(), reply.detail))
        }
    }
}

/// Returns true if a step changed something, which ends the round.
pub(crate) fn made_progress(step: &membership::MembershipStep) -> bool {
    !matches!(
        step,
        membership::MembershipStep::Settled
            | membership::MembershipStep::Wait
            | membership::MembershipStep::CatchUp(_)
    )
}
