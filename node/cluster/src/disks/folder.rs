//! Decides whether a folder may become a device. Nothing here writes to it.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use indicatif::HumanBytes;
use skep_devices::device_store::{DeviceIdentity, OpenError, identity_of, is_vacant};
use skep_devices::durable_file::FileError;

use super::mount_table::mount_id;
use super::origin::{self, Origin};
use crate::device_folders::{DeviceFolder, DeviceFoldersError};
use crate::node_errors::NodeStartError;
use crate::writable::{UnwritableFolder, check_writable};

/// The reason why a folder cannot become a device.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum FolderRefusal {
    #[error("name the new folder by an absolute path without `..`")]
    NotAbsolute,
    #[error(
        "{} overlaps {}, which this node uses already; choose a folder on another disk",
        .folder.display(), .taken.display()
    )]
    Overlaps { folder: PathBuf, taken: PathBuf },
    #[error(
        "the folder {} holds {found} or a copy of it, and a disk cannot serve twice; choose \
         another folder. A copy that replaces its original needs `skep device adopt`, and its \
         path in the configuration in place of the original's. A disk that a restore left out \
         needs a new restore, or must be emptied",
        .folder.display()
    )]
    Copied { folder: PathBuf, found: DeviceIdentity },
    #[error(
        "the disk of {} is not mounted at {}; mount it or its replacement there, or name a folder \
         with `skep device replace {device} --path FOLDER`",
        .folder.display(), .mount_point.display()
    )]
    NotMounted { folder: PathBuf, mount_point: PathBuf, device: String },
    #[error(
        "the disk of {} is not mounted, it seems: the mount at {} shows a folder that is not \
         known to be on it. Mount the disk, and restart the node's container or service. If this \
         is a new disk, run `skep device replace {device} --path {}`",
        .folder.display(), .mount_point.display(), .folder.display()
    )]
    OtherOrigin { folder: PathBuf, mount_point: PathBuf, device: String },
    #[error(
        "the data needs {}, but {} has only {} free; choose a larger disk, or spread the data with \
         `skep device add` and `skep device remove`",
        HumanBytes(*.needed_bytes), .folder.display(), HumanBytes(*.free_bytes)
    )]
    TooSmall { folder: PathBuf, needed_bytes: u64, free_bytes: u64 },
    #[error(
        "{} is on the same file system as {}, so a single node would lose files with that disk, \
         although it has another; remove {} from the devices, and use one folder on each disk",
        .surplus.display(), .kept.display(), .surplus.display()
    )]
    SharedDisk { surplus: PathBuf, kept: PathBuf },
    #[error(transparent)]
    Device(#[from] OpenError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    List(#[from] DeviceFoldersError),
    #[error(transparent)]
    Unwritable(#[from] UnwritableFolder),
}

impl From<FolderRefusal> for NodeStartError {
    fn from(refusal: FolderRefusal) -> Self {
        Self::Refused(refusal.to_string())
    }
}

/// Checks that a folder is empty or does not exist.
pub fn check_unused(folder: &Path) -> Result<(), FolderRefusal> {
    if let Some(found) = identity_of(folder)? {
        return Err(FolderRefusal::Copied { folder: folder.to_owned(), found });
    }
    match is_vacant(folder) {
        Ok(false) => Err(OpenError::NotEmpty { folder: folder.to_owned() }.into()),
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(FileError::at("read", folder)(error).into())
        }
        Ok(true) | Err(_) => Ok(()),
    }
}

/// Checks that a folder is writable or can be created, and does not overlap those in `taken`.
pub(super) fn check_place(folder: &Path, taken: &[PathBuf]) -> Result<(), FolderRefusal> {
    if !folder.is_absolute() || folder.components().any(|part| part == Component::ParentDir) {
        return Err(FolderRefusal::NotAbsolute);
    }
    let existing = folder.parent().filter(|_parent| !folder.exists()).unwrap_or(folder);
    check_writable(existing)?;
    let real = resolved(folder);
    let overlaps = |other: &PathBuf| other.starts_with(&real) || real.starts_with(other);
    match taken.iter().map(|other| resolved(other)).find(overlaps) {
        Some(taken) => Err(FolderRefusal::Overlaps { folder: folder.to_owned(), taken }),
        None => Ok(()),
    }
}

/// Checks that the file system that holds a folder, or would hold it, has this much free space.
pub(super) fn check_room(folder: &Path, needed_bytes: u64) -> Result<(), FolderRefusal> {
    let existing = folder.ancestors().find(|path| path.exists()).unwrap_or(folder);
    let found = rustix::fs::statvfs(existing)
        .map_err(|error| FileError::at("measure", existing)(error.into()))?;
    let free_bytes = found.f_bavail.saturating_mul(found.f_frsize);
    if free_bytes < needed_bytes {
        return Err(FolderRefusal::TooSmall {
            folder: folder.to_owned(),
            needed_bytes,
            free_bytes,
        });
    }
    Ok(())
}

/// Checks that a folder is mounted as before.
///
/// A new disk and an unmounted one both leave an empty folder. But the folder of an unmounted disk
/// belongs to the parent file system, so its mount point or its [`Origin`] differs.
pub(super) fn check_mounted(entry: &DeviceFolder, data_folder: &Path) -> Result<(), FolderRefusal> {
    // A folder of the root file system has no disk that could be missing.
    let Some(point) = entry.mount_point.clone().filter(|it| it != Path::new("/")) else {
        return Ok(());
    };
    let folder = entry.path.clone();
    let device = entry.device().map_or_else(|| "ID".to_owned(), |id| id.0.to_string());
    if !mount_point(&folder).is_some_and(|is| is.starts_with(&point)) {
        return Err(FolderRefusal::NotMounted { folder, mount_point: point, device });
    }
    let was = origin::recorded(data_folder, entry);
    // An offer can lack a record, and then nothing speaks against the folder that was chosen.
    let is_chosen = !entry.made && was.is_none();
    if is_chosen || Origin::of(&folder, data_folder).is_some_and(|is| is.can_follow(was.as_ref())) {
        return Ok(());
    }
    Err(FolderRefusal::OtherOrigin { folder, mount_point: point, device })
}

/// Returns the top folder of the file system that holds a folder, or would hold it.
pub fn mount_point(folder: &Path) -> Option<PathBuf> {
    let real = folder.ancestors().find_map(|path| path.canonicalize().ok())?;
    // A bind mount has the device number of its source, but a mount id of its own.
    let number = |path: &Path| Some((path.metadata().ok()?.dev(), mount_id(path)));
    let own = number(&real)?;
    real.ancestors().take_while(|path| number(path) == Some(own)).last().map(Path::to_owned)
}

/// Resolves the symbolic links in the part of a path that exists.
pub fn resolved(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_missing| match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) => resolved(parent).join(name),
        _ => path.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_needs_room_for_the_data_that_is_to_move_there() {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("new");
        check_room(&folder, 1).unwrap();
        assert!(matches!(check_room(&folder, u64::MAX), Err(FolderRefusal::TooSmall { .. })));
    }
}
