//! Tells HTTP/2 from HTTP/1.1 by a connection's first bytes, and serves it with that protocol.
//!
//! `hyper-util` can do this too, but it has no setting for the size of the HPACK table.

use std::convert::Infallible;
use std::io;
use std::pin::{Pin, pin};
use std::time::Duration;

use axum::BoxError;
use http::{Request, Response};
use hyper::body::{Body, Incoming};
use hyper::server::conn::{http1, http2};
use hyper::service::Service;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio_util::sync::CancellationToken;

use crate::limits;
use crate::server::head_timer::HeadTimer;
use crate::server::http2::header_blocks::PREFACE;
use crate::server::socket::rewound::Rewound;
use crate::server::when_woken::when_woken;

/// The settings of both protocols.
#[derive(Clone)]
pub(super) struct Protocols {
    http1: http1::Builder,
    http2: http2::Builder<TokioExecutor>,
}

impl Protocols {
    pub(super) fn new(head_wait: Duration) -> Self {
        let mut http1 = http1::Builder::new();
        http1.header_read_timeout(head_wait).max_buf_size(limits::HEAD_BYTES).keep_alive(true);
        // The server sends no keep-alive pings. A ping waits behind the data that a slow client has
        // yet to read, so a late answer does not mean that the client is gone.
        let mut http2 = http2::Builder::new(TokioExecutor::new());
        http2
            .timer(TokioTimer::new())
            .max_concurrent_streams(limits::STREAMS_PER_CONNECTION)
            .max_header_list_size(u32::try_from(limits::HEAD_BYTES).expect("it is below 4 GiB"))
            // Each entry of this table can keep a whole read buffer alive.
            .header_table_size(0)
            .initial_stream_window_size(limits::STREAM_WINDOW_BYTES)
            .initial_connection_window_size(limits::CONNECTION_WINDOW_BYTES);
        Self { http1, http2 }
    }

    /// Serves a connection. Once `closing` is cancelled, it ends after the requests in flight.
    pub(super) async fn serve<I, S, B>(
        mut self,
        mut stream: I,
        service: S,
        closing: &CancellationToken,
    ) -> Result<(), BoxError>
    where
        I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible>,
        S::Future: Send + 'static,
        B: Body<Data: Send, Error = BoxError> + Send + 'static,
    {
        let start = closing.run_until_cancelled(read_start(&mut stream)).await;
        let Some(start) = start.transpose()? else { return Ok(()) };
        let is_http2 = start == PREFACE;
        let stream = TokioIo::new(Rewound { start, stream });
        Ok(if is_http2 {
            let connection = self.http2.serve_connection(stream, service);
            run(connection, closing, |it| it.graceful_shutdown()).await
        } else {
            self.http1.timer(HeadTimer::default());
            let connection = self.http1.serve_connection(stream, service).with_upgrades();
            run(connection, closing, |it| it.graceful_shutdown()).await
        }?)
    }
}

/// Reads until the bytes are the preface of HTTP/2, or cannot become it.
async fn read_start(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let (mut start, mut length) = (vec![0; PREFACE.len()], 0);
    while length < start.len() && PREFACE.starts_with(&start[..length]) {
        match stream.read(&mut start[length..]).await? {
            0 => break,
            read => length += read,
        }
    }
    start.truncate(length);
    Ok(start)
}

async fn run<C: Future>(
    connection: C,
    closing: &CancellationToken,
    shut_down: impl FnOnce(Pin<&mut C>),
) -> C::Output {
    let mut connection = pin!(connection);
    tokio::select! {
        biased;
        () = when_woken(closing.cancelled()) => shut_down(connection.as_mut()),
        ended = connection.as_mut() => return ended,
    }
    connection.await
}
