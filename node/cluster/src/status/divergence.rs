//! Detects replicas that applied the same entries but reached different states.
//!
//! This must never happen, because such replicas return different results from then on. If it does,
//! this module only reports it. The repair happens elsewhere: the next time the replicas compare
//! all their rows, a replica that differs from the majority rebuilds itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_chunks::workers::scrub;
use skep_placement::ids::GroupId;
use skep_ports::Warning;
use skep_raft::wire::raft::v1::ReplicaStatus;
use tokio_util::sync::CancellationToken;

use super::StatusSource;

/// The interval between comparisons.
const INTERVAL: Duration = Duration::from_secs(60);

/// Returns a warning for each group whose replicas differ.
pub(super) fn diverged(replicas: &[ReplicaStatus]) -> Vec<Warning> {
    differences(replicas).into_iter().map(|(_group, warning)| warning).collect()
}

/// Compares the running checksums of the changes, and the hashes of the stored rows.
fn differences(replicas: &[ReplicaStatus]) -> Vec<(GroupId, Warning)> {
    let mut checksums: BTreeMap<_, BTreeMap<Vec<u8>, BTreeSet<u64>>> = BTreeMap::new();
    for replica in replicas {
        let changes = replica
            .marks
            .iter()
            .map(|mark| (mark.index, "changes", mark.checksum.to_be_bytes().to_vec()));
        let rows = replica.state_hash.iter().map(|rows| (rows.index, "rows", rows.hash.to_vec()));
        for (index, kind, checksum) in changes.chain(rows) {
            let place = (replica.group, (replica.generation, kind), index);
            checksums.entry(place).or_default().entry(checksum).or_default().insert(replica.node);
        }
    }
    let mut reported = BTreeSet::new();
    let differing = checksums.into_iter().filter(|(_, nodes)| nodes.len() > 1);
    let first_of_group = differing.filter(|((group, _, _), _)| reported.insert(*group));
    first_of_group
        .map(|((group, _, index), nodes)| {
            let list = |nodes: &BTreeSet<u64>| {
                nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
            };
            let factions = nodes.values().map(list).collect::<Vec<_>>().join(" against ");
            (GroupId(group), Warning::replicas_differ(group, index, factions))
        })
        .collect()
}

impl StatusSource {
    /// Periodically compares the replicas of all groups while this node leads the system group.
    pub async fn compare_replicas(self, stop: CancellationToken) {
        let mut escalated = BTreeSet::new();
        while stop.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_some() {
            if self.metadata.is_leader(GroupId::SYSTEM).await {
                let replicas = self.replicas(&self.maps.current()).await;
                let found = differences(&replicas);
                escalated.retain(|group| found.iter().any(|(other, _)| other == group));
                for (group, message) in found {
                    tracing::error!("{message}");
                    if !escalated.contains(&group)
                        && scrub::compare_replicas(&self.metadata, group, 0).await.is_ok()
                    {
                        escalated.insert(group);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_raft::wire::raft::v1::StateMark;

    use super::*;

    fn replica(node: u64, group: u64, marks: &[(u64, u32)]) -> ReplicaStatus {
        let marks = marks
            .iter()
            .map(|(index, checksum)| StateMark { index: *index, checksum: *checksum })
            .collect();
        ReplicaStatus { node, group, generation: 1, marks, ..ReplicaStatus::default() }
    }

    #[test]
    fn divergence_at_the_same_entry_is_reported() {
        let same = [
            replica(1, 7, &[(128, 5), (200, 6)]),
            replica(2, 7, &[(128, 5), (190, 9)]),
            replica(3, 8, &[(128, 4)]),
        ];
        assert!(diverged(&same).is_empty(), "lag and other groups are not divergence");
        let one_differs = [
            replica(1, 7, &[(128, 5), (256, 6)]),
            replica(2, 7, &[(128, 5), (256, 6)]),
            replica(3, 7, &[(128, 4), (256, 8)]),
        ];
        let reported = diverged(&one_differs);
        assert_eq!(reported.len(), 1, "one warning per group: {reported:?}");
        assert_eq!(reported[0], Warning::replicas_differ(7, 128, "3 against 1, 2"));
    }
}
