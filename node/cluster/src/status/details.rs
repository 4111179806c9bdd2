//! The part of the cluster status that each node must report itself: its certificates,
//! configuration, load and transfers.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use skep_chunks::chunk_rpc::server::LocalDevices;
use skep_chunks::workers::sweep::unknown;
use skep_placement::ids::NodeId;
use skep_ports::outside::OutsideOutages;
use skep_ports::protocols::ProtocolMeters;
use skep_ports::{ClusterStatus, NodeSetup, ProtocolStatus, TransferStatus, Warning, WarningKind};
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use time::OffsetDateTime;
use tokio::sync::watch;

use crate::config::Config;
use crate::disks::report::FolderReport;
use crate::tls::api::ServedCertificate;
use crate::tls::{NodeTls, renewal};

/// The words that precede each fault in the status and in `ok-to-stop`.
pub const CANNOT_RESTART: &str = "could not start again";

/// The source of this node's own facts.
#[derive(Clone, Debug)]
pub struct DetailsSource {
    setup: NodeSetup,
    devices: Option<LocalDevices>,
    tls: Arc<NodeTls>,
    served: Option<Arc<ServedCertificate>>,
    /// Counts the requests of each protocol.
    pub protocols: ProtocolMeters,
    /// The outside servers that are failing.
    pub outages: OutsideOutages,
    folders: watch::Receiver<FolderReport>,
    start_faults: watch::Receiver<Vec<Warning>>,
}

/// The facts of one node, as it sends them to another.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct NodeDetails {
    setup: Option<NodeSetup>,
    certificate_expires_at: Option<u64>,
    protocols: Vec<ProtocolStatus>,
    transfers: TransferStatus,
    #[serde(default)]
    pub(super) folders: FolderReport,
    /// The warnings about outside servers.
    #[serde(default)]
    outages: Vec<Warning>,
    /// The reasons why the node could not start again.
    #[serde(default)]
    start_faults: Vec<Warning>,
    /// The kinds of the start faults, of the folders' warnings and of the outages, in that order.
    #[serde(default)]
    warning_kinds: Vec<WarningKind>,
}

impl DetailsSource {
    /// Creates the source for a node that is starting with this configuration.
    pub fn new(
        node: NodeId,
        config: &Config,
        tls: Arc<NodeTls>,
        served: Option<Arc<ServedCertificate>>,
        folders: watch::Receiver<FolderReport>,
        start_faults: watch::Receiver<Vec<Warning>>,
    ) -> Self {
        let https = config.api.tls.as_ref().map(|tls| tls.certificate_file.as_path());
        let setup = NodeSetup {
            node: node.0,
            file: config.file.display().to_string(),
            api_listen: config.api.listen.to_string(),
            rpc_listen: config.rpc.listen.to_string(),
            public_url: config.api.public_url.clone(),
            trusted_proxies: config.api.trusted_proxies.iter().map(ToString::to_string).collect(),
            https_certificate_file: https.map(|file| file.display().to_string()),
            https_certificate_expires_at: None,
            connections_max: config.limits.connections_max,
            memory_budget_bytes: config.memory.budget_bytes,
            data_folder_room_bytes: None,
        };
        Self {
            setup,
            devices: None,
            tls,
            served,
            folders,
            start_faults,
            protocols: ProtocolMeters::default(),
            outages: OutsideOutages::default(),
        }
    }

    /// Adds what the sweep finds on these devices to the facts.
    pub fn with_devices(self, devices: LocalDevices) -> Self {
        Self { devices: Some(devices), ..self }
    }

    /// Returns the current facts.
    pub fn report(&self, metadata: &Metadata) -> NodeDetails {
        let mut transfers = TransferStatus::default();
        for name in [WorkerName::Repair, WorkerName::Move] {
            let own = metadata.worker(name).transfers();
            transfers.sources.extend(own.sources.iter().map(|device| device.0));
            transfers.targets.extend(own.targets.iter().map(|device| device.0));
        }
        let mut folders = self.folders.borrow().clone();
        folders.advice.extend(self.devices.as_ref().and_then(unknown::advice));
        let expiry = renewal::ends_at(&self.tls.certificate());
        let start_faults = self.start_faults.borrow().clone();
        let outages = self.outages.warnings(&metadata.system_stale());
        let warnings = start_faults.iter().chain(&folders.warnings).chain(&outages);
        NodeDetails {
            warning_kinds: warnings.map(|warning| warning.kind).collect(),
            setup: Some(NodeSetup {
                https_certificate_expires_at: self
                    .served
                    .as_ref()
                    .and_then(|it| it.ends_at())
                    .and_then(seconds),
                data_folder_room_bytes: Some(metadata.room_bytes()),
                ..self.setup.clone()
            }),
            certificate_expires_at: expiry.ok().and_then(seconds),
            protocols: self.protocols.report(self.setup.node),
            transfers,
            folders,
            outages,
            start_faults,
        }
    }
}

impl NodeDetails {
    /// Returns the facts of a node that does not respond or is still starting.
    pub(super) fn silent(node: NodeId) -> Self {
        Self { protocols: ProtocolMeters::silent(node.0), ..Self::default() }
    }

    /// Returns a sentence for each reason why `node` could not start again.
    pub(super) fn start_warnings(&self, node: NodeId) -> Vec<String> {
        let faults = self.start_faults.iter();
        faults.map(|fault| format!("node {} {CANNOT_RESTART}: {fault}", node.0)).collect()
    }

    /// Adds the facts of `node` to a status that already lists the nodes.
    pub(super) fn add_to(self, status: &mut ClusterStatus, node: NodeId) {
        if let Some(row) = status.nodes.iter_mut().find(|row| row.id == node.0) {
            row.certificate_expires_at = self.certificate_expires_at;
        }
        let mut kinds = self.warning_kinds.iter().copied();
        status.warnings.extend(Warning::join(self.start_warnings(node), &mut kinds));
        let reported = Warning::join(self.folders.warnings.iter().chain(&self.outages), kinds);
        status.warnings.extend(reported.into_iter().map(|warning| warning.reported_by(node.0)));
        self.folders.add_to(status, node);
        status.setups.extend(self.setup);
        status.protocols.extend(self.protocols);
        status.transfers.sources.extend(self.transfers.sources);
        status.transfers.targets.extend(self.transfers.targets);
    }
}

fn seconds(time: OffsetDateTime) -> Option<u64> {
    u64::try_from(time.unix_timestamp()).ok()
}
