//! `/a/skep/purge`: administrators count or free the permanently deleted files of a datasource.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{DatasourceRecord, DeletedQuery};
use skep_placement::ids::EntryId;
use skep_ports::ActionMode;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::id_bytes;
use crate::service::lookup::datasource_named;

/// One step of a purge. Unknown fields are refused, because a misspelt one could widen it.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct PurgeRequest {
    /// The name of the datasource.
    datasource: String,
    /// The time that must have passed since a deletion. 0 includes all.
    older_than_seconds: u64,
    /// The cursor of the previous step. Empty for the first.
    cursor: String,
    /// If false, the files are only counted.
    confirm: bool,
}

/// The files that one step has found.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PurgeStep {
    /// The number of files.
    files: usize,
    /// The number of versions of other files that were deleted by their ids.
    versions: u64,
    /// The bytes that were freed. Without `Confirm` it is an upper bound, since a copy or a
    /// versioned bucket may keep a content.
    bytes: u64,
    /// The size of the contents that only their grace period still kept. The first step frees them,
    /// unless `OlderThanSeconds` is set.
    condemned_bytes: u64,
    /// The cursor for the next step. Empty after the last.
    cursor: String,
}

/// Counts or irreversibly frees permanently deleted files. Repeat the call with each `Cursor` until
/// that is empty. For administrators only.
#[utoipa::path(
    post, path = "/a/skep/purge", tag = "cluster", request_body = PurgeRequest,
    responses(
        (status = 200, body = PurgeStep),
        (status = 403, body = RestError),
        (status = 409, body = RestError, description = "refused, with the reason and advice")
    )
)]
pub(crate) async fn purge(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: PurgeRequest = request.json()?;
    let (service, view) = (caller.service(), caller.view());
    let whole = datasource_named(view, &sent.datasource)?;
    let parts = view.parts_of(whole.whole()).map_err(Failure::from)?;
    let (part, after) = parse_cursor(&sent.cursor, whole.id)
        .filter(|(part, _)| parts.iter().any(|it| it.id == *part))
        .ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, "Cursor: send that of the previous step")
        })?;
    let next_part = parts.iter().map(|it| it.id).find(|id| *id > part);
    let record = DatasourceRecord { id: part, ..whole };
    let deleted_until = match sent.older_than_seconds {
        0 => u64::MAX,
        seconds => service.now_micros().saturating_sub(seconds.saturating_mul(1_000_000)),
    };
    let wanted = DeletedQuery { after: id_bytes(after.0), deleted_until, kept: false };
    let mode = if sent.confirm { ActionMode::Apply } else { ActionMode::DryRun };
    let condemned_bytes = if after == EntryId::ROOT && sent.older_than_seconds == 0 {
        service.purge_condemned(&proof, (view, &record), mode, caller.context()).await?
    } else {
        0
    };
    let page = service.purge_page(proof, (view, &record), wanted, mode, caller.context()).await?;
    let cursor = match EntryId::try_from(page.cursor.as_ref()) {
        Ok(entry) => format!("{entry}.{part}"),
        Err(_at_end) => next_part.map(|next| format!(".{next}")).unwrap_or_default(),
    };
    Ok(answer(PurgeStep {
        files: page.files.len(),
        versions: page.hidden_versions,
        bytes: page.bytes,
        condemned_bytes,
        cursor,
    }))
}

/// Returns the part and the entry after which a purge continues.
fn parse_cursor(cursor: &str, first_part: u64) -> Option<(u64, EntryId)> {
    let (entry, part) = match cursor.split_once('.') {
        Some((entry, part)) => (entry, part.parse().ok()?),
        None => (cursor, first_part),
    };
    Some((part, if entry.is_empty() { EntryId::ROOT } else { entry.parse().ok()? }))
}
