//! Short-lived paths to content, for `<img>`, `<video>` and downloads, which cannot send a header.
//!
//! Invariant: a path grants nothing by itself. It holds the caller's token in encrypted form, and
//! each use is authenticated and authorized again. The encrypted part (the *ticket*) is in the
//! query string, which is not logged.

use axum::extract::Query;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Method;
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::{App, Caller};
use crate::auth::credentials::Credentials;
use crate::auth::rights::ReadContent;
use crate::exchange::conditions::version_id;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::range::{parse_range, prefetch_range};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::content::{OpenFile, OpenRequest};
use crate::service::paths::user_path::UserPath;

const PURPOSE: &str = "signed content path";

/// The content to sign a path for.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepSignContentRequest)]
pub(crate) struct SignContentRequest {
    /// The file, or the folder that contains `Archive`. `slug@time` names the past.
    path: String,
    /// The version of the file. The default is the current one.
    version_id: Option<String>,
    /// Makes the browser save the file instead of showing it.
    download: bool,
    /// The names of the members to send as a zip archive. An empty list means the whole folder.
    archive: Option<Vec<String>>,
    /// Asks for a `Ticket` with which a form can post any names in the folder `Path`.
    selection: bool,
}

/// A signed path.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepSignedPath)]
pub(crate) struct SignedPath {
    /// The path and query, valid on every node.
    url: String,
    /// The first field of the form that is posted to `Url`, if `Selection` was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket: Option<String>,
}

#[derive(Deserialize, Serialize)]
struct ContentTicket {
    token: String,
    expires_at_seconds: u64,
    wanted: SignContentRequest,
}

/// The query of a signed path.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ContentTicketQuery {
    ticket: String,
}

/// Signs a path to content. It expires after ten minutes, or earlier with the caller's token.
#[utoipa::path(
    post, path = "/a/skep/content", tag = "page", operation_id = "sign_content",
    request_body = SignContentRequest,
    responses((status = 200, body = SignedPath), (status = 404, body = RestError))
)]
pub(crate) async fn sign(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let wanted: SignContentRequest = request.exact_json()?;
    let Credentials::Bearer(token) = Credentials::from_headers(&request.headers)? else {
        return Err(Failure::new(ErrorCode::BadRequest, "signing needs a Bearer token").into());
    };
    // Refuse now, because a browser does not show why an image or a download failed.
    let is_selection = wanted.selection;
    if wanted.archive.is_none() && !is_selection {
        open(&caller, &wanted, (0, 1)).await?.check_verdict().await?;
    } else {
        let _may_download = caller.at::<ReadContent>(&wanted.path.parse()?)?;
    }
    if let Some(names) = &wanted.archive {
        let paths = archived(&wanted.path, names)?;
        Box::pin(crate::exchange::archive::check_scanned(&caller, &paths)).await?;
    }
    let expires_at_seconds =
        seconds(caller.service().now_micros()) + limits::SIGNED_PATH_LIFETIME.as_secs();
    let ticket = ContentTicket { token: token.expose().to_owned(), expires_at_seconds, wanted };
    let ticket = serde_json::to_vec(&ticket).expect("the ticket is serializable");
    let ticket = URL_SAFE_NO_PAD.encode(caller.service().seal(PURPOSE, &ticket));
    let url = format!("/a/skep/content?ticket={ticket}");
    if url.len() > limits::SIGNED_PATH_BYTES {
        return Err(too_many().into());
    }
    Ok(answer(if is_selection {
        SignedPath { url: "/a/skep/content/selection".to_owned(), ticket: Some(ticket) }
    } else {
        SignedPath { url, ticket: None }
    }))
}

/// Sends the content behind a signed path. It supports ranges and needs no header.
#[utoipa::path(
    get, path = "/a/skep/content", tag = "page", operation_id = "signed_content",
    security(()),
    params(("ticket" = String, Query, description = "from the signed path")),
    responses(
        (status = 200, description = "the content", content(("*/*"))),
        (status = 206, description = "the range", content(("*/*"))),
        (status = 304, description = "the client's copy is current"),
        (status = 416, description = "the range is outside the file", body = String),
        (status = 401, body = RestError)
    )
)]
pub(crate) async fn content(
    method: Method,
    Query(query): Query<ContentTicketQuery>,
    request: RestRequest,
) -> RestResult {
    let (caller, wanted) = redeem(&request.app, &request.context, &query.ticket).await?;
    if let Some(names) = &wanted.archive {
        let paths = archived(&wanted.path, names)?;
        return Ok(crate::exchange::archive::response(&caller, &paths).await?);
    }
    let file = open(&caller, &wanted, prefetch_range(parse_range(&request.headers))).await?;
    let mode = DownloadMode::of(&method);
    let disposition =
        if wanted.download { Disposition::Attachment } else { Disposition::InlineIfSafe };
    Ok(file_response(Box::new(file), &request.headers, mode, disposition, caller.context()).await?)
}

/// Returns the paths of the named members of a folder, or that of the folder if none is named.
fn archived(folder: &str, names: &[String]) -> Result<Vec<UserPath>, Failure> {
    let folder: UserPath = folder.parse()?;
    let members = names.iter().map(|name| folder.child(name)).collect::<Result<Vec<_>, _>>()?;
    Ok(if members.is_empty() { vec![folder] } else { members })
}

/// Returns the holder of a ticket for a selection, and the folder that it was signed for.
pub(super) async fn redeem_for_selection(
    app: &App,
    context: &RequestContext,
    ticket: &str,
) -> Result<(Caller, UserPath), Failure> {
    let (caller, wanted) = redeem(app, context, ticket).await?;
    // The ticket of an address can be in a browser's history, and must give no other names.
    if !wanted.selection {
        return Err(expired());
    }
    Ok((caller, wanted.path.parse()?))
}

async fn redeem(
    app: &App,
    context: &RequestContext,
    ticket: &str,
) -> Result<(Caller, SignContentRequest), Failure> {
    let service = app.service();
    let ContentTicket { token, wanted, .. } = URL_SAFE_NO_PAD
        .decode(ticket)
        .ok()
        .and_then(|sealed| service.unseal(PURPOSE, &sealed))
        .and_then(|ticket| serde_json::from_slice::<ContentTicket>(&ticket).ok())
        .filter(|ticket| seconds(service.now_micros()) < ticket.expires_at_seconds)
        .ok_or_else(expired)?;
    let credentials = Credentials::bearer(&token).ok_or_else(expired)?;
    let caller = app.caller_by(&credentials, context).await?;
    Ok((caller, wanted))
}

pub(super) fn too_many() -> Failure {
    let why = "these are too many names for one download; choose fewer, or the whole folder";
    Failure::new(ErrorCode::TooLarge, why)
}

fn expired() -> Failure {
    Failure::new(ErrorCode::Unauthorized, "this address is wrong or has expired")
}

async fn open(
    caller: &Caller,
    wanted: &SignContentRequest,
    (offset, length): (u64, u64),
) -> Result<OpenFile, Failure> {
    let version = wanted.version_id.as_deref().map(version_id).transpose()?;
    let proof = caller.at::<ReadContent>(&wanted.path.parse()?)?;
    caller
        .service()
        .open_file(proof, OpenRequest { version, offset, length }, caller.context())
        .await
}
