//! An operator's changes to nodes, devices, profiles and workers.
//!
//! The checks that depend on the cluster map run here, so that two changes which are each safe
//! cannot add up to an unsafe one.

pub(crate) mod capacity;
mod removal;
pub(crate) mod succession;

use skep_placement::cluster_view::ClusterView;
use skep_placement::ids::{DatasourceId, GroupId, NodeId};

use super::{backup, balance, device, node, placement};
use crate::command::AuditDescription;
use crate::command::access::rights_revision;
use crate::command::contents::scrub;
use crate::keys::{ClusterKey, DatasourceKey, GroupKey, NodeKey, PoolKey};
use crate::state::machines::{cluster, topology};
use crate::state::rejection::{Stop, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{ApplyPosition, GroupKind, limits, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::operator_command::What;
use crate::wire::meta::v1::{
    ClusterCommand, DatasourceRecord, Done, GroupPreference, GroupRecord, MemberRole, NodeState,
    OperatorCommand, Rejection, RejectionCode, Removal, SetFrozen, SetNodeState, SetProfile,
    SetWeight, SetZone, WorkerSettings, cluster_command,
};
use capacity::Redundancy;

impl From<What> for cluster_command::What {
    fn from(what: What) -> Self {
        Self::Operator(OperatorCommand { what: Some(what) })
    }
}

/// Runs a cluster command on a view and discards its changes. Returns its rejection, if any.
///
/// # Errors
/// The store has failed or is corrupt.
pub fn dry_run(
    view: &SystemView,
    what: cluster_command::What,
) -> Result<Option<Rejection>, StateError> {
    Ok(devices_after(view, what)?.err())
}

/// Runs a command like [`dry_run`]. Returns the devices as it would leave them, or its rejection.
///
/// # Errors
/// The store has failed or is corrupt.
pub fn devices_after(
    view: &SystemView,
    what: cluster_command::What,
) -> Result<Result<ClusterView, Rejection>, StateError> {
    let position = ApplyPosition { index: view.index()? + 1, term: 0 };
    let mut transaction = Transaction::begin(view.state(), GroupKind::System, position)?;
    match crate::command::cluster(&mut transaction, &ClusterCommand { what: Some(what) }) {
        Ok(_done) => topology::view(transaction.state()).map(Ok),
        Err(Stop::Refused(rejection)) => Ok(Err(rejection)),
        Err(Stop::Failed(error)) => Err(error),
    }
}

pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &OperatorCommand,
) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::SetNodeState(command) => set_node_state(transaction, command),
        What::SetZone(command) => set_zone(transaction, command),
        What::SetWeight(command) => set_weight(transaction, command),
        What::RemoveNode(command) => removal::remove_node(transaction, command),
        What::ForgetNode(command) => removal::forget_node(transaction, NodeId(command.node)),
        What::RemoveDevice(command) => removal::remove_device(transaction, command),
        What::ReplaceDevice(command) => return removal::replace_device(transaction, command),
        What::SetProfile(command) => set_profile(transaction, command),
        What::SetFrozen(command) => set_frozen(transaction, command),
        What::PreferLeader(command) => {
            change_group(transaction, command, |group| group.preferred_leader = command.node)
        }
        What::AvoidVoter(command) => {
            change_group(transaction, command, |group| group.avoided_voter = command.node)
        }
        What::Scrub(request) => scrub::request(transaction, *request),
        What::Backup(command) => backup::apply(transaction, command),
        What::Rebalance(command) => balance::rebalance(transaction, *command),
        What::HoldMoves(command) => hold_moves(transaction, command.seconds),
        What::PauseWorker(command) => {
            change_worker(transaction, &command.worker, |worker| worker.paused = command.paused)
        }
        What::ThrottleWorker(command) => change_worker(transaction, &command.worker, |worker| {
            worker.limit_per_second = command.limit_per_second;
        }),
    }?;
    Ok(Done::default())
}

/// Describes a command for the audit log.
pub(crate) fn about(command: &OperatorCommand) -> Option<AuditDescription<'static>> {
    let removed = |removal: &Removal| {
        let forced = if removal.force { ", forced" } else { "" };
        format!("{} ({:?}{forced})", removal.id, removal.step()).to_lowercase()
    };
    let (name, object) = match command.what.as_ref()? {
        What::SetNodeState(set) if set.state() == NodeState::Active => {
            ("undrain-node", set.node.to_string())
        }
        What::SetNodeState(set) => ("drain-node", set.node.to_string()),
        What::SetZone(set) => ("set-zone", format!("{} to {}", set.node, set.zone)),
        What::SetWeight(set) => ("set-weight", format!("{} to {}", set.device, set.weight)),
        What::RemoveNode(removal) if removal.awaits_successor => ("replace-node", removed(removal)),
        What::RemoveNode(removal) => ("remove-node", removed(removal)),
        What::ForgetNode(forget) => ("forget-node", forget.node.to_string()),
        What::RemoveDevice(removal) => ("remove-device", removed(removal)),
        What::ReplaceDevice(replace) => {
            ("replace-device", removed(&replace.old.unwrap_or_default()))
        }
        What::SetProfile(set) => ("set-profile", set.datasource.to_string()),
        What::SetFrozen(set) if set.frozen => ("freeze-datasource", set.datasource.to_string()),
        What::SetFrozen(set) => ("unfreeze-datasource", set.datasource.to_string()),
        What::PreferLeader(set) => ("set-leader", format!("{} to {}", set.group, set.node)),
        What::AvoidVoter(set) => ("replace-voter", format!("{} in {}", set.node, set.group)),
        What::Rebalance(_) => ("rebalance", String::new()),
        What::Scrub(_) => ("scrub", String::new()),
        What::Backup(command) => return backup::about(command),
        What::HoldMoves(_) => return None,
        What::PauseWorker(pause) if pause.paused => ("pause-worker", pause.worker.clone()),
        What::PauseWorker(pause) => ("resume-worker", pause.worker.clone()),
        What::ThrottleWorker(throttle) => ("throttle-worker", throttle.worker.clone()),
    };
    Some(AuditDescription::other(name, object))
}

