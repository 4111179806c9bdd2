//! Sends files, archives and thumbnails to a visitor. The service counts the downloads.

use axum::response::{IntoResponse, Response};
use http::HeaderValue;
use http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, RANGE,
};
use http::request::Parts;
use skep_convert::limits::ENCODING_SAMPLE_BYTES;
use skep_ports::error_code::{ErrorCode, Failure};

use super::reading;
use crate::app::refusals::Refused;
use crate::app::visit::Visit;
use crate::auth::rights::{ContentAction, PreviewContent, ReadContent, ViewContent, if_allowed};
use crate::exchange::archive::Archive;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::thumbnail::PAGE_COUNT;
use crate::service::content::{OpenFile, OpenRequest};
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::user_path::UserPath;

const THUMBNAIL_PIXELS: u32 = 1_024;
const NO_PICTURE: &str = include_str!("no-picture.svg");

/// Returns true if a GET may count as a download. On a link with a download limit, the GET must
/// come from a media player or a resumed download. This keeps mail scanners, which follow every
/// URL, from using up downloads.
pub(super) fn is_deliberate(visit: &Visit, parts: &Parts) -> bool {
    !visit.link.is_limited() || (visit.has_returned && parts.headers.contains_key(RANGE))
}

/// Sends a file as an attachment, or a folder as an archive.
pub(super) async fn download(
    visit: &Visit,
    below: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let (caller, path) = (&visit.caller, visit.target(below)?);
    let stat = caller.service().stat(caller.at(&path)?, StatRequest::default(), caller.context());
    if is_folder(&stat.await?) {
        return Archive::plan(caller, &[path])
            .await?
            .into_response(DownloadMode::of(&parts.method))
            .await;
    }
    send(visit, open::<ReadContent>(visit, below).await?, parts).await
}

/// Returns the media type under which a browser can show a file without running it.
pub(super) fn viewable_type(name: &str) -> Option<&'static str> {
    let guessed = mime_guess::from_path(name).first_raw()?;
    match guessed.split_once('/')? {
        ("text", _) | ("application", "json") => Some("text/plain; charset=utf-8"),
        (_, subtype) if subtype.ends_with("xml") => None,
        ("image", "jpeg" | "png" | "gif" | "webp")
        | ("video" | "audio", _)
        | ("application", "pdf") => Some(guessed),
        _ => None,
    }
}

pub(super) fn not_viewable() -> Failure {
    Failure::new(ErrorCode::Forbidden, "this kind of file cannot be shown in the browser")
}

/// Shows a file in the browser. The media type that its uploader sent is ignored.
pub(super) async fn view(
    visit: &Visit,
    below: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let file = open::<ViewContent>(visit, below).await?;
    let kind = viewable_type(&file.entry.name).ok_or_else(not_viewable)?;
    let mut content_type = HeaderValue::from_static(kind);
    let (sample_bytes, context) = (ENCODING_SAMPLE_BYTES as u64, visit.caller.context());
    if kind.starts_with("text/")
        && (DownloadMode::of(&parts.method) == DownloadMode::Body
            || file.check_verdict().await.is_ok())
        && let Some(read) = file.peek_text(sample_bytes, None, context).await?
    {
        let named = format!("text/plain; charset={}", read.encoding.name().to_lowercase());
        content_type = HeaderValue::from_str(&named).unwrap_or(content_type);
    }
    let mut response = send(visit, file, parts).await?;
    let headers = response.headers_mut();
    headers.remove(CONTENT_DISPOSITION);
    headers.insert(CONTENT_TYPE, content_type);
    if kind == "application/pdf" {
        // Browsers refuse to start their PDF viewer in a sandbox. The viewer has a sandbox of its
        // own.
        let policy = "script-src 'none'; frame-ancestors 'none'";
        headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    }
    Ok(response)
}

/// Returns false if the owner's rights or a security policy keep a file's content from the visitor.
pub(super) async fn may_preview(visit: &Visit, below: &UserPath) -> Result<bool, Failure> {
    Ok(if_allowed(open::<PreviewContent>(visit, below).await)?.is_some())
}

/// Sends a picture that the server has scaled down, which does not count as a download. A failure
/// has an icon as its body, because browsers draw a picture whatever its status is.
pub(super) async fn thumbnail(visit: &Visit, below: &UserPath) -> Response {
    try_thumbnail(visit, below).await.unwrap_or_else(|failure| {
        crate::exchange::wire::log(&failure);
        let headers = [(CONTENT_TYPE, "image/svg+xml"), (CACHE_CONTROL, "no-store")];
        let mut response = (failure.code.rest_status(), headers, NO_PICTURE).into_response();
        response.extensions_mut().insert(Refused(failure));
        response
    })
}

async fn try_thumbnail(visit: &Visit, below: &UserPath) -> Result<Response, Failure> {
    let file = open::<PreviewContent>(visit, below).await?;
    if !reading::may_scale(&visit.link, &file.entry.name) {
        return Err(not_viewable());
    }
    reading::admit(visit, below, &file.entry.name)?;
    scaled(visit, file, THUMBNAIL_PIXELS, None).await
}

pub(super) async fn scaled(
    visit: &Visit,
    file: OpenFile,
    pixels: u32,
    page: Option<u32>,
) -> Result<Response, Failure> {
    let caller = &visit.caller;
    let made = caller.app().thumbnails().of_page(file, pixels, page, caller.context()).await?;
    let pages = made.pages.map(|pages| [(PAGE_COUNT, pages.to_string())]);
    let headers = [(CONTENT_TYPE, made.media_type), (CACHE_CONTROL, "private, no-cache")];
    Ok((headers, pages, made.bytes).into_response())
}

pub(super) async fn open<A: ContentAction>(
    visit: &Visit,
    below: &UserPath,
) -> Result<OpenFile, Failure> {
    let proof = visit.caller.at::<A>(&visit.target(below)?)?;
    visit.caller.service().open_file(proof, OpenRequest::default(), visit.caller.context()).await
}

pub(super) async fn send(
    visit: &Visit,
    file: OpenFile,
    parts: &Parts,
) -> Result<Response, Failure> {
    let context = visit.caller.context();
    file_response(
        Box::new(file),
        &parts.headers,
        DownloadMode::of(&parts.method),
        Disposition::Attachment,
        context,
    )
    .await
}
