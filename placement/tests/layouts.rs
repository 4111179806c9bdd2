//! Draws clusters of unequal disks, nodes and zones, changes their hardware, and compares each
//! layout with an optimum that is computed independently. `--nocapture` prints the ratios.
#![cfg(test)]

#[path = "layouts/chunks.rs"]
mod chunks;
#[path = "layouts/optimum.rs"]
mod optimum;
#[path = "layouts/pool.rs"]
mod pool;

use std::io::Write;
use std::ops::RangeInclusive;
use std::time::Instant;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId};
use skep_placement::testing::ClusterBuilder;

use pool::Pool;

const ROOM_MIN: f64 = 0.97;
const FULLEST_MAX: f64 = 1.05;
const MOVED_MAX: f64 = 1.25;

/// A machine: a number that picks its zone, and the sizes of its disks.
type Machine = (Index, Vec<u32>);

#[derive(Clone, Debug)]
enum Change {
    Join(Machine),
    AddDisk(Index, u32),
    /// A node is drained, and then removed.
    Drain(Index),
    /// A disk fails, and is then given up.
    Lose(Index),
    Replace(Index),
    /// A zone fails, and returns.
    Outage(Index),
}

fn disk() -> impl Strategy<Value = u32> {
    select(&[2_000, 4_000, 8_000, 12_000, 16_000, 22_000][..])
}

fn machine(disks: RangeInclusive<usize>) -> impl Strategy<Value = Machine> {
    (any::<Index>(), vec(disk(), disks))
}

fn change(disks: RangeInclusive<usize>) -> impl Strategy<Value = Change> {
    prop_oneof![
        3 => machine(disks).prop_map(Change::Join),
        1 => (any::<Index>(), disk()).prop_map(|(node, size)| Change::AddDisk(node, size)),
        1 => any::<Index>().prop_map(Change::Drain),
        1 => any::<Index>().prop_map(Change::Lose),
        1 => any::<Index>().prop_map(Change::Replace),
        1 => any::<Index>().prop_map(Change::Outage),
    ]
}

fn add_disk(view: &mut ClusterView, node: NodeId, zone: &str, weight: u32) {
    let id = DeviceId(view.devices().count() as u64 + 1);
    view.insert(Device { id, node, zone: zone.to_owned(), weight, state: DeviceState::Up });
}

fn join(view: &mut ClusterView, zone: usize, disks: &[u32]) {
    let node = NodeId(view.devices().map(|device| device.node.0).max().unwrap_or(0) + 1);
    for weight in disks {
        add_disk(view, node, &format!("z{zone}"), *weight);
    }
}

fn with_state(pool: &Pool, state: DeviceState, is_chosen: impl Fn(&Device) -> bool) -> Pool {
    let chosen = pool.view.devices().filter(|it| it.state != DeviceState::Lost && is_chosen(it));
    let next = pool.after(|view| chosen.for_each(|it| assert!(view.set_state(it.id, state))));
    next.assert_valid_and_at_rest();
    next
}

/// Takes devices out of service, and checks that only they lose places, and get them all back.
fn interrupt(pool: &Pool, state: DeviceState, is_chosen: impl Fn(&Device) -> bool) -> Pool {
    let without = with_state(pool, state, &is_chosen);
    if state == DeviceState::Out {
        assert_eq!(without.state, pool.state, "an outage has changed the scheme");
    }
    if without.state == pool.state {
        let losers = pool.gains(&without);
        assert!(losers.iter().all(|id| is_chosen(pool.view.device(*id).unwrap())), "others moved");
        assert!(with_state(&without, DeviceState::Up, is_chosen) == *pool, "places did not return");
    }
    without
}

fn grow(pool: &Pool, change: impl FnOnce(&mut ClusterView)) -> Pool {
    let next = pool.after(change);
    let (was, is) = (pool.state.scheme, next.state.scheme);
    assert!(is.protects_zones >= was.protects_zones, "growth has ended the protection of zones");
    assert!(is.profile.code.parity() >= was.profile.code.parity(), "growth has lowered m");
    // Below that, the rounding to whole places decides.
    if is == was && next.least_gains(pool) >= 64.0 {
        let moved = next.gains(pool).len() as f64 / next.least_gains(pool);
        report("moved", moved, &next);
        report("copies", next.moved_copies(pool), &next);
        assert!(moved <= MOVED_MAX, "{moved} times the minimum has moved");
    }
    next
}

