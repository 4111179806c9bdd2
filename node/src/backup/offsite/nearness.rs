//! Finds out if a target would be lost together with the node that writes to it.

use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, StatxFlags, statfs, statx};
use skep_cluster::config::Config;
use skep_cluster::disks::file_system::is_shared;
use skep_cluster::identity;
use skep_devices::device_store;

use super::location::TargetLocation;

/// The types that `statfs` reports for tmpfs, ramfs and overlayfs.
const EPHEMERAL_TYPES: [u32; 3] = [0x0102_1994, 0x8584_58f6, 0x794c_7630];
/// The files by which Docker and Podman mark a container.
const CONTAINER_MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];

/// The reason why a target is not off-site.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NearTarget {
    /// The target is a part of the node. Its backups do not count as good.
    Inside(NodeStorage),
    /// The target is on the file system of this device or data folder. That may be a shared
    /// storage system which is copied elsewhere, so its backups count.
    Beside(PathBuf),
}

/// A place that does not outlast its node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NodeStorage {
    /// A device or data folder.
    Folder(PathBuf),
    /// A container's own layer, or a file system in memory.
    Ephemeral,
}

impl NearTarget {
    /// Examines a target that exists.
    pub(crate) fn find(location: &TargetLocation, config: &Config) -> Option<Self> {
        let TargetLocation::Folder(target) = location else { return None };
        let devices = config.devices.iter().map(|device| device.path.as_path());
        let data_folder = config.node.data_dir.as_path();
        Self::ephemeral(target, data_folder)
            .or_else(|| Self::among(target, devices.chain([data_folder])))
    }

    /// A node whose own data does not last either is a trial, in which backups can be tried too.
    fn ephemeral(target: &Path, data_folder: &Path) -> Option<Self> {
        let is_lost_first = is_ephemeral(target) && !is_ephemeral(data_folder);
        is_lost_first.then_some(Self::Inside(NodeStorage::Ephemeral))
    }

    fn among<'a>(target: &Path, mut own: impl Iterator<Item = &'a Path>) -> Option<Self> {
        let target = target.canonicalize().ok()?;
        let is_beside = |folder: &&Path| folder.exists() && is_shared(folder, &target);
        // The files reveal the devices that a command has added, which are not configured.
        let names = [device_store::IDENTITY_FILE, identity::IDENTITY_FILE];
        let is_of_node = |folder: &&Path| names.iter().any(|name| folder.join(name).exists());
        match target.ancestors().take_while(is_beside).find(is_of_node) {
            Some(folder) => Some(Self::Inside(NodeStorage::Folder(folder.to_owned()))),
            None => own.find(is_beside).map(|folder| Self::Beside(folder.to_owned())),
        }
    }

    /// Returns the warning for the operator.
    pub(crate) fn warning(&self) -> String {
        match self {
            Self::Inside(NodeStorage::Ephemeral) => String::from(
                "the target is in a container's own layer or in memory, where it will not last, so \
                 it does not count as an off-site backup; mount a disk or share there",
            ),
            Self::Inside(NodeStorage::Folder(folder)) => format!(
                "the target is inside the node's own folder {}, so it does not count as an \
                 off-site backup",
                folder.display()
            ),
            Self::Beside(folder) => format!(
                "the target is on the same file system as {}, and would be lost with it; is its \
                 disk mounted?",
                folder.display()
            ),
        }
    }
}

fn is_ephemeral(folder: &Path) -> bool {
    let file_system = statfs(folder).ok().and_then(|found| u32::try_from(found.f_type).ok());
    // With FUSE, btrfs or ZFS as the engine's driver, the type does not reveal a container's layer.
    let is_container = CONTAINER_MARKS.iter().any(|mark| Path::new(mark).exists());
    let is_on_root = mount_id(folder).is_some_and(|id| mount_id(Path::new("/")) == Some(id));
    file_system.is_some_and(|it| EPHEMERAL_TYPES.contains(&it)) || (is_container && is_on_root)
}

fn mount_id(path: &Path) -> Option<u64> {
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID).ok()?;
    (found.stx_mask & StatxFlags::MNT_ID.bits() != 0).then_some(found.stx_mnt_id)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_target_that_does_not_last_counts_only_in_a_trial() {
        let memory = Path::new("/dev/shm");
        // Unlike a temporary folder, this is a mount of another type on every machine.
        let volume = Path::new("/proc");
        let found = NearTarget::ephemeral(memory, volume);
        assert_eq!(found, Some(NearTarget::Inside(NodeStorage::Ephemeral)));
        assert_eq!(NearTarget::ephemeral(volume, volume), None);
        assert_eq!(NearTarget::ephemeral(memory, memory), None);
    }

    #[test]
    fn a_target_in_or_beside_a_folder_of_the_node_is_found() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        for name in [device_store::IDENTITY_FILE, identity::IDENTITY_FILE] {
            let own = root.join(name).with_extension("");
            let link = own.with_extension("link");
            fs::create_dir_all(own.join("a/b")).unwrap();
            fs::write(own.join(name), "").unwrap();
            std::os::unix::fs::symlink(own.join("a"), &link).unwrap();
            let find = |target: &Path| NearTarget::among(target, [own.as_path()].into_iter());
            let inside = Some(NearTarget::Inside(NodeStorage::Folder(own.clone())));
            assert_eq!(find(&own.join("a/b")), inside);
            assert_eq!(find(&link), inside);
            assert_eq!(find(&own.join("..")), Some(NearTarget::Beside(own.clone())));
        }
        assert_eq!(NearTarget::among(&root, [Path::new("/proc")].into_iter()), None);
    }
}
