//! Converts records and reports into the rows and warnings of the cluster status.

use skep_chunks::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use skep_chunks::cluster_map::{ClusterMap, DatasourceMap, code};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_placement::profile::{Code, Profile};
use skep_ports::{
    DatasourceStatus, DeviceStatus, DiskUsage, GroupStatus, JobStatus, NodeStatus, PoolStatus,
    StoredClass, Warning,
};
use skep_raft::wire::raft::v1::{ElectionReason, ReplicaStatus};

/// The state of a node or device that is draining in order to be removed.
pub(super) const LEAVING: &str = "leaving";
/// If a node's clock offset exceeds this, it leads a group only if no other node can.
const CLOCK_OFF_MS_MAX: u64 = 2_000;
/// The number of removed nodes that the status names.
const REMOVED_NODES_MAX: usize = 20;

/// Splits the totals into inline data, whole copies and erasure-coded data.
fn classes(totals: &meta::GroupTotals) -> (StoredClass, StoredClass, StoredClass) {
    let of_chunks = totals.stored_bytes.saturating_sub(totals.inline_bytes);
    let inlined =
        StoredClass { logical_bytes: totals.inline_plain_bytes, stored_bytes: totals.inline_bytes };
    let coded =
        StoredClass { logical_bytes: totals.coded_bytes, stored_bytes: totals.coded_stored_bytes };
    let copies = StoredClass {
        logical_bytes: totals.chunk_bytes.saturating_sub(totals.coded_bytes),
        stored_bytes: of_chunks.saturating_sub(totals.coded_stored_bytes),
    };
    (inlined, copies, coded)
}

pub(super) fn is_below_profile(placed: &meta::PlacedChunk, profile: Profile) -> bool {
    let Some(record) = &placed.record else { return false };
    let wanted = Code::for_chunk(profile, u64::from(record.length));
    record.below_profile || record.code.as_ref().and_then(code) != Some(wanted)
}

pub(super) fn removed_nodes(system: &SystemView) -> Vec<String> {
    let newest_first = system.nodes().unwrap_or_default().into_iter().rev();
    let removed =
        newest_first.filter(|node| node.state() == meta::NodeState::Removed && !node.forgotten);
    removed.map(|node| node.name).take(REMOVED_NODES_MAX).collect()
}

pub(super) fn node_row(node: meta::NodeRecord, alive: bool) -> NodeStatus {
    let state = match node.state() {
        meta::NodeState::Draining if node.leaving_since != 0 => LEAVING,
        meta::NodeState::Draining => "draining",
        meta::NodeState::Removed => "removed",
        meta::NodeState::Active | meta::NodeState::Unspecified => "active",
    };
    NodeStatus {
        id: node.id,
        name: node.name,
        zone: node.zone,
        state: state.into(),
        alive,
        api: format!(
            "{}://{}",
            if node.api_scheme.is_empty() { "https" } else { &node.api_scheme },
            node.api_address
        ),
        rpc: node.rpc_address,
        version: node.version,
        clock_offset_ms: None,
        silent_seconds: None,
        certificate_expires_at: None,
    }
}

/// Returns a warning if a node's clock offset keeps it from leading.
pub(super) fn clock_warning(row: &NodeStatus) -> Option<Warning> {
    let off = row.clock_offset_ms.filter(|off| off.unsigned_abs() > CLOCK_OFF_MS_MAX)?;
    Some(Warning::clock_off(row.id, &row.name, off))
}

pub(super) fn device_row(
    record: &meta::DeviceRecord,
    usage: Option<&DeviceUsage>,
    alive: bool,
) -> DeviceStatus {
    let state = match (alive, usage.map(DeviceUsage::condition)) {
        (false, _) | (true, None) => "silent",
        _ if usage.is_some_and(|usage| usage.opening_percent.is_some()) => "silent",
        (true, Some(DeviceCondition::Working | DeviceCondition::Full))
            if record.leaving_since != 0 =>
        {
            LEAVING
        }
        (true, Some(DeviceCondition::Full)) => "full",
        (true, Some(DeviceCondition::Failed | DeviceCondition::Unspecified)) => "failed",
        (true, Some(DeviceCondition::Working)) if record.state() == meta::DeviceState::Draining => {
            "draining"
        }
        (true, Some(DeviceCondition::Working)) => "active",
    };
    let usage = usage.cloned().unwrap_or_default();
    DeviceStatus {
        id: record.id,
        node: record.node,
        label: record.label.clone(),
        weight: record.weight,
        state: state.into(),
        total_bytes: usage.total_bytes,
        free_bytes: usage.free_bytes,
        room_bytes: 0,
        file_system: usage.file_system,
        live_bytes: usage.live_bytes,
        reclaimable_bytes: usage.reclaimable_bytes,
        allocated_bytes: usage.allocated_bytes,
        shards: usage.records,
    }
}

