//! The second half of a node's start-up, from running metadata groups to a served client port.

use std::net::SocketAddr;
use std::sync::Arc;

use skep_api::app::{App, AppOptions, AppParts};
use skep_api::limits::ERRAND_INTERVAL;
use skep_api::server::ServerOptions;
use skep_api::service::jobs::worker::Worker;
use skep_api::service::{bucket_findings, file_rule_warnings};
use skep_chunks::clock::{ClusterClock, System};
use skep_cluster::admin_wire::admin_server::AdminServer;
use skep_cluster::certificate::{CertificateRenewal, copy_authority};
use skep_cluster::cluster_actions::ClusterActions;
use skep_cluster::cluster_actions::retiring::RemovalWorker;
use skep_cluster::disks::Disks;
use skep_cluster::disks::openings::DeviceOpenings;
use skep_cluster::disks::watch::DiskWatcher;
use skep_cluster::encryption::AtRest;
use skep_cluster::join::service::JoinService;
use skep_cluster::node_errors::NodeStartError;
use skep_cluster::peers::stored_answers;
use skep_cluster::rpc_server::{RpcRouter, RpcServer};
use skep_cluster::status::{DetailsSource, StatusSource};
use skep_cluster::upgrade::{LevelGuard, Upgrade};
use skep_placement::ids::BootNumber;
use skep_raft::handle::Metadata;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::port::{Port, ReadinessTracker};
use super::shards::DeferredShardHandler;
use super::upkeep::Registration;
use super::{
    Addresses, Node, NodeBase, RpcTask, Servers, TASKS_STOP_TIMEOUT, arrival, devices, first_call,
    next_start, upkeep,
};
use crate::admin_rpc::{AdminParts, AdminService};
use crate::backup::offsite::limits::CHUNK_MESSAGE_BYTES_MAX;
use crate::backup::offsite::scheduler::BackupScheduler;
use crate::health::MetricsSource;
use crate::health::reported_status::ReportedStatus;
use crate::storage::{Storage, StorageOptions};
use crate::tasks::Tasks;

/// A partly started node: its metadata groups are running and served on the RPC port.
pub(super) struct StartingNode {
    metadata: Metadata,
    tasks: Arc<Tasks>,
    readiness: ReadinessTracker,
    rpc: RpcTask,
    shards: Arc<DeferredShardHandler>,
    admin: AdminService,
    /// The boot number, once the cluster has given it to this process.
    registered: watch::Sender<Option<BootNumber>>,
    superseded: CancellationToken,
}

/// The components that need open devices.
pub(super) struct NodeServices {
    storage: Storage,
    app: App,
    pub(super) port: Arc<Port>,
}

impl StartingNode {
    pub(super) fn begin(
        base: &NodeBase,
        metadata: &Metadata,
        addresses: Addresses,
        listener: TcpListener,
    ) -> Self {
        let tasks = Arc::new(Tasks::new());
        let readiness = ReadinessTracker::default();
        let shards = Arc::new(DeferredShardHandler::default());
        let admin = AdminService::new(metadata.clone());
        let router = RpcRouter::new()
            .with_lines(metadata.clone())
            .with(LevelGuard::new(metadata.raft_service(), metadata))
            .with(LevelGuard::new(metadata.metadata_service(), metadata))
            .with(
                AdminServer::new(admin.clone()).max_decoding_message_size(CHUNK_MESSAGE_BYTES_MAX),
            )
            .with_open_to_joiners(
                JoinService::new(metadata.clone(), base.master.clone())
                    .with_at_rest(AtRest::encrypted_if(base.disk_key.is_some()))
                    .with_secret_file(base.config.rpc.join_secret_file.clone())
                    .into_server(),
            );
        let nodes = metadata.system_stale().nodes().unwrap_or_default();
        let numeric = nodes.iter().filter_map(|node| node.rpc_address.parse::<SocketAddr>().ok());
        let server = RpcServer {
            tls: base.tls.clone(),
            router,
            shards: shards.clone(),
            admission: upkeep::admission(metadata),
            shares: metadata.shares().clone(),
            node_addresses: numeric.map(|address| address.ip()).collect(),
        };
        let (stop, cut) = (CancellationToken::new(), CancellationToken::new());
        let serving = server.serve(listener, stop.clone(), cut.clone());
        let task = tokio::spawn(async move {
            if let Err(error) = serving.await {
                tracing::error!(%error, "the RPC server failed");
            }
        });
        let starting = Self {
            metadata: metadata.clone(),
            tasks,
            readiness,
            rpc: RpcTask { task, stop, cut },
            shards,
            admin,
            registered: watch::Sender::new(None),
            superseded: CancellationToken::new(),
        };
        starting.spawn_upkeep(base, addresses);
        starting
    }

