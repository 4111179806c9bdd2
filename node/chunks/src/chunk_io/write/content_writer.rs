//! Writes a request body in one of three forms: inline in the metadata, as a list of chunks, or as
//! a registered upload. A registered upload records the chunks of a large or slow body in the
//! metadata while the body is still arriving.
//!
//! Invariants:
//! - Received bytes count against the budget until their last reference is dropped
//!   ([`crate::chunk_io::memory`]).
//! - Every chunk is durable before the result refers to it.
//! - A write can be cancelled at any `await`, because dropping it deletes the shards that no record
//!   refers to and aborts its upload.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId};
use skep_placement::limits::{CHUNK_LENGTH_BYTES_MAX, INLINE_LENGTH_BYTES_MAX};
use skep_ports::limits::TRANSFER_METADATA_WAIT;
use skep_ports::{BodyError, ByteStream, ContentWriteRequest, WriteError, Written};
use tokio::time::{Instant, timeout};

use super::chunk_store::{DurableChunk, Plaintext, StoreError, store};
use super::durability_check::{self, AppendedChunks};
use super::file_hashes::FileHashes;
use super::md5_lanes::RunningMd5;
use super::open_upload::OpenUpload;
use super::owned_instances::OwnedInstances;
use super::unnamed_content::PendingContent;
use crate::chunk_io::limits::{
    APPEND_CHUNKS_MAX, BODY_IDLE_MAX, CHUNKS_IN_FLIGHT_MAX, MAP_WAIT_MAX,
    SLOW_CHUNKS_IN_FLIGHT_MAX, UNREGISTERED_BYTES_MAX,
};
use crate::chunk_io::memory::FillOutcome;
use crate::chunk_io::{ChunkIoContext, content_command, fast_checksum};

/// Stores a body and returns its content, ready to be committed.
pub(crate) async fn write(
    shared: Arc<ChunkIoContext>,
    request: ContentWriteRequest,
    body: ByteStream,
) -> Result<Written, WriteError> {
    wait_for_map(&shared, request.datasource).await?;
    let written = ContentWrite::new(shared, request).run(body).await?;
    fail::fail_point!("content-before-commit");
    Ok(written)
}

/// Waits until this node can place the chunks of a datasource, which may have just been created.
pub(crate) async fn wait_for_map(
    shared: &ChunkIoContext,
    datasource: DatasourceId,
) -> Result<(), WriteError> {
    if shared.maps.wait_for(datasource, MAP_WAIT_MAX).await {
        return Ok(());
    }
    Err(unavailable(StoreError::UnknownDatasource(datasource)))
}

/// One chunk's worth of the body. It may be shorter than a full chunk.
struct BodyChunk {
    bytes: Bytes,
    /// True if this is the end of the body.
    last: bool,
}

/// A registered upload.
struct Upload {
    open: OpenUpload,
    parts: u64,
    appended_at: Instant,
    /// The chunks appended so far, for the durability check before the commit.
    appended: AppendedChunks,
}

type InFlight = FuturesOrdered<BoxFuture<'static, Result<DurableChunk, StoreError>>>;

struct ContentWrite {
    shared: Arc<ChunkIoContext>,
    request: ContentWriteRequest,
    begun: Instant,
    begun_stamp: u64,
    hashes: FileHashes,
    size: u64,
    /// The total length of the chunks that are durable so far.
    stored_bytes: u64,
    rest: Bytes,
    in_flight: InFlight,
    /// Chunks that are stored but not yet referenced by a command.
    pending: Vec<DurableChunk>,
    upload: Option<Upload>,
}

impl ContentWrite {
    fn new(shared: Arc<ChunkIoContext>, request: ContentWriteRequest) -> Self {
        let md5 = request.want_md5.then(|| RunningMd5::new(Arc::clone(&shared.md5_lanes)));
        let hashes = FileHashes::new(md5);
        Self {
            shared,
            request,
            begun: Instant::now(),
            begun_stamp: crate::chunk_io::clock_stamp().0,
            hashes,
            size: 0,
            stored_bytes: 0,
            rest: Bytes::new(),
            in_flight: InFlight::new(),
            pending: Vec::new(),
            upload: None,
        }
    }