fn set_node_state(transaction: &mut Transaction<'_>, command: &SetNodeState) -> Result<(), Stop> {
    let key = NodeKey { node: NodeId(command.node) };
    let mut record = node::existing(transaction, key.node)?;
    match command.state() {
        NodeState::Active => record.leaving_since = 0,
        NodeState::Draining => {}
        NodeState::Unspecified | NodeState::Removed => {
            return Err(invalid("a node can only be made active or draining"));
        }
    }
    record.state = command.state;
    capacity::put(transaction, &key, &record, Redundancy::Keep)
}

fn set_zone(transaction: &mut Transaction<'_>, command: &SetZone) -> Result<(), Stop> {
    text(&command.zone, "zone", limits::NAME_BYTES_MAX)?;
    if command.zone.is_empty() || command.zone.contains(char::is_control) {
        return Err(invalid("a zone needs a name without control characters"));
    }
    let key = NodeKey { node: NodeId(command.node) };
    let mut record = node::existing(transaction, key.node)?;
    record.zone.clone_from(&command.zone);
    capacity::put(transaction, &key, &record, Redundancy::Keep)
}

fn set_weight(transaction: &mut Transaction<'_>, command: &SetWeight) -> Result<(), Stop> {
    device::check_weight(command.weight)?;
    let (key, mut record) = device::find(transaction, command.device)?;
    device::check_not_lost(&record)?;
    record.weight = command.weight;
    transaction.put(&key, &record);
    Ok(())
}

fn set_profile(transaction: &mut Transaction<'_>, command: &SetProfile) -> Result<(), Stop> {
    let (_, mut record) = find_datasource(transaction, command.datasource)?;
    let profile = required(command.profile.as_ref(), "profile")?;
    capacity::check_profile(transaction, profile)?;
    let pools = read::count::<PoolKey>(transaction.state(), &[])?;
    record.pool = placement::pool_of(transaction, profile)?.0;
    if read::count::<PoolKey>(transaction.state(), &[])? > pools.max(limits::POOLS_MAX) {
        let detail = format!("the cluster has used {pools} profiles already; choose one of them");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    super::part::put_settings(transaction, &record)
}

fn set_frozen(transaction: &mut Transaction<'_>, command: &SetFrozen) -> Result<(), Stop> {
    let (_, record) = find_datasource(transaction, command.datasource)?;
    super::part::put_settings(transaction, &DatasourceRecord { frozen: command.frozen, ..record })?;
    rights_revision::raise(transaction);
    Ok(())
}

pub(crate) fn find_datasource(
    transaction: &Transaction<'_>,
    id: u64,
) -> Result<(DatasourceKey, DatasourceRecord), Stop> {
    let key = DatasourceKey { datasource: DatasourceId(id) };
    let missing = || refuse(RejectionCode::NotFound, format!("there is no datasource {id}"));
    let record = transaction.get(&key)?.ok_or_else(missing)?;
    Ok((key, record))
}

fn change_group(
    transaction: &mut Transaction<'_>,
    &GroupPreference { group, node }: &GroupPreference,
    change: impl FnOnce(&mut GroupRecord),
) -> Result<(), Stop> {
    let key = GroupKey { group: GroupId(group) };
    let missing = || refuse(RejectionCode::NotFound, format!("there is no group {group}"));
    let mut record = transaction.get(&key)?.ok_or_else(missing)?;
    let mut voters = record.members.iter().filter(|member| member.role() == MemberRole::Voter);
    if node != 0 && !voters.any(|member| member.node == node) {
        return Err(invalid("this node is not a voter of the group"));
    }
    change(&mut record);
    transaction.put(&key, &record);
    Ok(())
}

fn hold_moves(transaction: &mut Transaction<'_>, seconds: u64) -> Result<(), Stop> {
    let mut record = cluster::require(transaction)?;
    record.moves_held_until = transaction.stamp_in(seconds);
    transaction.put(&ClusterKey {}, &record);
    Ok(())
}

fn change_worker(
    transaction: &mut Transaction<'_>,
    worker: &str,
    change: impl FnOnce(&mut WorkerSettings),
) -> Result<(), Stop> {
    text(worker, "name of the worker", limits::NAME_BYTES_MAX)?;
    let mut record = cluster::require(transaction)?;
    change(record.workers.entry(worker.to_owned()).or_default());
    record.workers.retain(|_, settings| *settings != WorkerSettings::default());
    if record.workers.len() > limits::WORKERS_MAX {
        return Err(refuse(RejectionCode::LimitReached, "too many workers have settings"));
    }
    transaction.put(&ClusterKey {}, &record);
    Ok(())
}
