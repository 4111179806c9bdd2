//! Hashes the stored bytes of *tables*: the files that a store never changes, including blob files.
//!
//! Each file is read only once. Reading a large state for every transfer would take so long that
//! the log after the snapshot would be gone again.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

use bytes::Bytes;
use skep_placement::chunk::FileHasher;

use crate::consensus::limits;

/// The hashes of the tables that have been read, by name.
#[derive(Debug, Default)]
pub(crate) struct TableHashes(BTreeMap<String, (FileStamp, Bytes)>);

/// The facts that tell two local files of one name apart.
#[derive(Debug, PartialEq, Eq)]
struct FileStamp {
    inode: u64,
    length: u64,
    modified: SystemTime,
}

impl TableHashes {
    /// Returns the hash of a table, which is then durable. Blocks.
    pub(super) fn of(&mut self, folder: &Path, name: &str) -> io::Result<Bytes> {
        let mut file = File::open(folder.join(name))?;
        let found = file.metadata()?;
        let stamp =
            FileStamp { inode: found.ino(), length: found.len(), modified: found.modified()? };
        if let Some((_, hash)) = self.0.get(name).filter(|(known, _)| *known == stamp) {
            return Ok(hash.clone());
        }
        file.sync_all()?;
        // Cached pages would hide damage on the disk.
        let _only_advice = rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed);
        let mut hasher = FileHasher::new();
        let mut buffer = vec![0; limits::SNAPSHOT_PART_BYTES];
        while let count @ 1.. = file.read(&mut buffer)? {
            hasher.update(&buffer[..count]);
        }
        let hash = Bytes::copy_from_slice(&hasher.hash());
        self.0.insert(name.to_owned(), (stamp, hash.clone()));
        Ok(hash)
    }

    /// Forgets the tables that a folder does not have. Blocks.
    pub(super) fn keep_those_in(&mut self, folder: &Path) {
        self.0.retain(|name, _| folder.join(name).exists());
    }
}

/// Returns true if a file of a state is a table.
pub(crate) fn is_table(file: impl AsRef<Path>) -> bool {
    file.as_ref().extension().is_some_and(|kind| kind == "sst" || kind == "blob")
}
