//! Maps this node's device folders to the ids that the cluster assigned, in `devices.json`.
//!
//! Invariants:
//! - A folder is initialised as a device only once. After that, an empty folder indicates a missing
//!   or replaced disk, and can only become a device with a new id.
//! - A device's nonce is durable before it is registered, so that a retry gets the same id.

mod moves;

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_chunks::clock::System;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};
use skep_placement::ids::DeviceId;

use crate::config::DeviceConfig;

const FILE: &str = "devices.json";
const FORMAT: u32 = 1;
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The maximum number of offers (folders that await a device id) to keep. Older offers can be
/// dropped: their commands were refused or never proposed.
const OFFERS_MAX: usize = 64;
const GIB: u64 = 1 << 30;

/// The entry of one device folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeviceFolder {
    /// The path of the folder.
    pub path: PathBuf,
    /// A random value by which the cluster recognises a repeated registration.
    pub nonce: [u8; 16],
    /// The id that the cluster assigned, or 0 before registration.
    device: u64,
    /// True once the folder has been initialised as this device.
    pub made: bool,
    /// True if a command added the folder, so that it is used without being configured.
    #[serde(default)]
    pub added: bool,
    /// The mount point of the folder's file system when the folder was last opened or offered.
    pub mount_point: Option<PathBuf>,
}

impl DeviceFolder {
    fn new(path: &Path) -> Self {
        let (path, nonce) = (path.to_owned(), System.new_id());
        Self { path, nonce, device: 0, made: false, added: false, mount_point: None }
    }

    /// Returns the id that the cluster assigned, if any.
    pub fn device(&self) -> Option<DeviceId> {
        (self.device != 0).then_some(DeviceId(self.device))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct DevicesFile {
    format: u32,
    devices: Vec<DeviceFolder>,
    #[serde(default)]
    offers: Vec<DeviceFolder>,
}

/// An error while reading or writing the device list.
#[derive(Debug, thiserror::Error)]
pub enum DeviceFoldersError {
    /// The file or a folder cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The file is malformed or has another format version.
    #[error(
        "{} is not a device list of format {FORMAT}: restore it from a backup or run the version \
         that wrote it ({why})",
        path.display()
    )]
    Malformed {
        /// The path of the file.
        path: PathBuf,
        /// The parse error.
        why: String,
    },
}

/// The persistent list of this node's device folders.
#[derive(Debug)]
pub struct DeviceFolders {
    file: PathBuf,
    folders: Vec<DeviceFolder>,
    /// The folders that become devices if the cluster assigns an id to their nonce.
    offers: Vec<DeviceFolder>,
}

impl DeviceFolders {
    /// Reads the list from a data folder. A missing file yields an empty list.
    ///
    /// # Errors
    /// [`DeviceFoldersError`] if the file is unreadable or malformed.
    pub fn load(data_folder: &Path) -> Result<Self, DeviceFoldersError> {
        let file = data_folder.join(FILE);
        let malformed = |why: String| DeviceFoldersError::Malformed { path: file.clone(), why };
        let (folders, offers) = match durable_file::read(&file, FILE_BYTES_MAX)? {
            None => (Vec::new(), Vec::new()),
            Some(text) => {
                let stored: DevicesFile =
                    serde_json::from_slice(&text).map_err(|error| malformed(error.to_string()))?;
                if stored.format != FORMAT {
                    return Err(malformed(format!("it has format {}", stored.format)));
                }
                (stored.devices, stored.offers)
            }
        };
        Ok(Self { file, folders, offers })
    }

    /// Returns the entry of each configured device. New devices first get a durable nonce.
    ///
    /// # Errors
    /// The list cannot be written.
    pub fn of(
        &mut self,
        configured: &[DeviceConfig],
    ) -> Result<Vec<DeviceFolder>, DeviceFoldersError> {
        let known = self.folders.len();
        for device in configured {
            if !self.folders.iter().any(|folder| folder.path == device.path) {
                let entry = self.take_offer(&device.path);
                self.folders.push(entry);
            }
        }
        if self.folders.len() > known {
            self.store()?;
        }
        let entry = |device: &DeviceConfig| {
            self.folders.iter().find(|folder| folder.path == device.path).cloned()
        };
        Ok(configured.iter().filter_map(entry).collect())
    }

    /// Returns the folders that are configured or were added by a command.
    pub fn in_use(&self, configured: &[DeviceConfig]) -> Vec<DeviceFolder> {
        let is_used = |folder: &&DeviceFolder| {
            folder.added || configured.iter().any(|device| device.path == folder.path)
        };
        self.folders.iter().filter(is_used).cloned().collect()
    }

    /// Returns the device or the offer that has this nonce.
    pub(crate) fn with_nonce(&self, nonce: [u8; 16]) -> Option<&DeviceFolder> {
        self.folders.iter().chain(&self.offers).find(|entry| entry.nonce == nonce)
    }

