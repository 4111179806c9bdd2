//! The WebDAV API at `/dav/<workspace>/<path>`, compliance classes 1, 2 and 3.
//!
//! Where possible, each method maps to a single service call. Locks and preconditions are checked
//! by the state machine when it applies the change. XML bodies must be small and have no DTD.
//!
//! Source: RFC 4918.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any};
use axum::{Extension, Router};
use http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode};
use skep_admission::boxed;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::failed_uploads::{self, UploadAttempt};
use crate::app::refusals::Refused;
use crate::app::{App, Caller};
use crate::auth::credentials::Credentials;
use crate::auth::rights::ReadTree;
use crate::exchange::wire::log;
use crate::limits;
use crate::request::body::read_whole;
use crate::request::context::RequestContext;
use crate::request::quirks::Quirk;
use crate::service::files::locks::ConditionCheck;
use crate::service::paths::user_path::UserPath;

mod entry;
mod folder;
pub(crate) mod if_header;
mod index;
pub(crate) mod link;
mod link_marks;
mod live;
mod lock_xml;
mod locking;
mod out_of_share;
pub(crate) mod owncloud;
pub(crate) mod path;
mod prefixes;
pub(crate) mod propfind;
mod proppatch;
pub(crate) mod put;
pub(crate) mod search;
pub(crate) mod transfer;
mod transfer_job;
pub(crate) mod xml;

const ALLOWED: &str =
    "OPTIONS, GET, HEAD, PUT, DELETE, COPY, MOVE, MKCOL, PROPFIND, PROPPATCH, LOCK, UNLOCK";

pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/dav", any(handle))
        .route("/dav/", any(handle))
        .route("//dav/{*path}", any(handle))
        // `GET /` belongs to the web UI. WebDAV handles the other methods.
        .route("/", MethodRouter::new().fallback(handle_root))
}

async fn handle(
    State(app): State<App>,
    context: Extension<RequestContext>,
    request: Request,
) -> Response {
    answer(&app, request, &context).await
}

/// Answers a request. The server calls this directly for the paths below `/dav/`.
pub(crate) async fn answer(app: &App, request: Request, context: &RequestContext) -> Response {
    let method = request.method().clone();
    match dispatch(app, request, context).await {
        Ok(response) => response,
        Err(failure) => error_response(&failure, &method),
    }
}

/// Handles requests for `/`, which Windows probes before it opens a folder on the server.
async fn handle_root(State(app): State<App>, request: Request) -> Response {
    let method = request.method().clone();
    match dispatch_root(app, request).await {
        Ok(response) => response,
        Err(failure) => error_response(&failure, &method),
    }
}

async fn dispatch_root(app: App, request: Request) -> Result<Response, Failure> {
    let (mut parts, body) = request.into_parts();
    match parts.method.as_str() {
        "OPTIONS" => Ok(options()),
        "PROPFIND" => {
            let caller = authenticate(&app, &mut parts).await?;
            propfind::propfind_above_files(
                &caller,
                "dav".parse()?,
                &parts,
                read_whole(body, limits::XML_BODY_BYTES).await?,
            )
            .await
        }
        other => Err(Failure::new(
            ErrorCode::MethodNotAllowed,
            format!("{other} is not supported on /; the files are at /dav"),
        )),
    }
}

/// Authenticates a request, and notes in it the address that its URLs may use.
pub(crate) async fn authenticate(app: &App, parts: &mut Parts) -> Result<Caller, Failure> {
    let context = parts.extensions.get::<RequestContext>().cloned();
    let context =
        context.ok_or_else(|| Failure::new(ErrorCode::Internal, "the request has no context"))?;
    authenticate_in(app, parts, &context).await
}

async fn authenticate_in(
    app: &App,
    parts: &mut Parts,
    context: &RequestContext,
) -> Result<Caller, Failure> {
    if let Some(url) = &app.options().public_url {
        parts.extensions.insert(path::PublicUrl(url.clone()));
    }
    // Other sites may link to files. A form cannot send any of the methods that change them.
    let caller = app.caller_by(&Credentials::from_headers(&parts.headers)?, context).await?;
    if let Some(attempt) = parts.extensions.get::<Arc<UploadAttempt>>() {
        attempt.admit(caller.user())?;
    }
    if caller.sync_folder().has_home() {
        parts.extensions.insert(caller.sync_folder().clone());
    }
    Ok(caller)
}