fn apply(pool: &Pool, zones: usize, change: &Change) -> Pool {
    let serving: Vec<_> = optimum::serving(&pool.view).collect();
    let leave = |state, is_chosen: &dyn Fn(&Device) -> bool| {
        with_state(&interrupt(pool, state, is_chosen), DeviceState::Lost, is_chosen)
    };
    let may_shrink =
        serving.iter().map(|it| it.node).collect::<std::collections::BTreeSet<_>>().len() > 2;
    match change {
        Change::Join((zone, disks)) => grow(pool, |view| join(view, zone.index(zones), disks)),
        Change::AddDisk(beside, weight) => {
            let Device { node, zone, .. } = beside.get(&serving);
            grow(pool, |view| add_disk(view, *node, zone, *weight))
        }
        Change::Drain(_) | Change::Lose(_) if !may_shrink => pool.clone(),
        Change::Drain(at) => leave(DeviceState::Draining, &|it| it.node == at.get(&serving).node),
        Change::Lose(at) => leave(DeviceState::Out, &|it| it.id == at.get(&serving).id),
        Change::Replace(at) => {
            let old = *at.get(&serving);
            let id = DeviceId(pool.view.devices().count() as u64 + 1);
            let next = pool.after(|view| {
                view.set_state(old.id, DeviceState::Lost);
                view.insert_replacement(Device { id, ..old.clone() }, old.id);
            });
            assert!(next.gains(pool).iter().all(|gainer| *gainer == id), "other data has moved");
            next
        }
        Change::Outage(at) => {
            interrupt(pool, DeviceState::Out, |it| it.zone == at.get(&serving).zone);
            pool.clone()
        }
    }
}

fn report(measure: &str, ratio: f64, pool: &Pool) {
    if std::env::args().any(|argument| argument == "--nocapture") {
        let (devices, scheme) = (optimum::serving(&pool.view).count(), pool.state.scheme);
        writeln!(std::io::stdout(), "{measure} {ratio:.3} on {devices} devices, {scheme}").unwrap();
    }
}

fn play(zones: usize, machines: &[Machine], changes: &[Change]) {
    let mut view = ClusterView::default();
    for (zone, disks) in machines {
        join(&mut view, zone.index(zones), disks);
    }
    let mut pool = Pool::new(view, true);
    for change in changes.iter().map(Some).chain([None]) {
        pool.assert_valid_and_at_rest();
        let fullest = pool.fullest();
        report("fullest", fullest, &pool);
        assert!(fullest <= FULLEST_MAX, "a device has {fullest} times its share");
        pool = change.map_or_else(|| pool.clone(), |change| apply(&pool, zones, change));
    }
    let room = pool.usable_room();
    report("room", room, &pool);
    assert!(room >= ROOM_MIN, "only {room} of the room can be used");
}

fn cases(quick: u32) -> ProptestConfig {
    let factor = if std::env::var_os("SKEP_LONG").is_some() { 10 } else { 1 };
    ProptestConfig { max_shrink_iters: 20, ..ProptestConfig::with_cases(quick * factor) }
}

proptest! {
    #![proptest_config(cases(24))]
    #[test]
    fn small_clusters_stay_near_the_optimum(
        zones in 1..=5_usize,
        machines in vec(machine(1..=4), 3..=16),
        changes in vec(change(1..=4), 4),
    ) {
        play(zones, &machines, &changes);
    }
}

proptest! {
    #![proptest_config(cases(2))]
    #[test]
    fn large_clusters_stay_near_the_optimum(
        zones in 1..=8_usize,
        machines in vec(machine(6..=12), 17..=97),
        changes in vec(change(6..=12), 3),
    ) {
        play(zones, &machines, &changes);
    }
}

#[test]
fn the_largest_cluster_is_laid_out_whole() {
    let view = ClusterBuilder::nodes(100).devices_per_node(12).zones(3).view();
    let began = Instant::now();
    let pool = Pool::new(view, true);
    report("seconds", began.elapsed().as_secs_f64(), &pool);
    pool.assert_valid_and_at_rest();
    assert!(pool.survives_zone());
    let room = pool.usable_room();
    report("room", room, &pool);
    assert!(room >= ROOM_MIN, "only {room} of the room can be used");
}

/// Shows that the checks can fail, with the layout that a pool of 0.3.0 keeps.
#[test]
fn the_hash_alone_misses_the_aims() {
    let racks = ClusterBuilder::nodes(12).devices_per_node(12).zones(3).view();
    for balanced in [false, true] {
        let pool = Pool::new(racks.clone(), balanced);
        assert_eq!(pool.survives_zone(), balanced);
        assert_eq!(pool.fullest() <= FULLEST_MAX, balanced);
    }
}
