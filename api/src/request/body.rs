//! Reads request bodies, either into memory up to a limit or as a stream with an idle timeout.
//!
//! Invariant: a buffered body either takes only a few KiB or is charged to the memory budget of an
//! authenticated user. In both cases it must arrive within a fixed time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::stream::Fuse;
use futures_util::{Stream, StreamExt, stream};
use skep_admission::budget::{Budget, BudgetPermit};
use skep_admission::fair_share;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{BodyError, ByteStream};
use tokio::time::{Instant, timeout, timeout_at};

use crate::limits;

/// Streams a body. The stream ends with an error if the connection breaks or no data arrives for
/// [`limits::BODY_SILENCE`].
pub(crate) fn streamed(body: Body) -> ByteStream {
    with_idle_timeout(body.into_data_stream(), limits::BODY_SILENCE)
}

/// Adds an idle timeout to a byte stream, and ends the stream after its first error.
fn with_idle_timeout<S, E>(bytes: S, silence: Duration) -> ByteStream
where
    S: Stream<Item = Result<Bytes, E>> + Send + 'static,
    E: std::fmt::Display + Send + 'static,
{
    let bytes = Box::pin(bytes);
    Box::pin(stream::unfold(Some(bytes), move |open| async move {
        let mut bytes = open?;
        fair_share::pause().await;
        match timeout(silence, bytes.next()).await {
            Ok(Some(Ok(piece))) => Some((Ok(piece), Some(bytes))),
            Ok(Some(Err(error))) => Some((Err(BodyError::Broken(error.to_string())), None)),
            Ok(None) => None,
            Err(_silent) => Some((Err(BodyError::TooSlow(silence)), None)),
        }
    }))
}

/// A handle for draining the unread rest of a rejected body. Without draining, a client that is
/// still sending would see a connection reset instead of the error response.
pub(crate) struct Leftover(Arc<Mutex<Fuse<ByteStream>>>);

impl Leftover {
    /// Returns the body for reading, and a handle to whatever is left unread.
    pub(crate) fn split(body: ByteStream) -> (ByteStream, Self) {
        let shared = Arc::new(Mutex::new(body.fuse()));
        let read = Arc::clone(&shared);
        let reading = stream::poll_fn(move |context| {
            read.lock().expect("no holder of this lock panics").poll_next_unpin(context)
        });
        (Box::pin(reading), Self(shared))
    }

    /// Reads and discards the rest of the body, within a size and a time limit.
    pub(crate) async fn discard(self) {
        let mut drained = Arrived::default();
        let mut rest = stream::poll_fn(|context| {
            self.0.lock().expect("no holder of this lock panics").poll_next_unpin(context)
        });
        let reading = async {
            while let Some(Ok(piece)) = rest.next().await {
                drained.add(&piece);
                if drained.bytes >= limits::LEFTOVER_BYTES || drained.is_fragmented() {
                    return;
                }
            }
        };
        if timeout(limits::LEFTOVER_WAIT, reading).await.is_err() {
            tracing::debug!("timed out draining a rejected request body");
        }
    }
}

/// The part of a body that has arrived.
#[derive(Default)]
struct Arrived {
    pieces: usize,
    bytes: usize,
}

impl Arrived {
    fn add(&mut self, piece: &[u8]) {
        self.pieces += 1;
        self.bytes += piece.len();
    }

    /// Returns true if the pieces are so small that they cost far more work than their bytes.
    fn is_fragmented(&self) -> bool {
        self.pieces > limits::BODY_PIECES_FREE + self.bytes / limits::BODY_PIECE_BYTES_MIN
    }
}

/// Reads a small body of at most `bytes_max` bytes into memory.
pub(crate) async fn read_whole(body: Body, bytes_max: usize) -> Result<Bytes, Failure> {
    let mut buffer = BodyBuffer::new(streamed(body));
    match buffer.read(bytes_max).await? {
        BodyProgress::Complete => Ok(buffer.bytes()),
        BodyProgress::More if buffer.whole.len() > bytes_max => Err(too_large(bytes_max)),
        BodyProgress::More => {
            let why = "the request body arrives in too many small chunks; send it in one piece";
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
    }
}

fn too_large(bytes_max: usize) -> Failure {
    Failure::new(
        ErrorCode::TooLarge,
        format!("the request body may have at most {bytes_max} bytes"),
    )
}

/// How far a body was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyProgress {
    /// The whole body has been read.
    Complete,
    /// The body is longer than the limit, or arrives in tiny pieces.
    More,
}

/// A body that is being read into memory.
pub(crate) struct BodyBuffer {
    pieces: ByteStream,
    whole: BytesMut,
}

impl BodyBuffer {
    pub(crate) fn new(pieces: ByteStream) -> Self {
        Self { pieces, whole: BytesMut::new() }
    }

    /// Reads until the body ends, exceeds `bytes_max` bytes, or has come in too many tiny pieces.
    /// It may overshoot by one piece.
    pub(crate) async fn read(&mut self, bytes_max: usize) -> Result<BodyProgress, Failure> {
        let ends_at = Instant::now() + limits::SMALL_BODY_WAIT;
        let mut arrived = Arrived::default();
        while self.whole.len() <= bytes_max && !arrived.is_fragmented() {
            let Some(piece) = self.next(ends_at, limits::SMALL_BODY_WAIT).await? else {
                return Ok(BodyProgress::Complete);
            };
            arrived.add(&piece);
            self.whole.extend_from_slice(&piece);
        }
        Ok(BodyProgress::More)
    }

