//! Implements [`NodePort`], through which the API reads readiness, metrics and the cluster status.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_api::converter::ConverterTask;
use skep_api::node_port::NodePort;
use skep_cluster::cluster_actions::ClusterActions;
use skep_cluster::master_key::MasterKey;
use skep_cluster::status::{DetailsSource, StatusSource};
use skep_metadata::system_view::SystemView;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::NodeId;
use skep_ports::error_code::Failure;
use skep_ports::outside::OutsideOutages;
use skep_ports::peer_requests::{LiveNodes, PeerRequest};
use skep_ports::protocols::ProtocolMeters;
use skep_ports::{
    ActionMode, ByteStream, ClusterAction, ClusterStatus, NodeReplacement, PreparedAction, Warning,
};

use crate::health::MetricsSource;
use crate::tasks::Tasks;

/// How long a successful up-to-date read of the system group keeps the node ready.
const FRESH_FOR: Duration = Duration::from_secs(6);
/// The time for which callers share one collected status.
const STATUS_SHARED_FOR: Duration = Duration::from_millis(900);
/// The reason why a node without a working device is not ready.
pub(crate) const DEVICES_FAILED: &str = "all devices of this node have failed";

/// The node's readiness for requests, shared by the tasks that affect it.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadinessTracker {
    facts: Arc<Mutex<ReadinessState>>,
}

#[derive(Debug, Default)]
struct ReadinessState {
    is_open: bool,
    is_stopping: bool,
    boot_registered: bool,
    why_not_registered: Option<String>,
    is_rejoining: bool,
    is_arriving: bool,
    is_log_gone: bool,
    fresh_at: Option<Instant>,
    why_not_fresh: String,
    clock_off: Option<Duration>,
}

impl ReadinessTracker {
    fn facts(&self) -> MutexGuard<'_, ReadinessState> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that the client port is open.
    pub(super) fn opened(&self) {
        self.facts().is_open = true;
    }

    /// Records that the node is shutting down.
    pub(super) fn stopping(&self) {
        self.facts().is_stopping = true;
    }

    /// Records that the cluster has registered this process's boot number.
    pub(super) fn boot_registered(&self) {
        self.facts().boot_registered = true;
    }

    /// Records why the latest attempt to register has failed.
    pub(super) fn registration_failed(&self, why: String) {
        self.facts().why_not_registered = Some(why);
    }

    /// Records whether the node has abandoned its log and does not vote again yet.
    pub(super) fn rejoining(&self, is_rejoining: bool) {
        self.facts().is_rejoining = is_rejoining;
    }

    /// Records whether the node is still catching up after its start.
    pub(super) fn arriving(&self, is_arriving: bool) {
        self.facts().is_arriving = is_arriving;
    }

    /// Records whether the node runs on without the files of its log.
    pub(super) fn log_gone(&self, is_log_gone: bool) {
        self.facts().is_log_gone = is_log_gone;
    }

    /// Records the result of reading the system group.
    pub(super) fn read(&self, result: Result<(), String>) {
        let mut facts = self.facts();
        match result {
            Ok(()) => facts.fresh_at = Some(Instant::now()),
            Err(why) => facts.why_not_fresh = why,
        }
    }

    /// Records an excessive clock offset from the other nodes, or clears it with `None`.
    pub(super) fn clock_off(&self, by: Option<Duration>) {
        self.facts().clock_off = by;
    }

    /// Returns the reasons why the node is not ready. The list is empty if it is ready.
    pub(super) fn reasons(&self) -> Vec<String> {
        let facts = self.facts();
        let is_fresh = facts.fresh_at.is_some_and(|at| at.elapsed() < FRESH_FOR);
        let mut reasons = Vec::new();
        if facts.is_stopping {
            reasons.push("this node is stopping".to_owned());
        }
        if !facts.is_open {
            reasons.push("this node is starting".to_owned());
        }
        if !facts.boot_registered {
            let why = facts.why_not_registered.as_deref().unwrap_or("no answer yet");
            reasons.push(format!("this process is not registered with the cluster yet: {why}"));
        }
        if facts.is_arriving {
            reasons.push("this node is catching up with the others".to_owned());
        }
        if facts.is_rejoining {
            reasons.push("this node has lost its log, and does not vote again yet".to_owned());
        }
        if facts.is_log_gone {
            reasons.push(Warning::log_gone().text);
        }
        if !is_fresh {
            let why =
                if facts.why_not_fresh.is_empty() { "no answer yet" } else { &facts.why_not_fresh };
            reasons.push(format!("the metadata cannot be read: {why}"));
        }
        if let Some(by) = facts.clock_off {
            reasons.push(format!("the clock of this node is {by:?} off the other nodes' clocks"));
        }
        reasons
    }
}

/// The API's view of the node.
#[derive(Debug)]
pub(super) struct Port {
    readiness: ReadinessTracker,
    metrics: MetricsSource,
    pub(super) status: StatusSource,
    /// The latest status. The lock is held while a new one is being collected, so that concurrent
    /// callers wait and share the result.
    recent: tokio::sync::Mutex<Option<(Instant, ClusterStatus)>>,
    pub(super) actions: ClusterActions,
    tasks: Weak<Tasks>,
    master: MasterKey,
}

