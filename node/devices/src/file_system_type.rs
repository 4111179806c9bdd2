//! Asks the kernel for the type of a folder's file system.

use std::path::Path;

/// The type that `statfs` reports for btrfs.
pub const BTRFS: u32 = 0x9123_683e;

/// Returns false if a hole in a file may keep its space, although `st_blocks` falls. btrfs frees an
/// extent only as a whole.
pub(crate) fn frees_holes(folder: &Path) -> bool {
    type_of(folder) != Some(BTRFS)
}

/// Returns the type that `statfs` reports for a folder, which need not exist.
pub fn type_of(folder: &Path) -> Option<u32> {
    let found = folder.ancestors().find_map(|path| rustix::fs::statfs(path).ok())?;
    u32::try_from(found.f_type).ok()
}
