//! This node's local view of device health: which devices are down, full or slow, and their usage.
//!
//! The view is updated by failed requests and periodic pings, and is never replicated.
//!
//! Invariant: the view only makes writers skip a device and readers try it last. It never causes a
//! device to be declared lost. If a device stays silent for long, though, its shards are rebuilt
//! elsewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::choose::DeviceFailure;
use skep_placement::ids::{DatasourceId, DeviceId, NodeId};
use tokio_util::sync::CancellationToken;

use crate::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::{ClusterMap, ClusterMaps};

/// The interval between pings of a node.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for the extra round of pings before a write is rejected.
const ASK_LIMIT: Duration = Duration::from_secs(1);
/// How long writers skip a device after a slow response.
const SLOW_PENALTY: Duration = Duration::from_secs(10);
/// The number of recent put latencies from which the slowness threshold is computed.
const LATENCIES: usize = 256;
/// The lower bound of the slowness threshold for one shard.
const SLOW_AFTER_MIN: Duration = Duration::from_secs(1);
/// The average time of a sync from which a disk is treated as a hard disk.
const SLOW_SYNC_MICROS_MIN: u64 = 5_000;

/// The room of datasources, by the index of the cluster map from which it was estimated.
pub(crate) type RoomEstimates = Mutex<BTreeMap<(u64, DatasourceId), Option<u64>>>;

#[derive(Debug, Default)]
struct HealthState {
    failed: BTreeMap<DeviceId, DeviceFailure>,
    /// The devices that their nodes reported as failed at the last ping.
    unwritable: BTreeSet<DeviceId>,
    slow_until: BTreeMap<DeviceId, Instant>,
    usage: BTreeMap<DeviceId, DeviceUsage>,
    /// Replaced whenever `usage` changes.
    rooms: Arc<RoomEstimates>,
    alive: BTreeMap<NodeId, bool>,
    answered_at: BTreeMap<NodeId, Instant>,
    latencies: Vec<Duration>,
    next_latency: usize,
}

/// A shared handle to this node's view of device health.
#[derive(Clone, Debug, Default)]
pub struct DeviceHealth {
    state: Arc<Mutex<HealthState>>,
}

impl DeviceHealth {
    fn state(&self) -> MutexGuard<'_, HealthState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the devices that writers should skip, with the reason for each.
    pub fn failures(&self) -> BTreeMap<DeviceId, DeviceFailure> {
        let state = self.state();
        let now = Instant::now();
        let slow = state
            .slow_until
            .iter()
            .filter(|(_, until)| **until > now)
            .map(|(device, _)| (*device, DeviceFailure::Slow));
        let mut failures: BTreeMap<DeviceId, DeviceFailure> = slow.collect();
        failures.extend(state.failed.iter().map(|(device, failure)| (*device, *failure)));
        failures
    }

    /// Returns true unless the device is considered down.
    pub fn answers(&self, device: DeviceId) -> bool {
        self.state().failed.get(&device) != Some(&DeviceFailure::Down)
    }

    /// Returns true if a device has failed on a node that answers. It may still serve reads.
    pub fn is_unwritable(&self, device: DeviceId) -> bool {
        self.state().unwritable.contains(&device)
    }

    /// Returns true if a device's node answers, and is making progress in opening it.
    pub fn is_opening(&self, device: DeviceId) -> bool {
        let state = self.state();
        state.unwritable.contains(&device)
            && state.usage.get(&device).is_some_and(|usage| usage.opening_percent.is_some())
    }

    /// Records a failed request. Returns how a writer should treat the device, or `None` if the
    /// error is not a device failure.
    pub fn note(&self, device: DeviceId, error: &TransportError) -> Option<DeviceFailure> {
        let failure = match error {
            TransportError::Unreachable { .. }
            | TransportError::Failed { .. }
            | TransportError::UnknownDevice(_) => DeviceFailure::Down,
            TransportError::Full(_) => DeviceFailure::Full,
            TransportError::Refused { .. } => return Some(DeviceFailure::Down),
            TransportError::NotFound(_) | TransportError::Corrupt { .. } => return None,
        };
        self.state().failed.insert(device, failure);
        Some(failure)
    }