pub(super) fn group_row(
    group: &meta::GroupRecord,
    replicas: &[ReplicaStatus],
    map: &ClusterMap,
) -> GroupStatus {
    let mut own = replicas
        .iter()
        .filter(|replica| replica.group == group.id && replica.generation == group.generation);
    // Prefer the leader's report, or else that of a replica with the highest term.
    let report = own
        .clone()
        .find(|replica| replica.state == "leader")
        .or_else(|| own.clone().max_by_key(|replica| replica.term));
    let name = match group.id {
        0 => "system".to_owned(),
        id => map
            .datasources
            .get(&DatasourceId(id))
            .map_or_else(String::new, |datasource| datasource.name.clone()),
    };
    let node_of = |raft_id: &u64| {
        let named = report
            .into_iter()
            .flat_map(|report| &report.nodes)
            .map(|member| (member.raft_id, member.node));
        let recorded = group.members.iter().map(|member| (member.raft_id, member.node));
        named.chain(recorded).find(|(id, _)| id == raft_id).map_or(0, |(_, node)| node)
    };
    let leads = own.any(|replica| replica.state == "leader");
    let lags = report.into_iter().flat_map(|report| &report.lags);
    let slowest = lags.filter(|lag| lag.entries > 0).max_by_key(|lag| lag.entries);
    let elected = report.filter(|report| report.election_reason() != ElectionReason::Unspecified);
    GroupStatus {
        id: group.id,
        name,
        leader: report
            .filter(|report| leads || report.leader != 0)
            .map(|report| report.leader_node)
            .filter(|node| *node != 0),
        voters: report
            .map(|report| report.voters.iter().map(node_of).collect())
            .unwrap_or_default(),
        learners: report
            .map(|report| report.learners.iter().map(node_of).collect())
            .unwrap_or_default(),
        lag: report
            .map(|report| report.lags.iter().map(|lag| lag.entries).max().unwrap_or(report.lag))
            .unwrap_or_default(),
        lag_ms: slowest.map_or(0, |lag| lag.lag_ms),
        lagging_node: slowest.map(|lag| node_of(&lag.raft_id)),
        committed: report.map_or(0, |report| report.commit_index),
        log_bytes: report.map_or(0, |report| report.log_bytes),
        snapshot_age_seconds: report.and_then(|report| report.snapshot_age_seconds),
        election_reason: elected.map(|report| {
            let name = report.election_reason().as_str_name();
            name.trim_start_matches("ELECTION_REASON_").to_lowercase()
        }),
        election_seconds_ago: elected.map(|report| report.leading_seconds),
        term: report.map_or(0, |report| report.term),
        entries_since_snapshot: report
            .map_or(0, |report| report.last_log_index.saturating_sub(report.snapshot_index)),
        preferred_leader: Some(group.preferred_leader).filter(|node| *node != 0),
        applied: report.map(|report| report.applied_index).unwrap_or_default(),
    }
}

/// Builds a datasource's row from its record in the system group.
pub(super) fn datasource_row(
    system: &SystemView,
    id: DatasourceId,
    datasource: &DatasourceMap,
) -> DatasourceStatus {
    let row = DatasourceStatus {
        id: id.0,
        name: datasource.name.clone(),
        pool: datasource.pool.0,
        ..DatasourceStatus::default()
    };
    let Ok(Some(record)) = system.datasource(id) else { return row };
    let policy =
        system.policy_of(&record).map_or_else(|error| error.to_string(), |policy| policy.name);
    DatasourceStatus {
        quota_bytes: record.quota_bytes,
        quota_entries: record.quota_entries,
        policy,
        frozen: record.frozen,
        pruning_paused: record.pruning_paused,
        ..row
    }
}

/// Breaks the devices' total disk usage down into parts that add up to that total.
pub(super) fn disk_usage(devices: &[DeviceStatus], condemned_bytes: u64) -> DiskUsage {
    let sum = |bytes: fn(&DeviceStatus) -> u64| devices.iter().map(bytes).sum::<u64>();
    // A device measures these figures at slightly different times, so they may not add up. Cap each
    // part at what remains of the total.
    let total_bytes = sum(|device| device.allocated_bytes);
    let shard_bytes = sum(|device| device.live_bytes).min(total_bytes);
    let reclaimable_bytes = sum(|device| device.reclaimable_bytes).min(total_bytes - shard_bytes);
    let condemned_bytes = condemned_bytes.min(shard_bytes);
    DiskUsage {
        live_bytes: shard_bytes - condemned_bytes,
        condemned_bytes,
        reclaimable_bytes,
        overhead_bytes: total_bytes - shard_bytes - reclaimable_bytes,
        total_bytes,
    }
}