    /// Reads the rest of the body, up to `bytes_max` bytes in total. Each piece is charged to the
    /// user's memory budget as it arrives. A body for which that can never have room is too large.
    pub(crate) async fn read_within_budget(
        &mut self,
        user: RecordId,
        budget: &Budget<RecordId>,
        bytes_max: usize,
    ) -> Result<BudgetPermit<RecordId>, Failure> {
        let bytes_max = bytes_max.min(budget.most_for_one());
        if self.whole.len() > bytes_max {
            return Err(too_large(bytes_max));
        }
        let busy = || {
            Failure::new(
                ErrorCode::TooBusy,
                "too many requests with large bodies are in progress; try again",
            )
        };
        let ends_at = Instant::now() + limits::BODY_WAIT;
        let mut held = budget
            .take(&user, self.whole.len(), limits::BODY_MEMORY_WAIT)
            .await
            .ok_or_else(busy)?;
        while let Some(piece) = self.next(ends_at, limits::BODY_WAIT).await? {
            if self.whole.len() + piece.len() > bytes_max {
                return Err(too_large(bytes_max));
            }
            held.join(
                budget.take(&user, piece.len(), limits::BODY_MEMORY_WAIT).await.ok_or_else(busy)?,
            );
            self.whole.extend_from_slice(&piece);
        }
        Ok(held)
    }

    /// Returns the bytes read so far.
    pub(crate) fn bytes(self) -> Bytes {
        self.whole.freeze()
    }

    /// Returns the bytes read so far, and the unread rest.
    pub(crate) fn into_parts(self) -> (Bytes, ByteStream) {
        (self.whole.freeze(), self.pieces)
    }

    async fn next(&mut self, ends_at: Instant, wait: Duration) -> Result<Option<Bytes>, Failure> {
        match timeout_at(ends_at, self.pieces.next()).await {
            Ok(piece) => Ok(piece.transpose()?),
            Err(_elapsed) => Err(Failure::new(
                ErrorCode::BodyTooSlow,
                format!("the body did not arrive within {} s", wait.as_secs()),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::body::Body;
    use bytes::Bytes;
    use futures_util::{StreamExt, stream};
    use tokio::time::{Instant, sleep};

    use super::{BodyBuffer, Leftover, read_whole, streamed, with_idle_timeout};
    use skep_ports::BodyError;
    use skep_ports::error_code::ErrorCode;

    #[tokio::test]
    async fn a_body_is_read_up_to_its_limit() {
        assert_eq!(read_whole(Body::from("12345"), 5).await.expect("fits"), "12345");
        assert_eq!(
            read_whole(Body::from("123456"), 5).await.expect_err("too long").code,
            ErrorCode::TooLarge
        );
    }

    fn in_pieces(piece: &'static [u8], count: usize) -> Body {
        Body::from_stream(stream::repeat(Ok::<_, String>(Bytes::from_static(piece))).take(count))
    }

    #[tokio::test]
    async fn a_body_in_tiny_pieces_is_neither_buffered_nor_drained() {
        assert!(read_whole(in_pieces(b"a", 100), 1 << 20).await.is_ok());
        assert!(read_whole(in_pieces(&[0; 1_000], 1_000), 1 << 20).await.is_ok());
        let refused = read_whole(in_pieces(b"a", 1_000), 1 << 20).await.expect_err("tiny pieces");
        assert_eq!(refused.code, ErrorCode::BadRequest);

        let (unread, leftover) = Leftover::split(streamed(in_pieces(b"a", 1_000)));
        leftover.discard().await;
        assert!(unread.count().await > 800);
    }

    #[tokio::test]
    async fn trickling_body_hits_the_deadline() {
        let trickle = stream::unfold((), |()| async {
            sleep(Duration::from_millis(1)).await;
            Some((Ok::<_, String>(Bytes::from_static(b"a")), ()))
        });
        let mut body = BodyBuffer::new(with_idle_timeout(trickle, Duration::from_secs(60)));
        let wait = Duration::from_millis(50);
        let ends_at = Instant::now() + wait;
        let failure = loop {
            match body.next(ends_at, wait).await {
                Ok(piece) => assert!(piece.is_some(), "it has no end"),
                Err(failure) => break failure,
            }
        };
        assert_eq!(failure.code, ErrorCode::BodyTooSlow);
    }

    #[tokio::test]
    async fn a_broken_body_ends_with_an_error_and_nothing_after_it() {
        let pieces = vec![Ok(Bytes::from_static(b"a")), Err("reset"), Ok(Bytes::from_static(b"b"))];
        let got: Vec<_> =
            with_idle_timeout(stream::iter(pieces), Duration::from_secs(60)).collect().await;
        assert_eq!(got, [Ok(Bytes::from_static(b"a")), Err(BodyError::Broken("reset".to_owned()))]);
    }

    #[tokio::test]
    async fn rejected_body_is_drained() {
        let pieces = (0..10).map(|_| Ok::<_, String>(Bytes::from_static(b"piece")));
        let (mut reading, leftover) =
            Leftover::split(with_idle_timeout(stream::iter(pieces), Duration::from_secs(60)));
        assert!(reading.next().await.is_some());
        drop(reading);
        let shared = std::sync::Arc::clone(&leftover.0);
        leftover.discard().await;
        let rest = std::mem::replace(
            &mut *shared.lock().expect("not poisoned"),
            (Box::pin(stream::empty()) as skep_ports::ByteStream).fuse(),
        );
        assert_eq!(rest.count().await, 0, "all was read");
    }

    #[tokio::test]
    async fn idle_body_times_out() {
        let got: Vec<_> =
            with_idle_timeout(stream::pending::<Result<Bytes, String>>(), Duration::from_millis(1))
                .collect()
                .await;
        assert!(matches!(got.as_slice(), [Err(BodyError::TooSlow(_))]), "{got:?}");
    }
}
