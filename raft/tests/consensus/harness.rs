//! An in-process cluster that communicates over loopback. There are no certificates: a node
//! identifies its callers by listening on a separate port for each caller.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use skep_metadata::level::Level;
use skep_metadata::store::{Changes, ReadState, StateError};
use skep_metadata::wire::meta::v1::{
    AddNode, ClusterCommand, ClusterRecord, Command, CreateFolder, DeviceRecord, EntryPath,
    InitCluster, MemberRole, NewContent, NodeRecord, PlaceMember, Profile, PutFile, PutJoinToken,
    Query, StatQuery, TreeCommand, UserRecord, answer, cluster_command, command, new_content,
    query, tree_command,
};
use skep_placement::ids::{BootNumber, ClusterId, GroupId, NodeId, RaftId};
use skep_raft::errors::{PeerError, ProposeError};
use skep_raft::handle::{Metadata, Proposed};
use skep_raft::options::{FreeSpace, MetadataOptions, NodeIdentity, PeerIdentity, Peers};
use skep_raft::store::{ReplicaStore, StoreFactory};
use skep_raft::wire::raft::v1::ReplicaStatus;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint};

pub(crate) const CLUSTER: ClusterId = ClusterId([7; 16]);
/// The group of the first datasource, which every cluster has.
pub(crate) const DATA: GroupId = GroupId(1);
/// The maximum number of nodes in a test cluster.
const NODES_MAX: u64 = 6;

/// The address and channel for each pair of caller and callee.
#[derive(Default)]
pub(crate) struct Ports {
    by_pair: Mutex<BTreeMap<(NodeId, NodeId), (SocketAddr, Channel)>>,
}

/// One node's connections to the others.
pub(crate) struct LoopbackPeers {
    node: NodeId,
    ports: Arc<Ports>,
}

impl LoopbackPeers {
    pub(crate) fn new(node: NodeId, ports: Arc<Ports>) -> Self {
        Self { node, ports }
    }
}

impl Peers for LoopbackPeers {
    fn channel(&self, node: NodeId) -> Result<Channel, PeerError> {
        let ports = self.ports.by_pair.lock().unwrap_or_else(PoisonError::into_inner);
        let found = ports.get(&(self.node, node)).map(|(_, channel)| channel.clone());
        found.ok_or_else(|| PeerError { node, why: "it has no address".to_owned() })
    }
}

/// Each node's clock offset from the real time, in microseconds.
#[derive(Default)]
pub(crate) struct Clocks {
    ahead: Mutex<BTreeMap<NodeId, i64>>,
}

impl Clocks {
    pub(crate) fn set(&self, node: NodeId, ahead: Duration) {
        self.set_error(
            node,
            i64::try_from(ahead.as_micros()).expect("the clock offset is in range"),
        );
    }

    /// Sets a clock offset, which may be negative.
    pub(crate) fn set_error(&self, node: NodeId, micros_ahead: i64) {
        self.ahead.lock().unwrap_or_else(PoisonError::into_inner).insert(node, micros_ahead);
    }

    fn now(&self, node: NodeId) -> u64 {
        let ahead = self
            .ahead
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&node)
            .copied()
            .unwrap_or(0);
        now_micros().checked_add_signed(ahead).expect("the clock offset is in range")
    }
}

/// The network partitions, as blocked pairs of caller and callee.
#[derive(Default)]
pub(crate) struct Partitions {
    cut: watch::Sender<BTreeSet<(NodeId, NodeId)>>,
}

impl Partitions {
    /// Partitions a node from `others` in both directions and aborts calls in flight.
    pub(crate) fn cut(&self, node: NodeId, others: &[NodeId]) {
        self.cut.send_modify(|cut| {
            cut.extend(others.iter().flat_map(|other| [(node, *other), (*other, node)]));
        });
    }

    /// Blocks the calls of `callers` to a node, but not its calls to them.
    pub(crate) fn close_port(&self, node: NodeId, callers: &[NodeId]) {
        self.cut.send_modify(|cut| cut.extend(callers.iter().map(|caller| (*caller, node))));
    }

    pub(crate) fn heal(&self) {
        self.cut.send_modify(BTreeSet::clear);
    }
}

