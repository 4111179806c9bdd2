//! Tells a new disk from the empty folder that a bind mount shows while its disk is missing.
//!
//! The mount point of a bind mount is there with or without the disk. But without it, the mount
//! shows another folder of another file system: `/mnt/d1` of the root disk instead of `/`.
//!
//! Invariant: **without a record, only a whole file system counts as a new disk.** A record that
//! is lost, or was never written, can therefore only make the node wait for an operator.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};

use super::file_system::is_shared;
use super::folder::resolved;
use super::mount_table::Mount;
use crate::device_folders::{DeviceFolder, DeviceFolders};

/// The records have a file of their own, because 0.1.1 refuses new fields in `devices.json`.
const FILE: &str = "device-origins.json";
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The place that a folder really has, whichever mounts lead to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    /// The path of the folder within its file system.
    inner_path: String,
    /// True if the mount shows the whole file system.
    is_whole: bool,
    /// True if the file system also holds `/` or the data folder.
    is_system_disk: bool,
}

impl Origin {
    pub(super) fn of(folder: &Path, data_folder: &Path) -> Option<Self> {
        let mount = Mount::of(folder)?;
        let top = Path::new("/");
        let mut inner_path = mount.root.clone();
        inner_path.extend(resolved(folder).strip_prefix(&mount.point).ok()?);
        Some(Self {
            inner_path: inner_path.display().to_string(),
            is_whole: mount.root == top,
            is_system_disk: is_shared(folder, top) || is_shared(folder, data_folder),
        })
    }

    /// Returns true if this is the disk that `was` describes, or one that has taken its place.
    pub(super) fn can_follow(&self, was: Option<&Self>) -> bool {
        let Some(was) = was else { return self.is_whole };
        let has_fallen_back = self.is_system_disk && !was.is_system_disk;
        !has_fallen_back && (self.is_whole || self.inner_path == was.inner_path)
    }
}

/// The origin of a device or an offer. It lapses if an older release changes that one's entry.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct OriginRecord {
    nonce: [u8; 16],
    path: PathBuf,
    mount_point: Option<PathBuf>,
    origin: Origin,
}

impl OriginRecord {
    fn is_of(&self, entry: &DeviceFolder) -> bool {
        self.nonce == entry.nonce
            && self.path == entry.path
            && self.mount_point == entry.mount_point
    }
}

/// Returns the origin that a folder had when it was last opened or offered.
pub(super) fn recorded(data_folder: &Path, entry: &DeviceFolder) -> Option<Origin> {
    load(data_folder).into_iter().find(|record| record.is_of(entry)).map(|record| record.origin)
}

/// Durably records the origin of the entry with this nonce, and drops those of former entries.
pub(super) fn record(
    data_folder: &Path,
    list: &DeviceFolders,
    nonce: [u8; 16],
    origin: Origin,
) -> Result<(), FileError> {
    let Some(entry) = list.with_nonce(nonce).cloned() else { return Ok(()) };
    let new = OriginRecord { nonce, path: entry.path, mount_point: entry.mount_point, origin };
    let mut records = load(data_folder);
    if records.contains(&new) {
        return Ok(());
    }
    records.retain(|old| old.nonce != nonce && list.with_nonce(old.nonce).is_some());
    records.push(new);
    let file = data_folder.join(FILE);
    let text = serde_json::to_vec_pretty(&records)
        .map_err(|error| FileError::at("write", &file)(error.into()))?;
    durable_file::write(&file, &text, MODE_PLAIN)
}

/// An unreadable file counts as empty. Each device is recorded again when it is opened.
fn load(data_folder: &Path) -> Vec<OriginRecord> {
    let text = durable_file::read(&data_folder.join(FILE), FILE_BYTES_MAX).ok().flatten();
    text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::DeviceConfig;

    fn bound(root: &str) -> Origin {
        Origin { inner_path: root.to_owned(), is_whole: root == "/", is_system_disk: false }
    }

    #[test]
    fn a_folder_of_another_disk_is_no_replacement() {
        for (was, is, can_follow) in [
            (Some("/"), "/", true),
            (Some("/skep"), "/skep", true),
            (Some("/@data"), "/", true),
            (None, "/", true),
            (Some("/"), "/mnt/d1", false),
            (Some("/skep"), "/mnt/d1/skep", false),
            (None, "/mnt/d1", false),
        ] {
            assert_eq!(bound(is).can_follow(was.map(bound).as_ref()), can_follow, "{was:?} {is}");
        }
        let on_system_disk = Origin { is_system_disk: true, ..bound("/srv") };
        assert!(!on_system_disk.can_follow(Some(&bound("/srv"))));
        assert!(on_system_disk.can_follow(Some(&on_system_disk)));
    }

    #[test]
    fn a_record_holds_only_for_its_own_entry() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        std::fs::write(data.join(FILE), "damaged").unwrap();
        let mut list = DeviceFolders::load(data).unwrap();
        let entry = list.of(&[DeviceConfig { path: "/d".into(), weight: None }]).unwrap().remove(0);
        let offer = list.offer(&entry.path, None).unwrap();
        record(data, &list, offer, bound("/mnt/d")).unwrap();
        assert_eq!(recorded(data, &entry), None);
        for root in ["/old", "/"] {
            record(data, &list, entry.nonce, bound(root)).unwrap();
            assert_eq!(recorded(data, &entry), Some(bound(root)));
        }
        list.set_initialised(&entry.path, Some("/d".into())).unwrap();
        assert_eq!(recorded(data, list.with_nonce(entry.nonce).unwrap()), None);
        assert_eq!(recorded(data, list.with_nonce(offer).unwrap()), Some(bound("/mnt/d")));
    }
}
