//! Creates and configures datasources and their Raft groups.

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, GroupId, NodeId, PoolId, RecordId};

use super::group_limit::groups_max;
use super::operator::capacity;
use super::{node, placement};
use crate::command::past::policy;
use crate::keys::{DatasourceByNameKey, DatasourceKey, GroupKey, LimitsKey, NodeKey, TrailingName};
use crate::level::Level;
use crate::state::machines::cluster;
use crate::state::policy::follows_history;
use crate::state::read;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ChangeDatasource, CreateDatasource, DatasourceLimits, DatasourceRecord, Done, GroupMember,
    GroupRecord, MemberRole, RejectionCode, SetDatasourceQuota,
};

/// The maximum length of a datasource name, in bytes.
const NAME_BYTES_MAX: usize = 63;

/// The settings of a new datasource.
pub(crate) struct DatasourceSettings<'a> {
    pub(crate) name: &'a str,
    pub(crate) pool: PoolId,
    pub(crate) encrypted: bool,
    pub(crate) quota_bytes: u64,
    pub(crate) degraded_writes_device: bool,
}

/// Creates a datasource and its group. The outcome contains the datasource id, followed by the pool
/// id and the Raft id of the first replica.
pub(crate) fn create(
    transaction: &mut Transaction<'_>,
    command: &CreateDatasource,
) -> Result<Done, Stop> {
    let bootstrap = NodeId(command.bootstrap_node);
    node::existing(transaction, bootstrap)?;
    let profile = required(command.profile.as_ref(), "profile")?;
    capacity::check_profile(transaction, profile)?;
    let pool = placement::pool_of(transaction, profile)?;
    let new = DatasourceSettings {
        name: &command.name,
        pool,
        encrypted: command.encrypted,
        quota_bytes: command.quota_bytes,
        degraded_writes_device: command.degraded_writes_device,
    };
    let (datasource, raft_id) = add(transaction, new, bootstrap)?;
    Ok(Done {
        number: datasource.0,
        numbers: vec![pool.0, raft_id],
        created: true,
        ..Done::default()
    })
}

/// Writes the records of a new datasource and its group. Returns the datasource id and the Raft id
/// of the first replica.
pub(crate) fn add(
    transaction: &mut Transaction<'_>,
    new: DatasourceSettings<'_>,
    bootstrap: NodeId,
) -> Result<(DatasourceId, u64), Stop> {
    let fits = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'_')
    };
    if new.name.is_empty() || new.name.len() > NAME_BYTES_MAX || !new.name.bytes().all(fits) {
        let detail = format!(
            "{:?} is not a valid datasource name: use 1 to {NAME_BYTES_MAX} characters from \
             a-z, 0-9, - and _",
            new.name
        );
        return Err(refuse(RejectionCode::NameInvalid, detail));
    }
    let by_name = DatasourceByNameKey { name: TrailingName(new.name.to_owned()) };
    if transaction.get(&by_name)?.is_some() {
        return Err(refuse(
            RejectionCode::AlreadyExists,
            format!("a datasource {:?} already exists", new.name),
        ));
    }
    let mut policy = Bytes::new();
    let datasource = DatasourceId(cluster::next(transaction, |cluster| {
        policy.clone_from(&cluster.default_policy);
        &mut cluster.next_datasource
    })?);
    let raft_id = create_group(transaction, GroupId::from(datasource), bootstrap)?;
    let record = DatasourceRecord {
        id: datasource.0,
        name: new.name.to_owned(),
        pool: new.pool.0,
        policy,
        encrypted: new.encrypted,
        quota_bytes: new.quota_bytes,
        degraded_writes_device: new.degraded_writes_device,
        created_at: transaction.stamp(),
        awaits_voters: transaction.level() >= Level::THREE
            && read::count::<NodeKey>(transaction.state(), &[])? > 1,
        ..DatasourceRecord::default()
    };
    transaction.put(&DatasourceKey { datasource }, &record);
    transaction.put(&by_name, &datasource.0);
    Ok((datasource, raft_id))
}

