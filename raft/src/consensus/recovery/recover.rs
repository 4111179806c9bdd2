//! Implements `skep recover`: surveys what is left of a group and recovers it from one replica. Any
//! node can do this for any group.
//!
//! To recover a datasource's group, the node proposes a command to the system group. Each recovery
//! raises the generation of the recovered group, and the command checks that it has not changed
//! since the survey. It then assigns one new replica to the chosen node. That node fills the new
//! replica from the surviving one (see `placement::groups`). The system group cannot commit its own
//! recovery, so the chosen node gets a direct order (see `placement::system_placement`). After a
//! crash, a second run either finds the old generation and starts over, or finds the new one and
//! has nothing to do.
//!
//! Recovery cannot fence unreachable members. If they are still running, they may keep
//! acknowledging writes among themselves until they learn of the recovery. The operator must make
//! sure that they are down.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, NodeState, Outcome, RecoverGroup, cluster_command, command, outcome,
};
use skep_placement::ids::{Generation, GroupId, NodeId, RaftId};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::order::RecoveryOrder;
use super::survey;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::directory::Directory;
use crate::consensus::placement::reconciler::status_of;
use crate::format::raft_types::encode_log_id;
use crate::recovery::{
    Choice, RecoverError, Recovered, ReplicaReport, Survey, SurveyPosition, SurveyedNode,
};
use crate::types::LogId;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{RecoverSystemRequest, SurveyRequest, SurveyedReplica};

impl Context {
    /// Asks every node for its replicas of a group.
    pub(crate) async fn survey_group(self: &Arc<Self>, group: GroupId) -> Survey {
        self.survey_by(&self.directory(), group).await
    }

    async fn survey_by(self: &Arc<Self>, directory: &Directory, group: GroupId) -> Survey {
        let mut nodes: BTreeSet<NodeId> = BTreeSet::from([self.options.node]);
        nodes.extend(
            directory
                .nodes
                .iter()
                .filter(|(_, node)| node.state != NodeState::Removed)
                .map(|(id, _)| *id),
        );
        let asked = nodes.into_iter().map(|node| async move {
            match self.survey_node(node, group).await {
                Ok(replicas) => SurveyedNode { node: node.0, unreachable: None, replicas },
                Err(why) => {
                    SurveyedNode { node: node.0, unreachable: Some(why), replicas: Vec::new() }
                }
            }
        });
        let found = join_all(asked).await;
        // The system group's replicas may know a newer generation than the local record.
        let newest = found
            .iter()
            .flat_map(|node| &node.replicas)
            .map(|replica| replica.generation)
            .max()
            .unwrap_or(0);
        let recorded = directory.groups.get(&group);
        let generation = Generation(newest.max(recorded.map_or(0, |entry| entry.generation.0)));
        let begun = recorded.and_then(|entry| entry.recovery).filter(|_| group != GroupId::SYSTEM);
        Survey::of(group, generation, found, begun.map(|recovery| [recovery.from, recovery.to]))
    }

    async fn survey_node(
        self: &Arc<Self>,
        node: NodeId,
        group: GroupId,
    ) -> Result<Vec<ReplicaReport>, String> {
        let found = if node == self.options.node {
            survey::survey(self, group).await.map_err(|error| error.to_string())?
        } else {
            self.survey_remote(node, group).await?
        };
        found
            .iter()
            .map(|replica| ReplicaReport::read(replica).map_err(|error| error.to_string()))
            .collect()
    }

