//! Works out the one number of further failures that both the shards and the voters survive.
//!
//! Invariant: the number holds for the worst choice of failures, so it is never too high.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::profile::Profile;
use skep_ports::tolerance::{FailureMargin, Tolerance};
use skep_ports::{ClusterStatus, DeviceStatus, GroupStatus, PoolStatus, Warning};
use skep_raft::wire::raft::v1::ReplicaStatus;

use super::room::sharing_file_systems;
use super::stop_check::reliable_voters;
use super::working_voters::{STEADY_LAG_MS_MAX, Voters};

/// The failure domains, smallest first.
const DOMAINS: [&str; 3] = ["device", "node", "zone"];

/// Sets `can_fail`, and warns if the voters survive less than the shards.
pub(super) fn add_to(status: &mut ClusterStatus, replicas: &[ReplicaStatus]) {
    let pools = Tolerance::of(status).pools;
    // Whatever survives the loss of some zones also survives that of as many nodes or devices.
    let is_used = |domain: &&str| pools.iter().any(|pool| pool.domain == *domain);
    let domain = DOMAINS.into_iter().find(is_used).unwrap_or("node");
    let of_shards = pools.iter().map(|pool| pool.healthy).min().unwrap_or(0);
    let mut healthy = of_shards;
    let mut now = pools.iter().map(|pool| pool.now).min().flatten();
    if status.unreadable_chunks > 0 {
        now = None;
    } else if status.below_profile > 0 && status.repair_queue > status.harmless_chunks {
        // A chunk with a smaller code may have a single parity shard.
        now = now.min(Some(1));
    }
    for group in &status.groups {
        let nodes = group.voters.iter().copied();
        let voters = Voters::of_group(group.id, nodes, replicas, STEADY_LAG_MS_MAX);
        let spare = spare_domains(status, group, domain, |node| voters.works(node));
        now = now.min(spare.or_else(|| voters.can_commit().then_some(0)));
        healthy = healthy.min(spare_domains(status, group, domain, |_node| true).unwrap_or(0));
    }
    // Groups with two voters have a warning of their own.
    if healthy < of_shards && status.groups.iter().all(|group| group.voters.len() > 2) {
        status.warnings.push(Warning::voters_crowded(domain, of_shards, healthy));
    }
    // Devices on one file system fail together, so each of them costs a parity shard.
    let shared = sharing_file_systems(&status.devices);
    if domain == "device"
        && let Some(most) = shared.iter().map(Vec::len).max()
    {
        healthy /= most;
        now = now.map(|devices| devices / most);
        let warnings = shared.iter().filter_map(|group| {
            let (first, others) = group.split_first()?;
            let others: Vec<_> = others.iter().map(|device| device.label.as_str()).collect();
            Some(Warning::shared_file_system(&first.label, others.join(", ")))
        });
        status.warnings.extend(warnings.filter(|_| of_shards > 0).collect::<Vec<_>>());
    }
    if domain == "device" && of_shards > 0 && status.nodes.len() == 1 {
        status.warnings.push(Warning::sole_replica());
    }
    status.can_fail = FailureMargin { domain: domain.to_owned(), now, healthy };
    for pool in status.pools.clone() {
        if pools.iter().any(|used| used.pool == pool.id) {
            allow_for_uploads(status, &pool);
        }
    }
}

/// Lowers the margin to the voters on which `ok-to-stop` counts, so that the two never disagree.
pub(super) fn allow_for_stops(status: &mut ClusterStatus, replicas: &[ReplicaStatus]) {
    let domain = &status.can_fail.domain;
    let spares = status.groups.iter().filter(|_| domain != "device").map(|group| {
        let reliable = reliable_voters(group.id, replicas);
        spare_domains(status, group, domain, |node| reliable.contains(&node)).unwrap_or(0)
    });
    status.can_fail.now = spares.fold(status.can_fail.now, |now, spare| now.min(Some(spare)));
}

