//! Property tests for the codec, the write rule, the placement map and the repair plan.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use skep_placement::checksum::{ShardAddress, block_checksums, verify_blocks};
use skep_placement::choose::{
    DeviceFailure, Event, Placed, PlacementRequest, WriteDecision, WritePlan,
};
use skep_placement::cluster_view::{ClusterView, DeviceState};
use skep_placement::erasure::{decode, encode, reconstruct_shards, shard_length, shard_ranges};
use skep_placement::ids::{BootNumber, DeviceId, InstanceId, NodeId, PgId, PoolId};
use skep_placement::invariants::{check_domains, check_placed};
use skep_placement::placement_map::{PlacementGroup, ideal_set, preference_list};
use skep_placement::profile::{Code, FailureDomain, Profile};
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, plan_repair};
use skep_placement::testing::ClusterBuilder;

fn codes() -> impl Strategy<Value = Code> {
    (1..=10_u8, 0..=4_u8).prop_map(|(data, parity)| Code::new(data, parity).expect("small enough"))
}

/// Generates an erasure code, a payload and at most m lost shards.
fn losses() -> impl Strategy<Value = (Code, Vec<u8>, BTreeSet<u8>)> {
    let payload = prop::collection::vec(any::<u8>(), 1..5000);
    codes().prop_flat_map(move |code| {
        let gone = prop::collection::btree_set(0..code.total(), 0..=usize::from(code.parity()));
        (Just(code), payload.clone(), gone)
    })
}

fn without(shards: &[Vec<u8>], gone: &BTreeSet<u8>) -> Vec<Option<Vec<u8>>> {
    (0_u8..)
        .zip(shards)
        .map(|(index, shard)| (!gone.contains(&index)).then(|| shard.clone()))
        .collect()
}

