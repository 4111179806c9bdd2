//! The calls that follow an item through time, and tell what its restore would do.

use axum::extract::{Path, Query};
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::history::restore::in_place::{self, RestorePreview};
use crate::service::history::whereabouts;
use crate::service::paths::instant;
use crate::service::paths::user_path::UserPath;
use crate::service::scan_turns::ScanKind;

/// The maximum number of items in one preview.
const PATHS_MAX: usize = 100;

/// The restores to preview.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepRestorePreviewRequest)]
pub(crate) struct PreviewRequest {
    /// At most 100 paths, as they were at that instant.
    paths: Vec<String>,
    /// The instant, as RFC 3339 or Unix time. It is empty for items in recycle bins.
    at: String,
    /// For an instant: restores an item where it, or its folder, is now.
    in_place: bool,
}

/// The effect of one restore. A folder that returns or goes counts as one item.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRestoreEffect)]
pub(crate) struct RestoreEffect {
    /// The path that the item gets.
    target: String,
    /// For an instant: another item has that path, and would go to the recycle bin.
    is_taken: bool,
    /// True if the restore could give anything new readers.
    needs_consent: bool,
    undeleted: u64,
    reverted: u64,
    moved: u64,
    recycled: u64,
    /// The number of further changes, which are too many to be told apart.
    more: u64,
    skipped: u64,
    /// The first skipped items, with the reasons.
    skipped_notes: Vec<String>,
}

/// The result of a preview.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRestorePreview)]
pub(crate) struct PreviewResponse {
    /// One for each path.
    effects: Vec<RestoreEffect>,
}

/// Tells what restores would do, and changes nothing.
#[utoipa::path(
    post, path = "/a/skep/restore/preview", tag = "page", request_body = PreviewRequest,
    responses((status = 200, body = PreviewResponse), (status = 404, body = RestError))
)]
pub(crate) async fn preview_restore(request: RestRequest) -> RestResult {
    let message: PreviewRequest = request.json()?;
    let caller = request.caller().await?;
    if message.paths.len() > PATHS_MAX {
        let why = format!("Paths: send at most {PATHS_MAX}");
        return Err(Failure::new(ErrorCode::TooLarge, why).into());
    }
    let at = stamp_of(&message.at)?;
    let (caller, _turn) = caller.in_turn(ScanKind::Bins).await?;
    let mut effects = Vec::new();
    for path in &message.paths {
        let path: UserPath = path.parse()?;
        let caller = &caller.continued();
        effects.push(match at {
            0 => Box::pin(effect_from_bin(caller, &path)).await?,
            _ => effect_of(Box::pin(in_place::preview(caller, &path, at, message.in_place)).await?),
        });
    }
    Ok(answer(PreviewResponse { effects }))
}

async fn effect_from_bin(caller: &Caller, path: &UserPath) -> Result<RestoreEffect, Failure> {
    let find = |path| caller.place(path).ok();
    let proof = caller.at(path)?;
    let item =
        caller.service().find_recycled(proof, "", Some(true), find, caller.context()).await?;
    Ok(RestoreEffect {
        target: item.destination.to_string(),
        needs_consent: item.needs_consent,
        undeleted: 1,
        ..RestoreEffect::default()
    })
}

fn effect_of(preview: RestorePreview) -> RestoreEffect {
    let RestorePreview { target, is_taken, needs_consent, changes, mut skipped_notes } = preview;
    skipped_notes.truncate(10);
    RestoreEffect {
        target: target.to_string(),
        is_taken,
        needs_consent,
        undeleted: changes.made,
        reverted: changes.reverted,
        moved: changes.moved,
        recycled: changes.removed,
        more: changes.left,
        skipped: changes.skipped,
        skipped_notes,
    }
}

/// Two instants, each of which is empty for the present.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FollowQuery {
    from: String,
    at: String,
}

/// The path of an item at another instant.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepFollowedPath)]
pub(crate) struct FollowedPath {
    path: String,
}

/// Returns the path that an item has at another instant, in the same workspace.
#[utoipa::path(
    get, path = "/a/skep/follow/{path}", tag = "page",
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("from" = Option<String>, Query, description = "the instant at which it had that path"),
        ("at" = Option<String>, Query, description = "the instant for which its path is wanted")
    ),
    responses((status = 200, body = FollowedPath), (status = 404, body = RestError))
)]
pub(crate) async fn follow_item(
    Path(path): Path<String>,
    Query(query): Query<FollowQuery>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let from = stamp_of(&query.from)?;
    let at = stamp_of(&query.at)?;
    let place = caller.at::<ReadTree>(&path.parse()?)?.subject().clone();
    let found = Box::pin(whereabouts::follow(&caller, &place, from, at)).await?;
    let found = found.ok_or_else(|| Failure::not_found(&place.path().to_string()))?;
    Ok(answer(FollowedPath { path: found.path().to_string() }))
}

fn stamp_of(time: &str) -> Result<u64, Failure> {
    if time.is_empty() { Ok(0) } else { instant::parse(time) }
}
