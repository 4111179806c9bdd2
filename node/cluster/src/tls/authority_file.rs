//! A copy of the sealed key of the certificate authority, beside the node's credentials.
//!
//! The original is in the system group. But a new or damaged node needs a valid certificate to get
//! that group, and a command cannot read it.

use std::path::{Path, PathBuf};

use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_SECRET};
use time::OffsetDateTime;

use super::credentials::{FILE_BYTES_MAX, FOLDER};
use super::{Authority, NodeCredentials, renewal};
use crate::config::Config;
use crate::master_key::{MasterKey, SealPurpose};

fn path(data_folder: &Path) -> PathBuf {
    data_folder.join(FOLDER).join("authority.key.sealed")
}

fn read(data_folder: &Path) -> Option<Vec<u8>> {
    durable_file::read(&path(data_folder), FILE_BYTES_MAX).ok().flatten()
}

/// Stores the sealed key, unless it is empty or already there. Blocks.
pub fn store(data_folder: &Path, sealed_key: &[u8]) -> Result<(), FileError> {
    if sealed_key.is_empty() || read(data_folder).as_deref() == Some(sealed_key) {
        return Ok(());
    }
    durable_file::write(&path(data_folder), sealed_key, MODE_SECRET)
}

/// Loads the authority with this certificate, unless the copy is missing or damaged. Blocks.
pub fn open(data_folder: &Path, certificate: &[u8], master: &MasterKey) -> Option<Authority> {
    let key = master.open(SealPurpose::AuthorityKey, &read(data_folder)?).ok()?;
    Authority::from_parts(certificate, &key).ok()
}

/// Returns the stored credentials if they are valid now, and otherwise renews them in memory.
/// Returns `None` if that is not possible. Blocks.
pub fn valid_credentials(config: &Config, stored: &NodeCredentials) -> Option<NodeCredentials> {
    let now = OffsetDateTime::now_utc();
    if renewal::verify(stored, now).is_ok() {
        return Some(stored.clone());
    }
    let master = MasterKey::load(&config.node.master_key_file).ok()?;
    let authority = open(&config.node.data_dir, &stored.authority, &master)?;
    renewal::renew(stored, &authority, now).ok()
}
