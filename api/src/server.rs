//! The HTTP server for all client interfaces: HTTP/1.1 and HTTP/2 on one listener, with optional
//! TLS.
//!
//! It limits every resource that a client can hold, and drains in-flight requests at shutdown.

use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use http::header::{CONNECTION, HOST, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Method, StatusCode, Uri, Version};
use percent_encoding::percent_decode;
use skep_raft::fair_share::Meter;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::app::{App, remote_or_unspecified};
use crate::auth::gate::admit_stranger;
use crate::budget::{Budget, id_of_network};
use crate::client_address::client_address;
use crate::error_code::{ErrorCode, Failure};
use crate::metrics::{Interface, OpenConnection};
use crate::page::peers::allow_peers;
use crate::protocols::ProtocolMeter;
use crate::refusals::Refused;
use crate::request_conditions::RequestConditions;
use crate::request_context::{
    IdempotentRequest, REQUEST_ID_HEADER, RequestContext, Transport, request_id,
};
use crate::request_facts::{facts_of, path_without_secrets};
use crate::slots::{Slot, Slots};
use crate::{dav, health, limits, metrics, openapi, rest, web, ws};

mod activity;
mod client_socket;
mod connection;
mod header_blocks;
mod header_guard;
mod log_allowance;
mod long_location;
mod paced_socket;
mod pooled_request;
mod protocols;
mod queue_tables;
pub(crate) mod read_pacer;
pub mod receive_buffer;
mod request_line;
mod response_budget;
mod socket_buffers;
mod stream_budget;
mod unread_bytes;
mod unsent_heads;
mod unsent_pieces;
mod write_timeout;

use client_socket::ClientSocket;
use connection::ConnectionHandler;
pub use log_allowance::LogAllowance;
use paced_socket::PacedSocket;

/// The server's limits and timeouts.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The maximum number of open connections. One address cannot take them all. When there is no
    /// room, a connection of the largest holder can be closed to admit a new one.
    pub connections: usize,
    /// The timeout for receiving a request's headers. It also applies to idle connections.
    pub head_wait: Duration,
    /// How long the server keeps accepting requests after it starts to report "not ready".
    pub drain_notice: Duration,
    /// The maximum time to wait for in-flight requests at shutdown.
    pub drain_wait: Duration,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            connections: limits::CONNECTIONS,
            head_wait: limits::HEAD_WAIT,
            drain_notice: Duration::ZERO,
            drain_wait: limits::DRAIN_WAIT,
        }
    }
}

/// The outcome of a graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drained {
    /// All requests completed.
    All,
    /// Some requests exceeded [`ServerOptions::drain_wait`] and were aborted.
    TimedOut,
}

/// Builds the router for all client interfaces.
pub fn routes(app: App) -> Router {
    let rest =
        rest::routes().fallback(rest::unknown).method_not_allowed_fallback(rest::wrong_method);
    Router::new()
        .nest("/a", rest)
        .nest(
            "/n",
            rest::versions::routes()
                .fallback(rest::unknown)
                .method_not_allowed_fallback(rest::wrong_method),
        )
        .merge(dav::routes())
        .merge(
            web::routes()
                .merge(crate::sign_in::routes())
                .merge(crate::public::routes())
                .route_layer(middleware::from_fn(crate::language::negotiate)),
        )
        .merge(crate::page::routes())
        .merge(ws::routes())
        .merge(health::routes())
        .merge(openapi::routes())
        .fallback(web::unknown)
        .layer(DefaultBodyLimit::disable())
        .layer(middleware::from_fn_with_state((app.clone(), Arc::default()), around_request))
        .with_state(app)
}

