//! Plays the repair plans of whole clusters to their end, and checks how full the devices get.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_placement::choose::{DeviceFailure, PlacementRequest};
use skep_placement::cluster_view::{Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId, PgId, PoolId};
use skep_placement::placement_map::{PlacementGroup, ideal_set, preference_list};
use skep_placement::profile::Profile;
use skep_placement::repair_plan::{ChunkRecord, RepairPlan};
use skep_placement::testing::ClusterBuilder;

use super::collecting::{collect, gateway};
use super::local_group::{LocalGroup, put};
use super::rig::{DATASOURCE, Rig, Settings, chunk_of, large, map};
use crate::chunk_io::Repaired;
use crate::chunk_io::repair::repair_room::RepairRoom;
use crate::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use crate::cluster_map::ClusterMap;

const CHUNK_BYTES: u64 = 4 << 20;
const DEVICE_BYTES: u64 = 400 << 20;
const RESERVE_BYTES: u64 = DEVICE_BYTES / 20;

fn report(device: DeviceId, live_bytes: u64) -> DeviceUsage {
    let free_bytes = DEVICE_BYTES - live_bytes;
    let room = free_bytes.saturating_sub(RESERVE_BYTES);
    let is_full = room <= CHUNK_BYTES;
    DeviceUsage {
        device: device.0,
        total_bytes: DEVICE_BYTES,
        free_bytes,
        live_bytes,
        room_bytes: Some(room),
        spare_reserve_bytes: free_bytes.min(RESERVE_BYTES) - RESERVE_BYTES / 2,
        condition: if is_full { DeviceCondition::Full } else { DeviceCondition::Working }.into(),
        ..DeviceUsage::default()
    }
}

fn group_of(chunk: usize) -> PgId {
    PgId { pool: PoolId(1), index: u32::try_from(chunk).unwrap() }
}

struct PlayedCluster {
    map: ClusterMap,
    chunks: Vec<ChunkRecord>,
    is_fresh: bool,
}

impl PlayedCluster {
    /// Writes chunks to the emptiest failure domains, until each device is this full.
    fn filled(builder: &ClusterBuilder, profile: &str, percent: u64) -> Self {
        let Profile { code, domain } = profile.parse().unwrap();
        let map = ClusterMap { view: builder.view(), ..ClusterMap::default() };
        let mut cluster = Self { map, chunks: Vec::new(), is_fresh: false };
        loop {
            let view = &cluster.map.view;
            let live = cluster.live_bytes();
            let mut ranked = preference_list(view, group_of(cluster.chunks.len()), domain);
            ranked.retain(|device| live[device] < DEVICE_BYTES / 100 * percent);
            ranked.sort_by_key(|device| live[device]);
            let mut used = BTreeSet::new();
            ranked.retain(|device| used.insert(view.domain_of(*device, domain)));
            drop(used);
            let Some(devices) = ranked.get(..usize::from(code.total())) else { return cluster };
            let devices = devices.to_vec();
            cluster.chunks.push(ChunkRecord { code, length: CHUNK_BYTES, devices, missing: 0 });
        }
    }

    fn live_bytes(&self) -> BTreeMap<DeviceId, u64> {
        let mut live: BTreeMap<_, _> = self.map.view.devices().map(|it| (it.id, 0)).collect();
        for chunk in &self.chunks {
            for device in &chunk.devices {
                *live.get_mut(device).unwrap() += chunk.length / u64::from(chunk.code.data());
            }
        }
        live
    }

    fn fullest_percent(&self) -> u64 {
        (self.live_bytes().into_values().max().unwrap() * 100).div_ceil(DEVICE_BYTES)
    }

    fn lose_first(&mut self) {
        self.map.view.set_state(DeviceId(1), DeviceState::Lost);
    }

    fn join(&mut self, id: u64) {
        let like = self.map.view.device(DeviceId(1)).unwrap().clone();
        let state = DeviceState::Up;
        self.map.view.insert(Device { id: DeviceId(id), node: NodeId(id), state, ..like });
    }

    fn plan(&self, chunk: usize, profile: Profile) -> Option<RepairPlan> {
        let view = &self.map.view;
        let usage: BTreeMap<_, _> =
            self.live_bytes().into_iter().map(|(id, live)| (id, report(id, live))).collect();
        let full = usage.iter().filter(|(_, usage)| usage.condition() == DeviceCondition::Full);
        let request = PlacementRequest {
            scheme: profile.into(),
            length: CHUNK_BYTES,
            degraded_to_devices: false,
            group: &PlacementGroup::new(ideal_set(view, group_of(chunk), profile)),
            preference: &preference_list(view, group_of(chunk), profile.domain),
            view,
            failures: &full.map(|(id, _)| (*id, DeviceFailure::Full)).collect(),
        };
        let record = self.chunks[chunk].clone();
        RepairRoom { map: Arc::new(self.map.clone()), usage, record, is_fresh: self.is_fresh }
            .plan(&request)
    }

