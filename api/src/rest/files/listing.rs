//! Compact forms of a folder's members and of its recent changes.
//!
//! Invariant: a complete listing ends with a special final line, so a truncated one never looks
//! complete.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::response::IntoResponse;
use futures_util::{StreamExt, stream};
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use serde::{Deserialize, Serialize};
use serde_json::json;
use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use skep_ports::error_code::Failure;

use crate::auth::rights::ReadTree;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, log_in_stream, seconds};
use crate::rest::files::tree::is_writable;
use crate::service::files::listing::{FolderReader, ListRequest};
use crate::service::files::metadata::VisibleNotes;
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::files::usage::FolderUsage;
use crate::service::history::recent_changes::{RecentChanges, recent_changes};
use crate::service::people::malformed;
use crate::service::scan_turns::ScanKind;

/// The query parameters of a listing.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ListingQuery {
    at: String,
    folders: Option<String>,
    count: Option<String>,
    skip: u32,
    limit: Option<u32>,
}

/// Streams a folder's members as lines of JSON.
///
/// The first line is `{Folder: row, CanEdit, Root, Total, BinLimits}`. Each further line is an
/// array of rows, and the last is `{End: true}` or a restError. A row is `[uuid, name, is folder,
/// bytes, mtime, etag, notes]`. Rows are in byte order of their names. In a recycle bin,
/// `BinLimits` is `{Seconds, Bytes}`, where 0 means unlimited.
#[utoipa::path(
    get, path = "/a/skep/list/{path}", tag = "page", operation_id = "list_compactly",
    params(
        ("path" = String, Path, description = "slug/dir"),
        ("at" = Option<String>, Query, description = "the instant: RFC 3339 or Unix time"),
        ("folders" = Option<String>, Query, description = "if present, files are left out"),
        ("count" = Option<String>, Query, description = "if present, Total counts the members"),
        ("skip" = Option<u32>, Query, description = "the number of members to skip"),
        ("limit" = Option<u32>, Query, description = "the maximum number of members")
    ),
    responses(
        (status = 200, content_type = "application/x-ndjson", body = String),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn list(
    Path(path): Path<String>,
    query: Result<Query<ListingQuery>, QueryRejection>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let Query(query) = query.map_err(|rejection| malformed(rejection.body_text()))?;
    let proof = caller.at_instant::<ReadTree>(&path.parse()?, &query.at)?;
    let place = proof.subject().clone();
    let kind = query.folders.map(|_| EntryKind::Folder);
    let (skip, limit, count_total) = (query.skip, query.limit, query.count.is_some());
    let wanted = ListRequest { skip, limit, kind, with_meta: kind.is_none(), count_total };
    let slot = caller.app().open_feed()?;
    let mut reader =
        caller.service().open_folder(proof, wanted, caller.context()).await?.charged()?;
    let mut notes = caller.visible_notes();
    notes.only(&mut reader.folder)?;
    let datasource = caller.view().datasource(place.datasource()).map_err(Failure::from)?;
    let bin_limits = datasource
        .filter(|_| place.is_in_recycle_bin())
        .map(|record| json!({"Seconds": record.recycle_seconds, "Bytes": record.recycle_bytes}));
    let head = line(&json!({
        "Folder": row(&reader.folder, place.path().last().unwrap_or_default()),
        "CanEdit": !place.is_top_level() && is_writable(&caller, &place),
        "Root": (!place.is_top_level()).then(|| place.root_path().to_string()),
        "Total": count_total.then_some(reader.total),
        "BinLimits": bin_limits,
    }));
    let pages = stream::unfold(Some((reader, notes, slot)), |open| async move {
        let (mut reader, mut notes, slot) = open?;
        Some(match next_line(&mut reader, &mut notes).await {
            Ok(Some(rows)) => (rows, Some((reader, notes, slot))),
            Ok(None) => (line(&json!({"End": true})), None),
            Err(failure) => {
                log_in_stream(&failure);
                (line(&RestError::of(&failure)), None)
            }
        })
    });
    let lines = stream::iter([head]).chain(pages).map(Ok::<_, std::convert::Infallible>);
    let headers = [(CONTENT_TYPE, "application/x-ndjson"), (CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(lines)).into_response())
}

async fn next_line(
    reader: &mut FolderReader,
    notes: &mut VisibleNotes,
) -> Result<Option<Vec<u8>>, Failure> {
    let Some(mut page) = reader.next_page().await? else { return Ok(None) };
    for entry in &mut page {
        notes.of_member(reader, entry)?;
    }
    let rows: Vec<_> = page.iter().map(|entry| row(entry, &entry.name)).collect();
    Ok(Some(line(&rows)))
}

fn row(entry: &Entry, name: &str) -> impl Serialize {
    let mut notes: BTreeMap<_, _> =
        entry.meta.iter().map(|note| (note.namespace.as_str(), note.json.as_str())).collect();
    notes.extend(crate::service::content::verdict::blocked_note(entry));
    let (id, folder) = (entry_id(entry).to_string(), u8::from(is_folder(entry)));
    (id, name, folder, entry.size, seconds(entry.mtime), &entry.etag, notes)
}

fn line(value: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).expect("the value is serializable");
    line.push(b'\n');
    line
}

/// Returns the most recent changes in and below a folder.
#[utoipa::path(
    get, path = "/a/skep/recent/{path}", tag = "page", operation_id = "recent_changes",
    params(("path" = String, Path, description = "slug/dir")),
    responses((status = 200, body = RecentChanges), (status = 404, body = RestError))
)]
pub(crate) async fn recent(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::RecentChanges).await?;
    let proof = caller.at::<ReadTree>(&path.parse()?)?;
    Ok(answer(Box::pin(recent_changes(&caller, proof)).await?))
}

/// Adds up the sizes of the files in and below a folder by their extensions.
#[utoipa::path(
    get, path = "/a/skep/usage/{path}", tag = "page", operation_id = "folder_usage",
    params(("path" = String, Path, description = "slug/dir")),
    responses((status = 200, body = FolderUsage), (status = 404, body = RestError))
)]
pub(crate) async fn usage(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Usage).await?;
    let proof = caller.at::<ReadTree>(&path.parse()?)?;
    Ok(answer(Box::pin(FolderUsage::of(&caller, proof)).await?))
}
