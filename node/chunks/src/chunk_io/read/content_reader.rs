//! Streams a range of a content chunk by chunk, with read-ahead.
//!
//! Invariants:
//! - The stream either yields exactly `length` bytes or ends with an error.
//! - A client that stops reading for [`crate::chunk_io::limits::UNREAD_TIME_MAX`] holds no memory
//!   except the piece it has already received.
//! - A download never fails for lack of memory. If no whole chunk is available, or if the client is
//!   too slow for one, it continues in short pieces.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use skep_admission::budget::BudgetPermit;
use skep_admission::client_connection::ClientConnection;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId, GroupId};
use skep_placement::limits::CHUNK_LENGTH_BYTES_MAX;
use skep_ports::transfer_retry::TransferRetry;
use skep_ports::{BodyError, ByteStream, ReadRequest};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

use super::chunk_reader::read_range;
use super::content_pin::ContentPin;
use crate::chunk_io::limits::{
    BUDGET_WAIT_MAX, COPIED_PIECE_BYTES, MANIFEST_PAGE, METADATA_DEADLINE, QUEUE_RETRY_AFTER,
    READ_AHEAD_CHUNKS, SMALL_REQUEST_BYTES_MAX,
};
use crate::chunk_io::memory::{ReadPart, User, charged};
use crate::chunk_io::{ChunkIoContext, fast_checksum, instance_id};

/// A task that is aborted on drop.
struct AbortOnDropTask<T>(JoinHandle<T>);

impl AbortOnDropTask<Result<Vec<Bytes>, BodyError>> {
    async fn result(mut self) -> Result<Vec<Bytes>, BodyError> {
        (&mut self.0).await.unwrap_or_else(|error| {
            Err(BodyError::Unreadable(format!("the fetch ended early: {error}")))
        })
    }
}

impl<T> Drop for AbortOnDropTask<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A read in flight for the needed part of a chunk.
struct ChunkFetch {
    /// The manifest entry, or `None` if it is still queued because more of the chunk is needed.
    placed: Option<meta::PlacedChunk>,
    /// The chunk's offset in the file.
    chunk_offset: u64,
    part: ReadPart,
    memory: BudgetPermit<User>,
    bytes: BoxFuture<'static, Result<Vec<Bytes>, BodyError>>,
}

/// The speed at which a client reads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientPace {
    /// The client reads whole chunks in time.
    Fast,
    /// The client gets short pieces. Its speed is measured from this time and file offset.
    Slow { since: Instant, offset: u64 },
    /// Nothing is fetched until the client asks for more.
    Stalled,
}

/// The checksum by which a read accepts a whole chunk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChunkCheck {
    Blake3,
    /// The CRC-64 where there is one, and else BLAKE3.
    Fast,
}

struct ContentRead {
    shared: Arc<ChunkIoContext>,
    check: ChunkCheck,
    datasource: DatasourceId,
    reader: User,
    connection: Option<ClientConnection>,
    content: u64,
    /// The manifest entries that have not been fetched yet.
    chunks: VecDeque<meta::PlacedChunk>,
    /// The file offset of the first of `chunks`.
    chunk_offset: u64,
    /// True if the manifest has more pages.
    more: bool,
    /// The offset of the next byte to fetch.
    position: u64,
    /// The offset of the next byte to send to the client.
    given: u64,
    end: u64,
    length: u64,
    ahead: VecDeque<ChunkFetch>,
    pace: ClientPace,
    /// True if the last attempt to get memory for a whole chunk failed.
    lacks_memory: bool,
    /// Protects the content from garbage collection. It is set once the read has to fetch a chunk
    /// later: either not all chunks could be fetched at once, or fetched data was discarded.
    pin: Option<ContentPin>,
}

/// The client's end of the stream.
struct StreamConsumer {
    /// Notified each time the client requests a piece.
    wants: Arc<Notify>,
    pieces: mpsc::Receiver<Result<Bytes, BodyError>>,
    left: u64,
    _reading: AbortOnDropTask<()>,
}

