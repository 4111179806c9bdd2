//! Receives a snapshot into a folder next to the current state. Every file is verified by length
//! and checksum, and synced, before openraft sees the snapshot.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use tokio_stream::{Stream, StreamExt};
use tonic::{Code, Status};

use super::Replica;
use super::kept_tables::KeptTables;
use super::snapshot::{SnapshotFolder, read_applied, sync_parent};
use crate::consensus::limits;
use crate::store::StoreFactory;
use crate::types::SnapshotMeta;
use crate::wire::raft::v1::{SnapshotFile, SnapshotPart};

/// Returns the hashes of the offered files that a replica has.
pub(crate) async fn answer_offer(
    replica: &Replica,
    offered: Vec<SnapshotFile>,
) -> Result<Vec<Bytes>, Status> {
    check_names(&offered)?;
    let Some(kept) = reusable_tables(replica) else { return Ok(Vec::new()) };
    blocking(move || kept.hashes(&offered)).await
}

/// Like [`receive`], for a running replica that may have some of the files.
pub(crate) async fn receive_for(
    replica: &Replica,
    stores: Arc<dyn StoreFactory>,
    announced: Vec<SnapshotFile>,
    meta: SnapshotMeta,
    parts: impl Stream<Item = Result<SnapshotPart, Status>>,
) -> Result<Arc<SnapshotFolder>, Status> {
    let folder = replica.state.new_incoming();
    let parts = parts.map(|part| part.map_err(|broken| Status::aborted(broken.message())));
    let received = receive(folder, stores, announced, meta, parts, reusable_tables(replica)).await;
    // Unless the stream broke, the disk may be full or a table wrong.
    if received.as_ref().is_err_and(|status| status.code() == Code::Internal) {
        let kept = Arc::clone(&replica.kept_tables);
        let _cleared = tokio::task::spawn_blocking(move || kept.clear()).await;
    }
    received
}

fn reusable_tables(replica: &Replica) -> Option<Arc<KeptTables>> {
    replica.alarm.damage().is_none().then(|| Arc::clone(&replica.kept_tables))
}

/// Receives the announced files and verifies that their applied position matches `meta`.
pub(crate) async fn receive(
    folder: SnapshotFolder,
    stores: Arc<dyn StoreFactory>,
    announced: Vec<SnapshotFile>,
    meta: SnapshotMeta,
    parts: impl Stream<Item = Result<SnapshotPart, Status>>,
    kept: Option<Arc<KeptTables>>,
) -> Result<Arc<SnapshotFolder>, Status> {
    check_names(&announced)?;
    if kept.is_none() && announced.iter().any(|file| !file.hash.is_empty()) {
        return Err(Status::failed_precondition("a damaged replica needs all files"));
    }
    let mut parts = std::pin::pin!(parts);
    let folder = Arc::new(folder);
    let mut writing = blocking({
        let folder = Arc::clone(&folder);
        let kept = kept.clone();
        let announced = announced.clone();
        move || {
            let writing = IncomingFile::begin(&folder)?;
            kept.map_or(Ok(()), |kept| kept.reuse(&announced, folder.path()))?;
            Ok(writing)
        }
    })
    .await?;
    for (index, file) in announced.into_iter().enumerate().filter(|(_, it)| it.hash.is_empty()) {
        let path = folder.path().join(&file.name);
        writing = blocking(move || writing.create(&path)).await?;
        loop {
            let part = tokio::time::timeout(limits::SNAPSHOT_DEADLINE, parts.next()).await;
            let part = part.map_err(|_elapsed| {
                Status::deadline_exceeded("timed out waiting for the next part of the snapshot")
            })?;
            let part = part.ok_or_else(|| {
                Status::invalid_argument("the snapshot ends before its last file")
            })??;
            if usize::try_from(part.file).ok() != Some(index) {
                return Err(Status::invalid_argument("a part of the snapshot is out of order"));
            }
            let (last, crc32c, length) = (part.last, part.crc32c, file.length);
            writing = blocking(move || writing.write(&part.data)).await?;
            if last {
                writing = blocking(move || writing.finish(length, crc32c)).await?;
                break;
            }
        }
        if let Some(kept) = kept.clone() {
            let folder = Arc::clone(&folder);
            let _added = tokio::task::spawn_blocking(move || kept.add(folder.path(), &file)).await;
        }
    }
    let checked = Arc::clone(&folder);
    blocking(move || check_content(&checked, stores.as_ref(), &meta)).await?;
    Ok(folder)
}

/// Checks that the names are unique, plain file names that cannot escape the folder.
fn check_names(files: &[SnapshotFile]) -> Result<(), Status> {
    let mut names = BTreeSet::new();
    let plain = |name: &str| {
        !name.is_empty()
            && name.len() <= 255
            && !name.starts_with('.')
            && !name.contains(['/', '\0'])
    };
    if files.len() > limits::SNAPSHOT_FILES_MAX
        || !files.iter().all(|file| plain(&file.name) && names.insert(file.name.as_str()))
    {
        return Err(Status::invalid_argument(
            "the snapshot lists too many files, or invalid or duplicate names",
        ));
    }
    Ok(())
}

fn check_content(
    folder: &SnapshotFolder,
    stores: &dyn StoreFactory,
    meta: &SnapshotMeta,
) -> io::Result<()> {
    File::open(folder.path())?.sync_all()?;
    let position = read_applied(stores.peek(folder.path()).map_err(io::Error::other)?.as_ref())?;
    if position == *meta {
        Ok(())
    } else {
        Err(io::Error::other("the snapshot's position differs from the announced one"))
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Status> {
    let done = tokio::task::spawn_blocking(work).await.map_err(io::Error::other).flatten();
    done.map_err(|error| Status::internal(format!("cannot receive the snapshot: {error}")))
}

/// The file that is being written.
#[derive(Default)]
struct IncomingFile {
    file: Option<File>,
    length: u64,
    crc32c: u32,
}

impl IncomingFile {
    fn begin(folder: &SnapshotFolder) -> io::Result<Self> {
        fs::create_dir(folder.path())?;
        sync_parent(folder.path())?;
        Ok(Self::default())
    }

    fn create(self, path: &std::path::Path) -> io::Result<Self> {
        Ok(Self { file: Some(File::create_new(path)?), length: 0, crc32c: 0 })
    }

    fn write(mut self, data: &Bytes) -> io::Result<Self> {
        let file = self.file.as_mut().ok_or_else(|| io::Error::other("no file is open"))?;
        file.write_all(data)?;
        self.length += u64::try_from(data.len()).map_err(io::Error::other)?;
        self.crc32c = crc32c::crc32c_append(self.crc32c, data);
        Ok(self)
    }

    fn finish(self, length: u64, crc32c: u32) -> io::Result<Self> {
        if (self.length, self.crc32c) != (length, crc32c) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "a received file has the wrong length or checksum",
            ));
        }
        self.file.ok_or_else(|| io::Error::other("no file is open"))?.sync_all()?;
        Ok(Self::default())
    }
}
