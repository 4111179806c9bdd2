//! Decides whether a node's files are encrypted, and checks the master key before they are opened.
//!
//! Invariants:
//! - The data folder's identity file decides. No flag or setting overrides it later.
//! - **The key is checked before anything is locked, recovered or written.** To the layers below,
//!   a wrong key could look like damage, which they would try to repair.

use std::path::{Path, PathBuf};

use skep_cipher::DiskKey;
use skep_devices::device_store::{OpenError, check_key};
use skep_metadata::level::Level;

use crate::config::Config;
use crate::disks::file_system::is_shared;
use crate::identity::{IdentityError, read_key_fingerprint};
use crate::master_key::{MasterKey, MasterKeyError};
use crate::node_errors::NodeStartError;
use crate::tls::authority::hex;

/// The level that a release must support to open encrypted folders.
pub const LEVEL: Level = Level::THREE;

/// The way in which a cluster stores its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtRest {
    /// The files are not encrypted.
    Plain,
    /// The files are encrypted with a key that is derived from the master key.
    Encrypted,
}

impl AtRest {
    /// Returns `Encrypted` for true, and `Plain` for false.
    pub fn encrypted_if(is_encrypted: bool) -> Self {
        if is_encrypted { Self::Encrypted } else { Self::Plain }
    }

    /// Reads the choice from a data folder.
    pub fn of(data_folder: &Path) -> Result<Self, IdentityError> {
        Ok(Self::encrypted_if(read_key_fingerprint(data_folder)?.is_some()))
    }

    /// Returns the key of the node's files, or `None` if they are plain.
    pub fn key(self, master: &MasterKey) -> Option<DiskKey> {
        (self == Self::Encrypted).then(|| master.disk_key())
    }
}

/// The reason why an encrypted folder stays closed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum UnlockError {
    #[error("{} is encrypted, and {source}", folder.display())]
    NoKey { folder: PathBuf, source: MasterKeyError },
    #[error(
        "{} is encrypted with another master key than the one in {}. Nothing was changed: put the \
         cluster's key in place, from another node or from its recovery sheet (`skep key import`)",
        folder.display(),
        key_file.display()
    )]
    WrongKey { folder: PathBuf, key_file: PathBuf },
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Device(#[from] OpenError),
}

impl From<UnlockError> for NodeStartError {
    fn from(error: UnlockError) -> Self {
        match error {
            UnlockError::Identity(error) => error.into(),
            error => Self::Refused(error.to_string()),
        }
    }
}

/// Returns the text by which folders name their key. It does not reveal the key.
pub fn fingerprint(key: &DiskKey) -> String {
    hex(&key.fingerprint())
}

/// Loads the master key for a folder that is encrypted under the `expected` fingerprint.
pub fn unlock(folder: &Path, expected: &str, key_file: &Path) -> Result<MasterKey, UnlockError> {
    let master = load(folder, key_file)?;
    require_fit(folder, expected, &master, key_file)?;
    Ok(master)
}

/// Fails unless `master`, which was read from `key_file`, has the `expected` fingerprint.
pub fn require_fit(
    folder: &Path,
    expected: &str,
    master: &MasterKey,
    key_file: &Path,
) -> Result<(), UnlockError> {
    if fingerprint(&master.disk_key()) == expected {
        return Ok(());
    }
    Err(UnlockError::WrongKey { folder: folder.to_owned(), key_file: key_file.to_owned() })
}

/// Returns the checked master key if the data folder is encrypted. A plain folder needs none.
pub fn unlock_node(config: &Config) -> Result<Option<MasterKey>, UnlockError> {
    let folder = &config.node.data_dir;
    let expected = read_key_fingerprint(folder)?;
    expected.map(|expected| unlock(folder, &expected, &config.node.master_key_file)).transpose()
}

/// Returns the checked key of the node's files, or `None` if they are plain.
pub fn node_key(config: &Config) -> Result<Option<DiskKey>, UnlockError> {
    Ok(unlock_node(config)?.as_ref().map(MasterKey::disk_key))
}

/// Like [`node_key`], for a node that has only its devices left.
pub fn key_of_devices(config: &Config) -> Result<Option<DiskKey>, UnlockError> {
    let encrypted = config.devices.iter().find(|device| check_key(&device.path, None).is_err());
    let Some(device) = encrypted else { return Ok(None) };
    let key = load(&device.path, &config.node.master_key_file)?.disk_key();
    check_devices(config, Some(&key))?;
    Ok(Some(key))
}

/// Fails if any configured folder holds a device that this key, or the lack of one, does not fit.
pub fn check_devices(config: &Config, key: Option<&DiskKey>) -> Result<(), OpenError> {
    config.devices.iter().try_for_each(|device| check_key(&device.path, key))
}

/// Returns advice if the master key lies on a disk that it should protect. Blocks.
pub(crate) fn exposed_key<'a>(
    config: &'a Config,
    devices: impl Iterator<Item = &'a Path>,
) -> Option<String> {
    let key_file = &config.node.master_key_file;
    let mut folders = std::iter::once(config.node.data_dir.as_path()).chain(devices);
    let beside = folders.find(|folder| is_shared(key_file, folder))?;
    Some(format!(
        "the master key {} shares a file system with {}, so that disk is enough to decrypt it; \
         move the key to another disk, and set `node.master_key_file`",
        key_file.display(),
        beside.display()
    ))
}

/// Refuses to begin encrypting with a key that would lie on a disk that it should protect. Blocks.
pub fn require_key_apart(config: &Config) -> Result<(), String> {
    let devices = config.devices.iter().map(|device| device.path.as_path());
    let Some(advice) = exposed_key(config, devices) else { return Ok(()) };
    Err(format!("nothing was changed, because {advice}; then run this command again"))
}

fn load(folder: &Path, key_file: &Path) -> Result<MasterKey, UnlockError> {
    MasterKey::load(key_file)
        .map_err(|source| UnlockError::NoKey { folder: folder.to_owned(), source })
}
