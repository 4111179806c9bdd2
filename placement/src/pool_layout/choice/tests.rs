//! Tests the choice of a scheme on typical and on awkward hardware.

use super::*;
use crate::cluster_view::{Device, DeviceState};
use crate::ids::{DeviceId, NodeId};
use crate::pool_layout::{Contents, Disk, UNNAMED_ZONE};
use crate::testing::{ClusterBuilder, zoned};

/// Parses a profile, which ends in `!` if it has a limit per zone.
fn scheme(text: &str) -> Scheme {
    let profile = text.trim_end_matches('!').parse().unwrap();
    Scheme { profile, protects_zones: text.ends_with('!') }
}

fn auto(text: &str) -> PoolState {
    PoolState { scheme: scheme(text), automatic: true, balanced: true }
}

fn holding(gib: u64) -> Usage {
    let contents = Contents { coded_bytes: gib << 30, ..Contents::default() };
    Usage { contents: Some(contents), ..Usage::default() }
}

#[test]
fn a_cluster_that_grows_in_three_zones_never_loses_its_protection() {
    let mut pool = auto("1+0/device");
    let mut seen = Vec::new();
    for nodes in 1..=30 {
        let view = ClusterBuilder::nodes(nodes).zones(3).view();
        let next = choose(&view, pool, &holding(10)).scheme;
        seen.extend((next != pool.scheme).then_some((nodes, next)));
        pool.scheme = next;
    }
    let expected = [(2, "1+1"), (3, "2+1!"), (6, "4+2!"), (12, "6+3!")];
    assert_eq!(seen, expected.map(|(nodes, text)| (nodes, scheme(text))));
}

#[test]
fn each_layout_gets_the_strongest_scheme_that_leaves_room() {
    let cases: [(&[&[u32]], &str, u64, &str); 14] = [
        (&[&[100; 12]], "4+2", 0, "8+3"),
        (&[&[100; 6], &[100; 6]], "6+3!", 0, "8+3"),
        (&[&[100; 3], &[100; 3], &[100; 3], &[100; 3]], "6+3!", 0, "8+3!"),
        // A single node in a new zone would have to hold a shard of every chunk of 7+3.
        (&[&[100; 9], &[100; 9], &[100; 9], &[100]], "6+3!", 0, "6+3!"),
        (&[&[100; 10], &[100], &[100]], "4+2", 0, "8+3"),
        (&[&[100; 3], &[100; 2], &[100]], "4+2!", 0, "3+2!"),
        // Hardware has left, and the data fits only without the limit.
        (&[&[100; 2], &[100; 2], &[100]], "4+2!", 280, "2+1"),
        (&[&[48, 48, 48, 480, 480, 48]], "2+1", 0, "2+1"),
        (&[&[48, 48, 48, 480, 480, 48]], "4+2", 0, "4+2"),
        (&[&[100; 6]], "2+1", 390, "4+2"),
        (&[&[1_000, 1_000, 100]], "1+0/device", 0, "1+1"),
        (&[&[1_000, 100, 100]], "1+0/device", 0, "2+1"),
        (&[&[1_000, 100, 100]], "1+0/device", 500, "1+0/device"),
        (&[&[1_000, 100]], "1+0/device", 0, "1+0/device"),
    ];
    for (zones, current, gib, expected) in cases {
        let chosen = choose(&zoned(zones), auto(current), &holding(gib)).scheme;
        assert_eq!(chosen, scheme(expected), "{zones:?} with {current} and {gib} GiB");
    }
}

#[test]
fn a_veto_names_its_reason_and_the_nodes_to_enlarge() {
    let view = zoned(&[&[48, 48, 48, 480, 480, 48]]);
    let bottlenecks = [1, 2, 3, 6].map(NodeId).map(Bottleneck::Node).to_vec();
    let reason = VetoReason::Capacity { percent: 50 };
    let veto = Veto { scheme: scheme("4+2"), reason, bottlenecks };
    assert_eq!(choose(&view, auto("2+1"), &holding(0)).veto, Some(veto));
    let unmeasured = choose(&zoned(&[&[100; 6]]), auto("2+1"), &Usage::default());
    assert_eq!(unmeasured.scheme, scheme("2+1"));
    assert_eq!(unmeasured.veto.unwrap().reason, VetoReason::Unmeasured);
}

#[test]
fn small_files_count_as_whole_copies() {
    let contents = Some(Contents { copied_bytes: 200 << 30, ..Contents::default() });
    let choice = choose(&zoned(&[&[100; 6]]), auto("2+1"), &Usage { contents, ..holding(0) });
    let fill = Fill { needed_bytes: 600 << 30, capacity_bytes: 600 << 30 };
    assert_eq!(choice.veto.unwrap().reason, VetoReason::Contents(fill));
}

#[test]
fn a_fixed_profile_keeps_its_code() {
    let view = ClusterBuilder::nodes(12).zones(3).view();
    for (profile, expected) in [("4+2", "4+2!"), ("8+3", "8+3"), ("2+1/zone", "2+1/zone")] {
        let pool = PoolState { automatic: false, ..auto(profile) };
        assert_eq!(choose(&view, pool, &holding(0)).scheme, scheme(expected));
    }
}

#[test]
fn outages_vacancies_and_unnamed_nodes_change_nothing() {
    let mut view = ClusterBuilder::nodes(6).zones(3).view();
    view.set_state(DeviceId(1), DeviceState::Out);
    view.set_state(DeviceId(2), DeviceState::Lost);
    view.insert_vacancy(NodeId(2));
    assert_eq!(choose(&view, auto("4+2!"), &holding(0)).scheme, scheme("4+2!"));
    let unnamed = |device: &Device| match device.zone.as_str() {
        "z3" => Device { zone: UNNAMED_ZONE.to_owned(), ..device.clone() },
        _ => device.clone(),
    };
    let view = ClusterView::new(ClusterBuilder::nodes(9).zones(3).view().devices().map(unnamed));
    assert_eq!(choose(&view, auto("4+2"), &holding(0)).scheme, scheme("4+2"));
}

#[test]
fn a_sole_node_counts_its_file_systems() {
    let view = ClusterBuilder::nodes(1).devices_per_node(2).view();
    for (current, file_systems, expected) in [
        ("1+0/device", [Some(1), Some(2)], "1+1/device"),
        ("1+0/device", [Some(1), Some(1)], "1+0/device"),
        ("1+0/device", [Some(1), None], "1+0/device"),
        ("1+1/device", [Some(1), None], "1+1/device"),
    ] {
        let disks = file_systems.map(|file_system| Disk { capacity_bytes: 1 << 40, file_system });
        let usage = Usage { disks: (1..).map(DeviceId).zip(disks).collect(), ..holding(1) };
        assert_eq!(choose(&view, auto(current), &usage).scheme, scheme(expected));
    }
}

#[test]
fn an_upgrade_moves_data_only_to_protect_it() {
    for (nodes, zones, current, gib, due) in [
        (9, 3, "4+2", 390, Some("4+2!")),
        (9, 3, "4+2", 410, None),
        (12, 3, "8+3", 100, Some("6+3!")),
        (6, 3, "4+2", 100, None),
        (9, 1, "4+2", 100, None),
    ] {
        let view = ClusterBuilder::nodes(nodes).zones(zones).view();
        let pool = PoolState { balanced: false, ..auto(current) };
        assert_eq!(choose(&view, pool, &holding(gib)).scheme, pool.scheme);
        assert_eq!(due_scheme(&view, pool, &holding(gib)), due.map(scheme), "{nodes} {gib}");
    }
}
