//! Checks that writes and repairs keep to a pool's limit per zone, and when they may exceed it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use skep_placement::assessment::{Assessment, assess};
use skep_placement::choose::DeviceFailure::{Down, Full, Slow};
use skep_placement::choose::{DeviceFailure, Event, PlacementRequest, WritePlan};
use skep_placement::cluster_view::{Device, DeviceState};
use skep_placement::ids::{DeviceId, InstanceId, PgId};
use skep_placement::invariants::{check_domains, survives_zone};
use skep_placement::placement_map::preference_list;
use skep_placement::profile::{Code, FailureDomain};
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, plan_repair, plan_repair_within};
use skep_placement::testing::ClusterBuilder;

use super::pool::{POOL, Pool};

const LARGE: u64 = 1 << 20;

/// Twelve nodes with 6+3. Device n is in the zone n mod 3.
static RACKS: LazyLock<Pool> =
    LazyLock::new(|| Pool::new(ClusterBuilder::nodes(12).zones(3).view(), true));

fn with_request<T>(
    pool: &Pool,
    length: u64,
    failures: &BTreeMap<DeviceId, DeviceFailure>,
    work: impl FnOnce(&PlacementRequest<'_>) -> T,
) -> T {
    work(&PlacementRequest {
        scheme: pool.state.scheme,
        length,
        degraded_to_devices: false,
        group: &pool.groups[0],
        preference: &preference_list(
            &pool.view,
            PgId { pool: POOL, index: 0 },
            FailureDomain::Node,
        ),
        view: &pool.view,
        failures,
    })
}

fn at_home(pool: &Pool) -> ChunkRecord {
    let code = pool.state.scheme.profile.code;
    ChunkRecord { code, length: LARGE, devices: pool.groups[0].acting.clone(), missing: 0 }
}

fn assessed(pool: &Pool, record: &ChunkRecord) -> Assessment {
    assess(&pool.view, pool.state.scheme, &pool.groups[0], record)
}

/// Repairs a chunk until nothing more can be done.
fn repaired(pool: &Pool, mut record: ChunkRecord, full: &[DeviceId]) -> ChunkRecord {
    for _step in 0..5 {
        let plan = with_request(pool, LARGE, &BTreeMap::new(), |request| {
            plan_repair_within(request, &record, &|device, _code| !full.contains(&device))
        });
        record = match plan {
            RepairPlan::Fill(shards) => record.filled(&shards),
            RepairPlan::ReEncode { code, devices } => {
                ChunkRecord { code, devices, missing: 0, ..record }
            }
            RepairPlan::Nothing | RepairPlan::Wait(_) => return record,
        };
        check_domains(&pool.view, FailureDomain::Node, &record.devices).unwrap();
    }
    panic!("shards keep moving: {record:?}");
}

proptest! {
    #[test]
    fn a_write_that_begins_at_home_decides_as_one_that_ranks_all_devices(
        failed in vec((1..=12_u64, select(&[Down, Full, Slow][..])), 0..8),
        known in 0..3_usize,
        length in prop_oneof![Just(5_000), Just(LARGE)],
    ) {
        let (before, during) = failed.split_at(known.min(failed.len()));
        let failures = before.iter().map(|(id, failure)| (DeviceId(*id), *failure)).collect();
        with_request(&RACKS, length, &failures, |request| {
            let first = InstanceId::default();
            let (mut ranked, sends) = WritePlan::begin(request, first);
            let home = RACKS.groups[0].home(Code::for_chunk(request.scheme.profile, length));
            let begun = WritePlan::begin_at_home(request, first);
            assert_eq!(begun.is_none(), home.iter().any(|device| failures.contains_key(device)));
            let Some((mut plan, sends_home)) = begun else { return };
            assert_eq!(sends_home, sends);
            plan.add_substitutes(request);
            for (counter, (id, failure)) in (1..).zip(during) {
                let event = Event::Failed { device: DeviceId(*id), failure: *failure };
                let mut fresh = || InstanceId { counter, ..first };
                assert_eq!(plan.handle(event, &mut fresh), ranked.handle(event, &mut fresh));
            }
        });
    }

    #[test]
    fn writes_survive_a_zone_whichever_devices_fail(
        failed in vec(1..=12_u64, 0..8),
        known in 0..8_usize,
        length in prop_oneof![Just(5_000), Just(LARGE)],
    ) {
        let (before, during) = failed.split_at(known.min(failed.len()));
        let failure = Down;
        let failures = before.iter().map(|id| (DeviceId(*id), failure)).collect();
        let first = InstanceId::default();
        let mut plan = with_request(&RACKS, length, &failures, |it| WritePlan::begin(it, first).0);
        let mut counter = 0;
        for id in during {
            plan.handle(Event::Failed { device: DeviceId(*id), failure }, &mut || {
                counter += 1;
                InstanceId { counter, ..InstanceId::default() }
            });
        }
        // Seven failures leave five nodes, and those are in two zones at least.
        let placed = plan.placed();
        prop_assert!(!plan.is_over() && placed.code.parity() == 3);
        prop_assert!(placed.devices.iter().all(|device| !failed.contains(&device.0)));
        prop_assert!(survives_zone(&RACKS.view, placed.code, &placed.devices), "{placed:?}");
    }
}

#[test]
fn the_limit_never_refuses_a_write() {
    let others = (1..=12).filter(|id| id % 3 != 0).map(|id| (DeviceId(id), Full));
    let begin = |request: &PlacementRequest<'_>| WritePlan::begin(request, InstanceId::default());
    let placed = with_request(&RACKS, LARGE, &others.collect(), begin).0.placed();
    assert_eq!((placed.code, placed.devices.len()), (Code::new(1, 3).unwrap(), 4));
}

#[test]
fn parity_is_rebuilt_beyond_the_limit_and_goes_back_when_the_zone_returns() {
    let set_zone = |pool: &Pool, state| {
        pool.after(|view| (1..=4).for_each(|n| assert!(view.set_state(DeviceId(3 * n), state))))
    };
    let outage = set_zone(&RACKS, DeviceState::Out);
    let rebuilt = repaired(&outage, at_home(&RACKS), &[]);
    assert_eq!(assessed(&outage, &rebuilt).gone, 0, "{rebuilt:?}");
    let back = set_zone(&outage, DeviceState::Up);
    assert_eq!(assessed(&back, &repaired(&back, rebuilt, &[])), Assessment::default());
}

#[test]
fn a_chunk_leaves_a_crowded_zone_although_its_home_is_full() {
    let mut record = at_home(&RACKS);
    let full = record.devices[0];
    let mut spares = RACKS.view.devices().filter(|it| !RACKS.groups[0].acting.contains(&it.id));
    record.devices[0] = spares.find(|it| it.id.0 % 3 != full.0 % 3).unwrap().id;
    assert!(!assessed(&RACKS, &record).harmless);
    let moved = repaired(&RACKS, record, &[full]);
    assert!(survives_zone(&RACKS.view, moved.code, &moved.devices), "{moved:?}");
    assert!(assessed(&RACKS, &moved).harmless);
}

#[test]
fn only_a_full_device_makes_a_chunk_take_a_smaller_k() {
    let six = Pool::new(ClusterBuilder::nodes(6).view(), true);
    let record = ChunkRecord { missing: 1, ..at_home(&six) };
    let full = &record.devices.clone()[..3];
    let whole = repaired(&six, record.clone(), full);
    assert_eq!((whole.code, whole.missing), (Code::new(1, 2).unwrap(), 0));
    assert!(assessed(&six, &whole).harmless);
    let mut dead = six;
    let beside = Device { id: DeviceId(7), ..dead.view.device(full[0]).unwrap().clone() };
    dead.view.insert(beside);
    dead.view.set_state(full[0], DeviceState::Out);
    assert_eq!(repaired(&dead, record.clone(), &[DeviceId(7)]), record);
    let plan = with_request(&dead, LARGE, &BTreeMap::new(), |it| plan_repair(it, &record));
    assert_eq!(plan, RepairPlan::Fill(vec![(0, DeviceId(7))]));
}
