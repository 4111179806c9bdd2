//! Opens the node's devices. A new folder is first registered with the cluster, which assigns its
//! id, and is then initialised exactly once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_cluster::config::DeviceConfig;
use skep_cluster::device_folders::{DeviceFolder, weigh};
use skep_cluster::disks::Disks;
use skep_cluster::disks::folder::check_unused;
use skep_cluster::disks::openings::{BEING_OPENED, DeviceOpenings, FinishedOpening};
use skep_cluster::node_errors::NodeStartError;
use skep_devices::device_store::{DeviceEvent, DeviceStore, OpenProgress};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DeviceId, GroupId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use super::NodeBase;
use crate::form::device_record;

const DEADLINE: Duration = Duration::from_secs(4);
const RETRY_PAUSE: Duration = Duration::from_millis(300);
const EVENTS_QUEUED: usize = 256;
/// The time after which the node serves without the devices that are still being opened.
const OPEN_WAIT_MAX: Duration = Duration::from_secs(10);

/// The devices of this node.
pub(super) struct OpenedDevices {
    pub(super) stores: BTreeMap<DeviceId, Arc<DeviceStore>>,
    /// Known devices that are not open, with the reason.
    pub(super) failed: BTreeMap<DeviceId, String>,
    pub(super) openings: DeviceOpenings,
    pub(super) disks: Arc<Disks>,
    pub(super) events: mpsc::Receiver<DeviceEvent>,
}

/// Opens all devices that are configured or were added by a command. Known ones open in parallel.
///
/// **A dead disk does not take the node down.** A known device that cannot be opened is reported as
/// failed, just as if it had failed after start-up. Only a failure on a new device aborts start-up,
/// because that indicates a configuration error and no data is affected.
pub(super) async fn open(
    base: &NodeBase,
    metadata: &Metadata,
) -> Result<OpenedDevices, NodeStartError> {
    let (sender, events) = mpsc::channel(EVENTS_QUEUED);
    let key = base.disk_key.clone();
    let disks = Arc::new(Disks::load(
        base.config.clone(),
        base.identity,
        key,
        metadata.clone(),
        sender,
        usize::try_from(base.config.memory.index_cache_bytes).unwrap_or(usize::MAX),
    )?);
    let (mut stores, mut failed) = (BTreeMap::new(), BTreeMap::new());
    let mut openings = DeviceOpenings::default();
    for entry in disks.folders() {
        if disks.is_lost(&entry) {
            continue;
        }
        let id = match entry.device() {
            Some(id) => id,
            None => {
                // Check the folder before registering it. Otherwise an unusable folder would leave
                // a useless device in the cluster map.
                check_unused(&entry.path)?;
                let device = disks.settings(&entry.path);
                let id = or_signal(register(base, metadata, &device, &entry)).await?;
                disks.list().set_device(&entry.path, id)?;
                id
            }
        };
        if entry.made || entry.added {
            openings.begin(&disks, entry, id);
        } else {
            let open = move |disks: &Disks| disks.open(&entry, id, &OpenProgress::default());
            stores.insert(id, Arc::new(disks.run(open).await?));
        }
    }
    let deadline = tokio::time::Instant::now() + OPEN_WAIT_MAX;
    while let Ok(Some(FinishedOpening { id, store })) =
        tokio::time::timeout_at(deadline, openings.finished()).await
    {
        match store {
            Ok(store) => drop(stores.insert(id, Arc::new(store))),
            Err(error) => {
                tracing::error!(
                    device = %id,
                    %error,
                    "the device has failed: the node starts without it"
                );
                failed.insert(id, error.to_string());
            }
        }
    }
    for device in openings.under_way().keys() {
        tracing::warn!(%device, "the node serves without this device until its index is ready");
        failed.insert(*device, BEING_OPENED.to_owned());
    }
    disks.run(Disks::update_report).await;
    Ok(OpenedDevices { stores, failed, openings, disks, events })
}

/// Registers a device and returns its id, retrying until the cluster responds.
async fn register(
    base: &NodeBase,
    metadata: &Metadata,
    device: &DeviceConfig,
    entry: &DeviceFolder,
) -> Result<DeviceId, NodeStartError> {
    let record = device_record(base.identity.node, weigh(device)?, device);
    let add = meta::AddDevice {
        device: Some(record),
        nonce: bytes::Bytes::copy_from_slice(&entry.nonce),
    };
    let cluster = meta::ClusterCommand { what: Some(meta::cluster_command::What::AddDevice(add)) };
    let command = meta::Command {
        what: Some(meta::command::What::Cluster(cluster)),
        ..meta::Command::default()
    };
    // The cluster must not count on a device that it cannot reach.
    super::first_call::wait(metadata, base.identity.node).await;
    let mut logged = false;
    loop {
        match metadata
            .propose(GroupId::SYSTEM, command.clone(), tokio::time::Instant::now() + DEADLINE)
            .await
        {
            Ok(proposed) => return Ok(DeviceId(proposed.done.number)),
            Err(ProposeError::Rejected(rejection)) => {
                let message = format!(
                    "the cluster rejected the device {}: {}",
                    device.path.display(),
                    rejection.detail
                );
                return Err(NodeStartError::Refused(message));
            }
            Err(error) => {
                if !std::mem::replace(&mut logged, true) {
                    tracing::info!(
                        %error,
                        folder = %device.path.display(),
                        "waiting for the cluster to register the new device"
                    );
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Runs `work`, but fails as soon as the process receives SIGTERM or SIGINT.
async fn or_signal<T>(
    work: impl Future<Output = Result<T, NodeStartError>>,
) -> Result<T, NodeStartError> {
    let refused = |error: std::io::Error| {
        NodeStartError::Refused(format!("cannot install signal handlers: {error}"))
    };
    let mut terminate = signal(SignalKind::terminate()).map_err(refused)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(refused)?;
    let ended = || {
        Err(NodeStartError::Refused(
            "the node was stopped before the cluster had registered its devices".to_owned(),
        ))
    };
    tokio::select! {
        done = work => done,
        _signal = terminate.recv() => ended(),
        _signal = interrupt.recv() => ended(),
    }
}
