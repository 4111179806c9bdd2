//! A write timeout for connections whose client stops reading.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::server::activity::{Activity, RequestInFlight};

/// The smallest write that counts as progress. Smaller ones may be HTTP/2 pings, which are sent on
/// stalled connections too.
const PROGRESS_BYTES_MIN: usize = 512;

/// A stream whose writes fail if they are blocked for too long. Reads are limited elsewhere.
pub(in crate::server) struct WriteTimeout<S> {
    stream: S,
    timeout: Duration,
    /// Notified whenever the client sends or accepts data.
    activity: Arc<Activity>,
    /// Restarted whenever writes become blocked.
    timer: Option<Pin<Box<Sleep>>>,
    /// Present while writes are blocked. The connection is not idle then, although its last
    /// response may have ended.
    stall: Option<Arc<RequestInFlight>>,
}

impl<S> WriteTimeout<S> {
    pub(in crate::server) fn new(stream: S, timeout: Duration, activity: Arc<Activity>) -> Self {
        Self { stream, timeout, activity, timer: None, stall: None }
    }

    fn written(
        &mut self,
        written: Poll<io::Result<usize>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(Ok(bytes @ PROGRESS_BYTES_MIN..)) = written {
            self.activity.record_sent(bytes);
        }
        self.watch(written, context)
    }

    /// Returns the result of a write, or a timeout error if writes have been blocked for too long.
    fn watch<T>(
        &mut self,
        written: Poll<io::Result<T>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stall = None;
            return written;
        }
        let timeout = self.timeout;
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(timeout)));
        if self.stall.is_none() {
            self.stall = Some(self.activity.begin());
            timer.as_mut().reset(Instant::now() + timeout);
        }
        ready!(timer.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(
            io::ErrorKind::TimedOut,
            format!("the client read nothing for {} s", timeout.as_secs()),
        )))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteTimeout<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.activity.record_received(buffer.filled().len() - before);
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WriteTimeout<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.written(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, bytes);
        self.written(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.watch(flushed, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let ended = Pin::new(&mut self.stream).poll_shutdown(context);
        self.watch(ended, context)
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::{Activity, WriteTimeout};
    use crate::server::activity::ProgressTimeouts;

    #[tokio::test]
    async fn write_times_out_when_the_client_stops_reading() {
        let timeout = Duration::from_millis(50);
        let activity = Arc::new(Activity::new(ProgressTimeouts { idle: timeout, open: timeout }));
        let (server, mut client) = duplex(4);
        let mut server = WriteTimeout::new(server, timeout, activity);
        let writing = tokio::spawn(async move { server.write_all(&[7; 64]).await });
        let mut read = [0; 32];
        client.read_exact(&mut read).await.expect("a reading client gets data");
        let error = writing.await.expect("no panic").expect_err("the client stopped reading");
        assert_eq!(error.kind(), ErrorKind::TimedOut);
    }
}
