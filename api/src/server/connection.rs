//! Serves one client connection.
//!
//! Invariant: every wait for the client is bounded.
//!
//! - With no request in flight, the client must send complete request headers within
//!   [`ServerOptions::head_wait`], whatever else it sends.
//! - The client must keep reading what the server sends ([`WriteTimeout`]).
//! - An in-flight request must keep making progress ([`Activity`]).

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::BoxError;
use axum::body::Body;
use axum::response::IntoResponse;
use http::header::UPGRADE;
use http::{HeaderMap, StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use ipnet::IpNet;
use skep_admission::budget::Budget;
use skep_admission::client_connection::ClientConnection;
use skep_admission::fair_share::FairShares;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::ServerOptions;
use super::activity::{Activity, CountedBody, ProgressTimeouts};
use super::pooled_request::PooledRequest;
use super::protocols::Protocols;
use super::responder::{RequestSource, Responder, SharedResponder};
use super::when_woken::when_woken;
use crate::exchange::charged_response::hold_until_sent;
use crate::exchange::read_pacer::ReadPacer;
use crate::limits;
use crate::request::client_address::{client_address, is_among};
use crate::request::context::Transport;
use crate::server::http2::header_guard::HeaderGuard;
use crate::server::http2::stream_budget;
use crate::server::http2::unread_bytes::UnreadBytes;
use crate::server::socket::request_line::FragmentScanner;
use crate::server::socket::write_timeout::WriteTimeout;

const NO_FRAGMENTS: &str = "the URL must not have a fragment: write # in a name as %23\n";

/// The responder and HTTP settings that all connections share.
#[derive(Clone)]
pub(super) struct ConnectionHandler {
    protocols: Protocols,
    responder: SharedResponder,
    head_wait: Duration,
    /// The memory of open HTTP/2 requests, counted per client network.
    streams: Budget<IpAddr>,
    shares: FairShares,
    trusted_proxies: Arc<[IpNet]>,
    /// Cancelled when connections should close after finishing their in-flight requests.
    ending: CancellationToken,
}

impl ConnectionHandler {
    pub(super) fn new(
        options: &ServerOptions,
        responder: Arc<dyn Responder>,
        shares: FairShares,
        ending: CancellationToken,
    ) -> Self {
        let (protocols, streams) = (Protocols::new(options.head_wait), stream_budget::for_node());
        let (head_wait, trusted_proxies) = (options.head_wait, Arc::default());
        let responder = SharedResponder::new(responder);
        Self { protocols, responder, head_wait, streams, shares, trusted_proxies, ending }
    }

    /// Counts the connections of these proxies for their clients, and paces only their WebSockets.
    pub(super) fn trusting(self, proxies: &[IpNet]) -> Self {
        Self { trusted_proxies: proxies.into(), ..self }
    }

    pub(super) fn pacer(&self, peer: IpAddr, client: &ClientConnection) -> Arc<ReadPacer> {
        let peer = Some(peer).filter(|peer| !self.is_proxy(*peer));
        ReadPacer::new(client.clone(), peer, self.shares.clone())
    }

    pub(super) fn is_proxy(&self, peer: IpAddr) -> bool {
        is_among(peer, &self.trusted_proxies)
    }

    /// Returns true if the connection should linger, because it was not cut off.
    pub(super) async fn serve<S>(
        self,
        stream: S,
        remote: SocketAddr,
        transport: Transport,
        pacer: Arc<ReadPacer>,
    ) -> bool
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let client = pacer.client.clone();
        let Self { protocols, responder, head_wait, streams, ending, trusted_proxies, .. } = self;
        let timeouts = ProgressTimeouts { idle: head_wait, open: limits::REQUEST_SILENCE };
        let activity = Arc::new(Activity::new(timeouts));
        let (paced, counted) = (Arc::clone(&pacer), Arc::clone(&activity));
        let stream = HeaderGuard::new(stream, streams.clone(), remote.ip(), paced, counted);
        let unsent = stream.unsent_heads();
        let (stream, fragments) = FragmentScanner::new(stream);
        let unread = UnreadBytes::new(streams.clone(), remote.ip(), client.clone());
        let (watcher, paced) = (unread.clone(), Arc::clone(&pacer));
        let (first_request, closing) = (CancellationToken::new(), CancellationToken::new());
        let (first, counted) = (first_request.clone(), Arc::clone(&activity));
        let service = hyper::service::service_fn(move |mut request: http::Request<Incoming>| {
            first.cancel();
            let sender = note_sender(&client, remote.ip(), request.headers(), &trusted_proxies);
            let has_fragment = fragments.had_fragment(&request);
            request.extensions_mut().insert(transport);
            let source =
                RequestSource { peer: Some(remote.ip()), connection: Some(client.clone()) };
            if request.version() == Version::HTTP_2 || request.headers().contains_key(UPGRADE) {
                request.extensions_mut().insert(Arc::clone(&paced));
            }
            let unsent = (request.version() == Version::HTTP_2).then(|| Arc::clone(&unsent));
            let has_frames = unsent.is_some() && !request.body().is_end_stream();
            let watch = has_frames.then(|| watcher.watch());
            let open = counted.begin_request(request.version());
            let count = |body| CountedBody::new(body, Arc::clone(&open), watch);
            let mut request = request.map(|body| Body::new(count(body)));
            let pooled = PooledRequest::watch(&mut request, &client);
            let (responder, streams) = (responder.clone(), streams.clone());
            async move {
                let answer = pin!(async {
                    if has_fragment {
                        return (StatusCode::BAD_REQUEST, NO_FRAGMENTS).into_response();
                    }
                    stream_budget::answer_within(streams, sender, responder, request, source).await
                });
                let mut response = match pooled {
                    Some(pooled) => pooled.answer(answer).await,
                    None => answer.await,
                };
                if let Some(unsent) = unsent {
                    // The last piece can wait for flow control long after the body has ended.
                    response = hold_until_sent(unsent.admit(response).await, Arc::clone(&open));
                }
                Ok::<_, Infallible>(response.map(|body| CountedBody::new(body, open, None)))
            }
        });
        let stream = WriteTimeout::new(stream, limits::SEND_WAIT, Arc::clone(&activity));
        let mut connection = pin!(protocols.serve(stream, service, &closing));
        // Poll the timers first. A busy connection uses up the task's time slice, so they might
        // otherwise never fire.
        let mut ended = tokio::select! {
            biased;
            () = when_woken(wait_for_drain(&ending, &first_request)) => None,
            () = when_woken(activity.timed_out()) => None,
            ended = pacer.run(connection.as_mut()) => Some(ended),
            () = unread.exceeded(&activity) => return false,
        };
        if ended.is_none() && !activity.is_stuck() {
            closing.cancel();
            ended = tokio::select! {
                biased;
                () = wait_for_close(&activity, &ending) => None,
                ended = pacer.run(connection.as_mut()) => Some(ended),
                () = unread.exceeded(&activity) => return false,
            };
        }
        log_end(remote, ended.as_ref());
        ended.is_some()
    }
}