/// Returns the device space taken by unreferenced contents and by shards that are listed for
/// deletion.
///
/// A content's chunks are not read when it is condemned (marked as unreferenced), so its redundancy
/// is estimated from the datasource's average.
pub(super) fn awaiting_collection(totals: &meta::GroupTotals) -> u64 {
    let shard_bytes = totals.stored_bytes.saturating_sub(totals.inline_bytes);
    let condemned = u128::from(totals.condemned_bytes) * u128::from(shard_bytes)
        / u128::from(totals.chunk_bytes.max(1));
    let listed = totals.delete_list_stored_bytes + totals.surplus_bytes;
    u64::try_from(condemned).unwrap_or(shard_bytes).saturating_add(listed)
}

/// Adds the counters of a datasource's own group to its row.
pub(super) fn counted_row(row: DatasourceStatus, totals: &meta::GroupTotals) -> DatasourceStatus {
    let (inlined, copies, coded) = classes(totals);
    DatasourceStatus {
        inlined,
        copies,
        coded,
        available: true,
        entries: totals.entries,
        logical_bytes: totals.logical_bytes,
        stored_bytes: totals.stored_bytes,
        chunks: totals.chunks,
        versions: totals.versions,
        old_version_bytes: totals
            .version_bytes
            .saturating_sub(totals.logical_bytes)
            .saturating_sub(totals.unlinked_bytes),
        condemned_bytes: awaiting_collection(totals),
        unlinked_bytes: totals.unlinked_bytes,
        locks: totals.locks,
        ..row
    }
}

pub(super) fn pool_row(id: u64, pool: &skep_chunks::cluster_map::PoolMap) -> PoolStatus {
    let profile = pool.scheme.profile;
    let total = usize::from(profile.code.total());
    let incomplete = pool.groups.iter().filter(|group| group.acting.len() < total).count();
    PoolStatus {
        id,
        code: profile.code.to_string(),
        domain: profile.domain.to_string(),
        automatic: pool.automatic,
        protects_zones: pool.scheme.protects_zones,
        balanced: pool.balanced,
        survives_zone: false,
        next_profile: None,
        placement_groups: pool.count.get(),
        incomplete: u32::try_from(incomplete).unwrap_or(u32::MAX),
    }
}

pub(super) fn job_row(job: meta::JobRecord) -> JobStatus {
    let state = match job.state() {
        meta::JobState::Queued | meta::JobState::Unspecified => "queued",
        meta::JobState::Running => "running",
        meta::JobState::Finished => "finished",
        meta::JobState::Failed => "failed",
        meta::JobState::Cancelled => "cancelled",
    };
    JobStatus {
        id: RecordId::try_from(job.id.as_ref()).map(|id| id.to_string()).unwrap_or_default(),
        name: job.name,
        login: job.login,
        state: state.into(),
        node: (job.owner_node != 0).then_some(job.owner_node),
        progress_permille: job.progress_permille,
        message: job.message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn condemned_contents_count_with_their_parity_and_not_as_live() {
        let totals = meta::GroupTotals {
            chunk_bytes: 1_000,
            stored_bytes: 1_500,
            condemned_bytes: 400,
            delete_list_stored_bytes: 30,
            ..meta::GroupTotals::default()
        };
        let device = DeviceStatus {
            live_bytes: 510,
            reclaimable_bytes: 70,
            allocated_bytes: 600,
            ..DeviceStatus::default()
        };
        let expected = DiskUsage {
            live_bytes: 900,
            condemned_bytes: 630,
            reclaimable_bytes: 210,
            overhead_bytes: 60,
            total_bytes: 1_800,
        };
        assert_eq!(disk_usage(&vec![device; 3], awaiting_collection(&totals)), expected);
    }

    #[test]
    fn old_versions_are_neither_current_nor_just_deleted() {
        let totals = meta::GroupTotals {
            version_bytes: 1_000,
            logical_bytes: 600,
            unlinked_bytes: 100,
            ..meta::GroupTotals::default()
        };
        assert_eq!(counted_row(DatasourceStatus::default(), &totals).old_version_bytes, 300);
    }

    #[test]
    fn classes_add_up_to_what_is_stored() {
        let totals = meta::GroupTotals {
            chunk_bytes: 1_100,
            coded_bytes: 1_000,
            stored_bytes: 10 + 300 + 1_500,
            coded_stored_bytes: 1_500,
            inline_bytes: 10,
            inline_plain_bytes: 8,
            ..meta::GroupTotals::default()
        };
        let class = |logical_bytes, stored_bytes| StoredClass { logical_bytes, stored_bytes };
        assert_eq!(classes(&totals), (class(8, 10), class(100, 300), class(1_000, 1_500)));
    }
}
