//! The front end for the sync clients of Nextcloud and ownCloud.
//!
//! They speak WebDAV at their own addresses, so files are served by [`crate::dav`]. This module
//! adds what is theirs alone: discovery, signing in and uploads in chunks, and for their apps also
//! thumbnails, public links, the recycle bin and versions.

mod account;
mod by_id;
mod capabilities;
mod chunks;
mod history;
mod links;
mod ocs;
mod previews;
mod refusal;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::any;
use http::header::{CONTENT_TYPE, USER_AGENT, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode};
use percent_encoding::percent_decode_str;
use skep_metadata::state::name::folded_login;
use skep_ports::error_code::{ErrorCode, Failure, ScanRefusal};

use self::refusal::NamedPaths;
use crate::app::{App, Caller};
use crate::auth::rights::WriteTree;
use crate::dav::{self, path};
use crate::exchange::site::Site;
use crate::limits;
use crate::request::app_call::AppCall;
use crate::request::body::read_whole;
use crate::request::dav_address::{DavAddress, DavArea, destination_of};
use crate::request::quirks::Quirk;
use crate::service::desktops::is_desktop;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::RECYCLE_BIN;
use crate::service::paths::user_path::UserPath;

pub(crate) fn routes() -> Router<App> {
    account::routes()
        .merge(ocs::routes())
        .merge(previews::routes())
        .merge(by_id::routes())
        .route("/remote.php", any(handle))
        .route("/remote.php/", any(handle))
        .route("/remote.php/{*path}", any(handle))
        .route("//remote.php/{*path}", any(handle))
}

async fn handle(State(app): State<App>, site: Site, request: Request) -> Response {
    let method = request.method().clone();
    let offers_oauth = can_use_oauth(&site, &request);
    let agent = request.headers().get(USER_AGENT).cloned();
    let served = Box::pin(dispatch(app, request)).await;
    let is_unscanned = served.as_ref().is_err_and(|it| it.scan == Some(ScanRefusal::NotScanned));
    let mut response = served.unwrap_or_else(|failure| error_response(&failure, &method));
    let agent = agent.as_ref().filter(|_| is_unscanned).and_then(|agent| agent.to_str().ok());
    if agent.is_some_and(|agent| Quirk::StopsWhenUnavailable.applies_to(agent)) {
        *response.status_mut() = StatusCode::BAD_GATEWAY;
    }
    if offers_oauth && response.status() == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Bearer realm=\"Skep\"");
        response.headers_mut().append(WWW_AUTHENTICATE, challenge);
    }
    response
}

/// Returns true if the client is offered OAuth. It opens only HTTPS addresses in the browser.
fn can_use_oauth(site: &Site, request: &Request) -> bool {
    let agent = request.headers().get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    site.url.starts_with("https:") && agent.is_some_and(|agent| Quirk::OAuthOffer.applies_to(agent))
}

async fn dispatch(app: App, request: Request) -> Result<Response, Failure> {
    let (mut parts, body) = request.into_parts();
    if parts.method == Method::OPTIONS {
        return Ok(dav::options());
    }
    // Clients learn from a refusal how to sign in, before they know the rest of the address.
    let caller = dav::authenticate(&app, &mut parts).await?;
    if AppCall::of(parts.method.as_str(), parts.uri.path()) == Some(AppCall::FindById) {
        return Box::pin(by_id::search(caller, parts, body)).await;
    }
    let Some(address) = DavAddress::of(parts.uri.path()) else {
        return Box::pin(list_way_to_files(&caller, &parts, body)).await;
    };
    let destination = destination_of(&parts.headers);
    if !is_own(&caller, address) || destination.is_some_and(|it| !is_own(&caller, it)) {
        return Err(elsewhere(&caller));
    }
    if matches!(address.area, DavArea::Bin | DavArea::Versions) {
        return Box::pin(history::serve(caller, address, &parts, body)).await;
    }
    let is_transfer =
        address.area == DavArea::Sync && matches!(parts.method.as_str(), "COPY" | "MOVE");
    // Desktops do not read the id of a transfer's result.
    let target = (is_transfer && !is_desktop(&caller)).then(|| path::destination(&parts));
    let named = NamedPaths::of(address, &parts);
    match serve(caller.clone().saving_in_steps(), parts, body).await {
        Ok(mut response) => {
            if let Some(Ok(target)) = target.filter(|_| response.status().is_success())
                && let Err(failure) =
                    Box::pin(by_id::describe_target(&caller, &target, &mut response)).await
            {
                tracing::debug!(%failure, "the answer to a finished transfer lacks the file's id");
            }
            Ok(response)
        }
        Err(failure) => Err(Box::pin(named.explain(&caller, failure)).await),
    }
}