fn log_end(remote: SocketAddr, ended: Option<&Result<(), BoxError>>) {
    match ended {
        Some(Ok(())) => {}
        Some(Err(error)) => tracing::debug!(%remote, %error, "a connection ended early"),
        None => tracing::debug!(%remote, "closed an idle or stalled connection"),
    }
}

/// Returns the address that a request is charged to. Behind a trusted proxy that is the proxy's
/// client, for whom the connection then counts too.
fn note_sender(
    connection: &ClientConnection,
    peer: IpAddr,
    headers: &HeaderMap,
    proxies: &[IpNet],
) -> IpAddr {
    if !is_among(peer, proxies) {
        return peer;
    }
    let client = client_address(peer, headers, proxies);
    connection.forward_for(client);
    client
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

/// Waits until a graceful shutdown has taken too long.
///
/// A request may have just arrived, and gets time to complete. An HTTP/2 client confirms the
/// shutdown only once it has read all that was sent. If the socket were closed earlier, the
/// client's next frame would reset it and discard the rest. A draining node cannot wait for that.
async fn wait_for_close(activity: &Activity, ending: &CancellationToken) {
    let (since, wait) = (Instant::now(), limits::CLOSE_WAIT + activity.reading_time());
    if ending.run_until_cancelled(activity.timed_out_since(since, wait)).await.is_none() {
        activity.timed_out_since(since, limits::CLOSE_WAIT).await;
    }
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::routing::get;
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    use super::{
        Arc, Budget, CancellationToken, ClientConnection, ConnectionHandler, Duration, FairShares,
        IpAddr, ServerOptions, SocketAddr, Transport, limits,
    };
    use crate::request::context::REQUEST_ID_HEADER;
    use crate::server::http2::header_blocks::tests::{frame, opening};

    /// The header block of `GET /`.
    const GET: &[u8] = b"\x82\x86\x84\x01\x01x";
    const DATA: u8 = 0;
    const HEADERS: u8 = 1;
    const PING: u8 = 6;
    const GOAWAY: u8 = 7;
    const WINDOW_UPDATE: u8 = 8;

    /// Serves a connection on which the client has sent `frames`, and can buffer only a few bytes.
    async fn connect(router: Router, frames: &[Vec<u8>]) -> (DuplexStream, Budget<IpAddr>) {
        connect_with(router, &opening(frames), 1_024).await
    }

    async fn connect_with(
        router: Router,
        sent: &[u8],
        buffer_bytes: usize,
    ) -> (DuplexStream, Budget<IpAddr>) {
        let options = ServerOptions { head_wait: Duration::from_millis(200), ..Default::default() };
        let ending = CancellationToken::new();
        let handler =
            ConnectionHandler::new(&options, Arc::new(router), FairShares::default(), ending);
        let ((mut client, server), budget) = (duplex(buffer_bytes), handler.streams.clone());
        client.write_all(sent).await.expect("it is open");
        let (remote, transport) =
            (SocketAddr::from(([192, 0, 2, 1], 1)), Transport { secure: false });
        let pacer = handler.pacer(remote.ip(), &ClientConnection::default());
        tokio::spawn(handler.serve(server, remote, transport, pacer));
        (client, budget)
    }

    /// Reads the next frame of this kind and returns its flags, or `None` if the server closes.
    async fn next_frame(client: &mut DuplexStream, kind: u8) -> Option<u8> {
        loop {
            let mut header = [0; 9];
            client.read_exact(&mut header).await.ok()?;
            let mut payload = vec![0; usize::from(u16::from_be_bytes([header[1], header[2]]))];
            client.read_exact(&mut payload).await.ok()?;
            if header[3] == kind {
                return Some(header[4]);
            }
        }
    }

    #[tokio::test]
    async fn a_client_need_not_answer_pings() {
        let router = Router::new().route("/", get(std::future::pending::<()>));
        let (mut client, _) = connect(router, &[frame(HEADERS, 5, 1, GET)]).await;
        for _ in 0..2 {
            let (mut idle, _) = connect(Router::new(), &[]).await;
            next_frame(&mut idle, GOAWAY).await.expect("an idle connection times out");
        }
        client.write_all(&frame(PING, 0, 0, &[0; 8])).await.expect("it is open");
        assert_eq!(next_frame(&mut client, PING).await, Some(1), "the first one is the answer");
    }

    /// Waits until a connection that is idle from now on has been closed.
    async fn outlast_idle_connection() {
        let (mut idle, _) = connect(Router::new(), &[]).await;
        idle.read_to_end(&mut Vec::new()).await.expect("it is closed");
    }

    #[tokio::test]
    async fn the_end_of_a_slow_download_is_not_taken_for_idleness() {
        let router =
            |bytes| Router::new().route("/", get(move || async move { vec![7_u8; bytes] }));
        let request = opening(&[frame(HEADERS, 5, 1, GET)]);
        // The rest waits for flow control, in the socket's buffer, or for room in that buffer.
        let (mut limited, _) = connect_with(router(70_000), &request, 1 << 20).await;
        let (mut buffered, _) = connect_with(router(60_000), &request, 1 << 20).await;
        let (mut blocked, _) =
            connect_with(router(9_000), b"GET / HTTP/1.1\r\nhost: x\r\n\r\n", 256).await;
        for _ in 0..2 {
            outlast_idle_connection().await;
        }
        for client in [&mut limited, &mut buffered] {
            let more = [0, 1].map(|stream| frame(WINDOW_UPDATE, 0, stream, &[0, 1, 0, 0]));
            client.write_all(&more.concat()).await.expect("it is open");
            while next_frame(client, DATA).await.expect("the response is complete") & 1 == 0 {}
        }
        blocked.read_exact(&mut [0; 9_000]).await.expect("the response is complete");
    }

    #[tokio::test]
    async fn a_head_with_too_many_fields_closes_the_connection() {
        for (fields, is_answered) in [(limits::HEAD_FIELDS - 4, true), (limits::HEAD_FIELDS, false)]
        {
            let head = frame(HEADERS, 5, 1, &[GET, &vec![0x90; fields]].concat());
            let (mut client, _) = connect(Router::new(), &[head]).await;
            assert_eq!(next_frame(&mut client, HEADERS).await.is_some(), is_answered);
        }
    }

    #[tokio::test]
    async fn the_tables_for_many_small_frames_stay_charged_until_the_connection_closes() {
        let router = Router::new().route("/", get(async |_body: String| ()));
        let mut frames = vec![frame(HEADERS, 4, 1, GET)];
        frames.extend(std::iter::repeat_n(frame(DATA, 0, 1, b" "), 1_500));
        frames.push(frame(DATA, 1, 1, b""));
        let (mut client, budget) = connect_with(router, &opening(&frames), 1 << 20).await;
        next_frame(&mut client, HEADERS).await.expect("the response");
        assert!(budget.held_by(&IpAddr::from([192, 0, 2, 1])) >= 128 * 1024);
        drop(client);
        budget.emptied().await;
    }

    #[tokio::test]
    async fn the_buffers_that_the_compression_table_may_keep_stay_charged() {
        for (first, is_charged) in [(&b""[..], true), (b"\x20", false)] {
            let (mut client, budget) = connect_with(Router::new(), &opening(&[]), 1 << 20).await;
            for stream in (1..40).step_by(2) {
                let filler = [b"\0\x01a\x7f\x81\x1f", &[b'a'; 4_096][..]].concat();
                let block = [first, b"\x82\x86\x84\x41\x01x", &filler].concat();
                client.write_all(&frame(HEADERS, 5, stream, &block)).await.expect("it is open");
                next_frame(&mut client, HEADERS).await.expect("the response");
            }
            assert_eq!(budget.held_by(&IpAddr::from([192, 0, 2, 1])) > 160_000, is_charged);
        }
    }

    #[tokio::test]
    async fn requests_in_a_row_leave_no_charge() {
        let router = Router::new().route("/", get(async |_body: String| ()));
        let (mut client, budget) = connect_with(router, &opening(&[]), 1 << 20).await;
        for stream in (1..250).step_by(2) {
            let data = |flags| frame(DATA, flags, stream, b" ");
            let request = [frame(HEADERS, 4, stream, GET), data(0), data(1)];
            client.write_all(&request.concat()).await.expect("it is open");
            next_frame(&mut client, HEADERS).await.expect("the response");
        }
        assert!(budget.emptied().now_or_never().is_some());
    }

    #[tokio::test]
    async fn responses_stay_charged_while_earlier_heads_are_unsent() {
        let headers = [(REQUEST_ID_HEADER, "id".to_owned()), ("location", "!".repeat(12_000))];
        let router = Router::new().route("/", get(|| async { headers }));
        let requests = [1, 3, 5, 7, 9, 11, 13, 15].map(|stream| frame(HEADERS, 5, stream, GET));
        let (mut client, budget) = connect(router, &requests).await;
        next_frame(&mut client, HEADERS).await.expect("the first response");
        assert!(budget.emptied().now_or_never().is_none());
        for _ in 1..requests.len() {
            next_frame(&mut client, HEADERS).await.expect("another response");
        }
        assert!(budget.emptied().now_or_never().is_some());
    }
}
