//! Derives the status of the scrub from the reports of the replicas.

use skep_chunks::workers::loss::is_unchecked;
use skep_metadata::wire::meta::v1::ScrubRecord;
use skep_placement::ids::GroupId;
use skep_ports::{ScrubStatus, Warning, WarningKind};
use skep_raft::wire::raft::v1::{ReplicaStatus, StateHash};

/// Returns the row of one group.
pub(super) fn row(group: u64, replicas: &[ReplicaStatus]) -> ScrubStatus {
    let requests = replicas.iter().filter_map(|replica| Some(replica.scrub?.requested_at));
    let request = requests.max().unwrap_or(0);
    let own = || replicas.iter().filter(|replica| replica.group == group);
    let newest = own().max_by_key(|replica| replica.applied_index);
    let record: ScrubRecord = newest.and_then(|replica| replica.scrub).unwrap_or_default();
    let pass = record.pass.unwrap_or_default();
    let is_comparing = record.compared_request < request
        || own()
            .filter(|replica| replica.damage.is_empty())
            .any(|replica| replica.hashing || replica.applied_index < record.compared_index);
    let is_reading = group != GroupId::SYSTEM.0
        && (pass.request < request || (pass.hurried && pass.finished_at == 0));
    let hashes: Vec<&StateHash> = own()
        .filter_map(|replica| replica.state_hash.as_ref())
        .filter(|hash| hash.index == record.compared_index)
        .collect();
    let equal = hashes.iter().map(|one| hashes.iter().filter(|other| *other == one).count());
    ScrubStatus {
        group,
        pending: is_comparing || is_reading,
        passes: pass.number,
        done_bytes: pass.done_bytes,
        total_bytes: pass.total_bytes,
        damaged_shards: pass.damaged_shards,
        absent_shards: pass.absent_shards,
        unread_shards: pass.unread_shards,
        finished_at: (pass.finished_at != 0).then_some(pass.finished_at / 1_000_000),
        compared_index: record.compared_index,
        equal_replicas: equal.max().unwrap_or(0),
    }
}

/// Returns a warning if a replica is damaged.
pub(super) fn damage_warning(replica: &ReplicaStatus) -> Option<Warning> {
    let ReplicaStatus { group, node, damage, .. } = replica;
    (!damage.is_empty()).then(|| Warning::replica_damaged(group, node, damage))
}

/// Returns the warnings that a node has sent with the status of a replica.
pub(super) fn node_warnings(replica: &ReplicaStatus) -> Vec<Warning> {
    let kinds = replica.warning_kinds.iter().cloned().map(WarningKind::from);
    let warnings = Warning::join(&replica.warnings, kinds).into_iter();
    warnings.map(|warning| warning.reported_by(replica.node)).collect()
}

/// Returns a warning until the scrub has looked for the shards that a device has lost.
pub(super) fn loss_warning(replicas: &[ReplicaStatus]) -> Option<Warning> {
    let loss_at = replicas.iter().filter_map(|replica| Some(replica.scrub?.loss_at)).max()?;
    let is_pending = |group: u64| {
        let own = replicas.iter().filter(|replica| replica.group == group);
        let newest = own.max_by_key(|replica| replica.applied_index);
        is_unchecked(loss_at, &newest.and_then(|replica| replica.scrub).unwrap_or_default())
    };
    let mut groups = replicas.iter().map(|replica| replica.group);
    groups.any(|group| group != GroupId::SYSTEM.0 && is_pending(group)).then(Warning::records_lost)
}
