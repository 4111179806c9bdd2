//! PUT, which uploads a file as a stream.

use axum::body::Body;
use axum::extract::Request;
use axum::response::{AppendHeaders, IntoResponse, Response};
use bytes::Bytes;
use http::request::Parts;
use http::{Method, StatusCode};
use skep_ports::error_code::{ErrorCode, Failure};

use super::owncloud::FileIds;
use super::path::Mount;
use super::{link, refuse_root};
use crate::app::Caller;
use crate::app::failed_uploads::WatchedUpload;
use crate::exchange::put_headers::{DescribedUpload, MTIME};
use crate::request::context::RequestContext;
use crate::request::dav_address::{DavAddress, DavArea};
use crate::request::headers::find;
use crate::request::quirks::Quirk;
use crate::service::content::PutResult;
use crate::service::paths::user_path::UserPath;

/// Creates a file, or a new version of an existing file.
pub(super) async fn put(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    body: Body,
    mut visitor_marks: Vec<Bytes>,
) -> Result<Response, Failure> {
    refuse_root(path)?;
    if parts.uri.path().ends_with('/') {
        return Err(Failure::new(
            ErrorCode::IsAFolder,
            format!("{path}/: a path that ends in a slash names a folder"),
        ));
    }
    let mut upload = DescribedUpload::of(&parts.headers)?;
    upload.request.recursive = creates_parents(caller, path, parts);
    if let Some(session) = caller.who().link_session() {
        visitor_marks.push(link::mark_of(session, path));
    }
    upload.visitor_marks = visitor_marks;
    let put = upload.store(caller, path, body).await?;
    written(caller, path, parts, &put)
}

/// Describes a request if it is rclone's upload of a whole file.
pub(crate) fn upload_of_rclone(
    request: &Request,
    context: &RequestContext,
) -> Option<WatchedUpload> {
    let path = request.uri().path();
    let is_watched = request.method() == Method::PUT
        && Quirk::DeletesAfterFailure.applies(&context.facts)
        && DavAddress::of(path).is_some_and(|it| matches!(it.area, DavArea::Plain | DavArea::Sync));
    is_watched.then(|| WatchedUpload::ThenDeletion { path: path.to_owned() })
}

/// Returns true if an upload asks for its missing folders, and the policies allow MKCOL for each.
pub(crate) fn creates_parents(caller: &Caller, path: &UserPath, parts: &Parts) -> bool {
    let is_set = |name: &str| find(&parts.headers, name).is_some_and(|value| value == "1");
    let is_allowed =
        |length| caller.as_if("MKCOL", &format!("/dav/{}", path.prefix(length))).is_ok();
    // Programs use both spellings.
    (is_set("x-nc-webdav-auto-mkcol") || is_set("x-nc-webdav-automkcol"))
        && !caller.identity().link
        && (2..path.names().len()).all(is_allowed)
}

/// Builds the response for a file or folder that has been written.
pub(crate) fn written(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    put: &PutResult,
) -> Result<Response, Failure> {
    let etag = ["\"", put.entry.etag.as_str(), "\""].concat();
    let mut headers = vec![("etag", etag.clone())];
    if matches!(Mount::of(parts.uri.path()).area, DavArea::Sync | DavArea::Uploads) {
        let ids = FileIds::of(caller, caller.place(path.clone())?.workspace())?;
        let id = ids.of_entry(&put.entry.entry);
        headers.extend([("oc-etag", etag), ("oc-fileid", id)]);
    }
    if parts.headers.contains_key(MTIME) {
        headers.push((MTIME, "accepted".to_owned()));
    }
    let status = if put.created { StatusCode::CREATED } else { StatusCode::NO_CONTENT };
    Ok((status, AppendHeaders(headers)).into_response())
}
