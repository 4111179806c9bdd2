//! Opens the node's devices. A new folder is first registered with the cluster, which assigns its
//! id, and is then initialised exactly once.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rocksdb::Cache;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DeviceId, GroupId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use skep_raft::options::{FREE_SPACE_FLOOR_BYTES_MAX, FREE_SPACE_FLOOR_PERCENT};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use super::{NodeBase, NodeStartError};
use crate::config::DeviceConfig;
use crate::device_folders::{DeviceFolder, DeviceFolders, weigh};
use crate::device_store::{DeviceEvent, DeviceIdentity, DeviceOptions, DeviceStore, RocksIndexes};
use crate::form::device_record;

const DEADLINE: Duration = Duration::from_secs(4);
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// The size of the block cache that the devices' indexes share.
const INDEX_CACHE_BYTES: usize = 64 << 20;
const EVENTS_QUEUED: usize = 256;

/// The devices of this node.
pub(super) struct OpenedDevices {
    pub(super) stores: BTreeMap<DeviceId, Arc<DeviceStore>>,
    /// Known devices that could not be opened, with the reason.
    pub(super) failed: BTreeMap<DeviceId, String>,
    pub(super) folders: Vec<(DeviceId, PathBuf)>,
    pub(super) events: mpsc::Receiver<DeviceEvent>,
}

/// Opens all configured devices.
///
/// **A dead disk does not take the node down.** A known device that cannot be opened is reported as
/// failed, just as if it had failed after start-up. Only a failure on a new device aborts start-up,
/// because that indicates a configuration error and no data is affected.
pub(super) async fn open(
    base: &NodeBase,
    metadata: &Metadata,
) -> Result<OpenedDevices, NodeStartError> {
    let mut list = DeviceFolders::load(base.folder.path())?;
    let entries = list.of(&base.config.devices)?;
    let (sender, events) = mpsc::channel(EVENTS_QUEUED);
    let indexes = Arc::new(RocksIndexes::new(Cache::new_lru_cache(INDEX_CACHE_BYTES), None));
    let mut opened = OpenedDevices {
        stores: BTreeMap::new(),
        failed: BTreeMap::new(),
        folders: Vec::new(),
        events,
    };
    for (device, entry) in base.config.devices.iter().zip(entries) {
        let id = match entry.device() {
            Some(id) => id,
            None => {
                let id = or_signal(register(base, metadata, device, &entry)).await?;
                list.set_device(&device.path, id)?;
                id
            }
        };
        let identity =
            DeviceIdentity { cluster: base.identity.cluster, node: base.identity.node, device: id };
        let mut options = DeviceOptions::new(device.path.clone(), identity, indexes.clone());
        options.initialize = !entry.made;
        options.events = Some(sender.clone());
        options.reserve_bytes = base.config.limits.device_reserve_bytes;
        if shares_file_system(&device.path, base.folder.path()) {
            options.reserve_bytes = options.reserve_bytes.max(2 * FREE_SPACE_FLOOR_BYTES_MAX);
            options.reserve_thousandths = 2 * 10 * FREE_SPACE_FLOOR_PERCENT;
        }
        opened.folders.push((id, device.path.clone()));
        match open_store(options).await {
            Ok(store) => {
                tracing::info!(device = %id, folder = %device.path.display(), "the device is open");
                opened.stores.insert(id, Arc::new(store));
            }
            Err(error) if entry.made => {
                tracing::error!(
                    device = %id,
                    %error,
                    "the device has failed: the node starts without it"
                );
                opened.failed.insert(id, error.to_string());
            }
            Err(error) => return Err(error),
        }
        if !entry.made {
            list.set_initialised(&device.path)?;
        }
    }
    Ok(opened)
}

/// Returns true if a device shares its file system with the metadata.
///
/// Such a device reserves twice the free space below which the metadata accepts only commands that
/// free space. Otherwise file data alone could block the creation of small files, folders and
/// users.
fn shares_file_system(device: &Path, data_folder: &Path) -> bool {
    let number = |path: &Path| {
        path.ancestors().find_map(|path| path.metadata().ok()).map(|metadata| metadata.dev())
    };
    number(device) == number(data_folder)
}

async fn open_store(options: DeviceOptions) -> Result<DeviceStore, NodeStartError> {
    let folder = options.folder.clone();
    if options.initialize {
        crate::durable_file::create_folder(&folder)?;
    }
    let store = tokio::task::spawn_blocking(move || DeviceStore::open(options)).await;
    Ok(store.map_err(|error| {
        NodeStartError::Refused(format!("opening {} failed: {error}", folder.display()))
    })??)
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
