//! Tracks when a connection last made progress, so that idle or stalled ones can be closed.
//!
//! Incoming bytes alone do not count as progress: an HTTP/2 client can answer pings indefinitely
//! without reading its responses.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::BoxError;
use bytes::Buf;
use http::Version;
use http_body::{Body, Frame, SizeHint};
use tokio::time::{Instant, sleep_until};

use crate::limits;
use crate::server::http2::queue_tables::TableEntries;
use crate::server::http2::unread_bytes::BodyWatch;

/// How long a connection may go without progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProgressTimeouts {
    /// The timeout while no request is in flight.
    pub(super) idle: Duration,
    /// The timeout while a request is in flight.
    pub(super) open: Duration,
}

/// The progress tracker of one connection.
#[derive(Debug)]
pub(super) struct Activity {
    timeouts: ProgressTimeouts,
    began: Instant,
    /// The time of the last progress, in milliseconds after `began`.
    progress_ms: AtomicU64,
    open: AtomicUsize,
    unclaimed_bytes: AtomicUsize,
    sent_bytes: AtomicUsize,
    /// The number of frames with data that HTTP/2 requests have read.
    read_frames: AtomicUsize,
    begun_requests: AtomicUsize,
    is_http1: AtomicBool,
}

/// A guard for an in-flight request, held by its body, its handler and its response.
#[derive(Debug)]
pub(super) struct RequestInFlight(Arc<Activity>);

impl Activity {
    pub(super) fn new(timeouts: ProgressTimeouts) -> Self {
        Self {
            timeouts,
            began: Instant::now(),
            progress_ms: AtomicU64::new(0),
            open: AtomicUsize::new(0),
            unclaimed_bytes: AtomicUsize::new(0),
            sent_bytes: AtomicUsize::new(0),
            read_frames: AtomicUsize::new(0),
            begun_requests: AtomicUsize::new(0),
            is_http1: AtomicBool::new(false),
        }
    }

    /// Counts a request as in flight until the last clone of the returned guard is dropped.
    pub(super) fn begin(self: &Arc<Self>) -> Arc<RequestInFlight> {
        self.open.fetch_add(1, Ordering::AcqRel);
        self.record_progress();
        Arc::new(RequestInFlight(Arc::clone(self)))
    }

    /// Like [`Self::begin`], for a request of the client rather than for a write that is blocked.
    pub(super) fn begin_request(self: &Arc<Self>, version: Version) -> Arc<RequestInFlight> {
        self.is_http1.store(version != Version::HTTP_2, Ordering::Relaxed);
        let request = self.begin();
        self.begun_requests.fetch_add(1, Ordering::AcqRel);
        request
    }

    /// Returns true once an HTTP/1 request has begun. The connection can never become HTTP/2.
    pub(super) fn is_http1(&self) -> bool {
        self.is_http1.load(Ordering::Relaxed)
    }

    /// Records that the connection has made progress.
    pub(super) fn record_progress(&self) {
        let now = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.progress_ms.store(now, Ordering::Release);
    }

    /// Records a write that counts as progress.
    pub(super) fn record_sent(&self, bytes: usize) {
        self.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.record_progress();
    }

    /// Returns the time that a slow client may need to read what the sockets have buffered.
    pub(super) fn reading_time(&self) -> Duration {
        let sent = self.sent_bytes.load(Ordering::Relaxed);
        let seconds = u64::try_from(sent / limits::SLOW_CLIENT_BYTES_PER_SECOND);
        Duration::from_secs(seconds.unwrap_or(u64::MAX)).min(self.timeouts.open)
    }

    pub(super) fn record_received(&self, bytes: usize) {
        if !self.is_http1() {
            self.unclaimed_bytes.fetch_add(bytes, Ordering::AcqRel);
        }
    }

    /// Returns the number of bytes received, minus the bytes that HTTP/2 requests have read.
    pub(super) fn unclaimed_bytes(&self) -> usize {
        self.unclaimed_bytes.load(Ordering::Acquire)
    }

    /// Returns the entries that are known to have left the tables of the HTTP/2 library.
    pub(super) fn left_tables(&self) -> TableEntries {
        let begun = self.begun_requests.load(Ordering::Acquire);
        let streams = begun.saturating_sub(self.open.load(Ordering::Acquire));
        TableEntries { frames: self.read_frames.load(Ordering::Relaxed), streams }
    }

    /// Returns true if a request is in flight and its timeout has expired.
    pub(super) fn is_stuck(&self) -> bool {
        self.open.load(Ordering::Acquire) > 0
            && self.last_progress().elapsed() >= self.timeouts.open
    }

