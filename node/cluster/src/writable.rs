//! Tests a folder from within the node, which may see other mounts than an operator's shell does.

use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

/// A folder in which the node cannot create files.
#[derive(Debug, thiserror::Error)]
#[error(
    "the node cannot write to {}: {source}. The folder must exist and be open to the node's user. \
     Under systemd, it must lie outside /home and /tmp and be in ReadWritePaths: add it with \
     `systemctl edit skep`, and restart the node. In a container, it must be on a volume",
    folder.display()
)]
pub struct UnwritableFolder {
    folder: PathBuf,
    source: std::io::Error,
}

/// Checks that this process may write to a folder. It writes nothing.
pub fn check_writable(folder: &Path) -> Result<(), UnwritableFolder> {
    access(folder, Access::WRITE_OK)
        .map_err(|error| UnwritableFolder { folder: folder.to_owned(), source: error.into() })
}
