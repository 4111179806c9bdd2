//! Counts a large response against its user's memory budget ("charges" it) until it has been sent,
//! however slowly the client reads.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http_body_util::BodyExt;
use skep_metadata::query::path_bytes;
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::service::collected_size::CollectedSize;
use crate::service::paths::user_path::UserPath;

/// The estimated size of a row's markup.
const ROW_BYTES: usize = 1024;
/// The memory needed per byte of a row's path. Each row contains the path twice, in escaped URLs.
const PATH_FACTOR: usize = 8;

/// Charges an HTML page before it is rendered. The estimate assumes a link to each member and each
/// ancestor of the folder.
pub(crate) fn reserve_page(
    caller: &Caller,
    path: &UserPath,
    members: &[Entry],
) -> Result<CollectedSize, Failure> {
    let rows = members.len() + path.names().len();
    let names: usize = members.iter().map(|member| member.name.len()).sum();
    let mut size = caller.service().collected_size().for_listing();
    size.add(rows * ROW_BYTES + PATH_FACTOR * (rows * path_bytes(path.names()) + names))?;
    Ok(size)
}

/// Holds `size` until the response has been sent.
pub(crate) fn charged(response: Response, size: CollectedSize) -> Response {
    if !size.is_charged() {
        return response;
    }
    hold_until_sent(response, size)
}

/// Holds `charge` until the body and all its pieces are dropped. The connection can drop a body
/// while its pieces are still waiting to be sent.
pub(crate) fn hold_until_sent(response: Response, charge: impl Send + Sync + 'static) -> Response {
    let charge = Arc::new(charge);
    let hold = move |bytes| charged_piece(bytes, Arc::clone(&charge));
    response.map(|body| Body::new(body.map_frame(move |frame| frame.map_data(&hold))))
}

/// Holds `charge` until the bytes are dropped.
pub(crate) fn charged_piece(bytes: Bytes, charge: impl Send + 'static) -> Bytes {
    Bytes::from_owner(ChargedPiece { bytes, _charge: charge })
}

struct ChargedPiece<C> {
    bytes: Bytes,
    _charge: C,
}

impl<C> AsRef<[u8]> for ChargedPiece<C> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{BodyExt, CollectedSize, Response, charged};
    use crate::limits;
    use skep_admission::budget::Budget;

    #[tokio::test]
    async fn an_unsent_piece_stays_charged() {
        let budget = Budget::new(limits::COLLECTED_BYTES_PER_NODE, 0);
        let mut size = CollectedSize::new(budget.clone(), Default::default());
        size.add(limits::COLLECTED_BYTES).expect("it fits");
        let piece = charged(Response::new("{}".into()), size).into_body().frame().await;
        assert!(budget.emptied().now_or_never().is_none());
        drop(piece);
        assert!(budget.emptied().now_or_never().is_some());
    }
}
