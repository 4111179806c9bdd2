//! A node's housekeeping tasks: boot registration, address updates, readiness checks and metrics.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use skep_chunks::clock::System;
use skep_cluster::config::{Config, DeviceConfig};
use skep_cluster::identity::{DataFolder, StoredIdentity};
use skep_cluster::peers::AddressBook;
use skep_cluster::rpc_server::Admission;
use skep_cluster::tls::{NodeTls, renewal};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{BootNumber, GroupId, NodeId};
use skep_raft::errors::{ProposeError, REMOVED};
use skep_raft::handle::Metadata;
use time::OffsetDateTime;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::port::ReadinessTracker;
use super::{Addresses, growth_mark};
use crate::telemetry::{self, Metrics, UPKEEP_INTERVAL};

const DEADLINE: Duration = Duration::from_secs(4);
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const FRESHNESS_INTERVAL: Duration = Duration::from_secs(1);
/// The largest clock offset from its peers at which a node is still ready.
const CLOCK_OFF_MAX: Duration = Duration::from_secs(10);

/// Returns the check that rejects removed nodes. A node that is not in the map yet is admitted: it
/// has a valid certificate, so it has just joined.
pub(super) fn admission(metadata: &Metadata) -> Admission {
    let metadata = metadata.clone();
    let applied = metadata.watch_system();
    // The check runs on every call, so the removed nodes are cached per applied index.
    let known: Mutex<Option<(u64, BTreeSet<NodeId>)>> = Mutex::default();
    Arc::new(move |node: NodeId| {
        let index = *applied.borrow();
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.as_ref().is_none_or(|(read_at, _removed)| *read_at != index) {
            let nodes = metadata
                .system_stale()
                .nodes()
                .map_err(|error| format!("this node cannot read the cluster map: {error}"))?;
            let removed = nodes.into_iter().filter(|node| node.state() == meta::NodeState::Removed);
            *known = Some((index, removed.map(|node| NodeId(node.id)).collect()));
        }
        match known.as_ref().is_some_and(|(_index, removed)| removed.contains(&node)) {
            true => Err(format!("node {node} {REMOVED}")),
            false => Ok(()),
        }
    })
}

/// Keeps the address book in sync with the local replica of the cluster map. It also stores the
/// addresses, because a node whose replica is damaged needs them to ask for help.
pub(super) async fn follow_addresses(
    metadata: Metadata,
    book: Arc<AddressBook>,
    folder: Arc<DataFolder>,
    devices: Vec<DeviceConfig>,
    identity: StoredIdentity,
    stop: CancellationToken,
) {
    let (members, mut changes) = watch::channel(Vec::<(NodeId, String)>::new());
    // A hung disk holds up only this loop.
    let storing = async {
        while changes.changed().await.is_ok() {
            let known = changes.borrow_and_update().clone();
            let path = folder.path().to_owned();
            let devices = devices.clone();
            let written = tokio::task::spawn_blocking(move || {
                growth_mark::store(&path, &growth_mark::own_devices(&devices, identity), &known)
            });
            if let Ok(Err(error)) = written.await {
                tracing::warn!(%error, "cannot store the addresses of the other nodes");
            }
        }
    };
    tokio::join!(learn_addresses(&metadata, &book, members, &stop), storing);
}

/// Copies the map's addresses into the book, and publishes those of the members when they change.
async fn learn_addresses(
    metadata: &Metadata,
    book: &AddressBook,
    published: watch::Sender<Vec<(NodeId, String)>>,
    stop: &CancellationToken,
) {
    let mut applied = metadata.watch_system();
    loop {
        applied.borrow_and_update();
        match metadata.system_stale().nodes() {
            Ok(nodes) => {
                let members = nodes.iter().filter(|node| node.state() != meta::NodeState::Removed);
                let known: Vec<_> =
                    members.map(|node| (NodeId(node.id), node.rpc_address.clone())).collect();
                book.learn(nodes.into_iter().map(|node| (NodeId(node.id), node.rpc_address)));
                if !known.is_empty() && known != *published.borrow() {
                    published.send_replace(known);
                }
            }
            Err(error) => tracing::error!(%error, "the cluster map cannot be read"),
        }
        match stop.run_until_cancelled(applied.changed()).await {
            Some(Ok(())) => {}
            Some(Err(_)) | None => return,
        }
    }
}