/// Serves requests until `shutdown` is cancelled. Then stops accepting connections, finishes
/// in-flight requests, and flushes pending refusals to the audit log.
pub async fn serve(
    options: ServerOptions,
    listener: TcpListener,
    tls: Option<Arc<rustls::ServerConfig>>,
    app: App,
    shutdown: CancellationToken,
) -> Drained {
    let ending = CancellationToken::new();
    let shares = app.service().metadata().shares().clone();
    let server = Server {
        handler: ConnectionHandler::new(&options, routes(app.clone()), shares, ending.clone())
            .trusting(&app.options().trusted_proxies),
        tls: tls.map(TlsAcceptor::from),
        slots: Slots::new(options.connections, limits::CONNECTIONS_MODEST),
        buffers: Budget::new(limits::SOCKET_BUFFERS_BYTES, 0),
        ending: ending.clone(),
    };
    let answered = CancellationToken::new();
    let mut audit = JoinSet::new();
    audit.spawn({
        let (app, answered) = (app.clone(), answered.clone());
        async move { app.refusals().run(answered).await }
    });
    let mut connections = JoinSet::new();
    server.accept_until(&listener, &mut connections, shutdown.cancelled()).await;
    app.draining().cancel();
    if !options.drain_notice.is_zero() {
        server
            .accept_until(&listener, &mut connections, tokio::time::sleep(options.drain_notice))
            .await;
    }
    drop(listener);
    ending.cancel();
    let drained = timeout(options.drain_wait, async {
        while connections.join_next().await.is_some() {}
        // Upgraded WebSockets outlive their connection tasks, so wait for them separately.
        app.feeds_closed().await;
    })
    .await;
    connections.shutdown().await;
    answered.cancel();
    while let Some(ended) = audit.join_next().await {
        if let Err(error) = ended {
            tracing::error!(%error, "the task that writes refusals to the audit log failed");
        }
    }
    if drained.is_ok() { Drained::All } else { Drained::TimedOut }
}

struct Server {
    handler: ConnectionHandler,
    tls: Option<TlsAcceptor>,
    /// The connection slots, counted per client network.
    slots: Slots,
    /// The bytes of the kernel's socket buffers, counted per client network.
    buffers: Budget<IpAddr>,
    /// Cancelled when the node stops.
    ending: CancellationToken,
}

impl Server {
    async fn accept_until(
        &self,
        listener: &TcpListener,
        connections: &mut JoinSet<()>,
        until: impl Future<Output = ()>,
    ) {
        let mut until = std::pin::pin!(until);
        loop {
            tokio::select! {
                () = &mut until => return,
                Some(_ended) = connections.join_next(), if !connections.is_empty() => {}
                accepted = listener.accept() => match accepted {
                    Ok((stream, remote)) => match self.slot_for(remote.ip()) {
                        Some(slot) => { connections.spawn(self.connection(stream, remote, slot)); }
                        None => tracing::debug!(%remote, "connection limit reached; closing"),
                    },
                    Err(error) => {
                        // This usually means too many open files. Wait for some to be closed.
                        tracing::warn!(%error, "could not accept a connection");
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                },
            }
        }
    }

    fn slot_for(&self, peer: IpAddr) -> Option<Slot> {
        if self.handler.is_proxy(peer) {
            self.slots.take_for_proxy(peer)
        } else {
            self.slots.take(peer)
        }
    }

    fn connection(
        &self,
        stream: TcpStream,
        remote: SocketAddr,
        slot: Slot,
    ) -> impl Future<Output = ()> + Send + 'static {
        let (handler, tls) = (self.handler.clone(), self.tls.clone());
        let pacer = handler.pacer(remote.ip(), &slot.connection);
        let evicted = slot.connection.evicted().clone();
        let (stream, closer) = ClientSocket::new(stream, &self.buffers, remote.ip());
        let closer = if handler.is_proxy(remote.ip()) { closer.lingering() } else { closer };
        let ending = self.ending.clone();
        let mut serving = Box::pin(async move {
            let stream = PacedSocket::new(stream, Arc::clone(&pacer));
            let Some(acceptor) = tls else {
                return handler.serve(stream, remote, Transport { secure: false }, pacer).await;
            };
            let mut handshake = acceptor.accept(stream);
            match timeout(limits::HANDSHAKE_WAIT, pacer.run(Pin::new(&mut handshake))).await {
                Ok(Ok(stream)) => {
                    handler.serve(stream, remote, Transport { secure: true }, pacer).await;
                }
                Ok(Err(error)) => tracing::debug!(%remote, %error, "a TLS handshake failed"),
                Err(_too_slow) => tracing::debug!(%remote, "a TLS handshake took too long"),
            }
        });
        async move {
            let _open = (OpenConnection::new(), slot);
            // An evicted connection is polled once more, so that it can answer a proxy's request.
            tokio::select! {
                biased;
                () = &mut serving => {}
                () = evicted.cancelled() => {}
            }
            drop(serving);
            evicted.run_until_cancelled(closer.close(limits::SEND_WAIT, &ending)).await;
        }
    }
}

