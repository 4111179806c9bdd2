//! Keeps the restore of an older backup from replacing the newer spares on a node's devices.
//!
//! Invariant: only positions in the log are compared, so a wrong clock changes nothing.

use skep_cipher::DiskKey;
use skep_cluster::config::Config;
use skep_cluster::identity::StoredIdentity;
use skep_metadata::keys::KeyKind;
use skep_placement::ids::GroupId;
use skep_raft::consensus::recovery::stored_states::has_spare_beyond;
use skep_raft::consensus::replica::snapshot::SnapshotFolder;

use super::BackupError;
use super::folder::Backup;
use super::prepare::read_kinds;
use crate::node::device_records;
use crate::node::metadata::metadata_options;

/// Fails if a readable spare has commands that the backup lacks.
pub(super) fn refuse(
    config: &Config,
    backup: &Backup,
    identity: StoredIdentity,
    key: Option<&DiskKey>,
) -> Result<(), BackupError> {
    // The data folder must stay empty, so that `skep backup --offline` knows it to be lost.
    let name = format!("scratch-{}", identity.node);
    let scratch = SnapshotFolder::new(backup.inventories().with_file_name(name));
    let mut used = config.clone();
    scratch.path().clone_into(&mut used.node.data_dir);
    let mut options = metadata_options(&used, identity, false, key.cloned())?;
    options.device_folders = Some(device_records::folders(config, identity));
    for group in backup.groups.iter().map(|group| GroupId(group.id)) {
        let index = || Ok(read_kinds(backup, group, &[KeyKind::AppliedIndex])?.index()?);
        if has_spare_beyond::<BackupError>(&options, group, index)? {
            return Err(BackupError::NewerSpares(config.file.clone()));
        }
    }
    Ok(())
}
