//! Finds out if a target would be lost together with the node that writes to it.

use std::path::{Path, PathBuf};

use super::location::TargetLocation;
use crate::config::Config;
use crate::disks::file_system::is_shared;
use crate::{device_store, identity};

/// The reason why a target is not off-site.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NearTarget {
    /// The target is inside this device or data folder. Its backups do not count as good.
    Inside(PathBuf),
    /// The target is on the file system of this device or data folder. That may be a shared
    /// storage system which is copied elsewhere, so its backups count.
    Beside(PathBuf),
}

impl NearTarget {
    /// Examines a target that exists.
    pub(crate) fn find(location: &TargetLocation, config: &Config) -> Option<Self> {
        let TargetLocation::Folder(target) = location else { return None };
        let devices = config.devices.iter().map(|device| device.path.as_path());
        Self::among(target, devices.chain([config.node.data_dir.as_path()]))
    }

    fn among<'a>(target: &Path, mut own: impl Iterator<Item = &'a Path>) -> Option<Self> {
        let target = target.canonicalize().ok()?;
        let is_beside = |folder: &&Path| folder.exists() && is_shared(folder, &target);
        // The files reveal the devices that a command has added, which are not configured.
        let names = [device_store::IDENTITY_FILE, identity::IDENTITY_FILE];
        let is_of_node = |folder: &&Path| names.iter().any(|name| folder.join(name).exists());
        match target.ancestors().take_while(is_beside).find(is_of_node) {
            Some(folder) => Some(Self::Inside(folder.to_owned())),
            None => own.find(is_beside).map(|folder| Self::Beside(folder.to_owned())),
        }
    }

    /// Returns the warning for the operator.
    pub(crate) fn warning(&self) -> String {
        match self {
            Self::Inside(folder) => format!(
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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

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
            assert_eq!(find(&own.join("a/b")), Some(NearTarget::Inside(own.clone())));
            assert_eq!(find(&link), Some(NearTarget::Inside(own.clone())));
            assert_eq!(find(&own.join("..")), Some(NearTarget::Beside(own.clone())));
        }
        assert_eq!(NearTarget::among(&root, [Path::new("/proc")].into_iter()), None);
    }
}