    fn spawn_upkeep(&self, base: &NodeBase, addresses: Addresses) {
        let (tasks, metadata) = (&self.tasks, &self.metadata);
        let stop = tasks.stopping();
        tasks.spawn(
            "addresses",
            upkeep::follow_addresses(
                metadata.clone(),
                base.book.clone(),
                Arc::clone(&base.folder),
                base.config.devices.clone(),
                base.identity,
                stop.clone(),
            ),
        );
        let registration = Registration {
            metadata: metadata.clone(),
            readiness: self.readiness.clone(),
            folder: Arc::clone(&base.folder),
            registered: self.registered.clone(),
            superseded: self.superseded.clone(),
        };
        let boot = upkeep::boot_registration(&base.config, base.identity, addresses);
        let address = boot.rpc_address.clone();
        let warning = first_call::warn(metadata.clone(), base.identity.node, address, stop.clone());
        tasks.spawn("first call", warning);
        tasks.spawn("boot registration", registration.run(boot, stop.clone()));
        tasks.spawn(
            "freshness",
            upkeep::watch_freshness(metadata.clone(), self.readiness.clone(), stop.clone()),
        );

        let renewal = CertificateRenewal::new(
            metadata.clone(),
            base.master.clone(),
            base.credentials.clone(),
            base.tls.clone(),
            base.folder.path().to_owned(),
        );
        tasks.spawn("certificate renewal", renewal.run(stop.clone()));
        let folder = base.folder.path().to_owned();
        tasks.spawn("authority", copy_authority(metadata.clone(), folder.clone(), stop.clone()));
        tasks.spawn("name answers", stored_answers::keep(base.book.clone(), folder, stop.clone()));
        tasks
            .spawn("metrics upkeep", upkeep::measure(base.metrics.clone(), base.tls.clone(), stop));
    }

    /// Opens the devices and starts the components that depend on them.
    pub(super) async fn finish(&self, base: &NodeBase) -> Result<NodeServices, NodeStartError> {
        let mut opened = devices::open(base, &self.metadata).await?;
        let disks = Arc::clone(&opened.disks);
        let openings = std::mem::take(&mut opened.openings);
        let storage = self.start_storage(base, opened).await?;
        for (device, progress) in openings.under_way() {
            storage.local.watch_opening(*device, Arc::clone(progress));
        }
        storage.health.ping(base.identity.node, &storage.maps.current(), &*storage.transport).await;
        storage.spawn_scrub(&self.metadata, base.config.scrub_period, &self.tasks);
        self.shards.provide(storage.local.clone(), storage.chunks.clone());
        let port = Arc::new(self.start_port(base, &storage, disks, openings));
        let parts = AppParts {
            metadata: self.metadata.clone(),
            chunks: Arc::new(storage.chunks.clone()),
            node: port.clone(),
            clock: Arc::new(ClusterClock(self.metadata.clone())),
            random: Arc::new(System),
        };
        let api = &base.config.api;
        let options = AppOptions {
            public_url: api.public_url.clone(),
            metrics_public: api.metrics_public,
            bodies_bytes: base.config.memory.requests_bytes(),
            batches_bytes: base.config.memory.batches_bytes(),
            held_bytes: base.config.memory.held_bytes(),
            trusted_proxies: api.trusted_proxies.clone(),
            cors_origins: api.cors_origins.clone(),
            feeds_max: base.config.limits.feeds_max,
            ..AppOptions::default()
        };
        let app = App::new(parts, options);
        self.spawn_client_work(base, &app, &port);
        let upgrade = Upgrade::new(self.metadata.clone(), base.peers.clone(), &base.folder);
        self.tasks.spawn("upgrade", upgrade.clone().run(self.tasks.stopping()));
        self.admin.provide(AdminParts {
            node: base.identity.node,
            metadata: self.metadata.clone(),
            app: app.clone(),
            actions: port.actions.clone(),
            details: port.details().clone(),
            status: port.status.clone(),
            upgrade,
            chunks: storage.chunks.clone(),
            port: port.clone(),
            maps: storage.maps.clone(),
            transport: storage.transport.clone(),
            log_folder: super::metadata::log_folder(&base.config),
        });
        Ok(NodeServices { storage, app, port })
    }

    /// Spawns the work that acts for clients, and therefore waits for a level that is served.
    fn spawn_client_work(&self, base: &NodeBase, app: &App, port: &Port) {
        let Self { tasks, metadata, .. } = self;
        let stop = || tasks.stopping();
        let service = || app.service().clone();
        tasks.spawn_when_served("webhooks", metadata, app.clone().run_webhooks(stop()));
        tasks.spawn_when_served("office", metadata, skep_api::watch_editor(app.clone(), stop()));
        tasks.spawn_when_served("mail", metadata, service().deliver_mail(stop()));
        let errands = app.clone().run_errands(ERRAND_INTERVAL, stop());
        tasks.spawn_when_served("errands", metadata, errands);
        let jobs = Worker::new(service(), base.identity.node);
        tasks.spawn_when_served("jobs", metadata, jobs.run(stop()));
        let folder = base.config.node.data_dir.join("search");
        let search = app.search().clone().run(service(), folder, stop());
        tasks.spawn_when_served("search", metadata, search);
        let backups = BackupScheduler::new(port.actions.clone(), &base.master, &base.config);
        tasks.spawn_when_served("backups", metadata, backups.run(stop()));
    }

