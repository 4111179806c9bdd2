//! The calls that lead from a file's id to the file, and from a moved file to its id.

use axum::Router;
use axum::body::Body;
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use http::request::Parts;
use http::{HeaderValue, Method};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::app::{App, Caller};
use crate::auth::rights::{ReadTree, if_allowed};
use crate::dav::owncloud::FileIds;
use crate::dav::path::Mount;
use crate::dav::search::{IdSearch, no_results};
use crate::error_code::{ErrorCode, Failure};
use crate::pages::web;
use crate::request::body::read_whole;
use crate::service::files::tree::StatRequest;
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
pub(super) async fn find(caller: &Caller, id: &str) -> Result<UserPath, Failure> {
    Ok(parse(id)?.find(caller).await?.path().clone())
}

/// Leads to the web page, which looks the id up once the person has signed in.
async fn open_in_browser(Path(id): Path<String>) -> Response {
    match parse(&id) {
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
    let Some(path) = if_allowed(find(&caller, &search.id).await)? else { return Ok(no_results()) };
    let folder = SyncFolder::of(&caller).await?;
    let shown = folder.shown(&path);
    // A scope begins with `files` and the login.
    let scope: UserPath = search.scope.parse()?;
    let is_in_scope = shown.names().starts_with(scope.names().get(2..).unwrap_or_default());
    if !is_in_scope || caller.place(path.clone())?.is_in_recycle_bin() {
        return Ok(no_results());
    }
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
