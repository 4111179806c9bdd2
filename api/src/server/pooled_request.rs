//! Keeps a request from spoiling its connection for the next one, which behind a proxy may be
//! another client's.
//!
//! Invariants:
//! - A response offers its HTTP/1 connection for reuse only if the request's body has been read to
//!   its end. Otherwise the node may close the connection just as the next request arrives.
//! - A proxy's request that loses its connection still gets a response. The proxy would otherwise
//!   conclude that the node has failed.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderValue, Version};
use http_body::{Body as _, Frame, SizeHint};
use skep_admission::client_connection::ClientConnection;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio_util::sync::CancellationToken;

use crate::exchange::wire::RestFailure;

const EVICTED: &str = "the request was ended, because the node has too many connections";

/// An HTTP/1 request that has a body, or is a proxy's.
pub(super) struct PooledRequest {
    /// Present if it is a proxy's connection.
    proxied: Option<ClientConnection>,
    /// The flag is set once the request's body has ended.
    is_read: Arc<AtomicBool>,
    is_safe: bool,
}

impl PooledRequest {
    /// Watches a request, if it may end its connection.
    pub(super) fn watch(request: &mut Request, connection: &ClientConnection) -> Option<Self> {
        if request.version() == Version::HTTP_2 {
            return None;
        }
        let proxied = connection.forwarded_for().map(|_| connection.clone());
        if proxied.is_none() && request.body().is_end_stream() {
            return None;
        }
        let is_read = Arc::new(AtomicBool::new(request.body().is_end_stream()));
        if !request.body().is_end_stream() {
            let body = std::mem::take(request.body_mut());
            *request.body_mut() = Body::new(WatchedBody { body, has_ended: Arc::clone(&is_read) });
        }
        Some(Self { proxied, is_read, is_safe: request.method().is_safe() })
    }

    /// Waits for the response, or gives up on it when the connection is evicted. The response
    /// announces the end of the connection, unless that can serve another request.
    pub(super) async fn answer(
        self,
        response: Pin<&mut impl Future<Output = Response>>,
    ) -> Response {
        let evicted = self.proxied.as_ref().map(ClientConnection::evicted);
        let answered = match evicted {
            Some(evicted) => evicted.run_until_cancelled(response).await,
            None => Some(response.await),
        };
        let mut response = answered.unwrap_or_else(|| {
            // The request may have changed something, so the client must not simply repeat it.
            let code = if self.is_safe { ErrorCode::TooBusy } else { ErrorCode::Unknown };
            RestFailure(Failure::new(code, EVICTED)).into_response()
        });
        if evicted.is_some_and(CancellationToken::is_cancelled)
            || !self.is_read.load(Ordering::Acquire)
        {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

struct WatchedBody {
    body: Body,
    has_ended: Arc<AtomicBool>,
}

impl http_body::Body for WatchedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if frame.is_none() || self.body.is_end_stream() {
            self.has_ended.store(true, Ordering::Release);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