    /// Records that a device took longer than [`Self::slow_after`].
    pub fn note_slow(&self, device: DeviceId) {
        self.state().slow_until.insert(device, Instant::now() + SLOW_PENALTY);
    }

    /// Records the time that it took to store a shard.
    pub fn note_latency(&self, took: Duration) {
        let mut state = self.state();
        let place = state.next_latency;
        match state.latencies.get_mut(place) {
            Some(latency) => *latency = took,
            None => state.latencies.push(took),
        }
        state.next_latency = (place + 1) % LATENCIES;
    }

    /// Returns the latency above which a device is slow: max(1 s, 4 × p99 of recent puts).
    pub fn slow_after(&self) -> Duration {
        // Every write asks, so only the few latencies that can raise the result are sorted.
        let (state, least) = (self.state(), SLOW_AFTER_MIN / 4);
        let mut long: Vec<_> = state.latencies.iter().filter(|it| **it > least).collect();
        long.sort_unstable();
        let place =
            (state.latencies.len() * 99 / 100).checked_sub(state.latencies.len() - long.len());
        place.and_then(|place| long.get(place)).map_or(SLOW_AFTER_MIN, |p99| 4 * **p99)
    }

    /// Returns true if a device that takes writes has slow syncs.
    pub(crate) fn has_slow_syncs(&self) -> bool {
        let state = self.state();
        state.usage.iter().any(|(device, usage)| {
            usage.sync_micros >= SLOW_SYNC_MICROS_MIN && !state.failed.contains_key(device)
        })
    }

    /// Returns the latest usage report of each device.
    pub fn usage(&self) -> BTreeMap<DeviceId, DeviceUsage> {
        self.state().usage.clone()
    }

    /// Returns the estimates that have been made since the latest report.
    pub(crate) fn rooms(&self) -> Arc<RoomEstimates> {
        Arc::clone(&self.state().rooms)
    }

    /// Returns, for each node, whether it answered its last ping.
    pub fn alive(&self) -> BTreeMap<NodeId, bool> {
        self.state().alive.clone()
    }

    /// Returns the time since a node last answered a ping, or `None` if it never has.
    pub fn silent_for(&self, node: NodeId) -> Option<Duration> {
        self.state().answered_at.get(&node).map(Instant::elapsed)
    }

    pub(crate) fn record_ping(
        &self,
        node: NodeId,
        devices: &[DeviceId],
        report: Result<Vec<DeviceUsage>, TransportError>,
    ) {
        let mut state = self.state();
        state.alive.insert(node, report.is_ok());
        state.unwritable.retain(|device| !devices.contains(device));
        let Ok(report) = report else {
            state.failed.extend(devices.iter().map(|device| (*device, DeviceFailure::Down)));
            return;
        };
        state.answered_at.insert(node, Instant::now());
        for device in devices {
            let usage = report.iter().find(|usage| usage.device == device.0);
            match usage.map(DeviceUsage::condition) {
                Some(DeviceCondition::Working) => state.failed.remove(device),
                Some(DeviceCondition::Full) => state.failed.insert(*device, DeviceFailure::Full),
                Some(DeviceCondition::Failed | DeviceCondition::Unspecified) | None => {
                    state.failed.insert(*device, DeviceFailure::Down)
                }
            };
        }
        let failed = report.iter().filter(|usage| usage.condition() == DeviceCondition::Failed);
        state.unwritable.extend(failed.map(|usage| DeviceId(usage.device)));
        state.usage.extend(report.into_iter().map(|usage| (DeviceId(usage.device), usage)));
        state.rooms = Arc::default();
    }

    /// Pings every node once and records the state of its devices.
    pub async fn ping_all(&self, maps: &ClusterMaps, transport: &dyn ShardTransport) {
        let map = maps.current();
        join_all(map.nodes.keys().map(|node| self.ping(*node, &map, transport))).await;
    }

