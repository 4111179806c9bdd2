//! A running node: its components, and the order in which they start and stop.
//!
//! Start-up:
//! 1. Check the configuration and the identity, and take a boot number.
//! 2. Check that this node is not running elsewhere, and bind both ports.
//! 3. Start the metadata groups and serve them on the RPC port.
//! 4. Open the devices, registering new ones with the cluster first.
//! 5. Start chunk I/O, the use cases and the workers.
//! 6. Serve the client port.
//!
//! At shutdown the node reports not ready, transfers its leaderships, finishes requests, stops the
//! workers, and closes the devices, the RPC port and the metadata, in that order.
//!
//! Invariants: nothing is served before the boot number is durable; no chunk is written before the
//! cluster has granted that number to this process; nothing keeps running after [`Node::stop`].

mod admin_parts;
mod arrival;
mod copy_check;
pub(crate) mod device_records;
mod devices;
mod first_call;
mod growth_mark;
pub mod metadata;
mod next_start;
pub(crate) mod open_files;
mod port;
mod reload;
mod shards;
mod starting;
mod systemd;
mod upkeep;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use skep_api::server::Drained;
use skep_cipher::DiskKey;
use skep_cluster::config::{Config, MemoryPlan};
use skep_cluster::identity::{DataFolder, MembershipStage, StoredIdentity, require_member};
use skep_cluster::join::secret::JoinSecret;
use skep_cluster::known_nodes;
use skep_cluster::master_key::MasterKey;
use skep_cluster::node_errors::{NodeStartError, RunError};
use skep_cluster::peers::{AddressBook, NodePeers, stored_answers};
use skep_cluster::tls::api::ServedCertificate;
use skep_cluster::tls::{NodeCredentials, NodeTls, PeerName, authority_file};
use skep_raft::handle::Metadata;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::admin_rpc::AdminService;
use crate::backup::lost_data_folder::LostDataFolder;
use crate::backup::unfinished_restore;
use crate::storage::Storage;
use crate::tasks::Tasks;
use crate::telemetry::{self, Metrics};
use metadata::metadata_options;
pub(crate) use port::DEVICES_FAILED;
use port::ReadinessTracker;
use starting::StartingNode;

/// How long background tasks may take to stop.
const TASKS_STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long calls from other nodes may take to finish at shutdown.
const RPC_STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// A running node.
#[derive(Debug)]
pub struct Node {
    config: Config,
    identity: StoredIdentity,
    metadata: Metadata,
    storage: Storage,
    admin: AdminService,
    readiness: ReadinessTracker,
    addresses: Addresses,
    /// The servers of both ports, each with its own cancellation token.
    serving: Servers,
    /// All other background tasks.
    tasks: Arc<Tasks>,
    /// Cancelled if another process has the boot number of this one.
    superseded: CancellationToken,
    /// The data folder, which stays locked until shutdown is complete.
    folder: Arc<DataFolder>,
}

/// The addresses that the node listens on.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    /// The address for clients.
    pub api: SocketAddr,
    /// The address for other nodes.
    pub rpc: SocketAddr,
}

#[derive(Debug)]
struct Servers {
    api: tokio::task::JoinHandle<Drained>,
    api_stop: CancellationToken,
    rpc: RpcTask,
}

#[derive(Debug)]
struct RpcTask {
    task: tokio::task::JoinHandle<()>,
    stop: CancellationToken,
    cut: CancellationToken,
}

/// The identity, keys and other state that a node loads before it serves anything.
struct NodeBase {
    config: Config,
    identity: StoredIdentity,
    folder: Arc<DataFolder>,
    master: MasterKey,
    /// The key of the node's files, or `None` if they are plain.
    disk_key: Option<DiskKey>,
    credentials: NodeCredentials,
    tls: Arc<NodeTls>,
    https: Option<Arc<ServedCertificate>>,
    book: Arc<AddressBook>,
    peers: NodePeers,
    metrics: Metrics,
}

