//! Warns about file systems on which a node cannot keep its promises.

use std::path::Path;

use crate::config::Config;

/// The types that `statfs` reports.
const TMPFS: u32 = 0x0102_1994;
const RAMFS: u32 = 0x8584_58f6;
const ZFS: u32 = 0x2fc1_2fc1;

/// Returns the warnings about the folders of a configuration.
pub(crate) fn configured_warnings(config: &Config) -> Vec<String> {
    warnings(&config.node.data_dir, config.devices.iter().map(|device| device.path.as_path()))
}

/// Returns the warnings about a node's folders, which need not exist yet.
pub(super) fn warnings<'a>(
    data_folder: &'a Path,
    devices: impl Iterator<Item = &'a Path>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    if type_of(data_folder) == Some(ZFS) {
        warnings.push(format!(
            "{} is on ZFS, where Skep cannot reserve space for a full disk: give it a dataset of \
             its own with a `refreservation`",
            data_folder.display()
        ));
    }
    for folder in std::iter::once(data_folder).chain(devices) {
        if matches!(type_of(folder), Some(TMPFS | RAMFS)) {
            let folder = folder.display();
            warnings.push(format!("{folder} is in memory (tmpfs or ramfs): a reboot erases it"));
        }
    }
    warnings
}

fn type_of(folder: &Path) -> Option<u32> {
    let found = folder.ancestors().find_map(|path| rustix::fs::statfs(path).ok())?;
    u32::try_from(found.f_type).ok()
}