/// The nodes whose data folders are nearly full.
#[derive(Default)]
pub(crate) struct Spaces {
    free_bytes: Mutex<BTreeMap<NodeId, u64>>,
}

impl Spaces {
    pub(crate) fn fill(&self, node: NodeId) {
        self.set_free(node, 1);
    }

    pub(crate) fn set_free(&self, node: NodeId, bytes: u64) {
        self.free_bytes.lock().unwrap_or_else(PoisonError::into_inner).insert(node, bytes);
    }
}

/// The simulated free space of one node's data folder.
struct Space(NodeId, Arc<Spaces>);

impl FreeSpace for Space {
    fn free_and_total(&self) -> Option<(u64, u64)> {
        let of_nodes = self.1.free_bytes.lock().unwrap_or_else(PoisonError::into_inner);
        let free = of_nodes.get(&self.0).copied().unwrap_or(50);
        Some((free, free.max(100)))
    }
}

/// Opens stores that report a background failure once `failed` is set.
struct FailingStores {
    stores: Arc<dyn StoreFactory>,
    failed: Arc<AtomicBool>,
}

struct FailingReplica {
    store: Arc<dyn ReplicaStore>,
    failed: Arc<AtomicBool>,
}

impl StoreFactory for FailingStores {
    fn open(&self, folder: &Path) -> Result<Arc<dyn ReplicaStore>, StateError> {
        Ok(Arc::new(FailingReplica {
            store: self.stores.open(folder)?,
            failed: Arc::clone(&self.failed),
        }))
    }

    fn peek(&self, folder: &Path) -> Result<Box<dyn ReadState>, StateError> {
        self.stores.peek(folder)
    }
}

impl ReplicaStore for FailingReplica {
    fn snapshot(&self) -> Box<dyn ReadState> {
        self.store.snapshot()
    }

    fn commit(&self, changes: Changes) -> Result<(), StateError> {
        self.store.commit(changes)
    }

    fn checkpoint(&self, folder: &Path) -> Result<(), StateError> {
        self.store.checkpoint(folder)
    }

    fn background_failure(&self) -> Option<String> {
        let failed =
            self.failed.load(Ordering::Relaxed).then(|| "3 flushes have failed".to_owned());
        failed.or_else(|| self.store.background_failure())
    }
}

/// The transfers of snapshots, which wait while the gate is locked.
#[derive(Default)]
pub(crate) struct Transfers {
    pub(crate) begun: AtomicU64,
    pub(crate) gate: tokio::sync::Mutex<()>,
    /// The node whose large appends hang, or 0.
    pub(crate) hung_node: AtomicU64,
}

/// The simulated environment that all nodes share.
#[derive(Clone, Default)]
pub(crate) struct World {
    /// Makes every store report a background failure.
    pub(crate) failed: Arc<AtomicBool>,
    pub(crate) spaces: Arc<Spaces>,
    pub(crate) ports: Arc<Ports>,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) transfers: Arc<Transfers>,
}

pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) metadata: Metadata,
    boot: u64,
    raft: RaftId,
    folder: Arc<TempDir>,
    servers: JoinSet<()>,
    fatal: Arc<Mutex<Vec<String>>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Settings {
    /// A leader's lease lasts five of these.
    pub(crate) heartbeat: Duration,
    pub(crate) snapshot_commands: u64,
    pub(crate) kept_entries: u64,
    pub(crate) silent_voter: Duration,
    /// The size of a log segment in bytes. The log keeps eight segments.
    pub(crate) log_segment_bytes: u64,
    pub(crate) clock_interval: Duration,
    pub(crate) prune_interval: Duration,
    /// Makes sole voters need spares, which no device takes.
    pub(crate) lacks_spares: bool,
    /// The level that the nodes announce when they join.
    pub(crate) level: Level,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(50),
            snapshot_commands: 100_000,
            kept_entries: 1_000,
            silent_voter: Duration::from_secs(900),
            log_segment_bytes: 64 << 20,
            clock_interval: Duration::from_millis(50),
            prune_interval: Duration::from_secs(10),
            lacks_spares: false,
            level: Level::NEWEST,
        }
    }
}

pub(crate) struct Cluster {
    pub(crate) world: World,
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    settings: Settings,
}