    /// Repairs until nothing changes. Returns true if all chunks then have the profile's shards.
    fn repair_to(&mut self, profile: &str) -> bool {
        let profile: Profile = profile.parse().unwrap();
        for _pass in 0..20 {
            let before = self.chunks.clone();
            for (index, chunk) in before.iter().enumerate() {
                self.chunks[index] = match self.plan(index, profile) {
                    Some(RepairPlan::Fill(shards)) => chunk.filled(&shards),
                    Some(RepairPlan::ReEncode { code, devices }) => {
                        ChunkRecord { code, devices, ..*chunk }
                    }
                    _ => continue,
                };
            }
            if self.chunks == before {
                let is_up = |device: &DeviceId| self.map.view.state(*device) == DeviceState::Up;
                let mut chunks = before.iter();
                return chunks.all(|it| it.code == profile.code && it.devices.iter().all(is_up));
            }
        }
        panic!("shards keep moving");
    }
}

#[test]
fn no_loss_fills_a_cluster_and_a_new_node_heals_it() {
    let nodes = ClusterBuilder::nodes;
    for (builder, profile, percent, meanwhile, percent_max) in [
        (nodes(3), "2+1", 60, "1+1", 80),
        (nodes(3), "2+1", 60, "2+1", 80),
        (nodes(4), "2+1", 75, "2+1", 90),
        (nodes(6), "4+2", 70, "4+2", 80),
        (nodes(6), "4+2", 80, "2+1", 90),
        (nodes(6).zones(3), "2+1/zone", 60, "2+1/zone", 90),
        (nodes(3).devices_per_node(2), "2+1", 60, "2+1", 90),
    ] {
        let mut cluster = PlayedCluster::filled(&builder, profile, percent);
        cluster.lose_first();
        assert!(!cluster.repair_to(meanwhile), "{builder:?}: not everything fits");
        assert_eq!(cluster.fullest_percent().next_multiple_of(2), percent_max, "{builder:?}");
        cluster.join(9);
        assert!(cluster.repair_to(profile), "{builder:?} after {meanwhile}");
    }
}

#[test]
fn a_full_cluster_uses_a_new_node() {
    for (nodes, old, new) in [(2, "1+1", "2+1"), (5, "2+1", "4+2"), (3, "2+1", "2+1")] {
        let mut cluster = PlayedCluster::filled(&ClusterBuilder::nodes(nodes), old, 95);
        cluster.join(9);
        assert!(cluster.repair_to(new), "{nodes} nodes");
        assert!(cluster.fullest_percent() <= 85, "{nodes} nodes");
    }
}

#[test]
fn a_larger_profile_stops_at_four_fifths_and_a_smaller_one_frees_full_devices() {
    let mut cluster = PlayedCluster::filled(&ClusterBuilder::nodes(3), "2+1", 45);
    assert!(!cluster.repair_to("1+2"));
    assert_eq!(cluster.fullest_percent(), 80);
    cluster.join(9);
    assert!(cluster.repair_to("1+2"));
    assert!(PlayedCluster::filled(&ClusterBuilder::nodes(3), "1+2", 95).repair_to("2+1"));
}

#[test]
fn only_a_fresh_upload_takes_a_smaller_k_beyond_four_fifths() {
    let mut cluster = PlayedCluster::filled(&ClusterBuilder::nodes(6), "4+2", 85);
    let full = cluster.chunks[0].devices[0];
    let rest = DEVICE_BYTES - RESERVE_BYTES - cluster.live_bytes()[&full];
    let code = "1+0".parse().unwrap();
    cluster.chunks.push(ChunkRecord { code, length: rest, devices: vec![full], missing: 0 });
    cluster.chunks[0].missing = 1;
    assert_eq!(cluster.plan(0, "4+2".parse().unwrap()), None);
    cluster.is_fresh = true;
    let plan = cluster.plan(0, "4+2".parse().unwrap());
    assert!(
        matches!(plan, Some(RepairPlan::ReEncode { code, .. }) if code.total() == 5),
        "{plan:?}"
    );
}

#[test]
fn a_successor_may_get_as_full_as_the_node_that_it_replaces() {
    let mut cluster = PlayedCluster::filled(&ClusterBuilder::nodes(3), "2+1", 94);
    cluster.lose_first();
    cluster.join(9);
    cluster.map.nodes.entry(NodeId(1)).or_default().successor = 9;
    assert!(cluster.repair_to("2+1"));
}

#[tokio::test]
async fn the_last_room_for_uploads_is_borrowed_only_while_old_shards_are_deleted() {
    let rig = Rig::new(&Settings { profile: "1+2", ..Settings::default() });
    let group = Arc::<LocalGroup>::default();
    let mut chunks = Vec::new();
    for name in ["a", "b"] {
        let stored = rig.store(&large()).await;
        group.apply(put(name, &stored)).unwrap();
        chunks.push(chunk_of(&stored[0]));
    }
    for device in &rig.set {
        let usage = report(*device, DEVICE_BYTES - RESERVE_BYTES - (5 << 20));
        rig.health.record_ping(NodeId(device.0), &[*device], Ok(vec![usage]));
    }
    rig.maps.publish(map(&Settings::default(), 2, 2, None));
    let mover = gateway(&rig, &group);
    let repair = async |chunk| mover.repair(DATASOURCE, chunk).await.unwrap() == Repaired::Done;
    let (first, second) = tokio::join!(repair(chunks[0]), repair(chunks[1]));
    assert_ne!(first, second, "one of them waits");
    assert_eq!(collect(&rig, &group, 1_000).await, 1);
    assert!(repair(chunks[usize::from(first)]).await);
}
