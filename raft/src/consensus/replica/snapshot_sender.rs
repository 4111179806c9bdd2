//! Streams a snapshot's files in parts. A file's checksum is sent with its last part, so that every
//! byte is read only once. Tables that the receiver already has are left out.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use openraft::raft::SnapshotResponse;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::transport::Channel;

use super::snapshot::SnapshotFolder;
use super::state_machine::Snapshot;
use super::table_hashes::{TableHashes, is_table};
use crate::consensus::limits;
use crate::format::raft_types::{FormatError, decode_vote, encode_snapshot_meta, encode_vote};
use crate::types::{TypeConfig, Vote};
use crate::wire::raft::v1::raft_client::RaftClient;
use crate::wire::raft::v1::{Envelope, SnapshotFile, SnapshotPart, SnapshotReply};

/// The reason why a snapshot transfer failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SendError {
    #[error("cannot read the snapshot: {0}")]
    Read(#[from] io::Error),
    #[error("the receiver refused the snapshot: {0}")]
    Refused(#[from] tonic::Status),
    #[error("timed out waiting for the receiver")]
    Timeout,
    #[error("the receiver's answer is malformed: {0}")]
    Malformed(#[from] FormatError),
}

/// Sends a snapshot and waits until it is installed.
pub(crate) async fn send(
    mut client: RaftClient<Channel>,
    envelope: Envelope,
    vote: Vote,
    snapshot: Snapshot,
    hashes: Arc<Mutex<TableHashes>>,
) -> Result<SnapshotResponse<TypeConfig>, SendError> {
    let mut files = list_files(&snapshot.snapshot).await?;
    for offer in offers(&mut files) {
        let Some(theirs) = ask_for_hashes(&mut client, &envelope, offer).await? else { break };
        for (file, theirs) in offer.iter_mut().zip(theirs).filter(|(_, hash)| !hash.is_empty()) {
            let name = file.name.clone();
            let hash = move |known: &mut TableHashes, folder: &Path| known.of(folder, &name);
            let ours = with_hashes(&hashes, &snapshot.snapshot, hash).await??;
            if ours == theirs && is_table(&file.name) {
                file.hash = ours;
            }
        }
    }
    with_hashes(&hashes, &snapshot.snapshot, TableHashes::keep_those_in).await?;
    let (parts, taken) = mpsc::channel(2);
    let header = SnapshotPart {
        envelope: Some(envelope),
        vote: encode_vote(&vote),
        meta: encode_snapshot_meta(&snapshot.meta),
        files,
        ..SnapshotPart::default()
    };
    let mut answer = std::pin::pin!(client.install_snapshot(ReceiverStream::new(taken)));
    let sent = tokio::select! {
        // A receiver that rejects the snapshot, or follows another leader, replies early.
        reply = &mut answer => return read_answer(reply),
        sent = send_parts(parts, header, snapshot.snapshot) => sent,
    };
    match (sent, tokio::time::timeout(limits::SNAPSHOT_DEADLINE, answer).await) {
        (Err(error @ SendError::Read(_)), _) => Err(error),
        (_, Ok(reply)) => read_answer(reply),
        (_, Err(_elapsed)) => Err(SendError::Timeout),
    }
}

/// Divides files into lists that the receiver can hash within one call.
fn offers(mut files: &mut [SnapshotFile]) -> Vec<&mut [SnapshotFile]> {
    let mut offers = Vec::new();
    while !files.is_empty() {
        let mut bytes = 0;
        let last = files.iter().position(|file| {
            bytes += file.length;
            bytes >= limits::OFFERED_BYTES_MAX
        });
        let count = last.map_or(files.len(), |last| last + 1).min(limits::OFFERED_FILES_MAX);
        let (offer, rest) = files.split_at_mut(count);
        offers.push(offer);
        files = rest;
    }
    offers
}

/// Returns the receiver's hashes of these files, or `None` if its release needs every file.
async fn ask_for_hashes(
    client: &mut RaftClient<Channel>,
    envelope: &Envelope,
    files: &[SnapshotFile],
) -> Result<Option<Vec<Bytes>>, SendError> {
    let envelope = Some(envelope.clone());
    let offer = SnapshotPart { envelope, offered: files.to_vec(), ..SnapshotPart::default() };
    let asked = client.install_snapshot(tokio_stream::once(offer));
    match tokio::time::timeout(limits::SNAPSHOT_DEADLINE, asked).await {
        Ok(Err(status)) if status.code() == Code::InvalidArgument => Ok(None),
        Ok(reply) => Ok(Some(reply?.into_inner().hashes)),
        Err(_elapsed) => Err(SendError::Timeout),
    }
}

/// Uses the hashes on a blocking thread.
async fn with_hashes<T: Send + 'static>(
    hashes: &Arc<Mutex<TableHashes>>,
    folder: &Arc<SnapshotFolder>,
    work: impl FnOnce(&mut TableHashes, &Path) -> T + Send + 'static,
) -> io::Result<T> {
    let hashes = Arc::clone(hashes);
    let folder = Arc::clone(folder);
    let work =
        move || work(&mut hashes.lock().unwrap_or_else(PoisonError::into_inner), folder.path());
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)
}

