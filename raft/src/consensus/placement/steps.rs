//! Takes the steps that the reconciler has planned, in several groups at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, DropMember, FinishRecovery, MemberRole, Outcome, PlaceMember,
    SetMemberRole, cluster_command, command, outcome,
};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::Instant;

use super::directory::GroupEntry;
use super::membership;
use super::plan::ReconcileAction;
use super::reconciler::made_progress;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::metrics as names;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{ChangeMemberRequest, MemberNode, Status};
use crate::workers::WorkerName;

/// An action, and the group that it applies to.
pub(super) struct GroupStep {
    pub(super) group: GroupId,
    pub(super) action: ReconcileAction,
    pub(super) entry: GroupEntry,
    pub(super) leader: NodeId,
    pub(super) waiting: BTreeSet<RaftId>,
}

/// The result of a step. That of several steps is the greatest of theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StepResult {
    /// Nothing can be done now, for example because a new member is catching up.
    Unchanged,
    /// The step has failed, or an operator has paused or throttled the worker.
    Postponed,
    Changed,
}

/// Takes steps in different groups. One that fails does not keep the others from being taken.
pub(super) async fn take_all(context: &Arc<Context>, mut steps: Vec<GroupStep>) -> StepResult {
    let (mut running, mut all) = (FuturesUnordered::new(), StepResult::Unchanged);
    steps.reverse();
    loop {
        while running.len() < limits::RECONCILED_GROUPS_MAX
            && let Some(step) = steps.pop()
        {
            running.push(take(context, step));
        }
        let Some(result) = running.next().await else { return all };
        all = all.max(result);
    }
}

async fn take(context: &Arc<Context>, step: GroupStep) -> StepResult {
    let worker = context.workers.get(WorkerName::Membership);
    // A change of the membership often only waits, so it counts towards the rate afterwards.
    let certain = u64::from(step.action != ReconcileAction::Change);
    if !worker.try_admit(certain) {
        return StepResult::Postponed;
    }
    match act(context, &step).await {
        Ok(false) => StepResult::Unchanged,
        Ok(true) => {
            let _counted = worker.try_admit(1 - certain);
            worker.done(1);
            StepResult::Changed
        }
        Err(why) => {
            tracing::debug!(group = %step.group, %why, "a reconciler step failed; will retry");
            worker.failed(why);
            StepResult::Postponed
        }
    }
}

/// Executes an action. Returns false if nothing changed.
pub(super) async fn act(context: &Arc<Context>, target: &GroupStep) -> Result<bool, String> {
    let (group, action) = (target.group, target.action);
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
async fn change(context: &Arc<Context>, target: &GroupStep) -> Result<bool, String> {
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
