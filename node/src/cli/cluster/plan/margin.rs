//! Works out the failures that a planned pool survives, once all its data is at home.
//!
//! Invariant: each figure holds for the worst choice of failures.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use skep_placement::ids::GroupId;
use skep_placement::pool_layout::{Scheme, ZONES_MIN};
use skep_placement::profile::FailureDomain;
use skep_raft::consensus::voters_for_parity;

use super::model::ClusterModel;

/// The hardware that may fail at once. The figures are alternatives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Failures {
    pub(super) disks: usize,
    pub(super) nodes: usize,
    pub(super) zones: usize,
}

/// Returns the failures after which every file still has enough shards.
pub(super) fn without_loss(model: &ClusterModel, scheme: Scheme) -> Failures {
    let domain = scheme.profile.domain;
    let others = model.domains(domain).saturating_sub(1);
    let parity = usize::from(scheme.profile.code.parity()).min(others);
    let zones = usize::from(scheme.survives_zone(&model.view)).min(parity);
    match domain {
        FailureDomain::Device if shares_a_disk(model) => Failures::default(),
        FailureDomain::Device => Failures { disks: parity, nodes: zones, zones },
        FailureDomain::Node => Failures { disks: parity, nodes: parity, zones },
        FailureDomain::Zone => Failures { disks: parity, nodes: parity, zones: parity },
    }
}

/// Returns the failures during which people keep reading and writing. That also needs a majority of
/// every group's voters, and enough failure domains for an upload.
pub(super) fn without_outage(model: &ClusterModel, scheme: Scheme) -> Failures {
    let lost = without_loss(model, scheme);
    let code = scheme.profile.code;
    let spare = model.domains(scheme.profile.domain).saturating_sub(code.domains_min().into());
    let mut zone_nodes = BTreeMap::<&str, usize>::new();
    for node in model.serving_nodes() {
        *zone_nodes.entry(&node.zone).or_default() += 1;
    }
    let nodes = zone_nodes.values().sum();
    let voters =
        [GroupId::SYSTEM, GroupId(1)].map(|it| voters_for_parity(it, nodes, code.parity().into()));
    let spare_zones = voters.map(|voters| spare_zones(voters, &zone_nodes));
    let spare_voters = voters.map(|voters| voters.saturating_sub(1) / 2);
    let takes_uploads = |zones: &usize| largest_zones(model, scheme, *zones) <= spare;
    let zones = spare_zones.into_iter().fold(lost.zones, usize::min);
    Failures {
        disks: lost.disks.min(spare),
        nodes: spare_voters.into_iter().fold(lost.nodes.min(spare), usize::min),
        zones: (1..=zones).take_while(takes_uploads).count(),
    }
}

/// Returns how many zones a group can lose, if its voters are spread as evenly as the nodes allow.
fn spare_zones(voters: usize, zone_nodes: &BTreeMap<&str, usize>) -> usize {
    if zone_nodes.len() < ZONES_MIN {
        return 0;
    }
    let mut sizes: Vec<usize> = zone_nodes.values().copied().collect();
    sizes.sort_unstable_by_key(|nodes| std::cmp::Reverse(*nodes));
    let round = |round| (0..).zip(&sizes).filter(move |(_, nodes)| **nodes > round);
    let seats: Vec<usize> =
        (0..voters).flat_map(round).map(|(zone, _)| zone).take(voters).collect();
    let keeps_quorum =
        |lost: &usize| seats.iter().filter(|zone| *zone >= lost).count() > voters / 2;
    (1..sizes.len()).take_while(keeps_quorum).count()
}

/// Counts the failure domains in the zones that have the most of them.
fn largest_zones(model: &ClusterModel, scheme: Scheme, count: usize) -> usize {
    let mut zones = BTreeMap::<&str, BTreeSet<_>>::new();
    for device in model.view.members() {
        zones.entry(&device.zone).or_default().insert(device.domain(scheme.profile.domain));
    }
    let mut sizes: Vec<usize> = zones.values().map(BTreeSet::len).collect();
    sizes.sort_unstable();
    sizes.iter().rev().take(count).sum()
}

/// Returns true if two devices of a node are on one file system.
fn shares_a_disk(model: &ClusterModel) -> bool {
    let mut seen = BTreeSet::new();
    let members = model.view.members();
    let mut known = members.filter_map(|it| Some((it.node, model.disks.get(&it.id)?.file_system?)));
    known.any(|file_system| !seen.insert(file_system))
}
