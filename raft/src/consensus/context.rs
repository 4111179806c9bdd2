//! The state that all consensus tasks on a node share.
//!
//! The context holds the replicas, and their tasks hold the context.
//! [`crate::handle::Metadata::close`] breaks this reference cycle.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use skep_admission::fair_share::FairShares;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::{BootNumber, Generation, GroupId, NodeId, RaftId};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::integrity::damage::{DamageAlarm, DamagedReplicas};
use super::integrity::rollback;
use super::integrity::warnings::Warnings;
use super::leadership::clocks::Clocks;
use super::leadership::fitness::Fitness;
use super::leadership::space::SpaceGauge;
use super::placement::directory::Directory;
use super::recovery::order::RecoveryOrder;
use super::replica::Replica;
use super::requests::command_metrics::CommandMetrics;
use super::requests::forward::Forwards;
use super::requests::read_id::ReaderQueue;
use super::requests::remote_reads::RemoteReads;
use super::requests::sessions::Sessions;
use super::transport::line::Lines;
use super::transport::progress::ProgressLedger;
use crate::log::{GroupKey, Log};
use crate::options::{MetadataOptions, Peers};
use crate::wire::raft::v1::Envelope;
use crate::workers::Workers;

/// This node's leadership of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// True if this node believes that it leads. A newer leader may already exist, so use this only
    /// to start work whose commands the state machine validates.
    pub leads: bool,
    /// The Raft term in which `leads` was observed.
    pub term: u64,
}

/// A node's log, replicas and connections, and its cached view of the cluster.
pub(crate) struct Context {
    pub(crate) options: MetadataOptions,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) log: Log,
    /// The lowest Raft id that a new replica may have. It is set only if this node has ever
    /// discarded a damaged log. Lower ids may have voted in that log, so they must not be reused.
    pub(crate) raft_id_floor: Option<RaftId>,
    pub(crate) damaged: DamagedReplicas,
    pub(crate) warnings: Warnings,
    /// Set while the groups still lack the votes that this node lost with its log.
    pub(crate) is_rejoining: AtomicBool,
    /// Set while the snapshot of a datasource is being received.
    pub(crate) is_receiving: AtomicBool,
    /// Set once the node has begun to hand its groups over, in order to stop.
    pub(crate) is_draining: AtomicBool,
    /// Held by the task that is starting, stopping or removing replicas. Requests never take it.
    pub(crate) lifecycle: tokio::sync::Mutex<()>,
    /// Wakes the task that starts replicas, after a damaged one was stopped.
    pub(crate) replicas_changed: tokio::sync::Notify,
    pub(crate) sessions: Sessions,
    pub(crate) command_metrics: CommandMetrics,
    pub(crate) workers: Workers,
    pub(crate) shares: FairShares,
    pub(crate) space: SpaceGauge,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) fitness: Arc<Fitness>,
    /// The queue of commands for leaders on other nodes.
    pub(crate) forwards: Forwards,
    pub(crate) readers: ReaderQueue,
    /// The *lines*: one long-lived stream to each peer, which carries all small calls to it.
    pub(crate) lines: Arc<Lines>,
    /// Becomes true when incoming lines (multiplexed call streams) must close.
    pub(crate) lines_end: watch::Sender<bool>,
    /// The applied index of the local system replica.
    pub(crate) system_applied: watch::Sender<u64>,
    /// Recovery orders for the local system replica, executed by the task that starts and stops
    /// replicas.
    pub(crate) orders: mpsc::Sender<RecoveryOrder>,
    orders_taken: Mutex<Option<mpsc::Receiver<RecoveryOrder>>>,
    /// The oldest generation of the system group to accept, even if the local replica lags behind.
    system_generation: watch::Sender<Generation>,
    /// The system view that requests share, keyed by the replica and applied index it was taken at.
    pub(crate) system_shared: Mutex<Option<((RaftId, u64), SystemView)>>,
    /// The last non-empty system view, used while a new local replica is still empty.
    system_last: Mutex<Option<SystemView>>,
    /// The reason for refusing all requests, once a peer has said that this node was removed. After
    /// a recovery elsewhere, removed nodes could otherwise form a quorum of their own. It is also
    /// set once the node has turned out to be an old copy.
    pub(crate) removal: std::sync::OnceLock<String>,
    /// True once a peer has refused this node as removed.
    pub(crate) is_removed: AtomicBool,
    /// True while the node runs on without the files of its log.
    pub(crate) is_log_gone: AtomicBool,
    /// Becomes true when the node shuts down.
    pub(crate) stop: watch::Sender<bool>,
    started_at: Instant,
    directory: RwLock<Arc<Directory>>,
    replicas: RwLock<BTreeMap<GroupId, Arc<Replica>>>,
    leadership: Mutex<BTreeMap<GroupId, watch::Sender<Leadership>>>,
    /// The last known leader of each group, for groups without a local replica.
    leaders: Mutex<BTreeMap<GroupId, NodeId>>,
    pub(crate) remote_reads: RemoteReads,
    /// The highest boot number seen in calls from each node.
    boots: Mutex<BTreeMap<NodeId, BootNumber>>,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("node", &self.options.node).finish_non_exhaustive()
    }
}

