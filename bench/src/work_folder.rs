//! The folder for a run's clusters. Only one run uses it at a time, and each run first removes the
//! leftovers of earlier ones.

use std::fs::{self, File};
use std::path::Path;

use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;

use crate::cli::RunOptions;
use crate::fault::Fault;

/// The name prefix of cluster folders. Leftovers are deleted, so it must be one that nobody would
/// choose for results.
const PREFIX: &str = "skep-bench.tmp-";
/// The free space needed for a few rows, in addition to the nodes' reserve.
const FREE_BYTES_MIN: u64 = 10 << 30;
/// The free space needed for the largest stage of a default run.
const FREE_BYTES_MIN_OF_ALL: u64 = 28 << 30;
/// The free space needed for all rows with `--long` or with a second binary.
const FREE_BYTES_MIN_OF_LONG: u64 = 54 << 30;
/// The free space needed for the single node of `--counts`.
const FREE_BYTES_MIN_OF_COUNTS: u64 = 2 << 30;
/// Nodes reject writes when the free space falls below `disk size / LEFT_FREE_PART`.
const LEFT_FREE_PART: u64 = 20;

/// Locks the folder until the returned file is dropped, and removes leftover clusters.
///
/// # Errors
/// If another run holds the lock.
pub fn take(folder: &Path) -> Result<File, Fault> {
    let cannot = |error: &dyn std::fmt::Display| Fault::io("use", folder.display(), error);
    fs::create_dir_all(folder).map_err(|error| cannot(&error))?;
    let lock = File::create(folder.join("bench.lock")).map_err(|error| cannot(&error))?;
    flock(&lock, FlockOperation::NonBlockingLockExclusive).map_err(|_taken| {
        Fault::new(format!("another benchmark runs in {}", folder.display()))
            .advise("Wait for it to finish: concurrent runs distort each other's results")
    })?;
    for entry in fs::read_dir(folder).map_err(|error| cannot(&error))?.flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX) {
            fs::remove_dir_all(entry.path())
                .map_err(|error| Fault::io("remove", entry.path().display(), error))?;
        }
    }
    Ok(lock)
}

/// Checks the free disk space for a run.
///
/// # Errors
/// If there is too little.
pub fn check_room(folder: &Path, all_rows: bool) -> Result<(), Fault> {
    check_free(folder, if all_rows { FREE_BYTES_MIN_OF_ALL } else { FREE_BYTES_MIN })
}

/// Checks the free disk space for a run with these options.
pub(crate) fn check_room_for(options: &RunOptions) -> Result<(), Fault> {
    let all_rows = options.rows.is_none() && !options.study.is_any();
    if options.study.counts {
        check_free(&options.dir, FREE_BYTES_MIN_OF_COUNTS)
    } else if all_rows && (options.long || options.before.is_some()) {
        check_free(&options.dir, FREE_BYTES_MIN_OF_LONG)
    } else {
        check_room(&options.dir, all_rows)
    }
}

pub(crate) fn check_free(folder: &Path, bytes: u64) -> Result<(), Fault> {
    let cannot = |error: &dyn std::fmt::Display| Fault::io("inspect", folder.display(), error);
    let stat = rustix::fs::statvfs(folder).map_err(|error| cannot(&error))?;
    let free = stat.f_bavail.saturating_mul(stat.f_frsize);
    let left_free = stat.f_blocks.saturating_mul(stat.f_frsize) / LEFT_FREE_PART;
    let wanted = left_free + bytes;
    if free < wanted {
        let why = format!(
            "{} GiB are free in {}, but {} are needed",
            free >> 30,
            folder.display(),
            wanted >> 30
        );
        return Err(
            Fault::new(why).advise("Choose another folder with --dir, or a few rows with --rows")
        );
    }
    Ok(())
}

/// Creates a cluster folder that is deleted on drop.
///
/// # Errors
/// If the folder cannot be created.
pub fn cluster_folder(below: &Path) -> Result<TempDir, Fault> {
    let made = tempfile::Builder::new().prefix(PREFIX).tempdir_in(below);
    made.map_err(|error| Fault::io("create a folder in", below.display(), error))
}

#[cfg(test)]
mod tests {
    use super::{cluster_folder, take};

    #[test]
    fn locking_excludes_other_runs_and_removes_leftovers() {
        let folder = tempfile::tempdir().unwrap();
        let left = cluster_folder(folder.path()).unwrap().keep();
        let other = folder.path().join("skep-bench-results");
        std::fs::create_dir(&other).unwrap();
        let lock = take(folder.path()).unwrap();
        assert!(!left.exists() && other.exists());
        assert!(take(folder.path()).unwrap_err().to_string().contains("another benchmark"));
        drop(lock);
        assert!(take(folder.path()).is_ok());
    }
}
