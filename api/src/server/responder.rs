//! The interface between connections and the code that answers their requests.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use skep_admission::client_connection::ClientConnection;

/// The origin of a request. Both parts are `None` for a call from within the process.
#[derive(Default)]
pub(super) struct RequestSource {
    /// The address of the socket's other end, which may be a proxy.
    pub(super) peer: Option<IpAddr>,
    pub(super) connection: Option<ClientConnection>,
}

/// The server without its connections.
pub(super) trait Responder: Send + Sync {
    fn respond(
        self: Arc<Self>,
        request: Request,
        source: RequestSource,
    ) -> BoxFuture<'static, Response>;
}

/// A handle to a responder. The struct hides the trait object's lifetime, which would keep rustc
/// from proving that a connection's future is `Send`.
#[derive(Clone)]
pub(super) struct SharedResponder(Arc<dyn Responder>);

impl SharedResponder {
    pub(super) fn new(responder: Arc<dyn Responder>) -> Self {
        Self(responder)
    }

    pub(super) fn respond(
        self,
        request: Request,
        source: RequestSource,
    ) -> BoxFuture<'static, Response> {
        self.0.respond(request, source)
    }
}

#[cfg(test)]
impl Responder for axum::Router {
    fn respond(
        self: Arc<Self>,
        request: Request,
        _: RequestSource,
    ) -> BoxFuture<'static, Response> {
        Box::pin(async move { super::routing::call(&self, request).await })
    }
}