/// The middleware of all routes. There is only one, because each clones those inside it for every
/// request.
async fn around_request(
    State((app, allowance)): State<(App, Arc<LogAllowance>)>,
    request: Request,
    next: Next,
) -> Response {
    let answer = |request| with_context(&app, &allowance, request, next);
    let mut response = allow_peers(&app, request, answer).await;
    long_location::remove(&mut response);
    response
}

/// Gives a request a context and a tracing span, and records its metrics.
async fn with_context(
    app: &App,
    allowance: &LogAllowance,
    mut request: Request,
    next: Next,
) -> Response {
    let started = Instant::now();
    let version = request.version();
    let sent = request.headers().get(REQUEST_ID_HEADER).and_then(|value| value.to_str().ok());
    let id = request_id(sent, app.random());
    let peer = remote_or_unspecified(request.extensions().get::<SocketAddr>().map(SocketAddr::ip));
    let remote = client_address(peer, request.headers(), &app.options().trusted_proxies);
    let (method, uri, target) =
        (request.method().clone(), request.uri().clone(), destination(&request).to_vec());
    let depth = request.headers().get("depth").map_or(&[][..], |value| value.as_bytes());
    let repeatable = IdempotentRequest::of(
        request.headers(),
        &[method.as_str().as_bytes(), uri.to_string().as_bytes(), &target, depth],
    );
    let stated =
        check_single_host(&request).and_then(|()| RequestConditions::of_headers(request.headers()));
    fill_host_header(&mut request);
    let facts = facts_of(&request, remote);
    let mut context = match repeatable.and_then(|repeatable| Ok((repeatable, stated?))) {
        Ok((repeatable, stated)) => RequestContext::with_facts(Arc::clone(&id), remote, facts)
            .repeatable(repeatable)
            .with_conditions(stated),
        Err(failure) => return rest::wire::RestFailure(failure).into_response(),
    };
    context.operator = request.extensions_mut().remove();
    context.connection = request.extensions_mut().remove();
    request.extensions_mut().insert(context.clone());
    let interface = Interface::of_path(uri.path());
    let shown = path_without_secrets(uri.path());
    let shown = &shown[..shown.floor_char_boundary(limits::PATH_LOGGED_BYTES)];
    let span = tracing::info_span!("request", request_id = %id, %method, path = %shown, %remote);
    let admitted = admit_stranger(app, &context).map_err(rest::wire::RestFailure);
    let mut response = async {
        let protocol = app.service().node().protocols().get(interface);
        let _open = protocol.map(ProtocolMeter::open);
        let response = match admitted {
            Ok(()) => run_metered(app, remote, request, next).await,
            Err(refusal) => refusal.into_response(),
        };
        let (status, took) = (response.status().as_u16(), started.elapsed());
        log_answer(allowance, status, took);
        metrics::request(interface, status, took);
        protocol.inspect(|protocol| count_response(protocol, &response));
        response
    }
    .instrument(span)
    .await;
    if let Some(Refused(failure)) = response.extensions_mut().remove() {
        app.refusals().note(&failure, &context, subject_of(&method, &uri, &target));
    }
    let is_switching = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    if app.draining().is_cancelled() && version <= Version::HTTP_11 && !is_switching {
        // Make keep-alive clients reconnect to another node in time. HTTP/2 uses GOAWAY for this.
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    if let Ok(value) = HeaderValue::from_str(&id) {
        headers.insert(REQUEST_ID_HEADER, value);
    }
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

fn log_answer(allowance: &LogAllowance, status: u16, took: Duration) {
    let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    // Fast, successful requests are already covered by the metrics and the audit log.
    let is_notable = status >= 400 || took >= limits::SLOW_REQUEST;
    match is_notable.then(|| allowance.take(Instant::now())).flatten() {
        None => tracing::debug!(status, took_ms, "answered"),
        Some(0) => tracing::info!(status, took_ms, "answered"),
        Some(omitted_before) => tracing::info!(status, took_ms, omitted_before, "answered"),
    }
}

fn count_response(protocol: &ProtocolMeter, response: &Response) {
    protocol.answered();
    if response.status().is_server_error() {
        match response.extensions().get() {
            Some(Refused(failure)) => protocol.failed(failure),
            None => protocol.failed(response.status()),
        }
    }
}

/// Runs a request while measuring its work. Then charges the response to the caller's account,
/// which is known only after the handler has authenticated the request.
async fn run_metered(app: &App, remote: IpAddr, request: Request, next: Next) -> Response {
    let (shares, method) = (app.service().metadata().shares(), request.method().clone());
    let meter = Meter::of_network(shares, id_of_network(remote));
    let is_probe = health::is_probe(&request, remote);
    let context = request.extensions().get::<RequestContext>();
    let connection = context.and_then(|context| context.connection.clone());
    let answered = meter.run_while_it_fits(std::pin::pin!(next.run(request))).await;
    let response = answered.unwrap_or_else(|ended| response_budget::refuse(&method, ended));
    let Some(account) = meter.account() else {
        if !is_probe {
            meter.settle_as_stranger().await;
        }
        return response;
    };
    let for_response = || meter.for_response(connection.unwrap_or_default().evicted());
    if meter.holds_much() && response_budget::is_file(&response) {
        return response_budget::keep_counted(for_response(), response);
    }
    response_budget::charge(app.responses(), (for_response, account), &method, response)
}

/// Formats a request's method and path for the audit log. The query string is omitted, because it
/// may contain secrets.
fn subject_of(method: &Method, uri: &Uri, target: &[u8]) -> String {
    let decoded = |bytes: &[u8]| {
        path_without_secrets(&percent_decode(bytes).decode_utf8_lossy()).into_owned()
    };
    let mut subject = format!("{method} {}", decoded(uri.path().as_bytes()));
    if !target.is_empty() {
        subject += &format!(" to {}", decoded(target));
    }
    subject
}

/// Returns the WebDAV `Destination` header, or an empty slice.
fn destination(request: &Request) -> &[u8] {
    request.headers().get("destination").map_or(&[], HeaderValue::as_bytes)
}

/// Rejects a missing or repeated `Host` header, which a proxy could interpret differently. Source:
/// RFC 9112, section 3.2.
fn check_single_host(request: &Request) -> Result<(), Failure> {
    let hosts = request.headers().get_all(HOST).iter().count();
    // In-process requests have no `Transport` and need no host.
    let must_name =
        request.version() == Version::HTTP_11 && request.extensions().get::<Transport>().is_some();
    if hosts > 1 || (hosts == 0 && must_name) {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("Host: expected exactly one header, got {hosts}"),
        ));
    }
    Ok(())
}

/// Copies the URI authority of an HTTP/2 request into `Host`, where the handlers expect it.
fn fill_host_header(request: &mut Request) {
    if request.headers().contains_key(HOST) {
        return;
    }
    if let Some(host) = request
        .uri()
        .authority()
        .and_then(|authority| HeaderValue::from_str(authority.as_str()).ok())
    {
        request.headers_mut().insert(HOST, host);
    }
}