async fn dispatch(
    app: &App,
    request: Request,
    context: &RequestContext,
) -> Result<Response, Failure> {
    let (mut parts, body) = request.into_parts();
    // OPTIONS needs no authentication, because some clients send it without credentials.
    if parts.method == Method::OPTIONS {
        return Ok(options());
    }
    let caller = authenticate_in(app, &mut parts, context).await?;
    serve(caller.saving_in_steps(), parts, body).await
}

/// Serves an authenticated request for a user's files, at any of their addresses.
pub(crate) async fn serve(caller: Caller, parts: Parts, body: Body) -> Result<Response, Failure> {
    let path = path::of_request(&parts).map_err(|failure| absent(failure, &parts))?;
    entry::check_selects_no_version(&parts)?;
    if parts.method == Method::DELETE && Quirk::DeletesAfterFailure.applies(&caller.context().facts)
    {
        failed_uploads::check_deletion(&caller, parts.uri.path())?;
    }
    let caller = if_header::attach_to_caller(caller, &path, &parts)?;
    let has_states = !caller.context().conditions.lists.is_empty();
    if has_states && matches!(parts.method.as_str(), "GET" | "HEAD" | "PROPFIND") {
        Box::pin(check_states(&caller, &path)).await?;
    }
    // The large futures are boxed, so that a download does not pay for their size.
    match parts.method.as_str() {
        "GET" | "HEAD" => entry::get(&caller, &path, &parts).await,
        "PUT" => boxed(|| put::put(&caller, &path, &parts, body, Vec::new())).await,
        "DELETE" => Box::pin(transfer::delete(&caller, &path, &parts.headers)).await,
        "COPY" => Box::pin(transfer::copy(&caller, &path, &parts)).await,
        "MOVE" => Box::pin(transfer::rename(&caller, &path, &parts)).await,
        "UNLOCK" => Box::pin(locking::unlock(&caller, &path, &parts.headers)).await,
        "MKCOL" => Box::pin(folder::create(&caller, &path, &parts, body)).await,
        "PROPFIND" | "PROPPATCH" | "LOCK" => {
            let xml = read_whole(body, limits::XML_BODY_BYTES).await?;
            match parts.method.as_str() {
                "PROPFIND" => Box::pin(propfind::propfind(&caller, &path, &parts, xml)).await,
                "PROPPATCH" => Box::pin(proppatch::proppatch(&caller, &path, &parts, xml)).await,
                _ => Box::pin(locking::lock(&caller, &path, &parts, xml)).await,
            }
        }
        other => Err(Failure::new(
            ErrorCode::MethodNotAllowed,
            format!("{other} is not supported; use one of {ALLOWED}"),
        )),
    }
}

/// Treats a name that cannot exist as missing, unless the request would create it or tries to leave
/// a folder.
fn absent(failure: Failure, parts: &Parts) -> Failure {
    let creates = matches!(parts.method.as_str(), "PUT" | "MKCOL" | "LOCK");
    let path = percent_encoding::percent_decode_str(parts.uri.path()).decode_utf8_lossy();
    if failure.code != ErrorCode::NameInvalid || creates || path.split('/').any(|it| it == "..") {
        return failure;
    }
    Failure { code: ErrorCode::NotFound, ..failure }
}

pub(crate) fn options() -> Response {
    let headers = [
        ("dav", "1, 2, 3"),
        ("allow", ALLOWED),
        ("ms-author-via", "DAV"),
        ("accept-ranges", "bytes"),
    ];
    (StatusCode::OK, headers).into_response()
}

/// Evaluates the `If` header of a read request. Writes have it evaluated with their command.
async fn check_states(caller: &Caller, path: &UserPath) -> Result<(), Failure> {
    if path.slug().is_none() {
        return Err(Failure::new(
            ErrorCode::PreconditionFailed,
            "If: the list of workspaces has no lock or ETag to match",
        ));
    }
    caller
        .service()
        .check_conditions(caller.at::<ReadTree>(path)?, ConditionCheck::default(), &context(caller))
        .await
}

