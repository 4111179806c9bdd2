//! Keeps a node from starting in the middle of a restore from a target.
//!
//! Such a node has an identity before it has metadata. A start would make it a member without a
//! leader, on which the restore could not be repeated.
//!
//! Invariant: the mark is durable before the identity is written, and stays until the metadata is
//! durable.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};

use super::prepare::MARK;

const UNFINISHED_MARK: &str = "restore-unfinished";

/// Marks a locked data folder as holding an unfinished restore.
pub(super) fn begin(folder: &Path) -> Result<(), FileError> {
    // Without this mark, a repeated restore would take the other one for an unrelated file.
    durable_file::write(&folder.join(MARK), &[], MODE_PLAIN)?;
    durable_file::write(&folder.join(UNFINISHED_MARK), &[], MODE_PLAIN)
}

/// Lets the node start.
pub(super) fn end(folder: &Path) -> Result<(), FileError> {
    let mark = folder.join(UNFINISHED_MARK);
    match fs::remove_file(&mark).and_then(|()| durable_file::sync_folder(folder)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(FileError::at("remove", &mark)),
    }
}

/// Fails with instructions for the operator if the data folder holds an unfinished restore.
pub(crate) fn check(folder: &Path) -> Result<(), String> {
    if !folder.join(UNFINISHED_MARK).exists() {
        return Ok(());
    }
    Err(format!(
        "the restore into {} has not finished; repeat `skep restore-cluster --from` with the same \
         flags, and then start the node",
        folder.display()
    ))
}