    async fn run(mut self, mut body: ByteStream) -> Result<Written, WriteError> {
        loop {
            let cut = self.next_cut(&mut body).await?;
            self.size += u64::try_from(cut.bytes.len()).expect("usize fits u64");
            self.check_length(cut.last)?;
            let is_inline = cut.last && !self.request.is_part && self.is_inline();
            // The CRC comes first, so that it never vouches for bytes that changed in memory after
            // they were hashed.
            let crc64 = (!is_inline && fast_checksum::is_used(&self.shared))
                .then(|| fast_checksum::of(std::slice::from_ref(&cut.bytes)));
            let blake3 = self.hashes.update(&cut.bytes).await;
            if is_inline {
                let nothing = OwnedInstances::new(&self.shared);
                // Copy the bytes so that the metadata does not hold on to the request's memory.
                let inlined = Bytes::copy_from_slice(&cut.bytes);
                assert_eq!(
                    u64::try_from(inlined.len()),
                    Ok(self.size),
                    "inline content must be the whole body"
                );
                return Ok(self.written(meta::new_content::From::Inlined(inlined), nothing).await);
            }
            let last = cut.last;
            if !cut.bytes.is_empty() {
                self.begin_chunk(Plaintext { bytes: cut.bytes, blake3, crc64 });
            }
            while self.in_flight.len() >= if last { 1 } else { self.chunks_in_flight_max() } {
                self.finish_chunk().await?;
            }
            self.register(last).await?;
            if last {
                return self.finish().await;
            }
        }
    }

    /// Rechecks that all chunks are durable and returns the content for the caller to commit.
    async fn finish(mut self) -> Result<Written, WriteError> {
        assert_eq!(self.stored_bytes, self.size, "the durable chunks must cover the whole body");
        assert!(
            self.upload.is_none() || self.pending.is_empty(),
            "every chunk must be appended to the upload before it is committed"
        );
        let datasource = self.request.datasource;
        durability_check::check_stored(&self.shared, datasource, &mut self.pending)
            .await
            .map_err(unavailable)?;
        if let Some(upload) = &self.upload {
            durability_check::check_appended(&self.shared, datasource, &upload.appended)
                .await
                .map_err(unavailable)?;
        }
        let (chunks, owner) = owner_of(&self.shared, std::mem::take(&mut self.pending));
        let from = match &self.upload {
            Some(upload) => meta::new_content::From::Upload(upload.open.id()),
            None => meta::new_content::From::Chunks(meta::ChunkList { chunks }),
        };
        Ok(self.written(from, owner).await)
    }

    fn chunks_in_flight_max(&self) -> usize {
        if self.shared.health.has_slow_syncs() {
            SLOW_CHUNKS_IN_FLIGHT_MAX
        } else {
            CHUNKS_IN_FLIGHT_MAX
        }
    }

    fn is_inline(&self) -> bool {
        let short = usize::try_from(self.size).is_ok_and(|size| size <= INLINE_LENGTH_BYTES_MAX);
        short && self.pending.is_empty() && self.in_flight.is_empty() && self.upload.is_none()
    }

    async fn written(self, from: meta::new_content::From, owner: OwnedInstances) -> Written {
        let content = PendingContent {
            datasource: self.request.datasource,
            content: meta::NewContent { from: Some(from), key_version: 0 },
            owner,
            upload: self.upload.map(|upload| upload.open),
        };
        Written {
            size: self.size,
            blake3: self.hashes.blake3(),
            md5: self.hashes.into_md5().await,
            content: Box::new(content),
        }
    }