impl Context {
    pub(crate) fn new(
        options: MetadataOptions,
        peers: Arc<dyn Peers>,
        log: Log,
        raft_id_floor: Option<RaftId>,
    ) -> Self {
        let space =
            SpaceGauge::new(Arc::clone(&options.free_space), options.free_space_floor_percent);
        let (orders, orders_taken) = mpsc::channel(super::limits::ORDERS_MAX);
        let system_generation = watch::Sender::new(options.system_generation);
        let clocks = Arc::new(Clocks::new(&options));
        let fitness = Arc::new(Fitness::new(&options));
        let progress = ProgressLedger::new(options.salt, rollback::on_reverted(&options));
        let lines = Arc::new(Lines::new(Arc::clone(&peers), progress));
        Self {
            options,
            peers,
            log,
            raft_id_floor,
            damaged: DamagedReplicas::default(),
            warnings: Warnings::default(),
            is_rejoining: AtomicBool::new(raft_id_floor.is_some()),
            is_receiving: AtomicBool::new(false),
            is_draining: AtomicBool::new(false),
            lifecycle: tokio::sync::Mutex::default(),
            replicas_changed: tokio::sync::Notify::new(),
            sessions: Sessions::default(),
            command_metrics: CommandMetrics::default(),
            workers: Workers::default(),
            shares: FairShares::default(),
            space,
            clocks,
            fitness,
            forwards: Forwards::default(),
            readers: ReaderQueue::default(),
            lines,
            lines_end: watch::Sender::new(false),
            system_applied: watch::Sender::new(0),
            orders,
            orders_taken: Mutex::new(Some(orders_taken)),
            system_generation,
            system_shared: Mutex::default(),
            system_last: Mutex::default(),
            removal: std::sync::OnceLock::new(),
            is_removed: AtomicBool::new(false),
            is_log_gone: false.into(),
            stop: watch::Sender::new(false),
            started_at: Instant::now(),
            directory: RwLock::default(),
            replicas: RwLock::default(),
            leadership: Mutex::default(),
            leaders: Mutex::default(),
            remote_reads: RemoteReads::default(),
            boots: Mutex::default(),
        }
    }

    /// Returns the most recently read cluster map.
    pub(crate) fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reloads the cluster map and the workers' settings from the local copy of the system group.
    pub(crate) fn reload_directory(&self) {
        let view = self.system_stale();
        if let Ok(Some(cluster)) = view.cluster() {
            self.workers.configure(&cluster.workers);
        }
        match Directory::read(&view) {
            Ok(directory) => self.set_directory(directory),
            // The failed read has raised the damage alarm. Keep the old map until the rebuild.
            Err(error) => tracing::error!(%error, "cannot read the cluster map"),
        }
    }

    pub(crate) fn set_directory(&self, directory: Directory) {
        *self.directory.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(directory);
    }

    /// Returns the local replica of a group.
    pub(crate) fn replica(&self, group: GroupId) -> Option<Arc<Replica>> {
        self.replicas.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned()
    }

    /// Returns the replica with this group and Raft id, if it is running.
    pub(crate) fn running(&self, key: GroupKey) -> Option<Arc<Replica>> {
        self.replica(key.group).filter(|replica| replica.id == key.raft)
    }

    /// Returns the alarm through which a local replica reports that it is damaged.
    pub(crate) fn alarm(&self, group: GroupId, raft: RaftId) -> DamageAlarm {
        DamageAlarm { key: GroupKey { group, raft }, all: self.damaged.clone() }
    }

    /// Returns the folder of a local replica.
    pub(crate) fn replica_folder(&self, group: GroupId, id: RaftId) -> PathBuf {
        replica_folder(&self.options.data_dir, group, id)
    }