/// Updates the datasource settings that the command specifies.
pub(crate) fn change(
    transaction: &mut Transaction<'_>,
    command: &ChangeDatasource,
) -> Result<Done, Stop> {
    let key = DatasourceKey { datasource: DatasourceId(command.datasource) };
    let not_found = || {
        refuse(RejectionCode::NotFound, format!("there is no datasource {}", command.datasource))
    };
    let mut record = transaction.get(&key)?.ok_or_else(not_found)?;
    change_policy(transaction, command, &mut record)?;
    record.quota_bytes = command.quota_bytes.unwrap_or(record.quota_bytes);
    record.quota_entries = command.quota_entries.unwrap_or(record.quota_entries);
    if command.history_seconds != 0 {
        if transaction.level() >= Level::THREE
            && follows_history(&record.policy)
            && record.history_seconds != command.history_seconds
        {
            record.policy_changed_at = transaction.stamp();
        }
        record.history_seconds = command.history_seconds;
    }
    record.recycle_seconds = command.recycle_seconds.unwrap_or(record.recycle_seconds);
    record.recycle_bytes = command.recycle_bytes.unwrap_or(record.recycle_bytes);
    record.degraded_writes_device =
        command.degraded_writes_device.unwrap_or(record.degraded_writes_device);
    record.pruning_paused = command.pruning_paused.unwrap_or(record.pruning_paused);
    super::part::put_settings(transaction, &record)?;
    Ok(Done { number: record.id, ..Done::default() })
}

/// Assigns or clears a datasource's policy. Either change causes its files to be re-evaluated for
/// pruning.
fn change_policy(
    transaction: &Transaction<'_>,
    command: &ChangeDatasource,
    record: &mut DatasourceRecord,
) -> Result<(), Stop> {
    if command.clear_policy && !command.policy.is_empty() {
        return Err(invalid("cannot both set and clear the policy"));
    }
    let is_same = command.policy == record.policy;
    if command.clear_policy && !record.current_only {
        (record.policy, record.current_only) = (Bytes::new(), true);
    } else if !command.policy.is_empty() && !is_same {
        let policy_id: RecordId = id(&command.policy, "policy id")?;
        if !policy::exists(transaction, policy_id)? {
            return Err(refuse(
                RejectionCode::NotFound,
                format!("there is no versioning policy with the id {policy_id}"),
            ));
        }
        (record.policy, record.current_only) = (command.policy.clone(), false);
    } else {
        return Ok(());
    }
    record.policy_changed_at = transaction.stamp();
    Ok(())
}

/// Sets the limits that the datasource's own group enforces.
pub(crate) fn set_limits(
    transaction: &mut Transaction<'_>,
    command: &SetDatasourceQuota,
) -> Result<Done, Stop> {
    let limits = transaction.get(&LimitsKey {})?.unwrap_or_default();
    let (stored_bytes_max, entries_max) = (command.stored_bytes_max, command.entries_max);
    transaction.put(&LimitsKey {}, &DatasourceLimits { stored_bytes_max, entries_max, ..limits });
    Ok(Done::default())
}

/// Creates a group with a single voter, which will bootstrap it. Returns the voter's Raft id.
pub(crate) fn create_group(
    transaction: &mut Transaction<'_>,
    group: GroupId,
    bootstrap: NodeId,
) -> Result<u64, Stop> {
    let groups = read::rows::<GroupKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    if u64::try_from(groups.len()).unwrap_or(u64::MAX) >= groups_max(transaction)? {
        return Err(refuse(
            RejectionCode::LimitReached,
            format!("the cluster already has the maximum of {} groups", groups.len()),
        ));
    }
    let raft_id = cluster::next(transaction, |cluster| &mut cluster.next_raft_id)?;
    let member = GroupMember { raft_id, node: bootstrap.0, role: MemberRole::Voter.into() };
    let record = GroupRecord {
        id: group.0,
        generation: 1,
        members: vec![member],
        bootstrap: raft_id,
        ..GroupRecord::default()
    };
    transaction.put(&GroupKey { group }, &record);
    Ok(raft_id)
}
