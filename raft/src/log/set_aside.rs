//! Reserved disk space for the metadata: a preallocated file that is halved whenever the disk is
//! full.
//!
//! A deletion must be written to the log, and so must the vote that lets a node start serving.
//! Without a reserve, a full disk would prevent both reads and the deletions that free space.
//!
//! Released space benefits everything in the data folder, not only the log.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::FallocateFlags;

use super::limits::{NEEDED_BYTES_FREE, SET_ASIDE_BYTES, SET_ASIDE_DIVISOR};

const NAME: &str = "set-aside";
/// The reserve's size is rounded down to a multiple of this many bytes.
const PIECE_BYTES: u64 = 256 * 1024;

/// The reserve file in the log's folder.
#[derive(Debug)]
pub(crate) struct SpaceReserve {
    path: PathBuf,
}

/// Free and total bytes of a file system.
#[derive(Clone, Copy, Debug)]
struct LogDiskUsage {
    free: u64,
    total: u64,
}

impl SpaceReserve {
    pub(crate) fn new(log_folder: &Path) -> Self {
        Self { path: log_folder.join(NAME) }
    }

    /// Releases half of the reserve. Returns false if it was already empty.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn release_half(&self) -> io::Result<bool> {
        let length = self.length()?;
        if length == 0 {
            return Ok(false);
        }
        let file = OpenOptions::new().write(true).open(&self.path)?;
        let left = length / 2 / PIECE_BYTES * PIECE_BYTES;
        file.set_len(left)?;
        // Some file systems reuse freed blocks only after a sync.
        file.sync_all()?;
        tracing::warn!(
            file = %self.path.display(),
            left,
            "the disk is full: releasing space reserved for the metadata"
        );
        Ok(true)
    }

    /// Fills the reserve if the disk has plenty of space, and releases some if it is nearly full.
    ///
    /// # Errors
    /// Any I/O error, including a file system that does not support preallocation.
    pub(crate) fn adjust(&self) -> io::Result<()> {
        let space = self.space()?;
        if space.free < NEEDED_BYTES_FREE {
            return self.release_half().map(|_some| ());
        }
        let wanted =
            SET_ASIDE_BYTES.min(space.total / SET_ASIDE_DIVISOR) / PIECE_BYTES * PIECE_BYTES;
        // Grow the reserve only if there is plenty of free space, so that growing it never causes
        // other writes to be rejected.
        let has_plenty = space.free >= space.total / 8 + wanted;
        if self.length()? >= wanted || !has_plenty {
            return Ok(());
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
        Ok(rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, wanted)?)
    }

    fn length(&self) -> io::Result<u64> {
        match self.path.metadata() {
            Ok(metadata) => Ok(metadata.len()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            Err(error) => Err(error),
        }
    }

    fn space(&self) -> io::Result<LogDiskUsage> {
        let folder = File::open(self.path.parent().unwrap_or_else(|| Path::new(".")))?;
        let found = rustix::fs::fstatvfs(&folder)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Ok(LogDiskUsage { free: bytes(found.f_bavail), total: bytes(found.f_blocks) })
    }
}

/// Releases reserved space until the node has enough to start. Call this before writing anything to
/// the data folder.
///
/// # Errors
/// Any I/O error.
pub fn make_room(log_folder: &Path) -> io::Result<()> {
    let set_aside = SpaceReserve::new(log_folder);
    if set_aside.length()? == 0 {
        return Ok(());
    }
    while set_aside.space()?.free < NEEDED_BYTES_FREE && set_aside.release_half()? {}
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_released_in_halves() {
        let folder = tempfile::tempdir().expect("a folder");
        let set_aside = SpaceReserve::new(folder.path());
        assert!(!set_aside.release_half().expect("a new folder"), "nothing is set aside yet");
        std::fs::write(&set_aside.path, vec![0; 1024 * 1024]).expect("a file");
        let mut lengths = Vec::new();
        while set_aside.release_half().expect("some is left") {
            lengths.push(set_aside.length().expect("a length"));
        }
        assert_eq!(lengths, [512 * 1024, 256 * 1024, 0]);
        make_room(folder.path()).expect("nothing to give up");
    }
}
