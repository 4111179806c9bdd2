//! Receives a small body before its caller is authenticated.
//!
//! A change must be authorized after its last byte has arrived. If the body came with the head, one
//! read id of the system group serves both the authentication and the commit. Each piece that is
//! read later makes the request forget its read ids.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use bytes::Bytes;
use http::header::EXPECT;
use http_body::{Frame, SizeHint};
use skep_placement::limits::INLINE_LENGTH_BYTES_MAX;
use tokio::time::timeout;

use crate::limits;
use crate::request::read_ids::ReadIds;

type FrameResult = Result<Frame<Bytes>, axum::Error>;

/// Returns true if the request has no body, or a small one that has arrived. It stays readable.
pub(super) async fn receive(request: &mut Request, read_ids: &ReadIds) -> bool {
    let length = request.body().size_hint().exact();
    if length == Some(0) {
        return true;
    }
    let rest = std::mem::take(request.body_mut());
    let mut body = PeekedBody { first: None, rest, read_ids: None };
    // Reading would tell a client that waits for permission to send its body.
    if length.is_some_and(|length| length <= INLINE_LENGTH_BYTES_MAX as u64)
        && !request.headers().contains_key(EXPECT)
    {
        let reading = poll_fn(|context| Pin::new(&mut body.rest).poll_frame(context));
        body.first = timeout(limits::EARLY_BODY_WAIT, reading).await.ok().flatten();
    }
    let has_arrived = Some(body.peeked_bytes()) == length;
    body.read_ids = (!has_arrived).then(|| read_ids.clone());
    *request.body_mut() = Body::new(body);
    has_arrived
}

/// A body whose first frame may have been read.
struct PeekedBody {
    first: Option<FrameResult>,
    rest: Body,
    /// Present unless the whole body has arrived.
    read_ids: Option<ReadIds>,
}

impl PeekedBody {
    fn peeked_bytes(&self) -> u64 {
        let Some(Ok(frame)) = &self.first else { return 0 };
        frame.data_ref().map_or(0, |data| data.len() as u64)
    }
}

impl HttpBody for PeekedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<FrameResult>> {
        if let Some(read_ids) = &self.read_ids {
            read_ids.forget();
        }
        match self.first.take() {
            Some(frame) => Poll::Ready(Some(frame)),
            None => Pin::new(&mut self.rest).poll_frame(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let left = self.rest.size_hint().exact();
        left.map(|left| SizeHint::with_exact(left + self.peeked_bytes())).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_whole_small_body_is_early_and_none_is_changed() {
        let first = Some(Ok(Frame::data(Bytes::from_static(b"xx"))));
        let in_two = Body::new(PeekedBody { first, rest: Body::from("x"), read_ids: None });
        let whole = |length: usize| Body::from("x".repeat(length));
        for (body, length, is_early) in [
            (whole(0), 0, true),
            (whole(9), 9, true),
            (whole(5_000), 5_000, false),
            (in_two, 3, false),
        ] {
            let mut request = http::Request::put("/").body(body).unwrap();
            assert_eq!(receive(&mut request, &ReadIds::default()).await, is_early, "{length}");
            let read = axum::body::to_bytes(request.into_body(), length).await.unwrap();
            assert_eq!(read, "x".repeat(length));
        }
    }
}
