//! Copies the files of a closed state or a checkpoint. All functions block.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use crate::consensus::replica::snapshot::sync_parent;
use crate::consensus::replica::table_hashes::is_table;

const BUFFER_BYTES: usize = 1 << 20;

/// Durably copies a state into the new folder `to`. Files that `base` already has are linked from
/// there, so that a large state costs only what has changed.
pub(crate) fn copy(from: &Path, to: &Path, base: Option<&Path>) -> io::Result<()> {
    create_private_folder(to)?;
    for file in fs::read_dir(from)? {
        let file = file?;
        let (source, target) = (file.path(), to.join(file.file_name()));
        if twin(&source, base).is_none_or(|twin| fs::hard_link(twin, &target).is_err()) {
            copy_file(&source, &target)?;
        }
    }
    File::open(to)?.sync_all()
}

/// Returns the bytes that [`copy`] would write.
pub(super) fn bytes_to_copy(from: &Path, base: Option<&Path>) -> io::Result<u64> {
    let new = children(from).into_iter().filter(|file| twin(file, base).is_none());
    new.map(|file| file.metadata().map(|found| found.len())).sum()
}

/// Returns the files that [`copy`] has written to `to`, or `None` if it has written one again that
/// `base` has too.
pub(super) fn added(to: &Path, base: &Path) -> io::Result<Option<BTreeSet<PathBuf>>> {
    let mut added = BTreeSet::new();
    for file in fs::read_dir(to)? {
        let file = file?.path();
        let old = base.join(file.file_name().unwrap_or_default());
        if !is_table(&file) || !fs::exists(&old)? {
            added.insert(file);
        } else if old.metadata()?.ino() != file.metadata()?.ino() {
            return Ok(None);
        }
    }
    Ok(Some(added))
}

/// Lists a folder in order. A folder that cannot be read counts as empty.
pub(crate) fn children(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Durably creates a folder that only this user can read, unless it exists.
pub(super) fn create_private_folder(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    folder.ancestors().take(2).try_for_each(sync_parent)
}

/// Returns the same file in `base`. The store never changes tables and blobs, but a rebuilt state
/// uses their names again, so the times must match too.
fn twin(file: &Path, base: Option<&Path>) -> Option<PathBuf> {
    let twin = base?.join(file.file_name()?);
    let (one, other) = (file.metadata().ok()?, twin.metadata().ok()?);
    let is_same = one.len() == other.len() && one.modified().ok()? == other.modified().ok()?;
    (is_same && is_table(file)).then_some(twin)
}

/// Writes every byte. `fs::copy` and `io::copy` may share blocks, and with them any damage.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let (mut source, mut target) = (File::open(from)?, File::create_new(to)?);
    let mut buffer = vec![0; BUFFER_BYTES];
    while let count @ 1.. = source.read(&mut buffer)? {
        target.write_all(&buffer[..count])?;
    }
    target.set_modified(source.metadata()?.modified()?)?;
    target.sync_all()?;
    // The copy is verified next, and that should read the disk.
    let _only_advice = rustix::fs::fadvise(&target, 0, None, rustix::fs::Advice::DontNeed);
    Ok(())
}
