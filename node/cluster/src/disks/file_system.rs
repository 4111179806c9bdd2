//! Recognises file systems, and warns about those on which a node cannot keep its promises.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use skep_devices::file_system_type::type_of;
use skep_ports::Warning;

use super::folder::FolderRefusal;
use super::mount_table::Mount;
use crate::config::Config;

/// The types that `statfs` reports.
const TMPFS: u32 = 0x0102_1994;
const RAMFS: u32 = 0x8584_58f6;
const ZFS: u32 = 0x2fc1_2fc1;
const FUSE: u32 = 0x6573_5546;
const NFS: u32 = 0x6969;
const SMB: u32 = 0x517b;
const SMB2: u32 = 0xfe53_4d42;
const CIFS: u32 = 0xff53_4d42;

/// The purpose of a folder.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FolderUse {
    Data,
    Device,
}

/// Returns the warnings about the folders of a configuration.
pub fn configured_warnings(config: &Config) -> Vec<Warning> {
    warnings(&config.node.data_dir, config.devices.iter().map(|device| device.path.as_path()))
}

/// Returns the warnings about a node's folders, which need not exist yet.
pub(super) fn warnings<'a>(
    data_folder: &'a Path,
    devices: impl Iterator<Item = &'a Path>,
) -> Vec<Warning> {
    std::iter::once((data_folder, FolderUse::Data))
        .chain(devices.map(|device| (device, FolderUse::Device)))
        .filter_map(|(folder, purpose)| warning(folder, purpose, type_of(folder)?))
        .collect()
}

fn warning(folder: &Path, purpose: FolderUse, file_system: u32) -> Option<Warning> {
    let folder = folder.display();
    let unsupported =
        |name: &str| format!("on {name}, which is not supported: a crash can lose synced writes");
    let fault = match file_system {
        ZFS if purpose == FolderUse::Data => return Some(Warning::data_folder_on_zfs(folder)),
        TMPFS | RAMFS => "in memory (tmpfs or ramfs): a reboot erases it".to_owned(),
        FUSE => unsupported("FUSE"),
        NFS => unsupported("NFS"),
        SMB | SMB2 | CIFS => unsupported("SMB"),
        _ => return None,
    };
    let step = match purpose {
        FolderUse::Data => "stop the node, move the folder there, and set `node.data_dir`",
        FolderUse::Device => "`skep device replace ID --path FOLDER` moves a device there",
    };
    Some(Warning::unsafe_file_system(folder, fault, step))
}

/// Returns true if two folders, which need not exist yet, are on one file system.
pub fn is_shared(one: &Path, other: &Path) -> bool {
    let mounted = |path: &Path| Mount::of(path).map(|mount| mount.file_system);
    number(one) == number(other) || mounted(one).is_some_and(|it| mounted(other) == Some(it))
}

/// Returns the number by which the kernel knows the file system of a folder, which need not exist.
pub fn number(folder: &Path) -> Option<u64> {
    Some(folder.ancestors().find_map(|it| it.metadata().ok())?.dev())
}

/// Refuses the devices of a sole node if some, but not all, share a file system. They would seem to
/// survive the loss of a disk, although a chunk can have two shards on one.
pub fn check_apart(devices: &[&Path]) -> Result<(), FolderRefusal> {
    let Some([kept, surplus]) = partly_shared(devices, is_shared) else { return Ok(()) };
    Err(FolderRefusal::SharedDisk { surplus: surplus.to_owned(), kept: kept.to_owned() })
}

/// Returns the first two folders that share a file system, unless all do.
fn partly_shared<'a>(
    folders: &[&'a Path],
    are_shared: impl Fn(&Path, &Path) -> bool,
) -> Option<[&'a Path; 2]> {
    let pairs = (0..folders.len()).flat_map(|later| (0..later).map(move |early| [early, later]));
    let mut pairs = pairs.map(|pair| pair.map(|index| folders[index]));
    let are_all_shared = folders.iter().all(|folder| are_shared(folders[0], folder));
    pairs.find(|[one, other]| !are_all_shared && are_shared(one, other))
}

/// Returns true if a restart would erase the master key, but not the node's metadata.
#[must_use]
pub fn is_key_in_memory(config: &Config) -> bool {
    let is_in_memory = |path: &Path| matches!(type_of(path), Some(TMPFS | RAMFS));
    is_in_memory(&config.node.master_key_file) && !is_in_memory(&config.node.data_dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use skep_devices::file_system_type::BTRFS;

    #[test]
    fn devices_must_share_one_file_system_or_none() {
        let found = |folders: &'static str| {
            let folders: Vec<_> = folders.split_whitespace().map(Path::new).collect();
            partly_shared(&folders, |one, other| one.parent() == other.parent())
        };
        assert_eq!(["", "a/1", "a/1 a/2 a/3", "a/1 b/1 c/1"].map(found), [None; 4]);
        assert_eq!(found("a/1 b/1 b/2"), Some(["b/1", "b/2"].map(Path::new)));
        assert_eq!(found("a/1 a/2 b/1"), Some(["a/1", "a/2"].map(Path::new)));
    }

    #[test]
    fn a_warning_names_the_file_system_and_the_next_step() {
        let folder = Path::new("/d");
        for (purpose, step) in [(FolderUse::Data, "data_dir"), (FolderUse::Device, "replace")] {
            for (number, name) in [(FUSE, "FUSE"), (NFS, "NFS"), (CIFS, "SMB"), (TMPFS, "tmpfs")] {
                let text = warning(folder, purpose, number).unwrap().text;
                assert!(text.contains(name) && text.contains(step), "{text}");
            }
            assert_eq!(warning(folder, purpose, BTRFS), None);
        }
        assert_eq!(warning(folder, FolderUse::Device, ZFS), None);
    }
}