/// Builds the command that registers this process with the cluster.
pub(super) fn boot_registration(
    config: &Config,
    identity: StoredIdentity,
    addresses: Addresses,
) -> meta::RegisterBoot {
    let mut process = [0; 16];
    System.fill(&mut process);
    meta::RegisterBoot {
        node: identity.node.0,
        boot: identity.boot.0,
        api_address: config.api.advertise.clone().unwrap_or_else(|| addresses.api.to_string()),
        rpc_address: config.rpc.advertise.clone().unwrap_or_else(|| addresses.rpc.to_string()),
        version: skep_cluster::upgrade::version(),
        api_scheme: config.api_scheme().to_owned(),
        process: process.to_vec().into(),
    }
}

/// The task that registers this process's boot number.
pub(super) struct Registration {
    pub(super) metadata: Metadata,
    pub(super) readiness: ReadinessTracker,
    pub(super) folder: Arc<DataFolder>,
    /// Publishes the boot number once the cluster has granted it exclusively to this process.
    pub(super) registered: watch::Sender<Option<BootNumber>>,
    /// Cancelled if another process has used the number, in which case the node must restart.
    pub(super) superseded: CancellationToken,
}

impl Registration {
    /// Retries the registration until its outcome is known. The command is idempotent.
    pub(super) async fn run(self, register: meta::RegisterBoot, stop: CancellationToken) {
        let boot = BootNumber(register.boot);
        let cluster = meta::ClusterCommand {
            what: Some(meta::cluster_command::What::RegisterBoot(register)),
        };
        let command = meta::Command {
            what: Some(meta::command::What::Cluster(cluster)),
            ..meta::Command::default()
        };
        stop.run_until_cancelled(self.propose(boot, command)).await;
    }

    async fn propose(&self, boot: BootNumber, command: meta::Command) {
        let mut logged = false;
        loop {
            let deadline = tokio::time::Instant::now() + DEADLINE;
            let answer = self.metadata.propose(GroupId::SYSTEM, command.clone(), deadline).await;
            if let Err(error) = &answer {
                self.readiness.registration_failed(match error {
                    ProposeError::Rejected(rejection) => rejection.detail.clone(),
                    other => other.to_string(),
                });
            }
            match answer {
                Ok(_done) => {
                    self.registered.send_replace(Some(boot));
                    self.readiness.boot_registered();
                    return;
                }
                Err(ProposeError::Rejected(rejection))
                    if rejection.code() == meta::RejectionCode::Stale =>
                {
                    tracing::warn!(
                        detail = rejection.detail,
                        "the data folder is from a backup: this process needs a higher boot number"
                    );
                    // The next start takes a number above the one recorded here.
                    let folder = Arc::clone(&self.folder);
                    let known = BootNumber(rejection.value);
                    let recording = tokio::task::spawn_blocking(move || folder.record_boot(known));
                    match recording.await.expect("writing a file does not panic") {
                        Ok(()) => return self.superseded.cancel(),
                        Err(error) => tracing::error!(%error, "cannot record the boot number"),
                    }
                    tokio::time::sleep(DEADLINE).await;
                }
                Err(ProposeError::Rejected(rejection)) => {
                    tracing::error!(detail = rejection.detail, "the cluster rejected this process");
                    tokio::time::sleep(DEADLINE).await;
                }
                Err(error) => {
                    if !std::mem::replace(&mut logged, true) {
                        tracing::info!(%error, "cannot register with the cluster yet; retrying");
                    }
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
        }
    }
}

/// Periodically checks the clock offset, and that an up-to-date read of the system group succeeds.
pub(super) async fn watch_freshness(
    metadata: Metadata,
    readiness: ReadinessTracker,
    stop: CancellationToken,
) {
    let work = async {
        loop {
            let read = metadata.system(tokio::time::Instant::now() + DEADLINE).await;
            readiness.rejoining(metadata.is_rejoining());
            readiness.read(read.map(|_view| ()).map_err(|error| error.to_string()));
            let off = metadata
                .clock_offset_micros()
                .map(|micros| Duration::from_millis(micros.unsigned_abs() / 1_000));
            readiness.clock_off(off.filter(|off| *off > CLOCK_OFF_MAX));
            tokio::time::sleep(FRESHNESS_INTERVAL).await;
        }
    };
    stop.run_until_cancelled(work).await;
}

/// Measures the process and drains histograms.
pub(super) async fn measure(metrics: Metrics, tls: Arc<NodeTls>, stop: CancellationToken) {
    let started = Instant::now();
    loop {
        let left = renewal::ends_at(&tls.certificate())
            .map_or(time::Duration::ZERO, |end| end - OffsetDateTime::now_utc());
        telemetry::record_process(started.elapsed(), left);
        metrics.upkeep();
        if stop.run_until_cancelled(tokio::time::sleep(UPKEEP_INTERVAL)).await.is_none() {
            return;
        }
    }
}