impl NodeBase {
    /// Loads the identity, master key and certificate, and checks that they belong together.
    fn of(config: Config) -> Result<Self, NodeStartError> {
        unfinished_restore::check(&config.node.data_dir).map_err(NodeStartError::Refused)?;
        LostDataFolder::check(&config).map_err(NodeStartError::Refused)?;
        // Check this first, so that an uninitialised node is not reported as missing its key.
        let member = require_member(&config.node.data_dir)?;
        let sealing = skep_cluster::encryption::unlock_node(&config)?;
        let disk_key = sealing.as_ref().map(MasterKey::disk_key);
        let master = MasterKey::load(&config.node.master_key_file)?;
        JoinSecret::load(config.rpc.join_secret_file.as_deref())
            .map_err(|error| NodeStartError::Refused(error.to_string()))?;
        skep_chunks::chunk_io::write::md5_check::run()
            .map_err(|error| NodeStartError::Refused(error.to_string()))?;
        make_room(&config);
        let folder = Arc::new(DataFolder::lock(&config.node.data_dir)?);
        let records = device_records::folders(&config, member)();
        if let Some(boot) = device_records::last_boot(&records) {
            folder.record_boot(boot)?;
        }
        let identity = folder.begin_boot(master.cluster())?;
        device_records::record_boot(&records, identity.boot);
        let credentials = NodeCredentials::load(folder.path(), sealing.as_ref())?;
        let expected = PeerName { cluster: identity.cluster, node: identity.node };
        let name = credentials.name()?;
        if name != expected {
            let message = format!(
                "the certificate in {} belongs to {name}, but the folder belongs to {expected}",
                folder.path().display()
            );
            return Err(NodeStartError::Refused(message));
        }
        // The start itself may need the peers, before the renewal task runs.
        let valid = authority_file::valid_credentials(&config, &credentials);
        let tls = Arc::new(NodeTls::new(valid.as_ref().unwrap_or(&credentials))?);
        let https = config.api.tls.as_ref();
        let https = https
            .map(|it| ServedCertificate::load(&it.certificate_file, &it.key_file))
            .transpose()?;
        stored_answers::load(folder.path());
        let known = known_nodes::load(folder.path())?;
        let devices = growth_mark::own_devices(&config.devices, identity);
        growth_mark::check(&devices, identity.node, &known)?;
        let book = Arc::new(AddressBook::new(known).with_configured(config.rpc.peers.clone()));
        let peers = NodePeers::new(tls.clone(), book.clone());
        let metrics = Metrics::begin();
        telemetry::describe_all();
        telemetry::record_start(identity.boot);
        Ok(Self {
            config,
            identity,
            folder,
            master,
            disk_key,
            credentials,
            tls,
            https,
            book,
            peers,
            metrics,
        })
    }

    async fn start_metadata(&mut self) -> Result<Metadata, NodeStartError> {
        let first_start = self.identity.membership == MembershipStage::Joined;
        let key = self.disk_key.clone();
        let mut options = metadata_options(&self.config, self.identity, first_start, key)?;
        let device_folders = device_records::folders(&self.config, self.identity);
        if first_call::may_be_pending(&device_folders()) {
            options.system_raft_id = Some(self.identity.system_raft_id);
        }
        options.device_folders = Some(device_folders);
        let metadata = Metadata::start(options, Arc::new(self.peers.clone())).await?;
        self.identity = self.folder.record_run(self.identity)?;
        Ok(metadata)
    }
}

/// Releases the metadata's reserved space if the disk is full, so that the node can start and users
/// can still read and delete.
fn make_room(config: &Config) {
    if let Err(error) = skep_raft::log::make_room(&metadata::log_folder(config)) {
        tracing::warn!(%error, "cannot check the space reserved for a full disk");
    }
}

async fn listen(key: &'static str, address: SocketAddr) -> Result<TcpListener, NodeStartError> {
    // The default of 128 overflows in a burst, and each dropped client then waits for a second.
    const BACKLOG: i32 = 4_096;
    let failed = |source| NodeStartError::Listen { key, address, source };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    rustix::net::listen(&listener, BACKLOG).map_err(|errno| failed(errno.into()))?;
    Ok(listener)
}

