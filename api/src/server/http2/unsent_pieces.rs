//! Limits the pieces of a streamed response that wait in the HTTP/2 library's queue.
//!
//! The library limits only the bytes for each stream, and generously. But small pieces are charged
//! to nobody, and each takes an entry in a table that never shrinks.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use futures_util::StreamExt;
use http_body::Body as _;
use tokio::sync::Semaphore;

use crate::exchange::charged_response::charged_piece;
use crate::limits;

/// The size of the uncharged pieces beyond which a response waits until they have been sent.
const ROOM_BYTES: u32 = 8 * 1024;
/// The number of pieces at which a response waits, whatever their size.
const PIECES_MAX: u32 = 4;

/// Makes a response produce its next piece only when there is room in the queue.
pub(in crate::server) fn limit(response: Response) -> Response {
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    let room = Arc::new(Semaphore::new(ROOM_BYTES as usize));
    let admit = move |piece: Result<bytes::Bytes, axum::Error>| {
        let room = Arc::clone(&room);
        async move {
            let piece = piece?;
            let permit = room.acquire_many_owned(weight(piece.len())).await;
            Ok::<_, axum::Error>(charged_piece(piece, permit))
        }
    };
    response.map(|body| Body::from_stream(body.into_data_stream().then(admit)))
}

/// Returns the room that a piece takes. A large one is charged to its account, and only counted.
fn weight(bytes: usize) -> u32 {
    let uncharged = if bytes > limits::RESPONSE_BYTES_FREE { 0 } else { bytes };
    u32::try_from(uncharged).unwrap_or(u32::MAX).clamp(ROOM_BYTES / PIECES_MAX, ROOM_BYTES)
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, stream};

    use super::{Body, Response, StreamExt, limit};

    #[test]
    fn only_a_few_pieces_can_be_unsent() {
        for (bytes, unsent_max) in [(35, 4), (30_000, 1), (200_000, 4)] {
            let pieces = stream::repeat(Ok::<_, String>(vec![0_u8; bytes])).take(100);
            let response = limit(Response::new(Body::from_stream(pieces)));
            let mut body = response.into_body().into_data_stream();
            let mut unsent: Vec<_> = std::iter::from_fn(|| body.next().now_or_never()?).collect();
            assert_eq!(unsent.len(), unsent_max);
            unsent.pop();
            assert!(body.next().now_or_never().is_some());
        }
    }
}
