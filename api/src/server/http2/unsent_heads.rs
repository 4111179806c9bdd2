//! Limits the bytes of the response heads that one HTTP/2 connection has yet to send.
//!
//! Flow control does not count heads. The HTTP/2 library encodes them all into a write buffer that
//! never shrinks, and drops an empty body, with its charge, at once. So a response waits here,
//! where it is still charged, until earlier heads have been flushed.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use axum::response::Response;
use bytes::Bytes;
use http::HeaderValue;
use skep_admission::Limit;
use tokio::sync::Semaphore;

use crate::exchange::charged_response::charged_piece;
use crate::limits;
use crate::request::context::REQUEST_ID_HEADER;

/// The room for the heads of one connection, in bytes.
pub(in crate::server) struct UnsentHeads {
    room: Semaphore,
    /// The bytes of the heads that were encoded or discarded since the last flush.
    encoded: AtomicU32,
}

/// The guard of a head that has not been encoded yet.
struct QueuedHead {
    heads: Arc<UnsentHeads>,
    bytes: u32,
}

impl UnsentHeads {
    pub(in crate::server) fn new() -> Arc<Self> {
        let room = Semaphore::new(limits::HEADS_UNSENT_BYTES as usize);
        Arc::new(Self { room, encoded: AtomicU32::new(0) })
    }

    /// Waits until there is room for the head of `response`. The few responses without a request
    /// id have small, fixed heads, and do not wait.
    pub(in crate::server) async fn admit(self: Arc<Self>, mut response: Response) -> Response {
        let headers = response.headers_mut();
        let bytes: usize = headers.iter().map(|(name, it)| name.as_str().len() + it.len()).sum();
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(limits::HEADS_UNSENT_BYTES);
        let Some(id) = headers.get_mut(REQUEST_ID_HEADER) else { return response };
        let room = Limit::Http2Heads.wait_for(self.room.acquire_many(bytes)).await;
        room.expect("the semaphore is never closed").forget();
        // The encoder drops the value, and so the guard, when it has written the head to its
        // buffer. It would keep the value in its compression table unless that is sensitive.
        let guard = QueuedHead { heads: self, bytes };
        let value = charged_piece(Bytes::copy_from_slice(id.as_bytes()), guard);
        *id = HeaderValue::from_maybe_shared(value).expect("the bytes are those of a valid value");
        id.set_sensitive(true);
        response
    }

    /// Records that the connection's write buffer is empty.
    pub(in crate::server) fn flushed(&self) {
        self.room.add_permits(self.encoded.swap(0, Relaxed) as usize);
    }
}

impl Drop for QueuedHead {
    fn drop(&mut self) {
        self.heads.encoded.fetch_add(self.bytes, Relaxed);
    }
}
