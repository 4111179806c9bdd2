//! Uploads over REST, in one request or in resumable parts. Both create missing parent folders,
//! and obey `If-Match`, `If-None-Match` and `X-OC-Mtime`. `X-Skep-Within` lists the ids of folders
//! that must still be above the file, so that a folder that was moved away is not created again.

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, StatusCode};
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::{App, Caller};
use crate::auth::rights::ReadTree;
use crate::exchange::body_screen::BodyScreen;
use crate::exchange::put_headers::DescribedUpload;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, number};
use crate::limits;
use crate::rest::files::entry::entry_node;
use crate::rest::messages::HeadNodeResponse;
use crate::service::content::PutRequest;
use crate::service::content::resumable::{PartRequest, ResumableId, UploadProgress};
use crate::service::files::tree::parse_entry_id;
use crate::service::id_bytes;
use crate::service::paths::user_path::UserPath;

/// The file for which to open an upload.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepOpenUploadRequest)]
pub(crate) struct OpenUploadRequest {
    path: String,
    /// The size of the whole file in bytes.
    #[serde(deserialize_with = "number")]
    size: i64,
    /// The length of every part but the last: a power of two from 64 KiB to 32 MiB.
    part_bytes: u32,
}

/// The progress of an upload.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepUpload)]
pub(crate) struct UploadMessage {
    id: String,
    size: String,
    part_bytes: u32,
    /// The number of stored parts, which is also the number of the next one.
    parts: u64,
    /// The SHA-256 of the previous digest followed by the last stored part's SHA-256, in base64.
    /// Before the first part it is 32 zero bytes.
    digest: String,
}

/// Stores the body as a new file or version.
#[utoipa::path(
    put, path = "/a/skep/files/{path}", tag = "files", operation_id = "put_file",
    request_body(content(("application/octet-stream"))),
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("Content-Digest" = Option<String>, Header, description = "such as sha-256=:BASE64:"),
        ("If-Match" = Option<String>, Header, description = "the ETag that the file must have"),
        ("If-None-Match" = Option<String>, Header, description = "* refuses to replace a file"),
        ("Prefer" = Option<String>, Header, description = "return=representation gets the node"),
        ("X-OC-Mtime" = Option<i64>, Header, description = "the modification time, as Unix time")
    ),
    responses(
        (status = 200, body = HeadNodeResponse, headers(("ETag" = String))),
        (status = 204, description = "stored", headers(("ETag" = String))),
        (status = 412, body = RestError)
    )
)]
pub(crate) async fn put_whole(
    State(app): State<App>,
    context: Context,
    Path(path): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let upload =
        DescribedUpload { screen: BodyScreen::of(&headers, &path), ..described(&headers)? };
    let path = path.parse()?;
    let put = upload.store(&caller, &path, body).await?;
    Ok(stored(&caller, &headers, &path, put.entry)?)
}

/// Opens a resumable upload. It expires a day after its last use.
#[utoipa::path(
    post, path = "/a/skep/uploads", tag = "uploads", operation_id = "open_upload",
    request_body = OpenUploadRequest,
    responses((status = 200, body = UploadMessage), (status = 412, body = RestError))
)]
pub(crate) async fn open(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: OpenUploadRequest = request.json()?;
    let expected_length = u64::try_from(sent.size).ok();
    let wanted = PutRequest { expected_length, ..described(&request.headers)?.without_digests()? };
    let proof = caller.at(&sent.path.parse()?)?;
    let (id, progress) =
        caller.service().open_resumable(proof, &wanted, sent.part_bytes, caller.context()).await?;
    Ok(progress_response(id, &progress))
}

