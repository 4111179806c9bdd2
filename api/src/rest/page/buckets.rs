//! `GET /a/skep/buckets`: the settings of all buckets, for the console.

use serde::Serialize;
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::objects::overview::{self, BucketSummary};

/// All buckets, sorted by name.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBuckets)]
pub(crate) struct BucketsResponse {
    buckets: Vec<BucketSummary>,
}

/// Tells which buckets are public, versioned, expiring or locked. For administrators only.
#[utoipa::path(
    get, path = "/a/skep/buckets", tag = "page",
    responses((status = 200, body = BucketsResponse), (status = 403, body = RestError))
)]
pub(crate) async fn list_buckets(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(BucketsResponse { buckets: Box::pin(overview::of_all(&caller)).await? }))
}