/// Streams a range.
pub(crate) fn read(
    shared: Arc<ChunkIoContext>,
    request: ReadRequest,
    check: ChunkCheck,
) -> ByteStream {
    let ReadRequest { datasource, reader, connection, first, offset, length } = request;
    if first.is_inlined {
        return Box::pin(stream::iter(inlined(&first.inlined, offset, length)));
    }
    let reading = ContentRead {
        shared,
        check,
        datasource,
        reader,
        connection,
        content: first.content,
        chunks: first.chunks.into(),
        chunk_offset: first.first_offset,
        more: first.more,
        position: offset,
        given: offset,
        end: offset.saturating_add(length),
        length,
        ahead: VecDeque::new(),
        pace: ClientPace::Fast,
        lacks_memory: false,
        pin: None,
    };
    let wants = Arc::new(Notify::new());
    let (sender, pieces) = mpsc::channel(1);
    let task = AbortOnDropTask(tokio::spawn(reading.run(Arc::clone(&wants), sender)));
    let client = StreamConsumer { wants, pieces, left: length, _reading: task };
    Box::pin(stream::unfold(Some(client), |client| async move {
        let mut client = client?;
        if client.left == 0 {
            return None;
        }
        client.wants.notify_one();
        match client.pieces.recv().await {
            Some(Ok(piece)) => {
                client.left =
                    client.left.saturating_sub(u64::try_from(piece.len()).expect("usize fits u64"));
                Some((Ok(piece), Some(client)))
            }
            Some(Err(error)) => Some((Err(error), None)),
            None => Some((
                Err(BodyError::Unreadable(format!("the read stopped {} bytes early", client.left))),
                None,
            )),
        }
    }))
}

fn inlined(content: &Bytes, offset: u64, length: u64) -> Option<Result<Bytes, BodyError>> {
    let begin = usize::try_from(offset).unwrap_or(usize::MAX);
    let end = usize::try_from(offset.saturating_add(length)).unwrap_or(usize::MAX);
    if begin == end {
        return None;
    }
    let within = begin < end && end <= content.len();
    Some(if within {
        Ok(content.slice(begin..end))
    } else {
        Err(BodyError::Unreadable("its inline content is shorter than expected".into()))
    })
}

impl ContentRead {
    async fn run(mut self, wants: Arc<Notify>, client: mpsc::Sender<Result<Bytes, BodyError>>) {
        while self.given < self.end {
            if let Err(error) = self.send_chunk(&wants, &client).await {
                // The channel has room: the client receives each piece before requesting the next.
                let _gone = client.send(Err(error)).await;
                return;
            }
        }
    }

    /// Sends the next chunk to the client, or as much of it as the client reads in time.
    async fn send_chunk(
        &mut self,
        wants: &Notify,
        client: &mpsc::Sender<Result<Bytes, BodyError>>,
    ) -> Result<(), BodyError> {
        self.update_pace(wants).await;
        while self.ahead.len() < READ_AHEAD_CHUNKS && self.position < self.end {
            if !self.begin_fetch().await? {
                break;
            }
        }
        if self.position < self.end {
            self.pin();
        }
        let Some(mut fetch) = self.ahead.pop_front() else {
            let given = self.length - (self.end - self.given);
            return Err(BodyError::Unreadable(format!(
                "{given} of {} bytes are in its manifest",
                self.length
            )));
        };
        let mut rest = VecDeque::from((&mut fetch.bytes).await?);
        // One deadline covers all pieces, so that a client cannot keep a chunk by trickling.
        let deadline = Instant::now() + self.shared.times.unread_max;
        while let Some(next) = rest.front_mut() {
            let is_wanted = timeout_at(deadline, wants.notified()).await.is_ok();
            let piece =
                if is_wanted { self.piece_of(next, &mut fetch, deadline).await } else { None };
            let Some(piece) = piece else {
                if is_wanted {
                    wants.notify_one();
                }
                drop(rest);
                self.discard_fetched(fetch);
                self.pace = ClientPace::Stalled;
                return Ok(());
            };
            if next.is_empty() {
                rest.pop_front();
            }
            self.given += u64::try_from(piece.len()).expect("usize fits u64");
            let _gone = client.send(Ok(piece)).await;
        }
        Ok(())
    }