fn read_answer(
    reply: Result<tonic::Response<SnapshotReply>, tonic::Status>,
) -> Result<SnapshotResponse<TypeConfig>, SendError> {
    Ok(SnapshotResponse::new(decode_vote(&reply?.into_inner().vote)?))
}

/// Lists the files of a snapshot.
pub(crate) async fn list_files(folder: &Arc<SnapshotFolder>) -> io::Result<Vec<SnapshotFile>> {
    let folder = Arc::clone(folder);
    let files =
        tokio::task::spawn_blocking(move || folder.files()).await.map_err(io::Error::other)??;
    let describe = |(name, length)| SnapshotFile { name, length, hash: Bytes::new() };
    Ok(files.into_iter().map(describe).collect())
}

/// Sends `header`, and then the contents of the files that it lists without a hash.
pub(crate) async fn send_parts(
    parts: mpsc::Sender<SnapshotPart>,
    header: SnapshotPart,
    folder: Arc<SnapshotFolder>,
) -> Result<(), SendError> {
    let files = header.files.clone();
    send_part(&parts, header).await?;
    for (index, file) in files.iter().enumerate() {
        if !file.hash.is_empty() {
            continue;
        }
        let mut reading = OutgoingFile::open(&folder, &file.name, file.length, index).await?;
        loop {
            let (part, next) = reading.next().await?;
            let last = part.last;
            send_part(&parts, part).await?;
            if last {
                break;
            }
            reading = next;
        }
    }
    Ok(())
}

async fn send_part(
    parts: &mpsc::Sender<SnapshotPart>,
    part: SnapshotPart,
) -> Result<(), SendError> {
    // If the receiver has closed the stream, its reply carries the reason.
    parts
        .send_timeout(part, limits::SNAPSHOT_DEADLINE)
        .await
        .map_err(|_late_or_gone| SendError::Timeout)
}

/// A file that is read part by part on blocking threads.
struct OutgoingFile {
    file: File,
    index: u32,
    left: u64,
    crc32c: u32,
}

impl OutgoingFile {
    async fn open(
        folder: &SnapshotFolder,
        name: &str,
        length: u64,
        index: usize,
    ) -> io::Result<Self> {
        let path = folder.path().join(name);
        let file = tokio::task::spawn_blocking(move || File::open(path))
            .await
            .map_err(io::Error::other)??;
        let index = u32::try_from(index).map_err(io::Error::other)?;
        Ok(Self { file, index, left: length, crc32c: 0 })
    }

    async fn next(self) -> io::Result<(SnapshotPart, Self)> {
        tokio::task::spawn_blocking(move || self.read()).await.map_err(io::Error::other)?
    }

    fn read(mut self) -> io::Result<(SnapshotPart, Self)> {
        let part_bytes = u64::try_from(limits::SNAPSHOT_PART_BYTES).map_err(io::Error::other)?;
        let length = usize::try_from(self.left.min(part_bytes)).map_err(io::Error::other)?;
        let mut data = vec![0; length];
        self.file.read_exact(&mut data)?;
        self.left -= self.left.min(part_bytes);
        self.crc32c = crc32c::crc32c_append(self.crc32c, &data);
        let last = self.left == 0;
        let crc32c = if last { self.crc32c } else { 0 };
        let part = SnapshotPart {
            file: self.index,
            data: Bytes::from(data),
            last,
            crc32c,
            ..SnapshotPart::default()
        };
        Ok((part, self))
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    fn table(length: u64) -> SnapshotFile {
        SnapshotFile { name: "1234567890.blob".to_owned(), length, hash: vec![1; 32].into() }
    }

    #[test]
    fn offers_are_bounded_and_leave_nothing_out() {
        let mut files = vec![table(limits::OFFERED_BYTES_MAX / 2); 3];
        files.extend(vec![table(1); limits::OFFERED_FILES_MAX]);
        let counts: Vec<usize> = offers(&mut files).iter().map(|offer| offer.len()).collect();
        assert_eq!(counts, [2, limits::OFFERED_FILES_MAX, 1]);
    }

    #[test]
    fn the_longest_list_of_files_fits_into_a_message() {
        let header = SnapshotPart { files: vec![table(1 << 30)], ..SnapshotPart::default() };
        assert!(header.encoded_len() * limits::SNAPSHOT_FILES_MAX < limits::MESSAGE_BYTES_MAX);
    }
}
