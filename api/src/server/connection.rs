//! Serves one client connection.
//!
//! Invariant: every wait for the client is bounded.
//!
//! - With no request in flight, the client must send complete request headers within
//!   [`ServerOptions::head_wait`], whatever else it sends.
//! - The client must keep reading what the server sends ([`WriteTimeout`]).
//! - An in-flight request must keep making progress ([`Activity`]).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::response::IntoResponse;
use http::{StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::activity::{Activity, CountedBody, ProgressTimeouts};
use super::request_line::FragmentScanner;
use super::unread_bytes::UnreadBytes;
use super::write_timeout::WriteTimeout;
use super::{ServerOptions, stream_budget};
use crate::budget::Budget;
use crate::client_connection::ClientConnection;
use crate::limits;
use crate::request_context::Transport;

/// The router and HTTP settings that all connections share.
#[derive(Clone)]
pub(super) struct ConnectionHandler {
    builder: auto::Builder<TokioExecutor>,
    router: Router,
    head_wait: Duration,
    /// The memory of open HTTP/2 requests, counted per client network.
    streams: Budget<IpAddr>,
    /// Cancelled when connections should close after finishing their in-flight requests.
    ending: CancellationToken,
}

impl ConnectionHandler {
    pub(super) fn new(options: &ServerOptions, router: Router, ending: CancellationToken) -> Self {
        let streams = stream_budget::for_node();
        Self { builder: builder(options), router, head_wait: options.head_wait, streams, ending }
    }

    pub(super) async fn serve<S>(
        self,
        stream: S,
        remote: SocketAddr,
        transport: Transport,
        client: ClientConnection,
    ) where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Self { builder, router, head_wait, streams, ending } = self;
        let activity = Arc::new(Activity::new(ProgressTimeouts {
            idle: head_wait,
            open: limits::REQUEST_SILENCE,
        }));
        let (stream, fragments) = FragmentScanner::new(stream);
        let counted = Arc::clone(&activity);
        let unread = UnreadBytes::new(streams.clone(), remote.ip(), client.clone());
        let watcher = unread.clone();
        let first_request = CancellationToken::new();
        let first = first_request.clone();
        let service = hyper::service::service_fn(move |mut request: http::Request<Incoming>| {
            first.cancel();
            let has_fragment = fragments.had_fragment(&request);
            request.extensions_mut().insert(remote);
            request.extensions_mut().insert(transport);
            request.extensions_mut().insert(client.clone());
            let has_frames =
                request.version() == Version::HTTP_2 && !request.body().is_end_stream();
            let watch = has_frames.then(|| watcher.watch());
            let open = counted.begin();
            let request =
                request.map(|body| Body::new(CountedBody::new(body, Arc::clone(&open), watch)));
            let (router, streams) = (router.clone(), streams.clone());
            async move {
                let answered = if has_fragment {
                    let why = "the URL must not have a fragment: write # in a name as %23\n";
                    Ok((StatusCode::BAD_REQUEST, why).into_response())
                } else {
                    stream_budget::answer_within(streams, remote.ip(), router, request).await
                };
                answered.map(|response| response.map(|body| CountedBody::new(body, open, None)))
            }
        });
        let stream =
            TokioIo::new(WriteTimeout::new(stream, limits::SEND_WAIT, Arc::clone(&activity)));
        let mut connection =
            std::pin::pin!(builder.serve_connection_with_upgrades(stream, service).into_owned());
        // Poll the timers first. A busy connection uses up the task's time slice, so they might
        // otherwise never fire.
        let mut ended = tokio::select! {
            biased;
            () = wait_for_drain(&ending, &first_request) => None,
            () = activity.timed_out() => None,
            ended = connection.as_mut() => Some(ended),
            () = unread.exceeded(&activity) => return,
        };
        if ended.is_none() && !activity.is_stuck() {
            connection.as_mut().graceful_shutdown();
            // A request may have just arrived, so give it time to complete.
            ended = tokio::select! {
                biased;
                () = activity.timed_out_since(Instant::now(), limits::CLOSE_WAIT) => None,
                ended = connection.as_mut() => Some(ended),
                () = unread.exceeded(&activity) => return,
            };
        }
        match ended {
            Some(Ok(())) => {}
            Some(Err(error)) => tracing::debug!(%remote, %error, "a connection ended early"),
            None => tracing::debug!(%remote, "closed an idle or stalled connection"),
        }
    }
}

/// Waits until the connection should start its graceful shutdown.
///
/// A client that has just connected is about to send a request, and would get no response if the
/// connection were closed now. So if no request has arrived yet, this also waits briefly for the
/// first request.
async fn wait_for_drain(ending: &CancellationToken, first_request: &CancellationToken) {
    ending.cancelled().await;
    let _asked_or_not =
        tokio::time::timeout(limits::FIRST_REQUEST_WAIT, first_request.cancelled()).await;
}

fn builder(options: &ServerOptions) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(options.head_wait)
        .max_buf_size(limits::HEAD_BYTES)
        .keep_alive(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(limits::STREAMS_PER_CONNECTION)
        .max_header_list_size(u32::try_from(limits::HEAD_BYTES).expect("a constant below 4 GiB"))
        .initial_stream_window_size(limits::STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::CONNECTION_WINDOW_BYTES)
        .keep_alive_interval(options.head_wait);
    builder
}