/// Lowers the margin to the number of failure domains that uploads to a pool can do without.
/// Files can still be read beyond it, so this never reports that too much has failed.
fn allow_for_uploads(status: &mut ClusterStatus, pool: &PoolStatus) {
    let Ok(profile) = pool.code.parse::<Profile>() else { return };
    let needed = usize::from(profile.code.domains_min());
    let domain_of = |device: &DeviceStatus| match pool.domain.as_str() {
        "device" => Some(device.id.to_string()),
        "zone" => status.nodes.iter().find(|it| it.id == device.node).map(|it| it.zone.clone()),
        _ => Some(device.node.to_string()),
    };
    let all: BTreeSet<String> = status.devices.iter().filter_map(domain_of).collect();
    let active = status.devices.iter().filter(|device| device.state == "active");
    let with_room: BTreeSet<String> = active.filter_map(domain_of).collect();
    let margin = &mut status.can_fail;
    margin.now = margin.now.min(Some(with_room.len().saturating_sub(needed)));
    let spare = all.len().saturating_sub(needed);
    if spare < margin.healthy {
        margin.healthy = spare;
        let PoolStatus { id, code, domain, .. } = pool;
        status.advice.push(format!(
            "pool {id} ({code}) takes uploads only while {needed} {domain}s work, although its \
             files survive more failures; add a {domain}"
        ));
    }
}

/// Returns how many failure domains a group can lose, or `None` if it has no quorum.
pub(super) fn spare_domains(
    status: &ClusterStatus,
    group: &GroupStatus,
    domain: &str,
    works: impl Fn(u64) -> bool,
) -> Option<usize> {
    let voters = status.nodes.iter().filter(|it| group.voters.contains(&it.id) && works(it.id));
    let mut by_zone = BTreeMap::<&str, usize>::new();
    for node in voters {
        *by_zone.entry(&node.zone).or_default() += 1;
    }
    let mut votes: Vec<usize> = by_zone.into_values().collect();
    let spare = votes.iter().sum::<usize>().checked_sub(group.voters.len() / 2 + 1)?;
    Some(match domain {
        // Devices hold no metadata.
        "device" => usize::MAX,
        "zone" => {
            votes.sort_unstable();
            let lost = |zones: usize| votes.iter().rev().take(zones).sum::<usize>();
            (1..votes.len()).take_while(|zones| lost(*zones) <= spare).count()
        }
        _ => spare,
    })
}

#[cfg(test)]
mod tests {
    use skep_ports::{DatasourceStatus, NodeStatus};
    use skep_raft::wire::raft::v1::{FaultKind, NodeFault};

    use super::*;

    fn device(id: u64, node: u64) -> DeviceStatus {
        DeviceStatus { id, node, state: "active".into(), ..DeviceStatus::default() }
    }

    /// Returns a cluster with two parity shards, a node for each letter of `zones`, and one group
    /// whose voters are the first nodes.
    fn cluster(domain: &str, zones: &str, voters: u64) -> (ClusterStatus, Vec<ReplicaStatus>) {
        let pool = PoolStatus { code: "1+2".into(), domain: domain.into(), ..Default::default() };
        let mut status = ClusterStatus {
            pools: vec![pool],
            datasources: vec![DatasourceStatus::default()],
            groups: vec![GroupStatus { voters: (1..=voters).collect(), ..GroupStatus::default() }],
            ..ClusterStatus::default()
        };
        for (id, zone) in (1..).zip(zones.chars()) {
            status.nodes.push(NodeStatus { id, zone: zone.into(), ..NodeStatus::default() });
            status.devices.push(device(id, id));
        }
        let replica = |node| ReplicaStatus { node, ..ReplicaStatus::default() };
        (status, (1..=voters).map(replica).collect())
    }