impl Port {
    pub(super) fn new(
        readiness: ReadinessTracker,
        metrics: MetricsSource,
        status: StatusSource,
        actions: ClusterActions,
        tasks: &Arc<Tasks>,
        master: MasterKey,
    ) -> Self {
        let (recent, tasks) = (tokio::sync::Mutex::default(), Arc::downgrade(tasks));
        Self { readiness, metrics, status, recent, actions, tasks, master }
    }

    /// Returns the reason why the node cannot store shards, although it should.
    fn why_no_device_works(&self) -> Option<&'static str> {
        let map = self.status.maps.current();
        let own = map.view.devices().filter(|device| device.node == self.status.node);
        let present = own.filter(|device| device.state != DeviceState::Lost);
        let ids: Vec<_> = present.map(|device| device.id).collect();
        if ids.is_empty() || !ids.iter().all(|id| self.status.health.is_unwritable(*id)) {
            None
        } else if ids.iter().any(|id| self.status.health.is_opening(*id)) {
            Some("no device of this node works until an index is rebuilt")
        } else {
            Some(DEVICES_FAILED)
        }
    }

    pub(super) fn details(&self) -> &DetailsSource {
        &self.status.details
    }
}

impl NodePort for Port {
    fn ready(&self) -> skep_ports::Readiness {
        let mut reasons = self.readiness.reasons();
        reasons.extend(self.why_no_device_works().map(str::to_owned));
        reasons.extend(self.status.metadata.level_refusal());
        let fault = self.status.metadata.fault_against_serving();
        reasons.extend(fault.map(|fault| format!("this node {fault}")));
        skep_ports::Readiness { ready: reasons.is_empty(), reasons }
    }

    fn disk_key(&self) -> Option<skep_cipher::DiskKey> {
        self.actions.disks.key.clone()
    }

    fn sealing_key(&self) -> zeroize::Zeroizing<[u8; 32]> {
        self.master.derive_for_api()
    }

    fn convert(
        &self,
        task: ConverterTask,
        source: ByteStream,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(crate::converter::convert(task, source))
    }

    fn converters_max(&self) -> usize {
        skep_cluster::config::MemoryPlan::of_this_process().converters()
    }

    fn live_nodes(&self) -> LiveNodes {
        let (own, mut alive) = (self.status.node, self.status.health.alive());
        alive.retain(|node, is_alive| *is_alive && *node != own);
        LiveNodes { own, others: alive.into_keys().collect() }
    }

    fn ask_peer(&self, node: NodeId, request: PeerRequest) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(crate::admin_rpc::peer_requests::ask(&self.status.peers, node, request))
    }

    fn metrics_text(&self) -> String {
        self.metrics.render(&self.status, &self.ready())
    }

    fn status<'a>(&'a self) -> BoxFuture<'a, ClusterStatus> {
        Box::pin(self.status.gather())
    }

    fn recent_status(&self) -> BoxFuture<'_, ClusterStatus> {
        Box::pin(async move {
            let mut recent = self.recent.lock().await;
            if let Some((collected_at, status)) = &*recent
                && collected_at.elapsed() < STATUS_SHARED_FOR
            {
                return status.clone();
            }
            let status = self.status.gather().await;
            *recent = Some((Instant::now(), status.clone()));
            status
        })
    }

    fn causes(&self, status: &ClusterStatus) -> Vec<skep_ports::WarningCause> {
        skep_cluster::status::causes::of_status(
            status,
            skep_chunks::clock::System.now_micros() / 1_000_000,
        )
    }

    fn protocols(&self) -> &ProtocolMeters {
        &self.status.details.protocols
    }

    fn outages(&self) -> OutsideOutages {
        self.status.details.outages.clone()
    }

    fn tasks(&self) -> Vec<String> {
        self.tasks.upgrade().map(|tasks| tasks.names()).unwrap_or_default()
    }

    fn prepare<'a>(
        &'a self,
        view: &'a SystemView,
        action: ClusterAction,
        mode: ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>> {
        Box::pin(self.actions.prepare(view, action, mode))
    }

    fn prepare_replacement<'a>(
        &'a self,
        view: &'a SystemView,
        replacement: NodeReplacement,
        mode: ActionMode,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>> {
        Box::pin(self.actions.prepare_replacement(view, replacement, mode))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_ready_when_all_checks_pass() {
        let readiness = ReadinessTracker::default();
        assert_eq!(readiness.reasons().len(), 3);
        readiness.opened();
        readiness.registration_failed("no leader".to_owned());
        readiness.registration_failed("the log is full".to_owned());
        assert!(readiness.reasons()[0].ends_with("cluster yet: the log is full"));
        readiness.boot_registered();
        readiness.read(Err("no leader".to_owned()));
        assert_eq!(readiness.reasons(), ["the metadata cannot be read: no leader"]);
        readiness.read(Ok(()));
        assert!(readiness.reasons().is_empty());
        readiness.clock_off(Some(Duration::from_secs(12)));
        assert!(readiness.reasons()[0].contains("12s off"));
        readiness.clock_off(None);
        readiness.stopping();
        assert_eq!(readiness.reasons(), ["this node is stopping"]);
    }
}