    fn last_progress(&self) -> Instant {
        self.began + Duration::from_millis(self.progress_ms.load(Ordering::Acquire))
    }

    /// Waits until the connection times out.
    pub(super) async fn timed_out(&self) {
        self.timed_out_since(self.began, self.timeouts.idle).await;
    }

    /// Waits until the connection times out, counting from `since` at the earliest and using `idle`
    /// as the idle timeout.
    pub(super) async fn timed_out_since(&self, since: Instant, idle: Duration) {
        loop {
            let timeout =
                if self.open.load(Ordering::Acquire) == 0 { idle } else { self.timeouts.open };
            let ends_at = self.last_progress().max(since) + timeout;
            let now = Instant::now();
            if ends_at <= now {
                return;
            }
            // Wake up early, because the shorter idle timeout applies once the last request ends.
            sleep_until(ends_at.min(now + idle)).await;
        }
    }
}

impl Drop for RequestInFlight {
    fn drop(&mut self) {
        self.0.record_progress();
        self.0.open.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A body that records each of its frames as progress.
pub(super) struct CountedBody<B> {
    body: B,
    request: Arc<RequestInFlight>,
    /// Present for the body of an HTTP/2 request, until it ends.
    watch: Option<BodyWatch>,
}

impl<B> CountedBody<B> {
    pub(super) fn new(body: B, request: Arc<RequestInFlight>, watch: Option<BodyWatch>) -> Self {
        Self { body, request, watch }
    }
}

impl<B: Body<Error: Into<BoxError>> + Unpin> Body for CountedBody<B> {
    type Data = B::Data;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, BoxError>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if frame.is_ready() {
            self.request.0.record_progress();
        }
        let Self { body, request, watch } = &mut *self;
        match (&frame, watch.as_mut()) {
            (_, None) => {}
            (Poll::Pending, Some(watch)) => watch.drained(request.0.unclaimed_bytes()),
            (Poll::Ready(Some(Ok(piece))), Some(watch)) => {
                let bytes = piece.data_ref().map_or(0, Buf::remaining);
                request.0.unclaimed_bytes.fetch_sub(bytes, Ordering::AcqRel);
                request.0.read_frames.fetch_add(usize::from(bytes > 0), Ordering::Relaxed);
                watch.read(bytes, request.0.unclaimed_bytes());
            }
            // After an error, keep the watch. A reset stream still holds the frames that it had
            // received, until its body is dropped.
            (Poll::Ready(Some(Err(_))), Some(_)) => {}
            (Poll::Ready(None), Some(_)) if body.is_end_stream() => *watch = None,
            // hyper reports a reset with NO_ERROR as a regular end, which would truncate a file.
            (Poll::Ready(None), Some(_)) => {
                return Poll::Ready(Some(Err("the client reset the stream".into())));
            }
        }
        frame.map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use axum::body::{Body, to_bytes};
    use tokio::time::Instant;

    use super::{Activity, CountedBody, ProgressTimeouts};
    use crate::server::http2::unread_bytes::UnreadBytes;
    use skep_admission::budget::Budget;
    use skep_admission::client_connection::ClientConnection;

    const TIMEOUTS: ProgressTimeouts =
        ProgressTimeouts { idle: Duration::from_millis(20), open: Duration::from_millis(200) };

    #[tokio::test]
    async fn an_open_request_has_more_time_than_an_idle_connection() {
        let activity = Arc::new(Activity::new(TIMEOUTS));
        activity.timed_out().await;
        assert!(!activity.is_stuck(), "no request is open");

        let request = activity.begin();
        let started = Instant::now();
        activity.timed_out().await;
        assert!(started.elapsed() >= TIMEOUTS.open / 2 && activity.is_stuck());

        drop(request);
        let started = Instant::now();
        activity.timed_out().await;
        assert!(
            started.elapsed() >= TIMEOUTS.idle / 2 && !activity.is_stuck(),
            "the end of a request counts as progress"
        );
    }

    #[tokio::test]
    async fn a_request_body_that_stops_without_its_end_fails() {
        let request = Arc::new(Activity::new(TIMEOUTS)).begin();
        let (budget, client) = (Budget::new(1, 0), ClientConnection::default());
        let unread = UnreadBytes::new(budget, [192, 0, 2, 1].into(), client);
        let reset = Body::from_stream(futures_util::stream::empty::<std::io::Result<String>>());
        for (body, is_whole) in [(Body::empty(), true), (reset, false)] {
            let body = CountedBody::new(body, Arc::clone(&request), Some(unread.watch()));
            assert_eq!(to_bytes(Body::new(body), 1).await.is_ok(), is_whole);
        }
    }
}