    /// Waits for a stalled client, and lets a slow one have whole chunks again once it is fast.
    async fn update_pace(&mut self, wants: &Notify) {
        match self.pace {
            ClientPace::Fast => return,
            ClientPace::Stalled => {
                // The read holds no memory while it waits here, so it needs no timeout. The server
                // closes connections that stall for long.
                wants.notified().await;
                wants.notify_one();
            }
            ClientPace::Slow { since, offset } => {
                let given = usize::try_from(self.given - offset).unwrap_or(usize::MAX);
                if given < CHUNK_LENGTH_BYTES_MAX {
                    return;
                }
                if since.elapsed() < self.shared.times.unread_max / 2 {
                    self.pace = ClientPace::Fast;
                    return;
                }
            }
        }
        self.pace = ClientPace::Slow { since: Instant::now(), offset: self.given };
    }

    /// Takes the next piece of `bytes` for the client, together with its memory. Returns `None` if
    /// there is no memory for it by the deadline.
    ///
    /// The piece is all of `bytes` unless clients already hold too many. In that case it is a copy
    /// of a short prefix, because a slice would keep the whole chunk alive.
    async fn piece_of(
        &mut self,
        bytes: &mut Bytes,
        fetch: &mut ChunkFetch,
        deadline: Instant,
    ) -> Option<Bytes> {
        let (memory, connection) = (&self.shared.memory, self.connection.as_ref());
        if fetch.part != ReadPart::Pieces
            && let Some(lent) = memory.try_lend(&self.reader, bytes.len())
        {
            // A client may need long for a whole chunk, so that is no loan.
            let borrower = connection.filter(|_| fetch.part == ReadPart::Small);
            let share = fetch.memory.split(bytes.len()).lent_to(borrower);
            return Some(charged(std::mem::take(bytes), (share, lent)));
        }
        let length = bytes.len().min(COPIED_PIECE_BYTES);
        let share = if fetch.part == ReadPart::Chunks {
            let wait_max = deadline.saturating_duration_since(Instant::now());
            memory.for_reading(ReadPart::Pieces).take(&self.reader, length, wait_max).await?
        } else {
            fetch.memory.split(length)
        };
        Some(charged(Bytes::copy_from_slice(&bytes.split_to(length)), share.lent_to(connection)))
    }

    /// Discards data that was fetched but not sent. It is refetched when the client resumes.
    fn discard_fetched(&mut self, current: ChunkFetch) {
        self.ahead.push_front(current);
        for fetch in self.ahead.drain(..).rev() {
            self.chunk_offset = fetch.chunk_offset;
            if let Some(placed) = fetch.placed {
                self.chunks.push_front(placed);
            }
        }
        self.position = self.given;
        self.pin();
    }

    /// Pins the content for the rest of this read.
    fn pin(&mut self) {
        self.pin
            .get_or_insert_with(|| ContentPin::begin(&self.shared, self.datasource, self.content));
    }