    /// Pings a node and records the state of its devices. Returns true if it has answered.
    pub async fn ping(
        &self,
        node: NodeId,
        map: &ClusterMap,
        transport: &dyn ShardTransport,
    ) -> bool {
        let report = if has_lost_its_address(map, node) {
            Err(TransportError::Unreachable { node, why: "it was removed".into() })
        } else {
            transport.ping(node).await
        };
        let has_answered = report.is_ok();
        let own = map.view.devices().filter(|device| device.node == node);
        let devices: Vec<DeviceId> = own.map(|device| device.id).collect();
        self.record_ping(node, &devices, report.map(|report| report.devices));
        has_answered
    }

    /// Pings every node and clears the penalties for slowness. Returns true if a device became
    /// usable.
    ///
    /// Writers call this before they give up, because the view may be a second old and a slow
    /// device is better than none.
    pub async fn ask_again(&self, maps: &ClusterMaps, transport: &dyn ShardTransport) -> bool {
        let before = self.failures();
        self.state().slow_until.clear();
        // A node that does not respond in time keeps its previous state.
        let _late = tokio::time::timeout(ASK_LIMIT, self.ping_all(maps, transport)).await;
        let after = self.failures();
        before.keys().any(|device| !after.contains_key(device))
    }

    /// Pings every node periodically until `stop` is cancelled.
    pub async fn follow(
        self,
        maps: ClusterMaps,
        transport: Arc<dyn ShardTransport>,
        stop: CancellationToken,
    ) {
        let mut ticks = tokio::time::interval(PING_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _tick = ticks.tick() => {}
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = self.ping_all(&maps, &*transport) => {}
            }
        }
    }
}

/// Returns true if a removed node's address is now that of a member, which would log each ping.
fn has_lost_its_address(map: &ClusterMap, node: NodeId) -> bool {
    let removed = map.nodes.get(&node).filter(|it| it.state() == NodeState::Removed);
    let mut members = map.nodes.values().filter(|it| it.state() != NodeState::Removed);
    removed.is_some_and(|removed| members.any(|it| it.rpc_address == removed.rpc_address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_persists_until_a_ping_clears_it() {
        let health = DeviceHealth::default();
        let device = DeviceId(3);
        let gone = TransportError::Unreachable { node: NodeId(1), why: "refused".into() };
        assert_eq!(health.note(device, &gone), Some(DeviceFailure::Down));
        assert_eq!(health.failures().get(&device), Some(&DeviceFailure::Down));
        assert!(!health.answers(device));
        let usage = |condition: DeviceCondition| DeviceUsage {
            device: 3,
            condition: condition.into(),
            ..DeviceUsage::default()
        };
        health.record_ping(NodeId(1), &[device], Ok(vec![usage(DeviceCondition::Full)]));
        assert_eq!(health.failures().get(&device), Some(&DeviceFailure::Full));
        assert!(health.answers(device));
        health.record_ping(NodeId(1), &[device], Ok(vec![usage(DeviceCondition::Working)]));
        assert!(health.failures().is_empty());
        health.record_ping(NodeId(1), &[device], Err(gone));
        assert_eq!((health.failures().len(), health.alive().get(&NodeId(1))), (1, Some(&false)));
    }

    #[test]
    fn the_slowness_threshold_tracks_tail_latency() {
        let health = DeviceHealth::default();
        assert_eq!(health.slow_after(), Duration::from_secs(1));
        (0..LATENCIES * 2).for_each(|_| health.note_latency(Duration::from_millis(700)));
        assert_eq!(health.slow_after(), Duration::from_millis(2_800));
        health.note_slow(DeviceId(1));
        assert_eq!(health.failures().get(&DeviceId(1)), Some(&DeviceFailure::Slow));
    }

    #[test]
    fn an_opening_excuses_a_device_only_while_its_node_answers() {
        let health = DeviceHealth::default();
        let device = DeviceId(3);
        let condition = DeviceCondition::Failed.into();
        let usage =
            DeviceUsage { device: 3, condition, opening_percent: Some(0), ..Default::default() };
        health.record_ping(NodeId(1), &[device], Ok(vec![usage]));
        assert!(health.is_opening(device) && !health.answers(device));
        health.record_ping(NodeId(1), &[device], Err(TransportError::UnknownDevice(device)));
        assert!(!health.is_opening(device));
    }
}
