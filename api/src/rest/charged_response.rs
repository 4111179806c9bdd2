//! Keeps a large response charged to its user until it has been sent, however slowly it is read.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http_body_util::BodyExt;

use crate::service::collected_size::CollectedSize;

/// Holds `size` until the body and all its pieces are dropped. The connection can drop a body while
/// its pieces are still waiting to be sent.
pub(super) fn charged(response: Response, size: CollectedSize) -> Response {
    if !size.is_charged() {
        return response;
    }
    let size = Arc::new(size);
    let hold = move |bytes| Bytes::from_owner(ChargedPiece { bytes, _size: Arc::clone(&size) });
    response.map(|body| Body::new(body.map_frame(move |frame| frame.map_data(&hold))))
}

struct ChargedPiece {
    bytes: Bytes,
    _size: Arc<CollectedSize>,
}

impl AsRef<[u8]> for ChargedPiece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{BodyExt, Bytes, CollectedSize, Response, charged};
    use crate::budget::Budget;
    use crate::limits;

    #[tokio::test]
    async fn an_unsent_piece_stays_charged() {
        let budget = Budget::new(limits::COLLECTED_BYTES_PER_NODE, 0);
        let mut size = CollectedSize::new(budget.clone(), Bytes::new());
        size.add(limits::COLLECTED_BYTES).expect("it fits");
        let piece = charged(Response::new("{}".into()), size).into_body().frame().await;
        assert!(budget.emptied().now_or_never().is_none());
        drop(piece);
        assert!(budget.emptied().now_or_never().is_some());
    }
}
