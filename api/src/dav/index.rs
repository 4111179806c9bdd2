//! GET and HEAD for a folder. The answer links to its members, because programs such as lftp and
//! wget list a folder that way, and would take a page without links for an empty folder.

use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION};
use http::request::Parts;
use http::{Method, StatusCode};

use super::path::Mount;
use super::propfind::members::{ListedEntry, Members};
use super::propfind::workspaces;
use super::xml::escaped;
use crate::app::Caller;
use crate::error_code::Failure;
use crate::service::files::listing::ListRequest;
use crate::service::paths::user_path::UserPath;

const BEGIN: &str = "<!DOCTYPE html>\n<title>Skep</title>\n<ul>\n";

/// Lists a folder, or the workspaces.
pub(super) async fn get(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let members = if path.slug().is_none() {
        Members::new(workspaces::named(caller)?, None)
    } else {
        let limit = (parts.method == Method::HEAD).then_some(0);
        let request = ListRequest { limit, ..ListRequest::default() };
        let folder = caller.service().open_folder(caller.at(path)?, request, caller.context());
        Members::new(Vec::new(), Some(folder.await?.charged()?))
    };
    let mount = Mount::of(parts.uri.path());
    // Without this, lftp takes the folder for a file, and uploads into its parent. Not all other
    // programs follow a redirection.
    if caller.context().facts.user_agent.starts_with("lftp") && !parts.uri.path().ends_with('/') {
        let location = [(LOCATION, mount.href(path) + "/")];
        return Ok((StatusCode::MOVED_PERMANENTLY, location).into_response());
    }
    let link = move |text: &mut String, item: &ListedEntry| {
        let (href, name) = (item.href(&mount), item.path.last().unwrap_or_default());
        text.extend(["<li><a href=\"", &escaped(&href), "\">", &escaped(name), "</a></li>\n"]);
    };
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "private, no-cache"),
        (CONTENT_SECURITY_POLICY, "default-src 'none'"),
    ];
    Ok((headers, members.into_body([BEGIN, "</ul>\n"], link)).into_response())
}