pub(crate) fn soon() -> Instant {
    Instant::now() + Duration::from_secs(4)
}

pub(crate) fn later() -> Instant {
    Instant::now() + Duration::from_secs(30)
}

/// Waits for a condition, and panics on timeout.
pub(crate) async fn until<F, Fut>(what: &str, mut condition: F)
where
    F: FnMut() -> Fut,
    Fut: Future<Output = bool>,
{
    let limit = Instant::now() + Duration::from_secs(60);
    while !condition().await {
        assert!(Instant::now() < limit, "timed out waiting until: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

impl Node {
    async fn start(
        world: &World,
        id: NodeId,
        raft: RaftId,
        boot: u64,
        folder: Arc<TempDir>,
        settings: Settings,
    ) -> Self {
        let ports = &world.ports;
        let identity = NodeIdentity {
            cluster: CLUSTER,
            node: id,
            boot: BootNumber(boot),
            data_dir: PathBuf::from(folder.path()),
        };
        let fatal = Arc::new(Mutex::new(Vec::new()));
        let told = Arc::clone(&fatal);
        let on_fatal = Arc::new(move |why: &str| {
            told.lock().unwrap_or_else(PoisonError::into_inner).push(why.to_owned());
        });
        let clocks = Arc::clone(&world.clocks);
        let states =
            Arc::new(FailingStores { stores: stores(), failed: Arc::clone(&world.failed) });
        let mut options =
            MetadataOptions::new(identity, states, Arc::new(move || clocks.now(id)), on_fatal);
        // After the first boot, the Raft id is read from the log.
        options.system_raft_id = (boot == 1).then_some(raft);
        options.first_start = boot == 1;
        options.free_space = Arc::new(Space(id, Arc::clone(&world.spaces)));
        options.heartbeat = settings.heartbeat;
        options.election_timeout_min = settings.heartbeat * 5;
        options.election_timeout_max = settings.heartbeat * 10;
        options.reconcile_interval = Duration::from_millis(50);
        options.clock_interval = settings.clock_interval;
        options.prune_sweep_interval = settings.prune_interval;
        options.snapshot_commands = settings.snapshot_commands;
        options.kept_entries = settings.kept_entries;
        options.silent_voter = settings.silent_voter;
        options.spread_leaders_after = Duration::MAX;
        options.log_segment_bytes = settings.log_segment_bytes;
        options.log_kept_bytes = settings.log_segment_bytes * 8;
        if settings.lacks_spares {
            options.device_folders = Some(Arc::new(Vec::new));
        }
        let peers = Arc::new(LoopbackPeers::new(id, Arc::clone(ports)));
        let metadata = Metadata::start(options, peers).await.expect("the node starts");
        let mut servers = JoinSet::new();
        for caller in (1..=NODES_MAX).map(NodeId).filter(|caller| *caller != id) {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
            let address = listener.local_addr().expect("it is bound");
            servers.spawn(serve(
                listener,
                caller,
                id,
                metadata.clone(),
                world.partitions.cut.subscribe(),
                Arc::clone(&world.transfers),
            ));
            let endpoint =
                Endpoint::from_shared(format!("http://{address}")).expect("an address is a URI");
            let channel = endpoint.connect_timeout(Duration::from_millis(500)).connect_lazy();
            ports
                .by_pair
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert((caller, id), (address, channel));
        }
        Self { id, metadata, boot, raft, folder, servers, fatal }
    }

    async fn stop(&mut self, ports: &Ports) {
        self.servers.shutdown().await;
        ports
            .by_pair
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .retain(|(_, to), _| *to != self.id);
        self.metadata.close().await;
        let fatal = self.fatal.lock().unwrap_or_else(PoisonError::into_inner);
        assert!(fatal.is_empty(), "node {} failed: {fatal:?}", self.id);
    }

    /// Takes the fatal errors that this node has reported.
    pub(crate) fn take_fatal(&self) -> Vec<String> {
        std::mem::take(&mut *self.fatal.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns this node's data folder.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the size of this node's log.
    pub(crate) fn log_bytes(&self) -> u64 {
        let files =
            std::fs::read_dir(self.folder.path().join("log")).expect("the log has a folder");
        // The reserve file is not part of the log.
        let segments = files
            .map(|file| file.expect("it can be read"))
            .filter(|file| file.file_name() != "set-aside");
        segments.map(|file| file.metadata().map_or(0, |metadata| metadata.len())).sum()
    }

    /// Returns the status of this node's replica of a group.
    pub(crate) async fn replica(&self, group: GroupId) -> Option<ReplicaStatus> {
        self.metadata.replicas().await.into_iter().find(|replica| replica.group == group.0)
    }
}

/// Serves one caller. Aborting the task closes all its connections.
async fn serve(
    listener: TcpListener,
    caller: NodeId,
    own: NodeId,
    metadata: Metadata,
    mut partitions: watch::Receiver<BTreeSet<(NodeId, NodeId)>>,
    transfers: Arc<Transfers>,
) {
    let (raft, gateway) = (metadata.raft_service(), metadata.metadata_service());
    let service = service_fn(move |mut request: hyper::Request<Incoming>| {
        request.extensions_mut().insert(PeerIdentity { node: caller });
        let (mut raft, mut gateway) = (raft.clone(), gateway.clone());
        let transfers = Arc::clone(&transfers);
        async move {
            if request.uri().path().ends_with("/InstallSnapshot") {
                transfers.begun.fetch_add(1, Ordering::Relaxed);
                drop(transfers.gate.lock().await);
            }
            if request.uri().path().ends_with("/Append")
                && transfers.hung_node.load(Ordering::Relaxed) == own.0
            {
                std::future::pending::<()>().await;
            }
            if request.uri().path().starts_with("/skep.raft.v1.Raft/") {
                raft.call(request).await
            } else {
                gateway.call(request).await
            }
        }
    });
    let mut connections = JoinSet::new();
    loop {
        let stream = tokio::select! {
            accepted = listener.accept() => accepted.expect("a listener accepts").0,
            changed = partitions.changed() => {
                changed.expect("the world outlives its nodes");
                if partitions.borrow().contains(&(caller, own)) {
                    connections.shutdown().await;
                }
                continue;
            }
        };
        if partitions.borrow().contains(&(caller, own)) {
            continue;
        }
        let connection = http2::Builder::new(TokioExecutor::new())
            .serve_connection(TokioIo::new(stream), service.clone());
        // The client handles connection errors.
        connections.spawn(async move { drop(connection.await) });
    }
}

impl Cluster {
    /// Starts a single-node cluster.
    pub(crate) async fn begin(settings: Settings) -> Self {
        let world = World::default();
        let folder = Arc::new(tempfile::tempdir().expect("a folder"));
        let init = InitCluster { node: Some(node_record(settings.level)), ..init() };
        let first = Node::start(&world, NodeId(1), RaftId(1), 1, folder, settings).await;
        first.metadata.init_cluster(init).await.expect("an empty node can begin a cluster");
        Self { world, nodes: BTreeMap::from([(NodeId(1), first)]), settings }
    }

    /// Starts `count` nodes, and waits until the groups have their full size and no replica moves.
    pub(crate) async fn grown(count: u64, settings: Settings) -> Self {
        let mut cluster = Self::begin(settings).await;
        for _ in 1..count {
            cluster.join().await;
        }
        cluster
            .settle(
                usize::try_from(count.min(if count == 4 { 3 } else { 5 })).expect("few"),
                usize::try_from(count.min(3)).expect("few"),
            )
            .await;
        if count > 3 {
            until("the replicas are balanced", || cluster.is_balanced()).await;
        }
        cluster
    }

    /// Returns true if both datasources have three voters, which are spread evenly over the nodes.
    async fn is_balanced(&self) -> bool {
        let mut counts = Vec::new();
        for node in self.nodes.values() {
            let mut replicas = node.metadata.replicas().await;
            replicas.retain(|replica| replica.group != GroupId::SYSTEM.0);
            if replicas.iter().any(|it| it.voters.len() != 3 || it.joint || it.unsettled) {
                return false;
            }
            counts.push(replicas.len());
        }
        counts.sort_unstable();
        counts.iter().sum::<usize>() == 2 * 3 && counts[counts.len() - 1] - counts[0] <= 1
    }

    /// Waits until all replicas of the system and data groups report the given numbers of voters.
    pub(crate) async fn settle(&self, system: usize, data: usize) {
        until("the groups grow", || async {
            for (group, voters) in [(GroupId::SYSTEM, system), (DATA, data)] {
                let mut found = 0;
                for node in self.nodes.values() {
                    if let Some(replica) = node.replica(group).await {
                        if replica.voters.len() != voters
                            || replica.joint
                            || replica.unsettled
                            || replica.leader == 0
                        {
                            return false;
                        }
                        found += 1;
                    }
                }
                let wanted = if group == GroupId::SYSTEM { self.nodes.len() } else { voters };
                if found < wanted {
                    return false;
                }
            }
            true
        })
        .await;
    }

    pub(crate) fn node(&self, id: u64) -> &Node {
        self.nodes.get(&NodeId(id)).expect("there is such a node")
    }

    /// Adds a node as `skep join` does.
    pub(crate) async fn join(&mut self) -> NodeId {
        let member = &self.nodes.values().next().expect("a cluster has a node").metadata;
        let hash = Bytes::from(vec![u8::try_from(self.nodes.len()).expect("few"); 32]);
        let token = cluster_command::What::PutJoinToken(PutJoinToken {
            hash: hash.clone(),
            lifetime_seconds: 600,
        });
        member
            .propose(GroupId::SYSTEM, cluster(token), later())
            .await
            .expect("a token can be made");
        let add = cluster_command::What::AddNode(AddNode {
            node: Some(node_record(self.settings.level)),
            join_token_hash: hash,
        });
        let id = NodeId(
            member
                .propose(GroupId::SYSTEM, cluster(add), later())
                .await
                .expect("the token is good")
                .done
                .number,
        );
        let place = PlaceMember { group: 0, node: id.0, role: MemberRole::Learner.into() };
        let place = cluster_command::What::PlaceMember(place);
        let raft = RaftId(
            member
                .propose(GroupId::SYSTEM, cluster(place), later())
                .await
                .expect("it can be placed")
                .done
                .number,
        );
        let folder = Arc::new(tempfile::tempdir().expect("a folder"));
        let node = Node::start(&self.world, id, raft, 1, folder, self.settings).await;
        self.nodes.insert(id, node);
        id
    }

    /// Stops a node and keeps what is needed to start it again.
    pub(crate) async fn kill(&mut self, id: NodeId) -> Node {
        let mut node = self.nodes.remove(&id).expect("there is such a node");
        node.stop(&self.world.ports).await;
        node
    }

    /// Starts a node again on its folder.
    pub(crate) async fn restart(&mut self, node: Node) {
        let again = Node::start(
            &self.world,
            node.id,
            node.raft,
            node.boot + 1,
            Arc::clone(&node.folder),
            self.settings,
        )
        .await;
        self.nodes.insert(node.id, again);
    }

    /// Waits for a node that claims to lead the group.
    pub(crate) async fn leader(&self, group: GroupId) -> NodeId {
        let mut leader = None;
        let limit = Instant::now() + Duration::from_secs(30);
        while leader.is_none() {
            assert!(Instant::now() < limit, "group {group} finds no leader");
            for node in self.nodes.values() {
                if node.metadata.is_leader(group).await {
                    leader = Some(node.id);
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        leader.expect("the loop ends only when it finds a leader")
    }

    pub(crate) async fn close(mut self) {
        let ids: BTreeSet<NodeId> = self.nodes.keys().copied().collect();
        for id in ids {
            self.kill(id).await;
        }
    }
}

/// Returns RocksDB stores, as used in production.
#[cfg(feature = "rocksdb")]
pub(crate) fn stores() -> Arc<dyn StoreFactory> {
    let options = skep_raft::store::rocksdb::RocksOptions {
        block_cache_bytes: 8 << 20,
        write_buffer_bytes: 8 << 20,
        background_threads: 2,
    };
    let shared = skep_raft::store::RocksShared::new(options, None).expect("there is memory");
    Arc::new(skep_raft::consensus::replica::rocks::RocksStores::new(shared))
}

/// Returns in-memory stores, for builds without RocksDB.
#[cfg(not(feature = "rocksdb"))]
fn stores() -> Arc<dyn StoreFactory> {
    Arc::new(skep_raft::consensus::replica::memory::MemoryStores)
}

pub(crate) fn now_micros() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set");
    u64::try_from(since.as_micros()).expect("the time fits in a u64")
}

pub(crate) fn cluster(what: cluster_command::What) -> Command {
    Command {
        what: Some(command::What::Cluster(ClusterCommand { what: Some(what) })),
        ..Command::default()
    }
}

fn node_record(level: Level) -> NodeRecord {
    NodeRecord {
        name: "node".to_owned(),
        zone: "zone".to_owned(),
        api_address: "127.0.0.1:1".to_owned(),
        rpc_address: "127.0.0.1:2".to_owned(),
        version: level.announce("test"),
        api_scheme: "http".to_owned(),
        ..NodeRecord::default()
    }
}

pub(crate) fn init() -> InitCluster {
    let id = |byte: u8| Bytes::from(vec![byte; 16]);
    InitCluster {
        cluster: Some(ClusterRecord {
            cluster: Bytes::copy_from_slice(&CLUSTER.0),
            ..ClusterRecord::default()
        }),
        node: Some(node_record(Level::NEWEST)),
        devices: vec![DeviceRecord {
            weight: 1,
            label: "disk".to_owned(),
            ..DeviceRecord::default()
        }],
        admin: Some(UserRecord { id: id(1), login: "admin".to_owned(), ..UserRecord::default() }),
        default_profile: Some(Profile { automatic: true, ..Profile::default() }),
        common_workspace: id(4),
        common_folder: id(44),
        personal_workspace: id(5),
        ..InitCluster::default()
    }
}

/// Builds a command that would be rejected if it were applied a second time.
pub(crate) fn create_folder(name: &str, number: u128) -> Command {
    let path = EntryPath::new(Bytes::from(vec![0; 16]), vec![name.to_owned()]);
    let create = CreateFolder {
        path: Some(path),
        entry: Bytes::copy_from_slice(&(number + 1).to_be_bytes()),
        ..CreateFolder::default()
    };
    let tree = TreeCommand { what: Some(tree_command::What::CreateFolder(create)) };
    Command { what: Some(command::What::Tree(tree)), ..Command::default() }
}

pub(crate) async fn make_folder(
    node: &Node,
    name: &str,
    number: u128,
    deadline: Instant,
) -> Result<Proposed, ProposeError> {
    node.metadata.propose(DATA, create_folder(name, number), deadline).await
}

/// Stores a file of 4,000 bytes in the log and the state.
pub(crate) async fn put_inline(node: &Node, number: u128) {
    let id = Bytes::copy_from_slice(&(number + 1).to_be_bytes());
    let from = Some(new_content::From::Inlined(id.repeat(250).into()));
    let put = PutFile {
        path: Some(EntryPath::new(vec![0; 16].into(), vec![format!("f{number}")])),
        entry: id.clone(),
        version: id.clone(),
        size: 4_000,
        blake3: id.repeat(2).into(),
        content: Some(NewContent { from, key_version: 0 }),
        ..PutFile::default()
    };
    let tree = TreeCommand { what: Some(tree_command::What::PutFile(put)) };
    let command = Command { what: Some(command::What::Tree(tree)), ..Command::default() };
    until("the log has room", || async {
        node.metadata.propose(DATA, command.clone(), later()).await.is_ok()
    })
    .await;
}

/// Checks with a linearizable read whether a folder exists.
pub(crate) async fn has_folder(
    node: &Node,
    name: &str,
    deadline: Instant,
) -> Result<bool, skep_raft::errors::QueryError> {
    let path = EntryPath::new(Bytes::from(vec![0; 16]), vec![name.to_owned()]);
    let stat = Query {
        what: Some(query::What::Stat(StatQuery { path: Some(path), ..Default::default() })),
        reach: None,
    };
    let answered = node.metadata.query(DATA, stat, deadline).await?;
    let Some(answer::What::Entry(entry)) = answered.what else { return Ok(false) };
    if node.replica(DATA).await.is_none() {
        let kept_bytes = entry.entry.try_into_mut().map(|id| id.capacity());
        assert_eq!(kept_bytes, Ok(16), "an id must not keep another node's whole reply alive");
    }
    Ok(true)
}