/// Lists a folder above the caller's files, which gvfs and duplicity expect to exist.
async fn list_way_to_files(
    caller: &Caller,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    // A desktop that has lost its login would take the listing for its files, and delete them all.
    if parts.method.as_str() != "PROPFIND" || is_desktop(caller) {
        return Err(elsewhere(caller));
    }
    let files: UserPath = "remote.php/dav/files".parse()?;
    let member = match parts.uri.path().trim_matches('/') {
        "remote.php" => "remote.php/dav".parse()?,
        "remote.php/dav" => files,
        "remote.php/dav/files" => files.child(caller.login())?,
        _ => return Err(elsewhere(caller)),
    };
    let xml = read_whole(body, limits::XML_BODY_BYTES).await?;
    dav::propfind::propfind_above_files(caller, member, parts, xml).await
}

async fn serve(caller: Caller, parts: Parts, body: Body) -> Result<Response, Failure> {
    let address = DavAddress::of(parts.uri.path()).ok_or_else(|| elsewhere(&caller))?;
    if destination_of(&parts.headers).is_some() {
        refuse_bin(&caller, &path::destination(&parts)?).await?;
    }
    if address.area == DavArea::Uploads {
        return chunks::serve(caller, &path::decoded(address.below)?, &parts, body).await;
    }
    refuse_mirroring(&caller, &parts)?;
    match (parts.method.as_str(), path::of_request(&parts)) {
        // On "it exists", a desktop would merge its folder with one that it is not shown.
        ("MKCOL", Ok(path)) if is_workspace_in_home(&caller, address, &path) => {
            let why = "a workspace has this name; rename your folder";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        ("PUT" | "MKCOL" | "LOCK" | "DELETE", Ok(path)) => refuse_bin(&caller, &path).await?,
        _ => {}
    }
    dav::serve(caller, parts, body).await
}

/// Keeps a mirror of the home from emptying the other workspaces, which it takes for surplus
/// folders. It deletes their files or, if it keeps backups, moves them away.
fn refuse_mirroring(caller: &Caller, parts: &Parts) -> Result<(), Failure> {
    let Some(home) = caller.sync_folder().home() else { return Ok(()) };
    if !matches!(parts.method.as_str(), "DELETE" | "MOVE")
        || !Quirk::RemovesUnknownFiles.applies(&caller.context().facts)
    {
        return Ok(());
    }
    let Ok(path) = path::of_request(parts) else { return Ok(()) };
    let stays = parts.method == "MOVE" && path::destination(parts)?.slug() == path.slug();
    if stays || path.slug() == Some(home.slug.as_str()) {
        return Ok(());
    }
    let why = format!(
        "{path}: this is not in your personal files, so a mirror of them must not remove it; sync \
         to the folder {} instead, or remove it at the address /dav",
        home.name
    );
    Err(Failure::new(ErrorCode::Forbidden, why))
}

/// Returns true if a desktop names a workspace, or the home's alias, at the top of a home.
fn is_workspace_in_home(caller: &Caller, address: DavAddress<'_>, real: &UserPath) -> bool {
    let is_top = address.below.trim_matches('/').is_empty();
    is_desktop(caller) && caller.sync_folder().has_home() && real.below().is_empty() && !is_top
}

fn is_own(caller: &Caller, address: DavAddress<'_>) -> bool {
    address.owner.is_none_or(|login| {
        folded_login(&percent_decode_str(login).decode_utf8_lossy()) == folded_login(caller.login())
    })
}

fn elsewhere(caller: &Caller) -> Failure {
    let why = format!("your files are at /remote.php/dav/files/{}/", caller.login());
    Failure::new(ErrorCode::NotFound, why)
}

/// Refuses a change in a recycle bin. Listings leave the bin out, so the next sync would take an
/// uploaded file for deleted.
async fn refuse_bin(caller: &Caller, path: &UserPath) -> Result<(), Failure> {
    for length in 2..=path.names().len() {
        if path.names()[length - 1] != RECYCLE_BIN {
            continue;
        }
        let (mut proof, request) =
            (caller.at::<WriteTree>(&path.prefix(length))?, StatRequest::default());
        // A root's bin may not exist yet. A deeper folder is a bin if it belongs to a cell.
        let found = caller.service().stat_if_exists(&mut proof, request, caller.context()).await?;
        if proof.subject().is_in_recycle_bin() || found.is_some_and(|entry| entry.is_bin()) {
            let why = format!("{path}: a recycle bin has this name; rename your folder");
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
    }
    Ok(())
}

/// Renders a failure in the form from which the clients take the text that they show.
fn error_response(failure: &Failure, method: &Method) -> Response {
    let mut response = dav::error_response(failure, method);
    *response.body_mut() = Body::from(format!(
        "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<d:error xmlns:d=\"DAV:\" \
         xmlns:s=\"http://sabredav.org/ns\"><s:message>{}</s:message></d:error>\n",
        dav::xml::escaped(&failure.detail)
    ));
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("application/xml; charset=utf-8"));
    response
}