    #[test]
    fn the_weaker_of_shards_and_voters_decides() {
        for (domain, zones, voters, margin) in [
            ("node", "aaaaaa", 3, 1),
            ("node", "aaaaaa", 5, 2),
            ("node", "aaaaaaa", 7, 2),
            ("node", "aaa", 3, 0),
            ("zone", "abcdab", 5, 1),
            ("zone", "abcde", 5, 2),
            ("device", "aaaaa", 3, 2),
        ] {
            let (mut status, replicas) = cluster(domain, zones, voters);
            add_to(&mut status, &replicas);
            assert_eq!((status.can_fail.now, status.can_fail.healthy), (Some(margin), margin));
            assert_eq!(status.warnings.is_empty(), margin == 2, "{domain} {zones} {voters}");
        }
    }

    #[test]
    fn a_single_node_that_survives_a_device_warns_of_its_data_folder() {
        let (mut status, replicas) = cluster("device", "a", 1);
        status.devices.extend([2, 3, 4, 5].map(|id| device(id, 1)));
        add_to(&mut status, &replicas);
        assert_eq!(status.can_fail.now, Some(2));
        assert_eq!(status.warnings, [Warning::sole_replica()]);
    }

    #[test]
    fn folders_on_one_file_system_fail_together() {
        for (file_systems, margin) in [([1, 2, 3, 4, 5], 2), ([1, 1, 2, 3, 4], 1), ([1; 5], 0)] {
            let (mut status, replicas) = cluster("device", "a", 1);
            let on = |(id, number)| DeviceStatus { file_system: Some(number), ..device(id, 1) };
            status.devices = (1..).zip(file_systems).map(on).collect();
            add_to(&mut status, &replicas);
            assert_eq!((status.can_fail.now, status.can_fail.healthy), (Some(margin), margin));
            let is_named = status.warnings.iter().any(|it| it.text.contains("fail together"));
            assert_eq!(is_named, margin < 2);
        }
    }

    #[test]
    fn full_devices_are_neither_counted_on_nor_lost() {
        for (zones, full, now) in [("aaaa", 0, 1), ("aaaa", 1, 0), ("aaaa", 4, 0), ("aaaaa", 1, 1)]
        {
            let (mut status, replicas) = cluster("node", zones, 3);
            for device in &mut status.devices {
                device.state = if device.id <= full { "full" } else { "active" }.to_owned();
            }
            add_to(&mut status, &replicas);
            assert_eq!((status.can_fail.now, status.can_fail.healthy), (Some(now), 1), "{full}");
        }
    }

    #[test]
    fn half_working_voters_do_not_count() {
        let slow =
            |node, sync_ms| NodeFault { node, kind: FaultKind::SlowLog.into(), caller: 0, sync_ms };
        let link = |node, caller| NodeFault {
            node,
            kind: FaultKind::BrokenLink.into(),
            caller,
            sync_ms: 0,
        };
        for (faults, now) in [
            (vec![slow(1, 9_000)], Some(0)),
            (vec![slow(1, 9_000), slow(2, 9_000)], None),
            (vec![slow(1, 800), slow(2, 800), slow(3, 800)], Some(0)),
            (vec![link(1, 2), link(2, 1)], Some(0)),
            (vec![link(1, 4)], Some(1)),
        ] {
            let (mut status, mut replicas) = cluster("node", "aaaa", 3);
            replicas[0].faults = faults;
            add_to(&mut status, &replicas);
            assert_eq!(status.can_fail.now, now, "{:?}", replicas[0].faults);
        }
    }

    #[test]
    fn damaged_and_silent_voters_do_not_count() {
        let (mut status, mut replicas) = cluster("node", "aaaaaa", 5);
        replicas[0].damage = "a wrong checksum".into();
        for (answering, now) in [(5, Some(1)), (4, Some(0)), (3, None)] {
            add_to(&mut status, &replicas[..answering]);
            assert_eq!((status.can_fail.now, status.can_fail.healthy), (now, 2));
        }
    }
}
