//! `/a/skep/merge`: the calls for a move or a copy onto a name that is taken.

use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::files::merge::{self, MergeEnd, MergePair};
use crate::service::jobs::job_name;

/// The maximum number of pairs in one check.
const PAIRS_MAX: usize = 100;

/// An item, and the item that it would be merged into.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepMergePair)]
pub(crate) struct MergePairMessage {
    /// The source, as `slug/dir/file`.
    path: String,
    /// The path of the existing item.
    target: String,
    /// For a new version: the ETag that the source must have.
    if_match: String,
    /// For a new version: the ETag that the target must have.
    target_if_match: String,
}

impl MergePairMessage {
    fn parsed(self) -> Result<MergePair, Failure> {
        Ok(MergePair {
            source: MergeEnd { path: self.path.parse()?, etag: self.if_match },
            target: MergeEnd { path: self.target.parse()?, etag: self.target_if_match },
        })
    }
}

/// The pairs to check.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepMergeCheckRequest)]
pub(crate) struct MergeCheckRequest {
    /// At most 100 pairs.
    pairs: Vec<MergePairMessage>,
}

/// The result of a check.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepMergeCheck)]
pub(crate) struct MergeCheckResponse {
    /// For each pair: both are of one kind, and neither has shares or rights of its own.
    can_merge: Vec<bool>,
}

/// The result of adding a version.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepMergedVersion)]
pub(crate) struct MergedVersionResponse {
    /// The job that copies between datasources. It is empty if the version has been added.
    job_uuid: String,
}

/// Tells which items can be merged without a change of who has access to them.
#[utoipa::path(
    post, path = "/a/skep/merge/check", tag = "page", request_body = MergeCheckRequest,
    responses((status = 200, body = MergeCheckResponse))
)]
pub(crate) async fn check_merge(request: RestRequest) -> RestResult {
    let message: MergeCheckRequest = request.json()?;
    let caller = request.caller().await?;
    if message.pairs.len() > PAIRS_MAX {
        let why = format!("Pairs: send at most {PAIRS_MAX}");
        return Err(Failure::new(ErrorCode::TooLarge, why).into());
    }
    let pairs: Vec<MergePair> =
        message.pairs.into_iter().map(MergePairMessage::parsed).collect::<Result<_, Failure>>()?;
    Ok(answer(MergeCheckResponse { can_merge: Box::pin(merge::check(&caller, &pairs)).await? }))
}

/// Adds a file's content to another file as a new version, unless that could give it new readers.
#[utoipa::path(
    post, path = "/a/skep/merge/version", tag = "page", request_body = MergePairMessage,
    responses((status = 200, body = MergedVersionResponse))
)]
pub(crate) async fn merge_version(request: RestRequest) -> RestResult {
    let message: MergePairMessage = request.json()?;
    let caller = request.caller().await?;
    let pair = message.parsed()?;
    let job = Box::pin(merge::add_version(&caller, &pair)).await?;
    Ok(answer(MergedVersionResponse { job_uuid: job.as_ref().map(job_name).unwrap_or_default() }))
}