    async fn survey_remote(
        &self,
        node: NodeId,
        group: GroupId,
    ) -> Result<Vec<SurveyedReplica>, String> {
        let channel = self.peers.channel(node).map_err(|error| error.to_string())?;
        let request = SurveyRequest { envelope: Some(self.envelope(group, RaftId(0), RaftId(0))) };
        let reply = tokio::time::timeout(
            limits::STATUS_DEADLINE,
            MetadataClient::new(channel).survey(request),
        )
        .await;
        match reply {
            Ok(Ok(reply)) => Ok(reply.into_inner().replicas),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_elapsed) => Err(format!("no answer within {:?}", limits::STATUS_DEADLINE)),
        }
    }

    /// Recovers a group from the chosen replica, if a new survey still leads to the same choice.
    pub(crate) async fn recover_group(
        self: &Arc<Self>,
        group: GroupId,
        choice: Choice,
    ) -> Result<Recovered, RecoverError> {
        let directory = self.directory_for(group).await?;
        let now = self.survey_by(&directory, group).await;
        if let Some(why) = now.refusal() {
            return Err(RecoverError::Refused(why));
        }
        // Accept a log that has grown since the first survey, because a leader without a quorum can
        // still append locally.
        let is_still = |found: Choice| {
            found.node == choice.node
                && found.raft_id == choice.raft_id
                && found.last >= choice.last
        };
        if !now.choice.is_some_and(is_still) {
            return Err(RecoverError::Changed);
        }
        let node = NodeId(choice.node);
        let raft_id = if group == GroupId::SYSTEM {
            self.recover_system(choice).await?
        } else {
            self.recover_datasource(group, &directory, choice).await?
        };
        self.wait_for_leader(group, node, raft_id).await?;
        if group == GroupId::SYSTEM {
            self.wait_for_adoption(&now, raft_id).await;
        }
        Ok(Recovered { node, raft_id })
    }

    /// Returns the cluster map on which the recovery is based. For a datasource's group this takes
    /// a linearizable read, so the system group must be available.
    async fn directory_for(
        self: &Arc<Self>,
        group: GroupId,
    ) -> Result<Arc<Directory>, RecoverError> {
        if group == GroupId::SYSTEM {
            return Ok(self.directory());
        }
        let view = self.system(Instant::now() + limits::DEFAULT_DEADLINE).await;
        let view = view.map_err(|error| {
            RecoverError::Refused(format!("the system group must be available first: {error}"))
        })?;
        let directory =
            Directory::read(&view).map_err(|error| RecoverError::Failed(error.to_string()))?;
        if !directory.groups.contains_key(&group) {
            return Err(RecoverError::Refused(format!("there is no group {group}")));
        }
        Ok(Arc::new(directory))
    }

    async fn recover_datasource(
        self: &Arc<Self>,
        group: GroupId,
        directory: &Directory,
        choice: Choice,
    ) -> Result<RaftId, RecoverError> {
        let generation = directory.groups.get(&group).map_or(0, |entry| entry.generation.0);
        let recover =
            RecoverGroup { group: group.0, generation, node: choice.node, raft_id: choice.raft_id };
        let cluster = ClusterCommand { what: Some(cluster_command::What::RecoverGroup(recover)) };
        let command = Command { what: Some(command::What::Cluster(cluster)), ..Command::default() };
        let deadline = Instant::now() + limits::CHANGE_DEADLINE;
        let outcome = self
            .propose(GroupId::SYSTEM, command, deadline)
            .await
            .map_err(|error| RecoverError::Failed(error.to_string()))?;
        match outcome {
            Outcome { what: Some(outcome::What::Done(done)), .. } => Ok(RaftId(done.number)),
            Outcome { what: Some(outcome::What::Rejection(_)), .. } => Err(RecoverError::Changed),
            Outcome { what, .. } => {
                Err(RecoverError::Failed(format!("unexpected outcome of the recovery: {what:?}")))
            }
        }
    }

    async fn recover_system(self: &Arc<Self>, choice: Choice) -> Result<RaftId, RecoverError> {
        let from = RaftId(choice.raft_id);
        if NodeId(choice.node) == self.options.node {
            return self
                .recover_system_locally(from, Some(choice.last))
                .await
                .map_err(RecoverError::Failed);
        }
        let channel = self
            .peers
            .channel(NodeId(choice.node))
            .map_err(|error| RecoverError::Failed(error.to_string()))?;
        let request = RecoverSystemRequest {
            envelope: Some(self.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0))),
            raft_id: from.0,
            last_log_id: encode_log_id(Some(&LogId::from(choice.last))),
        };
        let asked = tokio::time::timeout(
            limits::RECOVERY_DEADLINE,
            MetadataClient::new(channel).recover_system(request),
        )
        .await;
        match asked {
            Ok(Ok(reply)) => match reply.into_inner() {
                reply if reply.raft_id != 0 => Ok(RaftId(reply.raft_id)),
                reply => Err(RecoverError::Failed(reply.detail)),
            },
            Ok(Err(status)) => Err(RecoverError::Failed(status.message().to_owned())),
            Err(_elapsed) => Err(RecoverError::Failed(format!(
                "node {} has not finished the recovery yet",
                choice.node
            ))),
        }
    }

    /// Recovers the system group with the local replica as its only member.
    ///
    /// # Cancel safety
    /// The recovery continues after the future is dropped.
    pub(crate) async fn recover_system_locally(
        &self,
        from: RaftId,
        last: Option<SurveyPosition>,
    ) -> Result<RaftId, String> {
        let (answer, done) = oneshot::channel();
        let order = RecoveryOrder::Recover { from, last, answer };
        self.orders.try_send(order).map_err(|_full_or_closed| {
            "the node is already recovering, or is shutting down".to_owned()
        })?;
        done.await.unwrap_or_else(|_dropped| Err("the node is shutting down".to_owned()))
    }

    async fn wait_for_leader(
        self: &Arc<Self>,
        group: GroupId,
        node: NodeId,
        raft_id: RaftId,
    ) -> Result<(), RecoverError> {
        let deadline = Instant::now() + limits::ADOPTION_DEADLINE;
        while Instant::now() < deadline {
            let status = status_of(self, node, group).await;
            if status.is_some_and(|status| status.raft_id == raft_id.0 && status.state == "leader")
            {
                return Ok(());
            }
            tokio::time::sleep(limits::RETRY_PAUSE).await;
        }
        Err(RecoverError::Failed(format!(
            "replica {raft_id} on node {node} does not lead group {group} yet; check the node's log"
        )))
    }

    /// Waits a limited time for the reachable nodes to adopt the new generation. The leader keeps
    /// notifying any that have not.
    async fn wait_for_adoption(self: &Arc<Self>, survey: &Survey, leader: RaftId) {
        let deadline = Instant::now() + limits::ADOPTION_DEADLINE;
        let mut left: BTreeSet<NodeId> = survey
            .nodes
            .iter()
            .filter(|node| node.unreachable.is_none())
            .map(|node| NodeId(node.node))
            .collect();
        while !left.is_empty() && Instant::now() < deadline {
            for node in left.clone() {
                // A node has adopted the new generation if its Raft id is at least the leader's:
                // all ids of older generations are lower.
                if status_of(self, node, GroupId::SYSTEM)
                    .await
                    .is_some_and(|status| status.raft_id >= leader.0)
                {
                    left.remove(&node);
                }
            }
            tokio::time::sleep(limits::RETRY_PAUSE).await;
        }
        if !left.is_empty() {
            tracing::warn!(?left, "these nodes have not adopted the recovered system group yet");
        }
    }
}