impl Node {
    /// Starts the configured node and returns once it is serving. A newly joined node waits here
    /// until the cluster has assigned ids to its devices.
    ///
    /// # Errors
    /// [`NodeStartError`]. Nothing is left running.
    pub async fn start(mut config: Config) -> Result<Self, NodeStartError> {
        // From here on, SIGHUP does not end the process, even if there is nothing to reload.
        let hangup = signal(SignalKind::hangup())
            .map_err(|error| NodeStartError::Refused(RunError::Signals(error).to_string()))?;
        if let Some(shortage) = MemoryPlan::of_this_process().shortage(&config.memory) {
            tracing::warn!("{shortage}");
        }
        open_files::make_room_for(&mut config.limits)?;
        let beside_old = skep_cluster::upgrade::old_peers::refuse(&config).await;
        beside_old.map_err(|error| NodeStartError::Refused(error.to_string()))?;
        let mut base = NodeBase::of(config)?;
        copy_check::refuse_copy(&base).await?;
        let api_tls = base.https.clone().map(ServedCertificate::server_config).transpose()?;
        let rpc_listener = listen("rpc.listen", base.config.rpc.listen).await?;
        let api_listener = listen("api.listen", base.config.api.listen).await?;
        let metrics_listener = match base.config.metrics_listen {
            Some(address) => Some(listen("metrics.listen", address).await?),
            None => None,
        };
        let bound = |listener: &TcpListener, key, address| {
            listener.local_addr().map_err(|source| NodeStartError::Listen { key, address, source })
        };
        let addresses = Addresses {
            api: bound(&api_listener, "api.listen", base.config.api.listen)?,
            rpc: bound(&rpc_listener, "rpc.listen", base.config.rpc.listen)?,
        };
        let metadata = base.start_metadata().await?;
        let starting = StartingNode::begin(&base, &metadata, addresses, rpc_listener);
        match starting.finish(&base).await {
            Ok(services) => {
                let (https, port) = (base.https.clone(), Arc::clone(&services.port));
                let node = starting.serve(base, services, addresses, api_listener, api_tls);
                if let Some(https) = https {
                    node.tasks
                        .spawn("HTTPS reload", reload::run(https, hangup, node.tasks.stopping()));
                }
                if let Some(listener) = metrics_listener {
                    let serving =
                        crate::health::listener::serve(listener, port, node.tasks.stopping());
                    node.tasks.spawn("metrics port", serving);
                }
                Ok(node)
            }
            Err(error) => {
                starting.abort().await;
                Err(error)
            }
        }
    }

    /// Returns the node's configuration.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the node's identity.
    pub fn identity(&self) -> StoredIdentity {
        self.identity
    }

    /// Returns the addresses that the node listens on.
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Returns the storage layer, for tests and tools.
    pub fn storage(&self) -> &Storage {
        &self.storage
    }

    /// Returns the metadata handle, for tests and tools.
    pub fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Runs until SIGTERM or SIGINT, then shuts down gracefully. A second signal exits immediately.
    ///
    /// # Errors
    /// [`RunError`] if an internal failure stopped the node. That shutdown is graceful too.
    pub async fn run_until_signal(self) -> Result<(), RunError> {
        let mut terminate = signal(SignalKind::terminate()).map_err(RunError::Signals)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(RunError::Signals)?;
        self.tasks
            .spawn("systemd", systemd::report_start(self.readiness.clone(), self.tasks.stopping()));
        let ended = tokio::select! {
            _signal = terminate.recv() => Ok(()),
            _signal = interrupt.recv() => Ok(()),
            name = self.tasks.failed() => Err(RunError::Task(name)),
            () = self.superseded.cancelled() => Err(RunError::Superseded),
        };
        // A superseded node starts again within this process.
        if !matches!(ended, Err(RunError::Superseded)) {
            systemd::notify("STOPPING=1");
        }
        let hurry = tokio::spawn(async move {
            tokio::select! {
                _signal = terminate.recv() => {}
                _signal = interrupt.recv() => {}
            }
            tracing::warn!("received a second signal: exiting immediately");
            telemetry::log_queue::flush();
            std::process::exit(1);
        });
        self.stop().await;
        hurry.abort();
        ended
    }

    /// Shuts down gracefully. Requests in flight have `limits.drain_seconds` to finish.
    pub async fn stop(self) {
        let started = std::time::Instant::now();
        tracing::info!("the node is shutting down and no longer ready");
        self.readiness.stopping();
        self.serving.api_stop.cancel();
        // Transfer leaderships while clients drain, so that no request waits for an election.
        self.metadata.drain().await;
        match self.serving.api.await {
            Ok(Drained::All) => {}
            Ok(Drained::TimedOut) => {
                tracing::warn!(
                    "some requests took longer than limits.drain_seconds and were aborted"
                );
            }
            Err(error) => tracing::error!(%error, "the API server failed"),
        }
        let aborted = self.tasks.join(TASKS_STOP_TIMEOUT).await;
        if !aborted.is_empty() {
            tracing::warn!(tasks = aborted.join(", "), "tasks did not stop in time");
        }
        self.storage.close().await;
        self.metadata.end_lines();
        // The use cases must end with the RPC server, before the data folder is unlocked.
        drop(self.admin);
        self.serving.rpc.end().await;
        self.metadata.close().await;
        tracing::info!(took = ?started.elapsed(), "the node has stopped");
        drop(self.folder);
    }
}

impl RpcTask {
    async fn end(self) {
        self.stop.cancel();
        let Self { mut task, cut, .. } = self;
        if tokio::time::timeout(RPC_STOP_TIMEOUT, &mut task).await.is_err() {
            cut.cancel();
            if let Err(error) = task.await {
                tracing::error!(%error, "the RPC server failed");
            }
        }
    }
}