    fn start_port(
        &self,
        base: &NodeBase,
        storage: &Storage,
        disks: Arc<Disks>,
        openings: DeviceOpenings,
    ) -> Port {
        let status = StatusSource {
            deleted: Default::default(),
            is_encrypted: disks.key.is_some(),
            bucket_findings: |metadata, view, wait| Box::pin(bucket_findings(metadata, view, wait)),
            file_rule_warnings: |metadata, view, wait| {
                Box::pin(file_rule_warnings(metadata, view, wait))
            },
            node: base.identity.node,
            boot: base.identity.boot,
            cluster: base.identity.cluster,
            metadata: self.metadata.clone(),
            maps: storage.maps.clone(),
            health: storage.health.clone(),
            peers: base.peers.clone(),
            growth: watch::Sender::new(None),
            details: DetailsSource::new(
                base.identity.node,
                &base.config,
                base.tls.clone(),
                base.https.clone(),
                disks.report.subscribe(),
                next_start::spawn(base, &self.metadata, &self.readiness, &self.tasks),
            )
            .with_devices(storage.local.clone()),
        };
        let data_dir = base.config.node.data_dir.clone();
        self.tasks.spawn("growth", status.clone().measure_growth(data_dir, self.tasks.stopping()));
        self.tasks
            .spawn("replica comparison", status.clone().compare_replicas(self.tasks.stopping()));
        let actions = ClusterActions {
            node: base.identity.node,
            cluster: base.identity.cluster,
            maps: storage.maps.clone(),
            transport: storage.transport.clone(),
            metadata: self.metadata.clone(),
            health: storage.health.clone(),
            peers: base.peers.clone(),
            disks,
            searches: Arc::default(),
        };
        let watcher = DiskWatcher::new(actions.clone(), storage.local.clone(), openings);
        self.tasks.spawn("disks", watcher.run(self.tasks.stopping()));
        self.tasks.spawn("removal", RemovalWorker::new(actions.clone()).run(self.tasks.stopping()));
        let reported = ReportedStatus::default();
        let reporting = reported.clone().run(status.clone(), self.tasks.stopping());
        self.tasks.spawn("status for metrics", reporting);
        let metrics = MetricsSource {
            reported,
            recorded: base.metrics.clone(),
            https: base.https.clone(),
            scrub_period: base.config.scrub_period,
        };
        Port::new(
            self.readiness.clone(),
            metrics,
            status,
            actions,
            &self.tasks,
            base.master.clone(),
        )
    }

    async fn start_storage(
        &self,
        base: &NodeBase,
        opened: devices::OpenedDevices,
    ) -> Result<Storage, NodeStartError> {
        let options = StorageOptions {
            node: base.identity.node,
            boot: base.identity.boot,
            registered: self.registered.subscribe(),
            stores: opened.stores,
            failed: opened.failed,
            events: opened.events,
            dialer: Arc::new(base.peers.clone()),
            budget_bytes: base.config.memory.files_bytes(),
            collection: base.config.collection,
            healing_grace: base.config.healing_grace,
            is_encrypted: base.disk_key.is_some(),
        };
        let storage = Storage::start(options, &self.metadata, &self.tasks).await;
        storage.map_err(|error| {
            NodeStartError::Refused(format!("the cluster map cannot be used: {error}"))
        })
    }

    /// Starts serving the client port, which completes start-up.
    pub(super) fn serve(
        self,
        base: NodeBase,
        services: NodeServices,
        addresses: Addresses,
        listener: TcpListener,
        tls: Option<Arc<rustls::ServerConfig>>,
    ) -> Node {
        let api_stop = CancellationToken::new();
        let options = ServerOptions {
            connections: base.config.limits.connections_max,
            drain_notice: base.config.limits.drain_notice,
            drain_wait: base.config.limits.drain,
            ..ServerOptions::default()
        };
        let api = tokio::spawn(skep_api::server::serve(
            options,
            listener,
            tls,
            services.app,
            api_stop.clone(),
        ));
        self.readiness.arriving(true);
        let arriving = arrival::run(services.port, self.readiness.clone(), self.tasks.stopping());
        self.tasks.spawn("arrival", arriving);
        self.readiness.opened();
        tracing::info!(
            identity = %base.identity,
            api = %addresses.api,
            rpc = %addresses.rpc,
            "the node is serving"
        );
        Node {
            config: base.config,
            identity: base.identity,
            metadata: self.metadata,
            storage: services.storage,
            admin: self.admin,
            readiness: self.readiness,
            addresses,
            serving: Servers { api, api_stop, rpc: self.rpc },
            tasks: self.tasks,
            superseded: self.superseded,
            folder: base.folder,
        }
    }

    /// Stops everything that has been started so far.
    pub(super) async fn abort(self) {
        self.tasks.join(TASKS_STOP_TIMEOUT).await;
        self.metadata.end_lines();
        self.rpc.end().await;
        self.metadata.close().await;
    }
}
