//! `GET /a/skep/bins`: the items of all recycle bins that the caller can open.

use serde::Serialize;
use utoipa::ToSchema;

use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::history::bins::{BinContents, bins_of};
use crate::service::scan_turns::ScanKind;

/// The caller's recycle bins, without the empty ones.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBins)]
pub(crate) struct BinsResponse {
    bins: Vec<BinContents>,
}

/// Lists the deleted items of all workspaces and cells, with who deleted each and when.
#[utoipa::path(
    get, path = "/a/skep/bins", tag = "page", responses((status = 200, body = BinsResponse))
)]
pub(crate) async fn list_bins(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Bins).await?;
    Ok(answer(BinsResponse { bins: Box::pin(bins_of(&caller)).await? }))
}