    /// Durably offers a folder as a new device. Returns its nonce, which stays the same until the
    /// offer is accepted, so that two commands for one folder get one id.
    pub(crate) fn offer(
        &mut self,
        path: &Path,
        mount_point: Option<PathBuf>,
    ) -> Result<[u8; 16], DeviceFoldersError> {
        let offer = DeviceFolder { added: true, mount_point, ..self.take_offer(path) };
        let nonce = offer.nonce;
        self.offers.insert(0, offer);
        self.offers.truncate(OFFERS_MAX);
        self.store().map(|()| nonce)
    }

    /// Accepts each offer to which the cluster has assigned an id: the offer becomes its folder's
    /// entry in the list.
    pub(crate) fn accept_offers(
        &mut self,
        id_of: impl Fn([u8; 16]) -> Option<DeviceId>,
    ) -> Result<(), DeviceFoldersError> {
        for offer in self.offers.clone() {
            let Some(DeviceId(device)) = id_of(offer.nonce) else { continue };
            self.take_offer(&offer.path);
            self.folders.retain(|folder| folder.path != offer.path);
            self.folders.push(DeviceFolder { device, ..offer });
            self.store()?;
        }
        Ok(())
    }

    /// Removes and returns the offer of a folder, or else creates an entry with a new nonce.
    fn take_offer(&mut self, path: &Path) -> DeviceFolder {
        let found = self.offers.iter().position(|offer| offer.path == path);
        found.map_or_else(|| DeviceFolder::new(path), |place| self.offers.remove(place))
    }

    /// Records the id that the cluster assigned to a folder.
    ///
    /// # Errors
    /// The list cannot be written.
    pub fn set_device(&mut self, path: &Path, device: DeviceId) -> Result<(), DeviceFoldersError> {
        self.change(path, |folder| folder.device = device.0)
    }

    /// Records that a folder has been initialised as a device.
    ///
    /// # Errors
    /// The list cannot be written.
    pub fn set_initialised(
        &mut self,
        path: &Path,
        mount_point: Option<PathBuf>,
    ) -> Result<(), DeviceFoldersError> {
        self.change(path, |folder| (folder.made, folder.mount_point) = (true, mount_point))
    }

    /// Records that a folder is used without being configured.
    pub fn set_added(&mut self, path: &Path) -> Result<(), DeviceFoldersError> {
        self.change(path, |folder| folder.added = true)
    }

    fn change(
        &mut self,
        path: &Path,
        change: impl FnOnce(&mut DeviceFolder),
    ) -> Result<(), DeviceFoldersError> {
        if let Some(folder) = self.folders.iter_mut().find(|folder| folder.path == path) {
            change(folder);
        }
        self.store()
    }

    fn store(&self) -> Result<(), DeviceFoldersError> {
        let stored = DevicesFile {
            format: FORMAT,
            devices: self.folders.clone(),
            offers: self.offers.clone(),
        };
        let text = serde_json::to_vec_pretty(&stored).map_err(|error| {
            DeviceFoldersError::Malformed { path: self.file.clone(), why: error.to_string() }
        })?;
        Ok(durable_file::write(&self.file, &text, MODE_PLAIN)?)
    }
}

/// Returns the weight of a new device in GiB: the configured value, or the size of its file system.
/// Creates the folder if it is missing.
///
/// # Errors
/// The folder cannot be created or measured.
pub fn weigh(device: &DeviceConfig) -> Result<u64, FileError> {
    durable_file::create_folder(&device.path)?;
    expected_weight(device)
}

/// Returns the weight that [`weigh`] would give a folder, without creating it.
pub(crate) fn expected_weight(device: &DeviceConfig) -> Result<u64, FileError> {
    if let Some(weight) = device.weight {
        return Ok(weight);
    }
    let existing = device.path.ancestors().find(|path| path.exists()).unwrap_or(&device.path);
    let found = rustix::fs::statvfs(existing)
        .map_err(|error| FileError::at("measure", &device.path)(error.into()))?;
    Ok((found.f_blocks.saturating_mul(found.f_frsize) / GIB).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_keeps_its_nonce_and_its_id() {
        let data = tempfile::tempdir().unwrap();
        let config = |name: &str| DeviceConfig { path: data.path().join(name), weight: None };
        let first =
            DeviceFolders::load(data.path()).unwrap().of(&[config("a"), config("b")]).unwrap();
        assert_ne!(first[0].nonce, first[1].nonce);
        let mut again = DeviceFolders::load(data.path()).unwrap();
        assert_eq!(
            again.of(&[config("b"), config("a")]).unwrap(),
            [first[1].clone(), first[0].clone()]
        );
        again.set_device(&first[0].path, DeviceId(7)).unwrap();
        again.set_initialised(&first[0].path, None).unwrap();
        let known =
            DeviceFolders::load(data.path()).unwrap().of(&[config("a"), config("c")]).unwrap();
        assert_eq!((known[0].device(), known[0].made), (Some(DeviceId(7)), true));
        assert_eq!((known[1].device(), known[1].made), (None, false));
        assert!(weigh(&config("a")).unwrap() >= 1);
        assert_eq!(weigh(&DeviceConfig { weight: Some(9), ..config("a") }).unwrap(), 9);
        std::fs::write(data.path().join(FILE), r#"{"format":2,"devices":[]}"#).unwrap();
        assert!(DeviceFolders::load(data.path()).unwrap_err().to_string().contains("format 2"));
    }
}
