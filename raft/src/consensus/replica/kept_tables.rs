//! The tables that a follower need not receive again, because an earlier snapshot brought them.
//!
//! They are hard links in a folder of their own, so they outlast a failed transfer and the
//! follower's compactions. All methods block.
//!
//! Invariant: **a table is reused only if its bytes on this disk have the sender's hash.** Names
//! and lengths prove nothing, because every state numbers its own files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use std::{fs, io};

use bytes::Bytes;

use super::replica_state::current_folder;
use super::table_hashes::{TableHashes, is_table};
use crate::consensus::integrity::{remove_folder, state_files};
use crate::consensus::limits;
use crate::wire::raft::v1::SnapshotFile;

/// The kept tables of one replica. Its next start removes them.
pub(crate) struct KeptTables {
    replica_folder: PathBuf,
    folder: PathBuf,
    usage: Mutex<TableUsage>,
}

#[derive(Default)]
struct TableUsage {
    hashes: TableHashes,
    used_at: Option<Instant>,
}

impl KeptTables {
    pub(super) fn new(replica_folder: PathBuf) -> Self {
        Self { folder: replica_folder.join("kept-tables"), replica_folder, usage: Mutex::default() }
    }

    /// Returns the hash of the local table with each name and length, or no bytes.
    pub(super) fn hashes(&self, offered: &[SnapshotFile]) -> io::Result<Vec<Bytes>> {
        let mut usage = self.lock();
        let state = current_folder(&self.replica_folder)?;
        let mut hash = |file: &SnapshotFile| {
            let is_in = |folder: &Path| {
                folder.join(&file.name).metadata().is_ok_and(|found| found.len() == file.length)
            };
            let is_kept = is_table(&file.name)
                && (is_in(&self.folder) || (is_in(&state) && self.link(&state, file).is_ok()));
            is_kept.then(|| usage.hashes.of(&self.folder, &file.name).ok())?
        };
        Ok(offered.iter().map(|file| hash(file).unwrap_or_default()).collect())
    }

    /// Links the files that are announced with a hash into `target`, and drops all other tables.
    pub(super) fn reuse(&self, announced: &[SnapshotFile], target: &Path) -> io::Result<()> {
        let mut usage = self.lock();
        let mut unused = BTreeSet::from_iter(state_files::children(&self.folder));
        for file in announced.iter().filter(|file| !file.hash.is_empty()) {
            if usage.hashes.of(&self.folder, &file.name)? != file.hash {
                return Err(io::Error::other(format!("{} differs from the sender's", file.name)));
            }
            let table = self.folder.join(&file.name);
            fs::hard_link(&table, target.join(&file.name))?;
            unused.remove(&table);
        }
        unused.into_iter().try_for_each(fs::remove_file)?;
        usage.hashes.keep_those_in(&self.folder);
        Ok(())
    }

    /// Keeps a file that has arrived in `source`, if it is a table.
    pub(super) fn add(&self, source: &Path, file: &SnapshotFile) {
        let _usage = self.lock();
        if is_table(&file.name) {
            let _or_it_is_sent_again = self.link(source, file);
        }
    }

    /// Drops all tables once no transfer has used them for a while.
    pub(crate) fn expire(&self) {
        let used_at = self.usage.try_lock().ok().and_then(|usage| usage.used_at);
        if used_at.is_some_and(|at| at.elapsed() >= limits::SNAPSHOT_KEPT) {
            self.clear();
        }
    }

    /// Drops all tables.
    pub(super) fn clear(&self) {
        let mut usage = self.lock();
        match remove_folder(&self.folder) {
            Ok(()) => *usage = TableUsage::default(),
            Err(error) => tracing::warn!(%error, "cannot remove the tables of a snapshot"),
        }
    }

    fn link(&self, source: &Path, file: &SnapshotFile) -> io::Result<()> {
        let table = self.folder.join(&file.name);
        let _may_exist = fs::create_dir(&self.folder);
        let _may_be_missing = fs::remove_file(&table);
        fs::hard_link(source.join(&file.name), table)
    }

    fn lock(&self) -> MutexGuard<'_, TableUsage> {
        let mut usage = self.usage.lock().unwrap_or_else(PoisonError::into_inner);
        usage.used_at = Some(Instant::now());
        usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_bytes_are_reused() {
        let [replica, failed, target] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let state = replica.path().join("state-1");
        fs::create_dir(&state).unwrap();
        fs::write(replica.path().join("CURRENT"), "state-1").unwrap();
        let hash = Bytes::copy_from_slice(&skep_placement::chunk::hash(b"same"));
        let files = ["1.sst", "2.blob", "3.sst", "4.sst", "MANIFEST-5"].map(|name| SnapshotFile {
            name: name.to_owned(),
            length: 4,
            hash: hash.clone(),
        });
        for (name, bytes) in [("1.sst", "same"), ("3.sst", "else"), ("MANIFEST-5", "same")] {
            fs::write(state.join(name), bytes).unwrap();
        }
        let kept = KeptTables::new(replica.path().to_owned());
        fs::write(failed.path().join("2.blob"), "same").unwrap();
        kept.add(failed.path(), &files[1]);
        drop(failed);
        let found: Vec<bool> = kept.hashes(&files).unwrap().iter().map(|it| *it == hash).collect();
        assert_eq!(found, [true, true, false, false, false]);

        fs::remove_dir_all(state).unwrap();
        kept.reuse(&files[2..3], target.path()).unwrap_err();
        kept.reuse(&files[..2], target.path()).unwrap();
        for folder in [target.path(), &kept.folder] {
            let tables = state_files::children(folder).into_iter().map(|it| fs::read(it).unwrap());
            assert_eq!(tables.collect::<Vec<_>>(), [b"same"; 2]);
        }
    }
}
