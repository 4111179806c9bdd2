//! Keeps one client of a proxy from spoiling a connection that the proxy then gives to another.
//!
//! Invariant: a response offers its HTTP/1 connection for reuse only if the request's body has been
//! read to its end. Otherwise the node may close the connection just as the next request arrives.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderValue, Version};
use http_body::{Body as _, Frame, SizeHint};

use crate::client_connection::ClientConnection;

/// A proxy's HTTP/1 request with a body. The flag is set once that body has ended.
pub(super) struct PooledRequest(Arc<AtomicBool>);

impl PooledRequest {
    /// Watches the body of a request, if its connection may later serve another client.
    pub(super) fn watch(request: &mut Request, connection: &ClientConnection) -> Option<Self> {
        if request.version() == Version::HTTP_2
            || request.body().is_end_stream()
            || connection.forwarded_for().is_none()
        {
            return None;
        }
        let (body, has_ended) = (std::mem::take(request.body_mut()), Arc::default());
        *request.body_mut() = Body::new(WatchedBody { body, has_ended: Arc::clone(&has_ended) });
        Some(Self(has_ended))
    }

    /// Announces the end of the connection, unless the body has been read.
    pub(super) fn finish(self, response: &mut Response) {
        if !self.0.load(Ordering::Acquire) {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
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
