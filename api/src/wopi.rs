//! WOPI, by which an office editor reads, locks and saves one file.
//!
//! Source: Microsoft's "WOPI REST API Reference" and [MS-WOPI]. The headers that start with
//! `X-COOL-` are Collabora's, and OnlyOffice sends them under their older names, with `X-LOOL-`.

mod file_info;
mod last_save;
mod locking;
mod put_file;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use self::last_save::LastSave;
use self::locking::LockCall;
use crate::app::App;
use crate::auth::credentials::Credentials;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::wire::{Context, RestFailure};
use crate::office::document::Document;
use crate::request::context::RequestContext;
use crate::service::files::tree::parse_entry_id;

const ITEM_VERSION: &str = "x-wopi-itemversion";
const LOCK: &str = "x-wopi-lock";
const OVERRIDE: &str = "x-wopi-override";

#[derive(Clone, Copy)]
enum WopiCall {
    CheckFileInfo,
    GetFile,
    PutFile,
    GetLock,
    Lock(LockCall),
    Unsupported,
}

pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/_/wopi/files/{id}", get(answer).post(answer))
        .route("/_/wopi/files/{id}/contents", get(answer).post(answer))
}

impl WopiCall {
    fn of(parts: &Parts) -> Self {
        let is_of_contents = parts.uri.path().ends_with("/contents");
        if parts.method != Method::POST {
            return if is_of_contents { Self::GetFile } else { Self::CheckFileInfo };
        }
        match (is_of_contents, header(&parts.headers, OVERRIDE)) {
            (true, "PUT") => Self::PutFile,
            (false, "GET_LOCK") => Self::GetLock,
            (false, "LOCK") => Self::Lock(LockCall::Lock),
            (false, "REFRESH_LOCK") => Self::Lock(LockCall::Refresh),
            (false, "UNLOCK") => Self::Lock(LockCall::Unlock),
            _ => Self::Unsupported,
        }
    }
}

async fn answer(
    State(app): State<App>,
    context: Context,
    Path(id): Path<String>,
    request: Request,
) -> Response {
    let mut response = Box::pin(serve(&app, &id, request, &context)).await.unwrap_or_else(refusal);
    set_header(&mut response, "cache-control", "no-store");
    response
}

async fn serve(
    app: &App,
    id: &str,
    request: Request,
    context: &RequestContext,
) -> Result<Response, Failure> {
    let (parts, body) = request.into_parts();
    let secret = access_token(&parts)?;
    let id = parse_entry_id(id).map_err(|_malformed| Failure::not_found("this file"))?;
    let caller = Box::pin(Document::authenticate(app, id, &secret, context)).await;
    let headers = &parts.headers;
    let call = WopiCall::of(&parts);
    if matches!(call, WopiCall::PutFile)
        && put_file::is_last(headers)
        && let Some(last) = LastSave::of(app, id, &secret)?
    {
        return Box::pin(last.answer(caller, headers, body)).await;
    }
    let document = Box::pin(Document::find(caller?, id)).await?;
    match call {
        WopiCall::CheckFileInfo => Box::pin(file_info::answer(&document)).await,
        WopiCall::GetFile => Box::pin(get_file(&document, &parts)).await,
        WopiCall::PutFile => Box::pin(put_file::answer(&document, headers, body)).await,
        WopiCall::GetLock => Box::pin(locking::get(&document)).await,
        WopiCall::Lock(call) => Box::pin(locking::change(&document, call, headers)).await,
        WopiCall::Unsupported => {
            Err(Failure::new(ErrorCode::Unsupported, "X-WOPI-Override: this is not supported"))
        }
    }
}

/// Reads the token from the query, or else from `Authorization`, which not all editors send.
fn access_token(parts: &Parts) -> Result<Secret, Failure> {
    let mut query = form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
    if let Some((_, token)) = query.find(|(name, _)| name == "access_token") {
        return Ok(Secret::new(token.into_owned()));
    }
    match Credentials::from_headers(&parts.headers)? {
        Credentials::Bearer(token) => Ok(token),
        Credentials::None | Credentials::Basic { .. } => {
            Err(Failure::new(ErrorCode::Unauthorized, "access_token: send the editor's token"))
        }
    }
}

async fn get_file(document: &Document, parts: &Parts) -> Result<Response, Failure> {
    let file = Box::new(document.download().await?);
    if header(&parts.headers, "x-wopi-maxexpectedsize")
        .parse()
        .is_ok_and(|max: u64| file.size() > max)
    {
        let why = "X-WOPI-MaxExpectedSize: the file is larger";
        return Err(Failure::new(ErrorCode::PreconditionFailed, why));
    }
    let version = file.etag();
    let mode = DownloadMode::of(&parts.method);
    let context = document.caller.context().continued();
    let mut response =
        file_response(file, &parts.headers, mode, Disposition::Attachment, &context).await?;
    set_header(&mut response, ITEM_VERSION, &version);
    Ok(response)
}

/// Renders a failure with one of the few statuses that WOPI has.
fn refusal(failure: Failure) -> Response {
    let status = match failure.code {
        ErrorCode::Forbidden | ErrorCode::ParentNotFound | ErrorCode::IsAFolder => {
            StatusCode::NOT_FOUND
        }
        ErrorCode::QuotaExceeded => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorCode::Unsupported => StatusCode::NOT_IMPLEMENTED,
        code => code.rest_status(),
    };
    let name = failure.code.name();
    let mut response = (status, RestFailure(failure)).into_response();
    set_header(&mut response, "x-wopi-servererror", name);
    response
}

/// Returns a header's value. It is empty if the header is absent or not ASCII.
fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn set_header(response: &mut Response, name: &'static str, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
}