    /// Returns all local replicas.
    pub(crate) fn replicas(&self) -> Vec<Arc<Replica>> {
        self.replicas.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    pub(crate) fn add_replica(&self, replica: Arc<Replica>) {
        self.replicas
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(replica.group, replica);
    }

    pub(crate) fn take_replica(&self, group: GroupId) -> Option<Arc<Replica>> {
        let taken = self.replicas.write().unwrap_or_else(PoisonError::into_inner).remove(&group);
        if group == GroupId::SYSTEM {
            // The cached view would keep the replica's store open.
            *self.system_shared.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
        taken
    }

    /// Returns a possibly stale view of the system group. If the local replica is missing or empty,
    /// returns the last view that was kept, or else an empty one.
    pub(crate) fn system_stale(&self) -> SystemView {
        let here =
            self.replica(GroupId::SYSTEM).filter(|replica| replica.state.last_applied().is_some());
        let last = || self.system_last.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match here {
            Some(replica) => self.system_now(&replica),
            None => last().unwrap_or_else(|| {
                SystemView::new(skep_metadata::store::StateStore::snapshot(
                    &skep_metadata::store::MemoryStore::new(),
                ))
            }),
        }
    }

    /// Stores a view for [`Self::system_stale`] to return while the system replica is being
    /// replaced. `None` drops the stored view.
    pub(crate) fn keep_system_view(&self, view: Option<SystemView>) {
        *self.system_last.lock().unwrap_or_else(PoisonError::into_inner) = view;
    }

    /// Takes the receiver of recovery orders. Only the first call returns it.
    pub(crate) fn take_orders(&self) -> Option<mpsc::Receiver<RecoveryOrder>> {
        self.orders_taken.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Rejects older generations of the system group from now on.
    pub(crate) fn raise_system_generation(&self, generation: Generation) {
        self.system_generation.send_if_modified(|known| {
            let newer = generation > *known;
            *known = (*known).max(generation);
            newer
        });
    }

    /// Returns the latest generation of a group that this node knows.
    pub(crate) fn generation(&self, group: GroupId) -> Option<Generation> {
        let known = self.directory().groups.get(&group).map(|entry| entry.generation);
        if group == GroupId::SYSTEM {
            known.max(Some(*self.system_generation.borrow()))
        } else {
            known
        }
    }

    /// Builds the header of an outgoing call. Raft ids of 0 mark a gateway's call to any replica.
    pub(crate) fn envelope(&self, group: GroupId, from: RaftId, to: RaftId) -> Envelope {
        Envelope {
            cluster: bytes::Bytes::copy_from_slice(&self.options.cluster.0),
            group: group.0,
            generation: self.generation(group).unwrap_or_default().0,
            from: from.0,
            to: to.0,
            from_node: self.options.node.0,
            from_boot: self.options.boot.0,
            membership_index: self
                .running(GroupKey { group, raft: from })
                .map_or(0, |replica| replica.state.membership_index()),
        }
    }

    /// Returns the channel that publishes this node's leadership of a group.
    pub(crate) fn leadership(&self, group: GroupId) -> watch::Sender<Leadership> {
        self.leadership
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(group)
            .or_default()
            .clone()
    }

    pub(crate) fn leader_hint(&self, group: GroupId) -> Option<NodeId> {
        self.leaders.lock().unwrap_or_else(PoisonError::into_inner).get(&group).copied()
    }

    pub(crate) fn set_leader_hint(&self, group: GroupId, leader: Option<NodeId>) {
        let mut leaders = self.leaders.lock().unwrap_or_else(PoisonError::into_inner);
        match leader {
            Some(leader) => leaders.insert(group, leader),
            None => leaders.remove(&group),
        };
    }

    /// Records a caller's boot number. Returns false if a later one is already known.
    pub(crate) fn admit_boot(&self, node: NodeId, boot: BootNumber) -> bool {
        let registered = self.directory().nodes.get(&node).map_or(BootNumber(0), |node| node.boot);
        let mut boots = self.boots.lock().unwrap_or_else(PoisonError::into_inner);
        let highest = boots.entry(node).or_insert(registered);
        *highest = (*highest).max(registered);
        if boot < *highest {
            return false;
        }
        *highest = boot;
        true
    }

    /// Returns true if the node is shutting down.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stop.borrow()
    }

    /// Returns the next moment that lies a whole number of intervals after the node's start. Tasks
    /// that sleep until then share one wake-up.
    pub(crate) fn next_multiple_of(&self, interval: Duration) -> Instant {
        let now = Instant::now();
        let passed = (now - self.started_at).as_nanos() % interval.as_nanos();
        now + interval - Duration::from_nanos(u64::try_from(passed).unwrap_or(0))
    }

    /// Sleeps until `moment` and returns true, or returns false as soon as the node shuts down.
    pub(crate) async fn sleep_until(&self, moment: Instant) -> bool {
        let mut stop = self.stop.subscribe();
        tokio::select! {
            () = tokio::time::sleep_until(moment) => !self.is_stopping(),
            _ = stop.wait_for(|stop| *stop) => false,
        }
    }
}

/// Returns the folder of a replica within a node's metadata folder.
pub(crate) fn replica_folder(metadata: &Path, group: GroupId, id: RaftId) -> PathBuf {
    metadata.join("groups").join(format!("{group}-{id}"))
}
