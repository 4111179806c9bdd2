//! Uploads in chunks, in both versions: MKCOL opens one, each PUT stores a part, and a MOVE of
//! `.file` joins the parts. They are [multipart uploads](crate::service::content::multipart).
//!
//! Invariant: the joined file has the length and the checksum that the MOVE names.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures_util::TryStreamExt;
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::dav::propfind::members::ListedEntry;
use crate::dav::{if_header, path, propfind, put, transfer};
use crate::exchange::put_headers::DescribedUpload;
use crate::limits;
use crate::request::body::read_whole;
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::content::multipart::{
    self, Multipart, MultipartId, MultipartOptions, PartRecord,
};
use crate::service::objects::write_scope;
use crate::service::paths::user_path::UserPath;

/// The name that stands for all parts together.
const JOINED: &str = ".file";

/// Serves a request for `<upload>` or `<upload>/<part>`.
pub(super) async fn serve(
    caller: Caller,
    address: &UserPath,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let missing = || Failure::new(ErrorCode::NotFound, "this upload does not exist or has ended");
    let id = MultipartId::named(address.slug().ok_or_else(missing)?);
    let found = multipart::find(&caller, id).await;
    if parts.method == "MKCOL" && address.below().is_empty() {
        // A datasource that is unavailable must not stop the uploads to the others.
        if matches!(found, Ok(Some(_))) {
            return Err(Failure::new(ErrorCode::AlreadyExists, "this upload is already open"));
        }
        let place = staging_place(&caller, parts).await?;
        multipart::open(&caller.continued(), id, &place, MultipartOptions::default()).await?;
        return Ok(StatusCode::CREATED.into_response());
    }
    let (upload, caller) = (found?.ok_or_else(missing)?, caller.continued());
    match (parts.method.as_str(), address.below()) {
        ("PUT", [name]) if name != JOINED => {
            put_part(&caller, &upload, name, &parts.headers, body).await?;
            Ok(StatusCode::CREATED.into_response())
        }
        ("MOVE", [name]) if name == JOINED => join(caller, &upload, parts).await,
        ("PROPFIND", []) => {
            let items = listed(address, stored_parts(&caller, &upload).await?)?;
            let xml = read_whole(body, limits::XML_BODY_BYTES).await?;
            propfind::propfind_virtual(&caller, items, parts, xml).await
        }
        ("DELETE", []) => {
            multipart::abort(&caller, &upload).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        // A client that resumes deletes the parts after a gap. An empty part counts as none.
        ("DELETE", [name]) => {
            put_part(&caller, &upload, name, &HeaderMap::new(), Body::empty()).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        (other, _) => Err(Failure::new(
            ErrorCode::MethodNotAllowed,
            format!("{other} is not possible here; PUT the parts, and MOVE {JOINED}"),
        )),
    }
}

/// Returns the place whose datasource and quotas hold the parts. Version 1 names its target only at
/// the end, so its parts wait under the largest quota, and preferably in the personal files.
async fn staging_place(caller: &Caller, parts: &Parts) -> Result<UserPath, Failure> {
    if parts.headers.contains_key("destination") {
        return path::destination(parts);
    }
    let mut roots = caller.roots::<WriteContent>()?;
    roots.sort_by_cached_key(|root| {
        let limits = root.quotas().into_iter().map(|quota| quota.bytes_max);
        let room = limits.filter(|bytes| *bytes != 0).min().unwrap_or(u64::MAX);
        (room, root.subject().home().is_some(), !root.subject().is_share())
    });
    while let Some(roomiest) = roots.pop() {
        if let Some(path) = write_scope::paths_in(caller, roomiest.subject()).await?.pop() {
            return path.parse();
        }
    }
    Err(Failure::new(ErrorCode::Forbidden, "you may not write to any workspace"))
}

async fn put_part(
    caller: &Caller,
    upload: &Multipart,
    name: &str,
    headers: &HeaderMap,
    body: Body,
) -> Result<(), Failure> {
    let DescribedUpload { request, digests, .. } = DescribedUpload::of(headers)?;
    let (buffers, remote) = (caller.app().upload_buffers(), caller.context().remote);
    let (body, leftover) = buffers.open(body, remote, limits::UPLOAD_BUFFER_BYTES).await?;
    let (body, extras) = (digests.verify(body), PutExtras::default());
    let stored = multipart::put_part(caller, upload, name, &request, extras, body).await;
    leftover.discard().await;
    stored.map(drop)
}

/// Returns the parts in the order of their names, in which numbers count by their value.
async fn stored_parts(caller: &Caller, upload: &Multipart) -> Result<Vec<PartRecord>, Failure> {
    let mut stored = multipart::parts(caller, upload).await?;
    stored.retain(|part| part.size != 0);
    stored.sort_by_cached_key(|part| {
        let runs = part.name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
        let padded = runs.map(|run| match String::from_utf8_lossy(run) {
            digits if run[0].is_ascii_digit() => format!("{digits:0>40}"),
            text => text.into_owned(),
        });
        padded.collect::<String>()
    });
    Ok(stored)
}

fn listed(address: &UserPath, stored: Vec<PartRecord>) -> Result<Vec<ListedEntry>, Failure> {
    let mut items = vec![ListedEntry::folder(address.clone())];
    for PartRecord { name, size, stored_at: mtime, .. } in stored {
        let entry = Entry { kind: EntryKind::File.into(), size, mtime, ..Entry::default() };
        items.push(ListedEntry::of(address.child(&name)?, entry));
    }
    Ok(items)
}

async fn join(caller: Caller, upload: &Multipart, parts: &Parts) -> Result<Response, Failure> {
    let target = path::destination(parts)?;
    let _may_write = caller.at::<WriteContent>(&target)?;
    let caller = if_header::attach_to_caller(caller, &target, parts)?;
    let DescribedUpload { request, digests, total_length, .. } =
        DescribedUpload::of(&parts.headers)?;
    let mut request =
        PutRequest { mtime: request.mtime, condition: request.condition, ..PutRequest::default() };
    request.recursive = put::creates_parents(&caller, &target, parts);
    if !transfer::may_overwrite(&parts.headers)? {
        request.condition.get_or_insert_default().must_not_exist = true;
    }
    let stored = stored_parts(&caller, upload).await?;
    let size: u64 = stored.iter().map(|part| part.size).sum();
    // Without any part, only a stated length of 0 shows that an empty file is meant.
    if total_length.map_or(size == 0, |total| total != size) {
        let why = format!("nothing was stored: the parts have {size} bytes, not OC-Total-Length");
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    let mut extras = PutExtras::default();
    if let Some(checksum) = digests.checksum() {
        let mut bytes = digests.verify(multipart::read_parts(&caller, upload, &stored));
        while bytes.try_next().await?.is_some() {}
        extras = PutExtras::with_checksum(checksum);
    }
    let joined = multipart::complete(&caller, upload, &stored, &target, request, extras).await?;
    put::written(&caller, &target, parts, &joined)
}