proptest! {
    #[test]
    fn any_m_shards_may_be_gone((code, payload, gone) in losses()) {
        let shards = encode(code, &payload);
        prop_assert_eq!(shards.len(), usize::from(code.total()));
        prop_assert!(shards.iter().all(|shard| shard.len() == shard_length(code, payload.len())));
        let decoded = decode(code, payload.len(), without(&shards, &gone)).expect("enough");
        prop_assert_eq!(decoded, payload);
    }

    #[test]
    fn a_range_of_a_lost_shard_can_be_rebuilt(
        (code, payload, gone) in losses(),
        cut in any::<(u16, u16)>()
    ) {
        let shards = encode(code, &payload);
        let length = shard_length(code, payload.len());
        let (first, last) = (usize::from(cut.0) % length, usize::from(cut.1) % length);
        let range = first.min(last)..first.max(last) + 1;
        let pieces: Vec<Vec<u8>> =
            shards.iter().map(|shard| shard[range.clone()].to_vec()).collect();
        let wanted: Vec<u8> = gone.iter().copied().collect();
        let made = reconstruct_shards(code, &wanted, without(&pieces, &gone)).expect("enough");
        let whole = reconstruct_shards(code, &wanted, without(&shards, &gone)).expect("enough");
        for (index, (made, whole)) in wanted.iter().zip(made.iter().zip(&whole)) {
            prop_assert_eq!(made, &pieces[usize::from(*index)]);
            prop_assert_eq!(whole, &shards[usize::from(*index)]);
        }
    }

    #[test]
    fn losing_more_than_m_shards_is_an_error(
        code in codes(),
        payload in prop::collection::vec(any::<u8>(), 1..100)
    ) {
        let shards = encode(code, &payload);
        let gone: BTreeSet<u8> = (0..=code.parity()).collect();
        prop_assert!(decode(code, payload.len(), without(&shards, &gone)).is_err());
    }

    #[test]
    fn ranges_of_data_shards_are_the_range_of_the_payload(
        (code, payload, _) in losses(),
        cut in any::<(u16, u16)>()
    ) {
        let shards = encode(code, &payload);
        let (first, last) =
            (usize::from(cut.0) % payload.len(), usize::from(cut.1) % payload.len());
        let range = first.min(last)..first.max(last) + 1;
        let mut read = Vec::new();
        for part in shard_ranges(code, payload.len(), range.clone()) {
            read.extend_from_slice(&shards[usize::from(part.index)][part.range]);
        }
        prop_assert_eq!(&read[..], &payload[range]);
    }

    #[test]
    fn a_changed_byte_fails_its_checksum(
        shard in prop::collection::vec(any::<u8>(), 1..200_000),
        place in any::<prop::sample::Index>(),
        flip in 1..=255_u8
    ) {
        let address = ShardAddress { instance: instance_id(9), index: 3 };
        let checksums = block_checksums(address, &shard);
        prop_assert!(verify_blocks(address, 0, &shard, &checksums).is_ok());
        let mut changed = shard;
        let place = place.index(changed.len());
        changed[place] ^= flip;
        let fault = verify_blocks(address, 0, &changed, &checksums).expect_err("one byte differs");
        prop_assert_eq!(usize::try_from(fault.block).expect("small"), place / 65_536);
    }

    #[test]
    fn a_preference_list_names_each_device_once_and_domains_first(
        cluster in clusters(),
        index in 0..1024_u32,
        domain in domains()
    ) {
        let view = cluster.view();
        let group = PgId { pool: PoolId(1), index };
        let list = preference_list(&view, group, domain);
        let devices: BTreeSet<DeviceId> = list.iter().copied().collect();
        prop_assert_eq!(devices.len(), list.len());
        prop_assert_eq!(list.len(), view.devices().count());
        let count =
            view.devices().map(|device| device.domain(domain)).collect::<BTreeSet<_>>().len();
        prop_assert!(check_domains(&view, domain, &list[..count]).is_ok());
    }

    #[test]
    fn removing_a_device_does_not_reorder_the_others(
        cluster in clusters(),
        index in 0..1024_u32,
        gone in any::<prop::sample::Index>()
    ) {
        let mut view = cluster.view();
        let group = PgId { pool: PoolId(1), index };
        let mut before = preference_list(&view, group, FailureDomain::Device);
        let gone = before[gone.index(before.len())];
        view.set_state(gone, DeviceState::Down);
        prop_assert_eq!(&preference_list(&view, group, FailureDomain::Device), &before);
        view.set_state(gone, DeviceState::Lost);
        before.retain(|device| *device != gone);
        prop_assert_eq!(preference_list(&view, group, FailureDomain::Device), before);
    }

}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn the_write_rule_holds(setup in setups(), steps in prop::collection::vec(steps(), 0..60)) {
        let mut world = World::begin(&setup);
        for step in steps {
            world.step(step);
        }
        world.end();
    }

    #[test]
    fn repairs_converge(setup in setups(), steps in prop::collection::vec(steps(), 0..30)) {
        let mut world = World::begin(&setup);
        for step in steps {
            world.step(step);
        }
        world.end();
        if let Some(placed) = world.acknowledged.take() {
            world.repair(&placed);
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Cluster {
    nodes: u64,
    devices: u64,
    zones: u64,
}

impl Cluster {
    fn view(self) -> ClusterView {
        ClusterBuilder::nodes(self.nodes).devices_per_node(self.devices).zones(self.zones).view()
    }
}

fn clusters() -> impl Strategy<Value = Cluster> {
    (1..9_u64, 1..4_u64, 1..5_u64).prop_map(|(nodes, devices, zones)| Cluster {
        nodes,
        devices,
        zones,
    })
}

fn domains() -> impl Strategy<Value = FailureDomain> {
    prop_oneof![Just(FailureDomain::Device), Just(FailureDomain::Node), Just(FailureDomain::Zone)]
}

#[derive(Clone, Debug)]
struct Setup {
    cluster: Cluster,
    profile: Profile,
    length: u64,
    degraded: bool,
    group: u32,
}

fn setups() -> impl Strategy<Value = Setup> {
    let profile = ((1..5_u8, 0..4_u8), domains()).prop_map(|((data, parity), domain)| Profile {
        code: Code::new(data, parity).expect("small enough"),
        domain,
    });
    (clusters(), profile, prop_oneof![Just(5000_u64), Just(1 << 20)], any::<bool>(), 0..1024_u32)
        .prop_map(|(cluster, profile, length, degraded, group)| Setup {
            cluster,
            profile,
            length,
            degraded,
            group,
        })
}

#[derive(Clone, Debug)]
enum Step {
    Deliver(prop::sample::Index),
    /// A device repeats an earlier response.
    Repeat(prop::sample::Index),
    Fail(prop::sample::Index, DeviceFailure),
    /// The placement group moves to the devices that start at this offset in the preference list.
    Move(usize),
}

fn steps() -> impl Strategy<Value = Step> {
    let failure = prop_oneof![
        Just(DeviceFailure::Down),
        Just(DeviceFailure::Full),
        Just(DeviceFailure::Slow)
    ];
    prop_oneof![
        6 => any::<prop::sample::Index>().prop_map(Step::Deliver),
        1 => any::<prop::sample::Index>().prop_map(Step::Repeat),
        2 => (any::<prop::sample::Index>(), failure)
            .prop_map(|(device, failure)| Step::Fail(device, failure)),
        1 => (0..8_usize).prop_map(Step::Move),
    ]
}

fn instance_id(counter: u64) -> InstanceId {
    InstanceId { node: NodeId(1), boot: BootNumber(1), counter }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Sent {
    instance: InstanceId,
    index: u8,
    device: DeviceId,
}

/// Simulates a plan's environment, and keeps an independent record to check its decisions.
struct World {
    setup: Setup,
    view: ClusterView,
    group_id: PgId,
    group: PlacementGroup,
    plan: WritePlan,
    counter: u64,
    in_flight: Vec<Sent>,
    answered: Vec<Sent>,
    failed: BTreeMap<DeviceId, DeviceFailure>,
    codes: BTreeMap<InstanceId, Code>,
    index_of: BTreeMap<(InstanceId, DeviceId), u8>,
    acknowledged: Option<Placed>,
    refused: bool,
}

impl World {
    fn begin(setup: &Setup) -> Self {
        let view = setup.cluster.view();
        let group_id = PgId { pool: PoolId(1), index: setup.group };
        let group = PlacementGroup::new(ideal_set(&view, group_id, setup.profile));
        let preference = preference_list(&view, group_id, setup.profile.domain);
        let none = BTreeMap::new();
        let request = request(setup, &group, &preference, &view, &none);
        let (plan, decisions) = WritePlan::begin(&request, instance_id(1));
        let codes = BTreeMap::from([(instance_id(1), plan.code())]);
        let mut world = World {
            setup: setup.clone(),
            view,
            group_id,
            group,
            plan,
            counter: 1,
            in_flight: Vec::new(),
            answered: Vec::new(),
            failed: BTreeMap::new(),
            codes,
            index_of: BTreeMap::new(),
            acknowledged: None,
            refused: false,
        };
        world.decided(decisions);
        world
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Deliver(which) if !self.in_flight.is_empty() => {
                let sent = self.in_flight.remove(which.index(self.in_flight.len()));
                self.deliver(sent);
            }
            Step::Repeat(which) if !self.answered.is_empty() => {
                let sent = self.answered[which.index(self.answered.len())];
                self.deliver(sent);
            }
            Step::Fail(which, failure) => {
                let devices: Vec<DeviceId> = self.view.devices().map(|device| device.id).collect();
                let device = devices[which.index(devices.len())];
                let worst = self.failed.entry(device).or_insert(failure);
                *worst = (*worst).min(failure);
                self.event(Event::Failed { device, failure });
            }
            Step::Move(skip) => self.move_group(skip),
            Step::Deliver(_) | Step::Repeat(_) => {}
        }
    }

    fn deliver(&mut self, sent: Sent) {
        // A device may answer although it is believed dead; such an answer must not count.
        self.answered.push(sent);
        let Sent { instance, index, device } = sent;
        self.event(Event::Durable { instance, index, device });
    }

    fn move_group(&mut self, skip: usize) {
        let preference = preference_list(&self.view, self.group_id, self.setup.profile.domain);
        let total = usize::from(self.setup.profile.code.total());
        let mut used = BTreeSet::new();
        let rotated = preference.iter().cycle().skip(skip).take(preference.len());
        let target: Vec<DeviceId> = rotated
            .filter(|device| used.insert(self.view.domain_of(**device, self.setup.profile.domain)))
            .take(total)
            .copied()
            .collect();
        self.group = PlacementGroup::new(target);
    }

    fn event(&mut self, event: Event) {
        let counter = &mut self.counter;
        let decisions = self.plan.handle(event, &mut || {
            *counter += 1;
            instance_id(*counter)
        });
        self.decided(decisions);
    }

    fn decided(&mut self, decisions: Vec<WriteDecision>) {
        for decision in decisions {
            assert!(!self.refused, "{decision:?} after a refusal");
            match decision {
                WriteDecision::Send { instance, index, device } => {
                    self.sent(Sent { instance, index, device });
                }
                WriteDecision::Acknowledge(placed) => self.acknowledge(placed),
                WriteDecision::Late { instance, index } => {
                    let placed = self
                        .acknowledged
                        .as_ref()
                        .expect("a shard can only be late after the write was acknowledged");
                    assert_eq!(
                        placed.instance, instance,
                        "the late shard belongs to another instance"
                    );
                    assert!(
                        placed.missing.contains(&index),
                        "the acknowledgement did not list the late shard as missing"
                    );
                }
                WriteDecision::Restart { abandoned, delete_from, instance, code } => {
                    assert!(self.acknowledged.is_none(), "a restart after the acknowledgement");
                    assert!(
                        self.codes.insert(instance, code).is_none(),
                        "instance id {instance} was used before"
                    );
                    let sent_to: Vec<DeviceId> = self
                        .index_of
                        .keys()
                        .filter(|(instance, _)| *instance == abandoned)
                        .map(|(_, device)| *device)
                        .collect();
                    assert_eq!(delete_from, sent_to, "a restart cleans up the wrong devices");
                    assert_eq!(
                        code.parity(),
                        self.setup.profile.code.parity(),
                        "a restart changed the number of parity shards"
                    );
                }
                WriteDecision::Discard { instance, device } => {
                    let placed = self.plan.placed();
                    assert!(
                        placed.instance != instance || !placed.devices.contains(&device),
                        "a shard in use is discarded"
                    );
                }
                WriteDecision::Unavailable(reason) => {
                    self.refused = true;
                    assert!(
                        reason.live < reason.needed,
                        "refused with {} of {} domains",
                        reason.live,
                        reason.needed
                    );
                    let domain = if self.setup.degraded {
                        FailureDomain::Device
                    } else {
                        self.setup.profile.domain
                    };
                    assert_eq!(
                        reason.live,
                        self.live_domains(domain),
                        "the count of live domains is wrong"
                    );
                }
            }
        }
    }

    fn live_domains(&self, domain: FailureDomain) -> usize {
        let dead = |device: &DeviceId| {
            matches!(self.failed.get(device), Some(DeviceFailure::Down | DeviceFailure::Full))
        };
        let live = self.view.devices().filter(|device| !dead(&device.id));
        live.map(|device| device.domain(domain)).collect::<BTreeSet<_>>().len()
    }

    fn sent(&mut self, sent: Sent) {
        assert!(self.acknowledged.is_none(), "{sent:?} after the acknowledgement");
        let failure = self.failed.get(&sent.device);
        assert!(
            !matches!(failure, Some(DeviceFailure::Down | DeviceFailure::Full)),
            "{sent:?} to a device that is {failure:?}"
        );
        let index = self.index_of.entry((sent.instance, sent.device)).or_insert(sent.index);
        assert_eq!(*index, sent.index, "a device was sent two shards of one instance");
        self.in_flight.push(sent);
    }

    fn acknowledge(&mut self, placed: Placed) {
        assert!(self.acknowledged.is_none(), "acknowledged twice");
        assert_eq!(
            self.codes.get(&placed.instance),
            Some(&placed.code),
            "the erasure code of an instance changed"
        );
        check_placed(&self.view, self.plan.domain(), &placed)
            .expect("the acknowledged placement is valid");
        if self.plan.domain() != self.setup.profile.domain {
            assert!(self.setup.degraded, "degraded write although it is not allowed");
            let slow_or_dead = self.live_domains(self.setup.profile.domain);
            assert!(
                slow_or_dead < usize::from(placed.code.domains_min()),
                "degraded write although enough domains are up"
            );
        }
        for (index, device) in
            (0_u8..).zip(&placed.devices).filter(|(index, _)| !placed.missing.contains(index))
        {
            let sent = Sent { instance: placed.instance, index, device: *device };
            let answer = self.answered.contains(&sent);
            assert!(answer, "shard {index} was counted but is not durable there");
            assert!(
                !matches!(self.failed.get(device), Some(DeviceFailure::Down | DeviceFailure::Full)),
                "shard {index} is on a failed device"
            );
        }
        let durable = placed.devices.len() - placed.missing.len();
        let spare = usize::from(placed.code.write_quorum() - placed.code.data());
        assert!(
            durable - spare >= usize::from(placed.code.data()),
            "w−k losses would lose the chunk"
        );
        self.acknowledged = Some(placed);
    }

    /// Delivers all shards in flight to live devices, and checks that the write reaches an outcome.
    fn end(&mut self) {
        while let Some(sent) = self.in_flight.pop() {
            if !matches!(
                self.failed.get(&sent.device),
                Some(DeviceFailure::Down | DeviceFailure::Full)
            ) {
                self.deliver(sent);
            }
        }
        assert!(self.refused || self.acknowledged.is_some(), "neither acknowledged nor refused");
    }

    /// Checks that a few rounds of repair move the chunk to its placement group's devices once all
    /// devices are back.
    fn repair(&self, placed: &Placed) {
        let preference = preference_list(&self.view, self.group_id, self.setup.profile.domain);
        let none = BTreeMap::new();
        let request = request(&self.setup, &self.group, &preference, &self.view, &none);
        let mut record = ChunkRecord {
            code: placed.code,
            length: self.setup.length,
            devices: placed.devices.clone(),
            missing: placed.missing.iter().fold(0, |mask, shard| mask | (1 << shard)),
        };
        for _ in 0..4 {
            match plan_repair(&request, &record) {
                RepairPlan::Nothing => {
                    let home = self.group.home(record.code);
                    assert!(record.devices.iter().all(|device| home.contains(device)), "not home");
                    return;
                }
                RepairPlan::Fill(shards) => {
                    record = record.filled(&shards);
                    check_domains(&self.view, FailureDomain::Device, &record.devices)
                        .expect("different devices");
                }
                RepairPlan::ReEncode { code, devices } => {
                    check_domains(&self.view, self.setup.profile.domain, &devices)
                        .expect("different domains");
                    record = ChunkRecord { code, devices, missing: 0, ..record };
                }
                RepairPlan::Wait(reason) => {
                    let domains = self.live_domains_all();
                    let wanted = Code::for_chunk(self.setup.profile, self.setup.length);
                    assert!(domains < usize::from(wanted.total()), "needless wait: {reason}");
                    return;
                }
            }
        }
        panic!("repairs do not converge: {record:?}");
    }

    fn live_domains_all(&self) -> usize {
        self.view
            .devices()
            .map(|device| device.domain(self.setup.profile.domain))
            .collect::<BTreeSet<_>>()
            .len()
    }
}

fn request<'a>(
    setup: &Setup,
    group: &'a PlacementGroup,
    preference: &'a [DeviceId],
    view: &'a ClusterView,
    failures: &'a BTreeMap<DeviceId, DeviceFailure>,
) -> PlacementRequest<'a> {
    let Setup { profile, length, degraded, .. } = setup;
    PlacementRequest {
        scheme: (*profile).into(),
        length: *length,
        degraded_to_devices: *degraded,
        group,
        preference,
        view,
        failures,
    }
}
