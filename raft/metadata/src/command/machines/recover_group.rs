//! Recovers a datasource's group after it has lost its quorum. The system group cannot commit its
//! own recovery, so the consensus layer rebuilds that group directly from a surviving replica.
//!
//! Invariant: each generation is unique and greater than all earlier ones, even those that the
//! system group no longer knows because it was itself recovered from an older state. Using the
//! command's stamp as the generation ensures this.

use skep_placement::ids::{GroupId, NodeId};

use super::{member, node};
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, FinishRecovery, GroupMember, GroupRecord, GroupRecovery, MemberRole, RecoverGroup,
    RejectionCode,
};

/// Replaces the group's members with one new replica on the surviving replica's node. The outcome
/// contains its Raft id and the new generation.
pub(crate) fn recover(
    transaction: &mut Transaction<'_>,
    command: &RecoverGroup,
) -> Result<Done, Stop> {
    if command.group == GroupId::SYSTEM.0 {
        return Err(invalid("the system group cannot be recovered by a command of its own"));
    }
    if command.raft_id == 0 {
        return Err(invalid("the replica to recover from is not specified"));
    }
    let (key, mut group) = member::existing(transaction, command.group)?;
    check_generation(&group, command.generation)?;
    node::existing(transaction, NodeId(command.node))?;
    let raft_id = cluster::next(transaction, |cluster| &mut cluster.next_raft_id)?;
    group.generation = (group.generation + 1).max(transaction.stamp());
    group.members =
        vec![GroupMember { raft_id, node: command.node, role: MemberRole::Voter.into() }];
    group.recovery = Some(GroupRecovery { from: command.raft_id, to: raft_id });
    transaction.put(&key, &group);
    Ok(Done { number: raft_id, numbers: vec![group.generation], created: true, ..Done::default() })
}

/// Finishes a recovery. Succeeds if it is already finished.
pub(crate) fn finish(
    transaction: &mut Transaction<'_>,
    command: &FinishRecovery,
) -> Result<Done, Stop> {
    let (key, mut group) = member::existing(transaction, command.group)?;
    check_generation(&group, command.generation)?;
    group.recovery = None;
    transaction.put(&key, &group);
    Ok(Done { number: command.group, ..Done::default() })
}

fn check_generation(group: &GroupRecord, expected: u64) -> Result<(), Stop> {
    if group.generation == expected {
        return Ok(());
    }
    Err(refuse(
        RejectionCode::Stale,
        format!("group {} is at generation {}, not {expected}", group.id, group.generation),
    ))
}
