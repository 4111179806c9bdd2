//! Finds replicas whose stored data is wrong, and rebuilds them from their peers.
//!
//! A replica's [`damage`] is recorded when a read or write fails, or when a [`comparison`] finds
//! that its [`rows`] differ from those of the other replicas. [`rebuild`] then replaces the state
//! with a [`state_copy`]. The replica keeps its log, its vote and its Raft id, so this needs no
//! quorum. A sole voter takes the copy from its [`spare`]. A [`diverged`] state is set aside.
//!
//! A log that cannot be opened may have lost votes and acknowledged entries. Its Raft ids are
//! therefore never used again: the node must [`rejoin`] its groups under new ones. A
//! [`rollback`] of the whole node leaves a log that looks intact, and only peers can reveal it:
//! a leader by a [`reversion`], and a follower by a [`contradiction`].

pub(crate) mod comparison;
pub(crate) mod contradiction;
pub(crate) mod damage;
pub(crate) mod device_marks;
pub(crate) mod diverged;
pub(crate) mod log_alignment;
pub(crate) mod log_opening;
pub(crate) mod rebuild;
pub(crate) mod rejoin;
pub(crate) mod reversion;
pub(crate) mod rollback;
pub(crate) mod rows;
pub(crate) mod spare;
pub(crate) mod spare_keeper;
pub(crate) mod state_copy;
pub(crate) mod state_files;
pub(crate) mod warnings;

use std::path::Path;
use std::{fs, io};

/// Runs file operations on a blocking thread.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Removes a folder if it exists. Blocks.
pub(crate) fn remove_folder(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
