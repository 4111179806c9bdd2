//! The folders on a node's devices that record what its data folder must not forget: the end of the
//! log, the boot number, and spare copies of states.
//!
//! Invariant: only the node's own devices are written or believed, never an empty mount point.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use skep_cluster::config::Config;
use skep_cluster::device_folders::DeviceFolders;
use skep_cluster::identity::StoredIdentity;
use skep_devices::device_store::{RECORDS_FOLDER, original_identity};
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};
use skep_placement::ids::BootNumber;
use skep_raft::log::END_MARK_FILE;
use skep_raft::options::DeviceFolderList;

const BOOT_FILE: &str = "boot";
const BOOT_BYTES: u64 = 16;

/// Returns a function that lists the folders at each call, because devices come and go.
pub(crate) fn folders(config: &Config, own: StoredIdentity) -> DeviceFolderList {
    let (data_dir, configured) = (config.node.data_dir.clone(), config.devices.clone());
    Arc::new(move || {
        let added = DeviceFolders::load(&data_dir).map(|list| list.in_use(&[])).unwrap_or_default();
        let mut devices: Vec<PathBuf> = added.into_iter().map(|device| device.path).collect();
        devices.extend(configured.iter().map(|device| device.path.clone()));
        devices.sort();
        devices.dedup();
        devices.retain(|device| {
            original_identity(device)
                .is_some_and(|it| (it.cluster, it.node) == (own.cluster, own.node))
        });
        devices.iter().map(|device| folder_on(device, own)).collect()
    })
}

/// Returns the highest boot number on record. Peers refuse a process with a lower one, so a data
/// folder that was put back could not even ask them for help.
pub(super) fn last_boot(folders: &[PathBuf]) -> Option<BootNumber> {
    let read = |folder: &PathBuf| {
        let bytes = durable_file::read(&folder.join(BOOT_FILE), BOOT_BYTES).ok()??;
        let boot = BootNumber(u64::from_le_bytes(*bytes.first_chunk()?));
        (bytes == encode(boot)).then_some(boot)
    };
    folders.iter().filter_map(read).max()
}

/// Records a boot number on every device that takes it.
pub(super) fn record_boot(folders: &[PathBuf], boot: BootNumber) {
    for folder in folders {
        let written = durable_file::create_folder(folder)
            .and_then(|()| durable_file::write(&folder.join(BOOT_FILE), &encode(boot), MODE_PLAIN));
        if let Err(error) = written {
            tracing::debug!(%error, "cannot record the boot number on a device");
        }
    }
}

/// Makes a device forget the log that a restore replaces.
pub(crate) fn forget_log(device: &Path, own: StoredIdentity) -> Result<(), FileError> {
    let mark = folder_on(device, own).join(END_MARK_FILE);
    if mark.exists() { durable_file::write(&mark, &[], MODE_PLAIN) } else { Ok(()) }
}

/// The name has the owner in it, in case the disk is used again without being wiped.
fn folder_on(device: &Path, own: StoredIdentity) -> PathBuf {
    device.join(RECORDS_FOLDER).join(format!("{}-{}", own.cluster, own.node))
}

/// Returns the number, followed by its complement as a check.
fn encode(boot: BootNumber) -> Vec<u8> {
    [boot.0, !boot.0].map(u64::to_le_bytes).concat()
}
