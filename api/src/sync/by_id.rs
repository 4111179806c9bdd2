//! The calls that lead from a file's id to the file, and from a moved file to its id.

use axum::Router;
use axum::body::Body;
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use http::request::Parts;
use http::{HeaderValue, Method};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_ports::error_code::{ErrorCode, Failure};

use super::refusal::NEEDS_HOME;
use crate::app::{App, Caller};
use crate::auth::rights::{ReadTree, if_allowed};
use crate::dav::owncloud::FileIds;
use crate::dav::path::Mount;
use crate::dav::search::{IdSearch, no_results};
use crate::pages::web;
use crate::request::body::read_whole;
use crate::service::files::tree::StatRequest;
use crate::service::paths::by_id::preference::Preference;
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::SyncFolder;
use crate::service::sync_folder::file_id::FileId;
use crate::{dav, limits};

pub(super) fn routes() -> Router<App> {
    Router::new().route("/index.php/f/{id}", get(open_in_browser))
}

/// Parses an `oc:fileid`, or an `oc:id` that begins with one.
fn parse(text: &str) -> Result<FileId, Failure> {
    text.split('s').next().unwrap_or_default().parse()
}

/// Returns the path of an entry that the caller may read.
pub(super) async fn find(
    caller: &Caller,
    id: &str,
    preference: Preference<'_>,
) -> Result<UserPath, Failure> {
    let mut failure = match async { parse(id)?.find(caller, preference).await }.await {
        Ok(place) => return Ok(place.path().clone()),
        Err(failure) => failure,
    };
    if failure.code == ErrorCode::NotFound
        && SyncFolder::of(caller).await.is_ok_and(|folder| !FileId::is_shown(caller, &folder))
    {
        failure.detail = format!("{}. A call by id {NEEDS_HOME}", failure.detail);
    }
    Err(failure)
}

/// Leads to the web page, which looks the id up once the person has signed in.
async fn open_in_browser(Path(id): Path<String>) -> Response {
    match parse(&id) {
        Ok(FileId::WORKSPACES) => Redirect::to("/").into_response(),
        Ok(id) => Redirect::to(&format!("/item/{id}")).into_response(),
        Err(_malformed) => web::unknown().await,
    }
}

/// Answers a SEARCH for an id like a PROPFIND on the entry.
pub(super) async fn search(
    caller: Caller,
    mut parts: Parts,
    body: Body,
) -> Result<Response, Failure> {
    let search = IdSearch::read(read_whole(body, limits::XML_BODY_BYTES).await?).await?;
    let caller = caller.refreshed(&caller.context().continued()).await?;
    let folder = SyncFolder::of(&caller).await?;
    let Some(path) = if_allowed(find_in_scope(&caller, &folder, &search).await)? else {
        return Ok(no_results());
    };
    let shown = folder.shown(&path);
    let caller = caller.admitted_as("PROPFIND", &format!("/dav/{path}"))?;
    let login = utf8_percent_encode(caller.login(), NON_ALPHANUMERIC);
    let href = Mount::of(&format!("/remote.php/dav/files/{login}")).href(&shown);
    let too_long = |_invalid| Failure::new(ErrorCode::TooLarge, "the file's path is too long");
    parts.uri = href.parse().map_err(too_long)?;
    parts.method = Method::from_bytes(b"PROPFIND").expect("it is a valid method");
    parts.headers.insert("depth", HeaderValue::from_static("0"));
    parts.extensions.insert(folder.clone());
    dav::serve(caller.in_sync_folder(folder), parts, search.propfind.into()).await
}

/// Returns the entry's path in the scope of a search, outside the recycle bins.
async fn find_in_scope(
    caller: &Caller,
    folder: &SyncFolder,
    search: &IdSearch,
) -> Result<UserPath, Failure> {
    let sent: UserPath = search.scope.parse()?;
    // A scope begins with `files` and the login. The top also holds the other workspaces.
    let scope = match sent.names().get(2..).unwrap_or_default() {
        [] => None,
        names => Some(folder.resolve(&UserPath::default().descendant(names)?)?),
    };
    let preference = scope.as_ref().map_or(Preference::Writable, Preference::Within);
    let place = parse(&search.id)?.find(caller, preference).await?;
    if place.is_in_recycle_bin() || scope.is_some_and(|scope| !place.path().is_within(&scope)) {
        return Err(Failure::not_found(&search.id));
    }
    Ok(place.path().clone())
}

/// Adds the id and the ETag of the result to the answer to a COPY or MOVE.
pub(super) async fn describe_target(
    caller: &Caller,
    target: &UserPath,
    response: &mut Response,
) -> Result<(), Failure> {
    let mut proof = caller.at::<ReadTree>(target)?;
    let context = caller.context().continued();
    let found =
        caller.service().stat_if_exists(&mut proof, StatRequest::default(), &context).await?;
    let Some(entry) = found else { return Ok(()) };
    // Libraries search for this id, and the hashed ids of the older layout cannot be looked up.
    let id = if caller.sync_folder().has_home() {
        FileIds::of(caller, proof.subject().workspace())?.of_entry(&entry.entry)
    } else {
        FileId::of(&entry.entry).to_string()
    };
    for (name, text) in [("oc-fileid", id), ("oc-etag", format!("\"{}\"", entry.etag))] {
        if let Ok(value) = HeaderValue::try_from(text) {
            response.headers_mut().insert(name, value);
        }
    }
    Ok(())
}