/// Converts a failure to a WebDAV error response with a plain-text body.
pub(crate) fn error_response(failure: &Failure, method: &Method) -> Response {
    log(failure);
    let status = match (failure.code, method.as_str()) {
        // Source: RFC 4918, section 9.3.1.
        (ErrorCode::AlreadyExists, "MKCOL") => StatusCode::METHOD_NOT_ALLOWED,
        (ErrorCode::Unsupported, "MKCOL") => StatusCode::UNSUPPORTED_MEDIA_TYPE,
        (ErrorCode::NotAFolder, "GET" | "HEAD" | "PROPFIND") => StatusCode::NOT_FOUND,
        // Source: RFC 4918, section 9.11.1.
        (ErrorCode::LockLost, "UNLOCK") => StatusCode::CONFLICT,
        _ => failure.code.dav_status(),
    };
    let mut response = (status, format!("{failure}\n")).into_response();
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if let Some(seconds) = failure.retry_after_seconds() {
        headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
    }
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(
            WWW_AUTHENTICATE,
            HeaderValue::from_static("Basic realm=\"Skep\", charset=\"UTF-8\""),
        );
    }
    if status == StatusCode::METHOD_NOT_ALLOWED {
        headers.insert(ALLOW, HeaderValue::from_static(ALLOWED));
    }
    response.extensions_mut().insert(Refused(failure.clone()));
    response
}

/// Rejects the virtual root that lists the workspaces, because it is read-only.
fn refuse_root(path: &UserPath) -> Result<(), Failure> {
    if path.slug().is_none() {
        return Err(Failure::new(
            ErrorCode::Forbidden,
            "the list of workspaces is read-only; use a path inside a workspace",
        ));
    }
    Ok(())
}

/// Rejects the virtual root and the root of any workspace.
fn refuse_workspace(path: &UserPath) -> Result<(), Failure> {
    refuse_root(path)?;
    if path.below().is_empty() {
        return Err(Failure::new(
            ErrorCode::Forbidden,
            format!("{path}: a workspace root cannot be changed through WebDAV"),
        ));
    }
    Ok(())
}

/// Returns a copy of the caller's request context.
fn context(caller: &Caller) -> RequestContext {
    caller.context().clone()
}

#[cfg(test)]
mod tests {
    use http::Method;

    use super::{error_response, options};
    use skep_ports::error_code::{ErrorCode, Failure};

    #[test]
    fn options_advertises_only_supported_methods() {
        let response = options();
        assert_eq!(response.headers()["dav"], "1, 2, 3");
        let allowed = response.headers()["allow"].to_str().expect("ASCII");
        assert!(
            allowed.contains(" LOCK") && allowed.contains("UNLOCK") && !allowed.contains("POST"),
            "{allowed}"
        );
    }

    #[test]
    fn failures_map_to_webdav_statuses() {
        let status = |code, method: &str| {
            let method = Method::from_bytes(method.as_bytes()).expect("a method");
            error_response(&Failure::new(code, "why"), &method).status().as_u16()
        };
        assert_eq!(status(ErrorCode::AlreadyExists, "MKCOL"), 405);
        assert_eq!(status(ErrorCode::AlreadyExists, "MOVE"), 412);
        assert_eq!(status(ErrorCode::ParentNotFound, "PUT"), 409);
        assert_eq!(
            (
                status(ErrorCode::LockLost, "PUT"),
                status(ErrorCode::LockLost, "UNLOCK"),
                status(ErrorCode::Locked, "PUT")
            ),
            (412, 409, 423)
        );
        assert_eq!(status(ErrorCode::NoSpace, "PUT"), 507);
        assert_eq!(status(ErrorCode::Unknown, "PUT"), 504);
        let unauthorized =
            error_response(&Failure::new(ErrorCode::Unauthorized, "why"), &Method::GET);
        assert_eq!(
            unauthorized.headers()["www-authenticate"],
            "Basic realm=\"Skep\", charset=\"UTF-8\""
        );
        assert!(
            error_response(&Failure::new(ErrorCode::Unavailable, "why"), &Method::PUT)
                .headers()
                .contains_key("retry-after")
        );
    }
}