/// Returns an upload's progress and renews its lease.
#[utoipa::path(
    get, path = "/a/skep/uploads/{id}/{path}", tag = "uploads", operation_id = "resume_upload",
    params(("id" = String, Path), ("path" = String, Path)),
    responses((status = 200, body = UploadMessage), (status = 404, body = RestError))
)]
pub(crate) async fn status(
    Path((id, path)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let (proof, id) = (caller.at(&path.parse()?)?, id.parse()?);
    Ok(progress_response(id, &caller.service().resume(&proof, id, caller.context()).await?))
}

/// Stores the body as the next part.
#[utoipa::path(
    put, path = "/a/skep/uploads/{id}/{path}", tag = "uploads", operation_id = "put_upload_part",
    request_body(content(("application/octet-stream"))),
    params(
        ("id" = String, Path),
        ("path" = String, Path),
        ("X-Skep-Part" = u64, Header, description = "the part's number, from 0"),
        ("X-Skep-Digest" = String, Header, description = "the upload's Digest after this part")
    ),
    responses((status = 200, body = UploadMessage), (status = 409, body = RestError))
)]
pub(crate) async fn put_part(
    State(app): State<App>,
    context: Context,
    Path((id, path)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let (proof, id) = (caller.at(&path.parse()?)?, id.parse()?);
    let part = part_request(id, &headers).ok_or_else(|| {
        let why = "send a number as X-Skep-Part, and 32 bytes in base64 as X-Skep-Digest";
        Failure::new(ErrorCode::BadRequest, why)
    })?;
    let digests = DescribedUpload::of(&headers)?.digests;
    let (body, leftover) =
        app.upload_buffers().open(body, context.remote, limits::UPLOAD_BUFFER_BYTES).await?;
    let body = digests.verify(body);
    let progress =
        caller.service().put_part(proof, part, body, &caller.context().continued()).await;
    leftover.discard().await;
    Ok(progress_response(id, &progress?))
}

/// Commits a complete upload. After a refusal it stays open, and can be committed to another name.
#[utoipa::path(
    post, path = "/a/skep/uploads/{id}/{path}", tag = "uploads", operation_id = "commit_upload",
    params(
        ("id" = String, Path),
        ("path" = String, Path),
        ("If-Match" = Option<String>, Header, description = "the ETag that the file must have"),
        ("If-None-Match" = Option<String>, Header, description = "* refuses to replace a file"),
        ("Prefer" = Option<String>, Header, description = "return=representation gets the node"),
        ("X-OC-Mtime" = Option<i64>, Header, description = "the modification time, as Unix time")
    ),
    responses(
        (status = 200, body = HeadNodeResponse, headers(("ETag" = String))),
        (status = 204, description = "stored", headers(("ETag" = String))),
        (status = 412, body = RestError)
    )
)]
pub(crate) async fn commit(
    Path((id, path)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let path = path.parse()?;
    let (proof, id) = (caller.at(&path)?, id.parse()?);
    let wanted = described(&request.headers)?.without_digests()?;
    let entry = caller.service().commit_resumable(proof, id, wanted, caller.context()).await?;
    Ok(stored(&caller, &request.headers, &path, entry)?)
}

/// Aborts an upload and frees its parts.
#[utoipa::path(
    delete, path = "/a/skep/uploads/{id}/{path}", tag = "uploads", operation_id = "abort_upload",
    params(("id" = String, Path), ("path" = String, Path)),
    responses((status = 204, description = "aborted"), (status = 404, body = RestError))
)]
pub(crate) async fn abort(
    Path((id, path)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let (proof, id) = (caller.at(&path.parse()?)?, id.parse()?);
    caller.service().abort_resumable(proof, id, caller.context()).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn described(headers: &HeaderMap) -> Result<DescribedUpload, Failure> {
    let mut upload = DescribedUpload::of(headers)?;
    upload.request.recursive = true;
    for value in headers.get_all("x-skep-within") {
        for id in String::from_utf8_lossy(value.as_bytes()).split(',') {
            let id = parse_entry_id(id.trim()).map_err(|failure| failure.at("X-Skep-Within"))?;
            upload.request.condition.get_or_insert_default().within.push(id_bytes(id.0));
        }
    }
    Ok(upload)
}

fn part_request(id: ResumableId, headers: &HeaderMap) -> Option<PartRequest> {
    let part = headers.get("x-skep-part")?.to_str().ok()?.parse().ok()?;
    let digest = STANDARD.decode(headers.get("x-skep-digest")?).ok()?.try_into().ok()?;
    Some(PartRequest { id, part, digest })
}

/// Answers with the version that this request has stored, even if another has replaced it since.
fn stored(
    caller: &Caller,
    headers: &HeaderMap,
    path: &UserPath,
    mut entry: Entry,
) -> Result<Response, Failure> {
    let etag = [("etag", format!("\"{}\"", entry.etag))];
    let place = prefers_node(headers).then(|| caller.place(path.clone())).transpose()?;
    let Some(place) = place.filter(|place| caller.may::<ReadTree>(place)) else {
        return Ok((StatusCode::NO_CONTENT, etag).into_response());
    };
    caller.visible_notes().only(&mut entry)?;
    let node = answer(HeadNodeResponse { node: entry_node(&entry, &place, true) });
    Ok((etag, [("preference-applied", "return=representation")], node).into_response())
}

/// Returns true for `Prefer: return=representation`. Source: RFC 7240, sections 2 and 4.2.
fn prefers_node(headers: &HeaderMap) -> bool {
    let lists = headers.get_all("prefer").iter().filter_map(|value| value.to_str().ok());
    lists
        .flat_map(|list| list.split(','))
        .filter_map(|preference| preference.split(';').next()?.split_once('='))
        .find(|(name, _)| name.trim().eq_ignore_ascii_case("return"))
        .is_some_and(|(_, value)| value.trim().trim_matches('"') == "representation")
}

fn progress_response(id: ResumableId, progress: &UploadProgress) -> Response {
    answer(UploadMessage {
        id: id.to_string(),
        size: progress.size.to_string(),
        part_bytes: progress.part_bytes,
        parts: progress.parts,
        digest: STANDARD.encode(progress.digest),
    })
}
