//! The node's notes on the folder targets that it has used, and on the disks that held them.
//!
//! Invariant: a backup never takes the folder beneath a missing mount for its target.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_cluster::disks::file_system::number;
use skep_cluster::disks::folder::resolved;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};

const FILE: &str = "backup-targets.json";
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The notes. All paths are free of symbolic links.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct KnownFolders {
    targets: BTreeSet<String>,
    mount_points: BTreeSet<String>,
    /// The id of the backup that a command on this node has last added to each folder or bucket.
    #[serde(default)]
    last_backups: BTreeMap<String, String>,
}

impl KnownFolders {
    /// Damaged notes count as none, so that they stop no backup.
    pub(crate) fn load(data_folder: &Path) -> Self {
        let text = durable_file::read(&data_folder.join(FILE), FILE_BYTES_MAX).ok().flatten();
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }

    pub(crate) fn has_made(&self, backup: &str) -> bool {
        self.last_backups.values().any(|id| id == backup)
    }

    pub(crate) fn add_backup(data_folder: &Path, target: &str, id: &str) -> Result<(), FileError> {
        let mut notes = Self::load(data_folder);
        notes.last_backups.insert(target.to_owned(), id.to_owned());
        notes.store(data_folder)
    }

    pub(crate) fn has(&self, target: &Path) -> bool {
        self.targets.contains(&text_of(&resolved(target)))
    }

    /// Returns the folder above `target` on which a disk with backups is no longer mounted.
    pub(crate) fn missing_mount(&self, target: &Path) -> Option<PathBuf> {
        let is_missing =
            |folder: &&Path| self.mount_points.contains(&text_of(folder)) && !is_mounted(folder);
        resolved(target).ancestors().find(is_missing).map(Path::to_owned)
    }

    /// Notes a target, with the mounts above it as they are now.
    pub(crate) fn add(data_folder: &Path, target: &Path) -> Result<(), FileError> {
        let before = Self::load(data_folder);
        let mut notes = before.clone();
        let target = resolved(target);
        notes.targets.insert(text_of(&target));
        for folder in target.ancestors() {
            if is_mounted(folder) {
                notes.mount_points.insert(text_of(folder));
            } else {
                notes.mount_points.remove(&text_of(folder));
            }
        }
        if notes == before { Ok(()) } else { notes.store(data_folder) }
    }

    fn store(&self, data_folder: &Path) -> Result<(), FileError> {
        let text = serde_json::to_vec_pretty(self).expect("plain fields always serialize");
        durable_file::write(&data_folder.join(FILE), &text, MODE_PLAIN)
    }
}

/// Ignores bind mounts within a file system, which systemd makes for the node but not for a shell.
fn is_mounted(folder: &Path) -> bool {
    folder.parent().is_some_and(|parent| number(parent) != number(folder))
}

fn text_of(path: &Path) -> String {
    path.display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_is_missed_below_it_until_the_folder_is_accepted() {
        let data = tempfile::tempdir().unwrap();
        KnownFolders::add(data.path(), Path::new("/proc/target")).unwrap();
        let mut notes = KnownFolders::load(data.path());
        assert!(notes.mount_points.contains("/proc"));
        assert_eq!(notes.missing_mount(Path::new("/proc/target")), None);

        let disk = resolved(&data.path().join("disk"));
        notes.mount_points.insert(text_of(&disk));
        std::fs::write(data.path().join(FILE), serde_json::to_vec(&notes).unwrap()).unwrap();
        assert_eq!(notes.missing_mount(&disk.join("any/name")), Some(disk.clone()));
        assert_eq!(notes.missing_mount(&data.path().join("disk2")), None);
        KnownFolders::add(data.path(), &disk.join("new")).unwrap();
        assert_eq!(KnownFolders::load(data.path()).missing_mount(&disk.join("new")), None);
    }
}
