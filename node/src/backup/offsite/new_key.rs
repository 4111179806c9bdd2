//! Writes the master key and the join secret of a cluster that is restored with `--new-key`.
//!
//! The key belongs to a new cluster id, so every check of that id refuses the old sheet, the old
//! disks and the old nodes.
//!
//! Invariant: a key file is never overwritten, and is reused only if this restore has drawn it.

use std::path::Path;

use skep_chunks::clock::System;
use skep_cluster::config::Config;
use skep_cluster::master_key::{MasterKey, MasterKeyError};
use skep_cluster::tls::authority::hex;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN, MODE_SECRET};
use skep_placement::ids::ClusterId;
use zeroize::Zeroizing;

use crate::backup::prepare::lock_unused;
use crate::backup::{BackupError, unfinished_restore};

/// The file in the data folder that holds the new cluster id. It is written before the key.
const DRAWN_ID: &str = "restored-as";

/// Returns the key that an earlier attempt has drawn. Fails if the key file holds another.
pub(crate) fn drawn_before(config: &Config) -> Result<Option<MasterKey>, BackupError> {
    let key = match MasterKey::load(&config.node.master_key_file) {
        Err(MasterKeyError::Missing { .. }) => return Ok(None),
        loaded => loaded?,
    };
    let id = key.cluster().0;
    let drawn = durable_file::read(&config.node.data_dir.join(DRAWN_ID), id.len() as u64)?;
    if drawn.as_deref() != Some(id.as_slice()) {
        return Err(BackupError::KeyInPlace(config.node.master_key_file.clone()));
    }
    Ok(Some(key))
}

/// Stores a new join secret, if one is configured, and the new master key.
pub(crate) fn store(config: &Config) -> Result<MasterKey, BackupError> {
    let folder = lock_unused(config)?;
    let earlier = drawn_before(config)?;
    if let Some(file) = &config.rpc.join_secret_file {
        replace_join_secret(file).map_err(BackupError::JoinSecretKept)?;
    }
    if let Some(key) = earlier {
        return Ok(key);
    }
    let key = MasterKey::generate(ClusterId(System.new_id()))?;
    unfinished_restore::begin(folder.path())?;
    durable_file::write(&folder.path().join(DRAWN_ID), &key.cluster().0, MODE_PLAIN)?;
    key.store(&config.node.master_key_file)?;
    Ok(key)
}

fn replace_join_secret(file: &Path) -> Result<(), FileError> {
    let mut secret = Zeroizing::new([0_u8; 32]);
    System.fill(secret.as_mut_slice());
    durable_file::write(file, Zeroizing::new(hex(secret.as_slice())).as_bytes(), MODE_SECRET)
}
