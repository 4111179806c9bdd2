//! Judges the Raft groups from this node's replicas and pings.

use std::collections::BTreeMap;

use metrics::gauge;
use skep_chunks::clock::System;
use skep_cluster::status::StatusSource;
use skep_cluster::status::voters::current_replicas;
use skep_cluster::status::working_voters::{STEADY_LAG_MS_MAX, Voters, voter_nodes};
use skep_metadata::wire::meta::v1::{GroupRecord, GroupTotals, NodeState};
use skep_placement::ids::{GroupId, NodeId};
use skep_raft::consensus::VoterTargets;
use skep_raft::wire::raft::v1::ReplicaStatus;

use super::names;
use crate::telemetry::number;

/// This node's view of the groups at one moment.
pub(crate) struct LocalGroups<'a> {
    status: &'a StatusSource,
    records: Vec<GroupRecord>,
    alive: BTreeMap<NodeId, bool>,
    /// The local replicas that are members of their groups.
    pub(crate) replicas: Vec<ReplicaStatus>,
}

impl<'a> LocalGroups<'a> {
    pub(crate) fn read(status: &'a StatusSource) -> Self {
        let records = status.metadata.system_stale().groups().unwrap_or_default();
        let replicas = current_replicas(&records, &status.metadata.local_replicas());
        Self { status, records, alive: status.health.alive(), replicas }
    }

    /// Returns true if a replica's group can commit. A leader keeps its title without a quorum, so
    /// the voters are counted too.
    pub(crate) fn has_leader(&self, replica: &ReplicaStatus) -> bool {
        replica.damage.is_empty()
            && replica.state != "stopped"
            && self.answers(replica.leader_node)
            && self.voters(replica).can_commit()
    }

    pub(super) fn record(&self) {
        let view = self.status.metadata.system_stale();
        let targets = VoterTargets::read(&view).unwrap_or_default();
        let created_at = view.cluster().ok().flatten().map_or(0, |cluster| cluster.created_at);
        for group in &self.records {
            let id = group.id.to_string();
            if let Some(replica) = self.replicas.iter().find(|replica| replica.group == group.id) {
                self.record_replica(replica, &targets);
                if let Some(scrub) = replica.scrub.filter(|_| group.id != GroupId::SYSTEM.0) {
                    let since = scrub.pass.unwrap_or_default().started_at.max(created_at);
                    let age = System.now_micros().saturating_sub(since) / 1_000_000;
                    gauge!(names::SCRUB_AGE, "group" => id).set(number(age));
                }
            } else if self.lacks_members(group) {
                gauge!(names::GROUP_HAS_LEADER, "group" => id).set(0.0);
            }
        }
    }

    /// Returns true for a group without a local replica if no other node can report on it.
    fn lacks_members(&self, group: &GroupRecord) -> bool {
        !group.members.iter().any(|it| it.node != self.status.node.0 && self.answers(it.node))
    }

    fn record_replica(&self, replica: &ReplicaStatus, targets: &VoterTargets) {
        let (group, id) = (GroupId(replica.group), replica.group.to_string());
        let map = self.status.maps.current();
        let active = map.nodes.values().filter(|node| node.state() == NodeState::Active).count();
        let wanted = targets.wanted(group, active).max(replica.voters.len());
        let has_leader = self.has_leader(replica);
        let mut is_redundant = has_leader && self.voters(replica).working() >= wanted;
        if group != GroupId::SYSTEM
            && let Some(totals) = self.status.metadata.totals_stale(group)
        {
            is_redundant &= self.has_all_shards(&totals);
            let (queued, unreadable) =
                (totals.repair_queue + totals.silent_chunks, totals.unreadable_chunks);
            gauge!(names::GROUP_REPAIR_QUEUE, "group" => id.clone()).set(number(queued));
            gauge!(names::GROUP_ENTRIES, "group" => id.clone()).set(number(totals.entries));
            gauge!(names::GROUP_UNREADABLE, "group" => id.clone()).set(number(unreadable));
        }
        gauge!(names::GROUP_HAS_LEADER, "group" => id.clone()).set(f64::from(has_leader));
        gauge!(names::GROUP_REDUNDANT, "group" => id).set(f64::from(is_redundant));
    }

    fn has_all_shards(&self, totals: &GroupTotals) -> bool {
        let map = self.status.maps.current();
        let mut needed = map.view.devices().filter(|device| device.state.keeps_places());
        map.is_scanned(totals)
            && totals.damaged_chunks + totals.silent_chunks == 0
            && (totals.below_profile_chunks == 0 || totals.repair_queue == totals.harmless_chunks)
            && needed.all(|device| self.status.health.answers(device.id))
    }

    fn voters(&self, replica: &ReplicaStatus) -> Voters {
        let answers = |node: u64| self.answers(node);
        Voters::judge(voter_nodes(replica), &[replica], answers, STEADY_LAG_MS_MAX)
    }

    fn answers(&self, node: u64) -> bool {
        node == self.status.node.0 || self.alive.get(&NodeId(node)) == Some(&true)
    }
}