    /// Starts fetching the next chunk. Returns `false` if no further fetch should be started
    /// before those in flight have been sent.
    async fn begin_fetch(&mut self) -> Result<bool, BodyError> {
        if self.chunks.is_empty() {
            Box::pin(self.fetch_page()).await?;
        }
        let Some(placed) = self.chunks.front() else {
            return Err(BodyError::Unreadable("its manifest ends before the file does".into()));
        };
        let record = placed.record.clone().unwrap_or_default();
        let length = u64::from(record.length);
        let (chunk_offset, chunk_end) = (self.chunk_offset, self.chunk_offset + length);
        if chunk_end <= self.position {
            self.chunks.pop_front();
            self.chunk_offset = chunk_end;
            return Ok(true);
        }
        let chunk = placed.chunk.as_ref().map(|chunk| ChunkId(instance_id(chunk)));
        let chunk =
            chunk.ok_or_else(|| BodyError::Unreadable("its manifest is malformed".into()))?;
        let mut range = self.part(length);
        let Some((part, memory)) = self.reserve(&mut range).await? else { return Ok(false) };
        self.position += u64::try_from(range.len()).expect("usize fits u64");
        let placed = if self.position == chunk_end { self.chunks.pop_front() } else { None };
        if placed.is_some() {
            self.chunk_offset = chunk_end;
        }
        let (shared, datasource) = (Arc::clone(&self.shared), self.datasource);
        let is_fast = self.check == ChunkCheck::Fast && fast_checksum::is_used(&shared);
        let crc64 = record.crc64.filter(|_| is_fast);
        let fetching = async move {
            read_range(&shared, datasource, chunk, &record, range, crc64).await.map_err(|error| {
                tracing::error!(%datasource, %error, "a chunk cannot be read");
                BodyError::Unreadable(error.to_string())
            })
        };
        // The first fetch is awaited immediately. Read-ahead fetches need their own tasks to make
        // progress.
        let bytes: BoxFuture<'_, _> = if self.ahead.is_empty() {
            Box::pin(fetching)
        } else {
            Box::pin(AbortOnDropTask(tokio::spawn(fetching)).result())
        };
        self.ahead.push_back(ChunkFetch { placed, chunk_offset, part, memory, bytes });
        Ok(part != ReadPart::Pieces)
    }

    /// Reserves memory for `range`, or shortens it to a piece and reserves memory for that. Returns
    /// `None` if memory is short and another fetch is already in flight.
    async fn reserve(
        &mut self,
        range: &mut Range<usize>,
    ) -> Result<Option<(ReadPart, BudgetPermit<User>)>, BodyError> {
        let is_small = self.length <= SMALL_REQUEST_BYTES_MAX;
        let part = if is_small { ReadPart::Small } else { ReadPart::Chunks };
        let budget = self.shared.memory.for_reading(part);
        if !self.ahead.is_empty() {
            return Ok(budget.take_if_free(&self.reader, range.len()).map(|memory| (part, memory)));
        }
        if is_small {
            return Ok(Some((part, self.wait_for_memory(part, range.len()).await?)));
        }
        if self.pace == ClientPace::Fast {
            // Other fast reads return their chunks soon. If one wait was in vain, so is the next.
            let memory = if self.lacks_memory {
                budget.take_if_free(&self.reader, range.len())
            } else {
                budget.take(&self.reader, range.len(), self.shared.times.unread_max / 5).await
            };
            self.lacks_memory = memory.is_none();
            if let Some(memory) = memory {
                return Ok(Some((part, memory)));
            }
        }
        range.end = range.end.min((range.start + 1).next_multiple_of(COPIED_PIECE_BYTES));
        Ok(Some((ReadPart::Pieces, self.wait_for_memory(ReadPart::Pieces, range.len()).await?)))
    }

    /// Waits for memory. A download has sent its status and cannot be refused any more, so it waits
    /// for as long as its connection stays open.
    async fn wait_for_memory(
        &mut self,
        part: ReadPart,
        bytes: usize,
    ) -> Result<BudgetPermit<User>, BodyError> {
        let budget = self.shared.memory.for_reading(part);
        if self.connection.is_none() {
            return budget.take(&self.reader, bytes, BUDGET_WAIT_MAX).await.ok_or_else(|| {
                BodyError::Unreadable("too many reads wait for memory on this node".into())
            });
        }
        loop {
            if let Some(memory) = budget.take(&self.reader, bytes, Duration::MAX).await {
                return Ok(memory);
            }
            sleep(QUEUE_RETRY_AFTER).await;
        }
    }

    /// Returns the needed range of the next chunk, relative to the chunk's start.
    fn part(&self, length: u64) -> Range<usize> {
        let within = |at: u64| usize::try_from(at).expect("a chunk is at most 4 MiB");
        within(self.position - self.chunk_offset)
            ..within((self.end - self.chunk_offset).min(length))
    }

    async fn fetch_page(&mut self) -> Result<(), BodyError> {
        if !self.more {
            return Ok(());
        }
        let query = meta::ContentQuery {
            content: self.content,
            offset: self.position,
            length: self.end - self.position,
            chunks_max: MANIFEST_PAGE,
            ..meta::ContentQuery::default()
        };
        let query = meta::Query { what: Some(meta::query::What::Content(query)), reach: None };
        let (group, mut retry) = (GroupId::from(self.datasource), TransferRetry::default());
        let answer = loop {
            let deadline = Instant::now() + METADATA_DEADLINE;
            match self.shared.metadata.query(group, query.clone(), deadline).await {
                Ok(answer) => break answer,
                Err(error) => retry
                    .wait_after(error.into())
                    .await
                    .map_err(|failure| BodyError::Unreadable(failure.detail))?,
            }
        };
        match answer.what {
            Some(meta::answer::What::Content(page)) => {
                self.chunks = page.chunks.into();
                self.chunk_offset = page.first_offset;
                self.more = page.more;
                Ok(())
            }
            _gone => Err(BodyError::Unreadable("its content is gone".into())),
        }
    }
}
