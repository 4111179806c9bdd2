//! Discards the unread rest of an HTTP/2 request while its response is sent.
//!
//! If the body were dropped, a reset of the stream would follow the response at once. RFC 9113,
//! section 8.1, allows that, but curl 7.88 then drops the response, and Java 17 hangs.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use bytes::Bytes;
use http::Version;
use http_body::{Frame, SizeHint};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::limits;

/// Receives a request's body if its handler drops it before its end.
pub(super) struct RefusedBody(oneshot::Receiver<Body>);

impl RefusedBody {
    /// Watches a request, if it is of HTTP/2 and has a body.
    pub(super) fn watch(request: &mut Request) -> Option<Self> {
        if request.version() != Version::HTTP_2 || request.body().is_end_stream() {
            return None;
        }
        let (sender, dropped) = oneshot::channel();
        let body = std::mem::take(request.body_mut());
        *request.body_mut() = Body::new(LentBody { body, owner: Some(sender) });
        Some(Self(dropped))
    }

    /// Returns the rest of the body, if the handler has dropped it.
    pub(super) fn unread(mut self) -> Option<Body> {
        self.0.try_recv().ok()
    }
}

/// Reads the rest of a body, for [`limits::LINGER_WAIT`] at most.
pub(super) async fn discard(mut body: Body) {
    let reading = async {
        while let Some(Ok(_)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            tokio::task::coop::consume_budget().await;
        }
    };
    let _ended_or_not = timeout(limits::LINGER_WAIT, reading).await;
}

struct LentBody {
    body: Body,
    /// It is `None` once the body has ended or failed.
    owner: Option<oneshot::Sender<Body>>,
}

impl Drop for LentBody {
    fn drop(&mut self) {
        if let Some(owner) = self.owner.take().filter(|_| !self.body.is_end_stream()) {
            let _returned_or_dropped = owner.send(std::mem::take(&mut self.body));
        }
    }
}

impl HttpBody for LentBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if matches!(frame, Poll::Ready(None | Some(Err(_)))) {
            self.owner = None;
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
