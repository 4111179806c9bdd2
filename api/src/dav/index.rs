//! GET and HEAD for a folder. The answer links to its members, because programs such as lftp and
//! wget list a folder that way, and would take a page without links for an empty folder.

use axum::response::{IntoResponse, Response};
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION};
use http::request::Parts;
use http::{Method, StatusCode};
use skep_ports::error_code::{ErrorCode, Failure};

use super::path::Mount;
use super::propfind::members::{ListedEntry, Members};
use super::propfind::{home, workspaces};
use super::xml::escaped;
use crate::app::Caller;
use crate::request::dav_address::DavArea;
use crate::request::quirks::Quirk;
use crate::service::files::listing::ListRequest;
use crate::service::paths::user_path::UserPath;

const BEGIN: &str = "<!DOCTYPE html>\n<title>Skep</title>\n<ul>\n";

/// Lists a folder, or the workspaces.
pub(super) async fn get(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let mount = Mount::of_request(parts);
    // Nextcloud's libraries ask for an archive like this, and would save the page as one.
    let is_archive = |kind: &str| parts.headers.get(ACCEPT).is_some_and(|sent| sent == kind);
    if mount.area == DavArea::Sync
        && ["application/zip", "application/tar"].into_iter().any(is_archive)
    {
        return Err(Failure::new(ErrorCode::BadRequest, "Accept: archives are at /a/skep/archive"));
    }
    let members = if path.slug().is_none() {
        Members::new(workspaces::named(caller)?, None)
    } else {
        let limit = (parts.method == Method::HEAD).then_some(0);
        let request = ListRequest { limit, ..ListRequest::default() };
        let folder = caller.service().open_folder(caller.at(path)?, request, caller.context());
        let folder = Some(folder.await?.charged()?);
        if mount.is_home_at_top(path) {
            Members::new(home::named(caller)?, folder).at_top_of(caller.sync_folder().clone())
        } else {
            Members::new(Vec::new(), folder)
        }
    };
    if Quirk::FolderRedirect.applies(&caller.context().facts) && !parts.uri.path().ends_with('/') {
        let location = [(LOCATION, mount.href(path) + "/")];
        return Ok((StatusCode::MOVED_PERMANENTLY, location).into_response());
    }
    let link = move |text: &mut String, item: &ListedEntry| {
        let shown = item.shown(&mount);
        let (href, name) = (item.href(&mount), shown.last().unwrap_or_default());
        text.extend(["<li><a href=\"", &escaped(&href), "\">", &escaped(name), "</a></li>\n"]);
    };
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "private, no-cache"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'"),
    ];
    Ok((headers, members.into_body([BEGIN, "</ul>\n"], link)).into_response())
}
