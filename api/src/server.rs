//! The HTTP server for all client interfaces: HTTP/1.1 and HTTP/2 on one listener, with optional
//! TLS.
//!
//! It limits every resource that a client can hold, and drains in-flight requests at shutdown.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use skep_admission::budget::Budget;
use skep_admission::slots::{Slot, Slots};
use skep_admission::{Limit, out_of_line};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use self::connection::ConnectionHandler;
use self::middleware::Middleware;
use self::responder::{RequestSource, Responder};
use self::socket::client_socket::ClientSocket;
use self::socket::paced_socket::PacedSocket;
use self::when_woken::when_woken;
use crate::app::App;
use crate::limits;
use crate::metrics::OpenConnection;
use crate::request::context::Transport;

mod activity;
mod connection;
mod early_body;
mod group_guesses;
mod head_timer;
pub mod health;
mod http2;
mod long_location;
mod middleware;
mod old_level;
mod operator;
mod outcome;
mod peers;
mod pooled_request;
mod protocols;
mod random_stock;
pub mod request_span;
mod responder;
mod response_budget;
mod routing;
pub mod socket;
mod when_woken;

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
    let middleware = Middleware::new(app);
    Router::new().fallback_service(tower::service_fn(move |mut request: Request| {
        let peer = request.extensions().get::<SocketAddr>().map(SocketAddr::ip);
        let source = RequestSource { peer, connection: request.extensions_mut().remove() };
        Arc::clone(&middleware).respond(request, source).map(Ok::<_, Infallible>)
    }))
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
    serve_boxed(options, listener, tls, app, shutdown).await
}

/// Compiles the server in this crate. See [`out_of_line`].
fn serve_boxed(
    options: ServerOptions,
    listener: TcpListener,
    tls: Option<Arc<rustls::ServerConfig>>,
    app: App,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Drained> {
    out_of_line::boxed(|| serve_until_drained(options, listener, tls, app, shutdown))
}

async fn serve_until_drained(
    options: ServerOptions,
    listener: TcpListener,
    tls: Option<Arc<rustls::ServerConfig>>,
    app: App,
    shutdown: CancellationToken,
) -> Drained {
    let ending = CancellationToken::new();
    let shares = app.service().metadata().shares().clone();
    let server = Server {
        handler: ConnectionHandler::new(
            &options,
            Middleware::new(app.clone()),
            shares,
            ending.clone(),
        )
        .trusting(&app.options().trusted_proxies),
        tls: tls.map(TlsAcceptor::from),
        slots: Slots::new(options.connections, limits::CONNECTIONS_MODEST)
            .named(Limit::Connections),
        buffers: Budget::new(limits::SOCKET_BUFFERS_BYTES, 0).named(Limit::SocketBuffers),
        ending: ending.clone(),
    };
    let answered = CancellationToken::new();
    let mut reporters = JoinSet::new();
    reporters.spawn(app.clone().report_failed_uploads(answered.clone()));
    reporters.spawn({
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
    while let Some(ended) = reporters.join_next().await {
        if let Err(error) = ended {
            tracing::error!(%error, "a task that reports refusals or failed uploads failed");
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
        let ending = self.ending.clone();
        let closing_pacer = Arc::clone(&pacer);
        let mut serving = Box::pin(async move {
            let stream = PacedSocket::new(stream, Arc::clone(&pacer));
            let Some(acceptor) = tls else {
                return handler.serve(stream, remote, Transport { secure: false }, pacer).await;
            };
            let mut handshake = acceptor.accept(stream);
            match timeout(limits::HANDSHAKE_WAIT, pacer.run(Pin::new(&mut handshake))).await {
                Ok(Ok(stream)) => {
                    return handler.serve(stream, remote, Transport { secure: true }, pacer).await;
                }
                Ok(Err(error)) => tracing::debug!(%remote, %error, "a TLS handshake failed"),
                Err(_too_slow) => tracing::debug!(%remote, "a TLS handshake took too long"),
            }
            false
        });
        async move {
            let _open = (OpenConnection::new(), slot);
            // An evicted connection is polled once more, so that it can answer a proxy's request.
            let lingers = tokio::select! {
                biased;
                lingers = &mut serving => lingers,
                () = when_woken(evicted.cancelled()) => false,
            };
            drop(serving);
            let closed =
                closer.close(limits::SEND_WAIT, &ending, lingers.then_some(&*closing_pacer));
            evicted.run_until_cancelled(closed).await;
        }
    }
}