    fn check_length(&self, last: bool) -> Result<(), WriteError> {
        match self.request.expected_length {
            Some(expected) if self.size > expected || (last && self.size != expected) => {
                Err(WriteError::LengthMismatch { expected, got: self.size })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Reads until the chunk is full, the body ends, memory runs short, or the fill time expires.
    async fn next_cut(&mut self, body: &mut ByteStream) -> Result<BodyChunk, WriteError> {
        let full = u64::try_from(CHUNK_LENGTH_BYTES_MAX).expect("4 MiB");
        let ends_full = self
            .request
            .expected_length
            .is_some_and(|expected| expected.checked_sub(self.size) == Some(full));
        let mut chunk =
            self.shared.memory.chunk_of(&self.request.account, self.request.expected_length);
        let mut filling_since = None;
        // A client that has filled every chunk in time will probably fill this one too.
        let is_fast = self.size > 0 && self.size.is_multiple_of(full);
        loop {
            if is_fast && chunk.is_empty() && !self.rest.is_empty() {
                Box::pin(chunk.expect_full()).await;
            }
            let taken = chunk.fill(&mut self.rest).await?;
            // If the chunk is full and the declared length ends here, keep reading: the body must
            // now end, and any further byte makes it too long.
            let is_done = chunk.is_full() && !(ends_full && self.rest.is_empty());
            if is_done || taken == FillOutcome::NoMemory {
                return Ok(BodyChunk { bytes: chunk.finish(), last: false });
            }
            let patience = if chunk.is_empty() {
                BODY_IDLE_MAX
            } else {
                let since = *filling_since.get_or_insert_with(Instant::now);
                self.shared.times.chunk_fill_max.saturating_sub(since.elapsed())
            };
            match timeout(patience, body.next()).await {
                Ok(Some(Ok(piece))) => self.rest = piece,
                Ok(Some(Err(error))) => return Err(WriteError::Body(error)),
                Ok(None) => return Ok(BodyChunk { bytes: chunk.finish(), last: true }),
                Err(_elapsed) if chunk.is_empty() => {
                    return Err(WriteError::Body(BodyError::TooSlow(BODY_IDLE_MAX)));
                }
                Err(_elapsed) => return Ok(BodyChunk { bytes: chunk.finish(), last: false }),
            }
        }
    }

    fn begin_chunk(&mut self, plaintext: Plaintext) {
        let (shared, datasource) = (Arc::clone(&self.shared), self.request.datasource);
        // Store in a separate task while the next chunk is read. If the write is cancelled, the
        // task drops the chunk's owner, which deletes the shards.
        let stored = self.shared.spawn(store(shared, datasource, plaintext));
        self.in_flight.push_back(Box::pin(async move {
            stored.await.unwrap_or_else(|_ended| {
                Err(StoreError::Unavailable("the storage task stopped unexpectedly".to_owned()))
            })
        }));
    }

    async fn finish_chunk(&mut self) -> Result<(), WriteError> {
        let Some(stored) = self.in_flight.next().await else { return Ok(()) };
        let stored = stored.map_err(unavailable)?;
        self.stored_bytes += u64::from(stored.chunk.length);
        self.pending.push(stored);
        Ok(())
    }

    /// Once the body is large or slow, opens an upload and appends the pending chunks to it.
    async fn register(&mut self, last: bool) -> Result<(), WriteError> {
        let large = self.size > UNREGISTERED_BYTES_MAX
            || self.begun.elapsed() > self.shared.times.unregistered_max;
        if self.upload.is_none() {
            if !large || self.request.is_part {
                return Ok(());
            }
            self.open_upload().await?;
        }
        let Some(upload) = &self.upload else { return Ok(()) };
        let due = self.pending.len() >= APPEND_CHUNKS_MAX
            || upload.appended_at.elapsed() > self.shared.times.append_after
            || last;
        if !due || self.pending.is_empty() {
            return Ok(());
        }
        while !self.pending.is_empty() {
            self.append().await?;
        }
        Ok(())
    }

    async fn open_upload(&mut self) -> Result<(), WriteError> {
        let open = meta::OpenUpload {
            claim: None,
            begun: self.begun_stamp,
            lease_seconds: self.shared.times.upload_lease.as_secs(),
            job: Bytes::new(),
            progress: Bytes::new(),
        };
        let command = self.command(meta::content_command::What::OpenUpload(open));
        let open = OpenUpload::begin(
            &self.shared,
            self.request.datasource,
            command,
            Instant::now() + TRANSFER_METADATA_WAIT,
        )
        .await?;
        fail::fail_point!("upload-opened");
        self.upload = Some(Upload {
            open,
            parts: 0,
            appended_at: Instant::now(),
            appended: AppendedChunks::default(),
        });
        Ok(())
    }

    async fn append(&mut self) -> Result<(), WriteError> {
        let count = self.pending.len().min(APPEND_CHUNKS_MAX);
        let Some(upload) = &self.upload else { return Ok(()) };
        let (id, part) = (upload.open.id(), upload.parts);
        let (chunks, owner) = owner_of(&self.shared, self.pending.drain(..count).collect());
        let append = meta::AppendUpload {
            upload: id,
            part,
            chunks: chunks.clone(),
            lease_seconds: self.shared.times.upload_lease.as_secs(),
            progress: Bytes::new(),
        };
        let command = self.command(meta::content_command::What::AppendUpload(append));
        owner
            .propose(
                GroupId::from(self.request.datasource),
                command,
                Instant::now() + TRANSFER_METADATA_WAIT,
            )
            .await?;
        fail::fail_point!("upload-appended");
        if let Some(upload) = &mut self.upload {
            upload.parts += 1;
            upload.appended_at = Instant::now();
            upload.appended.note(&chunks);
        }
        Ok(())
    }

    fn command(&self, what: meta::content_command::What) -> meta::Command {
        let ContentWriteRequest { actor, rights_index, request_id, from, .. } =
            self.request.clone();
        meta::Command {
            actor: Some(actor),
            rights_index,
            request_id,
            from,
            ..content_command(what)
        }
    }
}

/// Splits stored chunks into their descriptions for a command and one combined owner.
fn owner_of(
    shared: &Arc<ChunkIoContext>,
    stored: Vec<DurableChunk>,
) -> (Vec<meta::StoredChunk>, OwnedInstances) {
    let mut all = OwnedInstances::new(shared);
    let chunks = stored.into_iter().map(|DurableChunk { chunk, owner }| {
        all.absorb(owner);
        all.note_durable(&chunk);
        chunk
    });
    (chunks.collect(), all)
}

pub(crate) fn unavailable(error: StoreError) -> WriteError {
    let why = error.to_string();
    match error {
        StoreError::NoSpace(_) => WriteError::NoSpace { why },
        StoreError::Unavailable(_)
        | StoreError::UnknownDatasource(_)
        | StoreError::NotRegistered(_) => {
            WriteError::Unavailable { why, retry_after: std::time::Duration::from_secs(2) }
        }
    }
}
