//! The part of the cluster map that consensus needs: nodes, groups and their members.
//!
//! It is read from the local system replica and may be stale. Decisions that would be unsafe on a
//! stale map, such as creating or removing a replica, use a linearizable read instead.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use skep_metadata::level::Level;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{GroupRecord, MemberRole, NodeState};
use skep_placement::ids::{BootNumber, Generation, GroupId, NodeId, RaftId};

use super::voter_count::VoterTargets;
use crate::consensus::transport::codec::optional_node;

/// The nodes and groups of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Directory {
    pub(crate) level: Level,
    pub(crate) nodes: BTreeMap<NodeId, NodeEntry>,
    pub(crate) groups: BTreeMap<GroupId, GroupEntry>,
}

/// A node as the system group records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeEntry {
    pub(crate) zone: String,
    /// The highest boot number registered.
    pub(crate) boot: BootNumber,
    pub(crate) state: NodeState,
}

/// A group as the system group records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupEntry {
    pub(crate) generation: Generation,
    pub(crate) bootstrap: RaftId,
    pub(crate) members: Vec<MemberEntry>,
    /// Set while the group has been recovered from a lost quorum but has not yet regrown.
    pub(crate) recovery: Option<RecoveryEntry>,
    /// The node that an operator wants to lead.
    pub(crate) preferred_leader: Option<NodeId>,
    /// The node that an operator wants to stop voting.
    pub(crate) avoided_voter: Option<NodeId>,
    /// The number of lost nodes that the group should survive.
    pub(crate) parity: u32,
    /// True unless the reconciler has found the group [spare](super::load).
    pub(crate) is_busy: bool,
}

/// A recovery in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecoveryEntry {
    /// The surviving replica that the group is recovered from.
    pub(crate) from: RaftId,
    /// The new placement that is seeded from it.
    pub(crate) to: RaftId,
}

/// A placement of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemberEntry {
    pub(crate) raft: RaftId,
    pub(crate) node: NodeId,
    pub(crate) role: MemberRole,
}

impl GroupEntry {
    /// Converts a stored record.
    pub(crate) fn of(record: &GroupRecord, targets: &VoterTargets) -> Self {
        let member = |member: &skep_metadata::wire::meta::v1::GroupMember| MemberEntry {
            raft: RaftId(member.raft_id),
            node: NodeId(member.node),
            role: member.role(),
        };
        Self {
            generation: Generation(record.generation),
            bootstrap: RaftId(record.bootstrap),
            members: record.members.iter().map(member).collect(),
            preferred_leader: optional_node(record.preferred_leader),
            avoided_voter: optional_node(record.avoided_voter),
            parity: targets.parity(GroupId(record.id)),
            is_busy: true,
            recovery: record.recovery.map(|recovery| RecoveryEntry {
                from: RaftId(recovery.from),
                to: RaftId(recovery.to),
            }),
        }
    }

    /// Returns the group's placement on a node.
    pub(crate) fn on(&self, node: NodeId) -> Option<MemberEntry> {
        self.members.iter().copied().find(|member| member.node == node)
    }

    /// Returns the placement with the given Raft id.
    pub(crate) fn member(&self, raft: RaftId) -> Option<MemberEntry> {
        self.members.iter().copied().find(|member| member.raft == raft)
    }
}

impl Directory {
    /// Reads the directory from a view of the system group.
    pub(crate) fn read(view: &SystemView) -> Result<Self, StateError> {
        let mut directory = Directory { level: view.level()?, ..Directory::default() };
        for node in view.nodes()? {
            let state = node.state();
            directory.nodes.insert(
                NodeId(node.id),
                NodeEntry { zone: node.zone, boot: BootNumber(node.boot), state },
            );
        }
        let targets = VoterTargets::read(view)?;
        for group in view.groups()? {
            directory.groups.insert(GroupId(group.id), GroupEntry::of(&group, &targets));
        }
        Ok(directory)
    }

    /// Returns the group's recovery, if one is in progress.
    pub(crate) fn recovery(&self, group: GroupId) -> Option<RecoveryEntry> {
        self.groups.get(&group)?.recovery
    }

    /// Returns the nodes with a replica of a group: those in the zone of `near` first, and then
    /// voters before learners. Among equals, each `near` has its own order, which spreads reads.
    pub(crate) fn holders(&self, group: GroupId, near: NodeId) -> Vec<NodeId> {
        let zone = |node: NodeId| self.nodes.get(&node).map(|node| node.zone.as_str());
        let Some(entry) = self.groups.get(&group) else { return Vec::new() };
        let mut holders: Vec<_> =
            entry.members.iter().filter(|member| member.role != MemberRole::Leaving).collect();
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        holders.sort_by_cached_key(|member| {
            let rank = hasher.hash_one((near.0, group.0, member.node.0));
            (zone(member.node) != zone(near), member.role != MemberRole::Voter, rank)
        });
        holders.iter().map(|member| member.node).collect()
    }
}
