//! The desired placement of each group's replicas. The reconciler changes the group's Raft
//! membership to match.
//!
//! Invariant: a Raft id identifies one placement of one group on one node. It is never reused or
//! revived.

use skep_placement::ids::{GroupId, NodeId};

use super::node;
use crate::keys::GroupKey;
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, DropMember, GroupMember, GroupRecord, MemberRole, PlaceMember, RejectionCode,
    SetMemberRole,
};

/// Places a replica of a group on a node. Repeating the command returns the same Raft id.
pub(crate) fn place(
    transaction: &mut Transaction<'_>,
    command: &PlaceMember,
) -> Result<Done, Stop> {
    let role = staying_role(command.role)?;
    let (key, mut group) = existing(transaction, command.group)?;
    node::existing(transaction, NodeId(command.node))?;
    if let Some(member) = group.members.iter().find(|member| member.node == command.node) {
        if member.role == i32::from(MemberRole::Leaving) {
            let detail = format!(
                "node {} is still leaving the group as member {}",
                command.node, member.raft_id
            );
            return Err(refuse(RejectionCode::Stale, detail));
        }
        return Ok(Done { number: member.raft_id, ..Done::default() });
    }
    let raft_id = cluster::next(transaction, |cluster| &mut cluster.next_raft_id)?;
    group.members.push(GroupMember { raft_id, node: command.node, role: role.into() });
    transaction.put(&key, &group);
    Ok(Done { number: raft_id, created: true, ..Done::default() })
}

/// Sets the desired role of a replica.
pub(crate) fn set_role(
    transaction: &mut Transaction<'_>,
    command: &SetMemberRole,
) -> Result<Done, Stop> {
    let (key, mut group) = existing(transaction, command.group)?;
    let role = MemberRole::try_from(command.role).unwrap_or_default();
    if role == MemberRole::Unspecified {
        return Err(invalid("the member's role is not specified"));
    }
    let is_leaving = |member: &GroupMember| member.role == i32::from(MemberRole::Leaving);
    let member = group.members.iter_mut().find(|member| member.raft_id == command.raft_id);
    let member = member.ok_or_else(|| {
        refuse(RejectionCode::NotFound, format!("the group has no member {}", command.raft_id))
    })?;
    if is_leaving(member) && role != MemberRole::Leaving {
        return Err(refuse(
            RejectionCode::Stale,
            format!("member {} is leaving; the node can rejoin under a new id", command.raft_id),
        ));
    }
    member.role = role.into();
    if !group.members.iter().any(|member| member.role == i32::from(MemberRole::Voter)) {
        return Err(invalid("the group would have no voter left"));
    }
    transaction.put(&key, &group);
    Ok(Done { number: command.raft_id, ..Done::default() })
}

/// Removes a replica whose data is gone. Succeeds if it was already removed.
pub(crate) fn drop_member(
    transaction: &mut Transaction<'_>,
    command: &DropMember,
) -> Result<Done, Stop> {
    let (key, mut group) = existing(transaction, command.group)?;
    if let Some(member) = group.members.iter().find(|member| member.raft_id == command.raft_id) {
        if member.role == i32::from(MemberRole::Voter) {
            return Err(invalid(format!(
                "member {} is a voter; it has to leave first",
                command.raft_id
            )));
        }
        group.members.retain(|member| member.raft_id != command.raft_id);
        transaction.put(&key, &group);
    }
    Ok(Done { number: command.raft_id, ..Done::default() })
}

fn staying_role(role: i32) -> Result<MemberRole, Stop> {
    match MemberRole::try_from(role).unwrap_or_default() {
        role @ (MemberRole::Voter | MemberRole::Learner) => Ok(role),
        MemberRole::Unspecified | MemberRole::Leaving => {
            Err(invalid("a new member must be a voter or a learner"))
        }
    }
}

/// Returns a group's key and record. Rejects the command if the group does not exist.
pub(crate) fn existing(
    transaction: &Transaction<'_>,
    group: u64,
) -> Result<(GroupKey, GroupRecord), Stop> {
    let key = GroupKey { group: GroupId(group) };
    let record = transaction
        .get(&key)?
        .ok_or_else(|| refuse(RejectionCode::NotFound, format!("there is no group {group}")))?;
    Ok((key, record))
}
