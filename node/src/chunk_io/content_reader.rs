//! Streams a range of a content chunk by chunk, with read-ahead.
//!
//! Invariants:
//! - The stream either yields exactly `length` bytes or ends with an error.
//! - A client that stops reading for [`super::limits::UNREAD_TIME_MAX`] holds no memory except the
//!   piece it has already received.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use skep_api::budget::BudgetPermit;
use skep_api::client_connection::ClientConnection;
use skep_api::ports::{BodyError, ByteStream, ReadRequest};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId, GroupId};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::chunk_reader::read_range;
use super::content_pin::ContentPin;
use super::limits::{BUDGET_WAIT_MAX, MANIFEST_PAGE, METADATA_DEADLINE, READ_AHEAD_CHUNKS};
use super::memory::User;
use super::{ChunkIoContext, instance_id};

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
    placed: meta::PlacedChunk,
    /// The chunk's offset in the file.
    chunk_offset: u64,
    memory: BudgetPermit<User>,
    bytes: BoxFuture<'static, Result<Vec<Bytes>, BodyError>>,
}

struct ContentRead {
    shared: Arc<ChunkIoContext>,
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
    /// The time when the client last received a piece.
    given_at: Instant,
    /// True if read-ahead is disabled because the client is slow.
    is_slow: bool,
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
pub(super) fn read(shared: Arc<ChunkIoContext>, request: ReadRequest) -> ByteStream {
    let ReadRequest { datasource, reader, connection, first, offset, length } = request;
    if first.is_inlined {
        return Box::pin(stream::iter(inlined(&first.inlined, offset, length)));
    }
    let reading = ContentRead {
        shared,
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
        given_at: Instant::now(),
        is_slow: false,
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
        if self.is_slow {
            // The read holds no memory while it waits here, so it needs no timeout. The server
            // closes connections that stall for long.
            wants.notified().await;
            wants.notify_one();
            self.is_slow = self.given_at.elapsed() >= self.shared.times.unread_max;
        }
        let ahead_max = if self.is_slow { 1 } else { READ_AHEAD_CHUNKS };
        while self.ahead.len() < ahead_max && self.position < self.end {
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
        while let Some(next) = rest.front_mut() {
            if timeout(self.shared.times.unread_max, wants.notified()).await.is_err() {
                drop(rest);
                self.discard_fetched(fetch);
                self.is_slow = true;
                return Ok(());
            }
            let piece = self.shared.memory.piece_of(&self.reader, next, &mut fetch.memory);
            if next.is_empty() {
                rest.pop_front();
            }
            self.given += u64::try_from(piece.len()).expect("usize fits u64");
            self.given_at = Instant::now();
            let _gone = client.send(Ok(piece)).await;
        }
        Ok(())
    }

    /// Discards data that was fetched but not sent. It is refetched when the client resumes.
    fn discard_fetched(&mut self, current: ChunkFetch) {
        self.ahead.push_front(current);
        for fetch in self.ahead.drain(..).rev() {
            self.chunk_offset = fetch.chunk_offset;
            self.chunks.push_front(fetch.placed.clone());
        }
        self.position = self.given;
        self.pin();
    }

    /// Pins the content for the rest of this read.
    fn pin(&mut self) {
        self.pin
            .get_or_insert_with(|| ContentPin::begin(&self.shared, self.datasource, self.content));
    }

    /// Starts fetching the next chunk. Returns `false` if memory is short and another fetch is
    /// already in flight.
    async fn begin_fetch(&mut self) -> Result<bool, BodyError> {
        if self.chunks.is_empty() {
            self.fetch_page().await?;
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
        let range = self.part(length);
        let budget = self.shared.memory.for_reading(self.length);
        let memory = match budget.try_take(&self.reader, range.len()) {
            Some(memory) => memory,
            None if !self.ahead.is_empty() => return Ok(false),
            None => {
                let taken = budget.take(&self.reader, range.len(), BUDGET_WAIT_MAX).await;
                taken.ok_or_else(|| {
                    BodyError::Unreadable("too many reads wait for memory on this node".into())
                })?
            }
        };
        let memory = memory.lent_to(self.connection.as_ref());
        self.position = chunk_end.min(self.end);
        self.chunk_offset = chunk_end;
        let Some(placed) = self.chunks.pop_front() else { return Ok(true) };
        let (shared, datasource) = (Arc::clone(&self.shared), self.datasource);
        let fetching = async move {
            read_range(&shared, datasource, chunk, &record, range).await.map_err(|error| {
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
        self.ahead.push_back(ChunkFetch { placed, chunk_offset, memory, bytes });
        Ok(true)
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
        let group = GroupId::from(self.datasource);
        let answer =
            self.shared.metadata.query(group, query, Instant::now() + METADATA_DEADLINE).await;
        match answer.map_err(|error| BodyError::Unreadable(error.to_string()))?.what {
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
