//! `/public/<hash>`: the page, the downloads and the WebDAV folder of a public link.
//!
//! The page needs no script. A user's own session is never used here, and a visitor's cookie is
//! valid only for its link. It is `SameSite=Lax`, so other sites cannot post with it.
//!
//! Invariant: on a link with a download limit, merely following the page's hyperlinks, as a mail
//! scanner does, never uses up a download.

mod content;
mod layout;
mod link_cookies;
mod order;
mod pages;
mod reading;
mod scripted;
mod used_up;

use axum::Router;
use axum::body::Body;
use axum::extract::{Extension, Form, FromRequest, Path, Query, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::any;
use http::header::REFERRER_POLICY;
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, StatusCode};
use serde::Deserialize;
use skep_metadata::state::rights::bits;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use self::layout::FolderLayout;
use self::link_cookies::{LinkCookie, LinkCookies};
use self::reading::ReaderQuery;
use self::used_up::LinkExtent;
use crate::app::App;
use crate::app::visit::{Arrival, OpenLink, Visit};
use crate::auth::credentials::Credentials;
use crate::auth::same_site;
use crate::exchange::charged_response::{charged, reserve_page};
use crate::exchange::form_upload;
use crate::exchange::media_type::accepts;
use crate::request::body::read_whole;
use crate::request::context::RequestContext;
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::user_path::UserPath;
use crate::{dav, limits};

pub(crate) fn routes() -> Router<App> {
    Router::new().route("/public/{*address}", any(handle))
}

/// The parts of `/public/<hash>/<action>/<path>`.
#[derive(Clone, Copy)]
struct LinkAddress<'a> {
    hash: &'a str,
    action: &'a str,
    below: &'a str,
}

async fn handle(
    State(app): State<App>,
    Extension(context): Extension<RequestContext>,
    Path(address): Path<String>,
    request: Request,
) -> Response {
    let (hash, rest) = address.split_once('/').unwrap_or((&address, ""));
    let (action, below) = rest.split_once('/').unwrap_or((rest, ""));
    let address = LinkAddress { hash, action, below };
    let (parts, body) = request.into_parts();
    let mut response = match Box::pin(serve(&app, address, &parts, body, &context)).await {
        Ok(response) => response,
        Err(failure) if action == "dav" => dav::link::refusal(&failure, &parts.method, hash),
        Err(failure) if ReaderQuery::of(&parts.uri).is_some() => reading::refusal(failure),
        Err(failure) => pages::failure(failure, hash, &context.facts.host),
    };
    let headers = response.headers_mut();
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert("x-robots-tag", HeaderValue::from_static("noindex, nofollow"));
    response
}

async fn serve(
    app: &App,
    address: LinkAddress<'_>,
    parts: &Parts,
    mut body: Body,
    context: &RequestContext,
) -> Result<Response, Failure> {
    let is_webdav = address.action == "dav";
    if is_webdav && parts.method == Method::OPTIONS {
        return Ok(dav::link::options());
    }
    let password = match Credentials::from_headers(&parts.headers) {
        Ok(Credentials::Basic { password, .. }) if is_webdav => Some(password),
        _ if address.action == "unlock" && parts.method == Method::POST => {
            Some(form_password(parts, std::mem::take(&mut body)).await?)
        }
        _ => None,
    };
    let cookies = LinkCookies::of(app, parts, address.hash);
    let token = cookies.read(LinkCookie::Session);
    let arrival = Arrival {
        hash: address.hash,
        token: &token,
        password: password.as_ref(),
        wants_content: matches!(address.action, "download" | "view" | "" | "browse" | "thumbnail")
            || (is_webdav && parts.method == Method::GET),
        is_webdav,
        is_embedded: same_site::is_embedded(&parts.headers),
    };
    let visit = Visit::begin(app, arrival, &context.continued()).await?;
    let acted = act(&visit, address, parts, body).await;
    let mut response = acted.map_err(|failure| for_strangers(failure, &visit.link))?;
    if !visit.has_returned {
        let session = visit.session.token(app.service());
        cookies.store(LinkCookie::Session, session.expose(), response.headers_mut());
    }
    Ok(response)
}

async fn act(
    visit: &Visit,
    address: LinkAddress<'_>,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    if address.action == "dav" {
        return Box::pin(dav::link::serve(visit, parts, body)).await;
    }
    let below: UserPath = address.below.parse()?;
    if address.action == "view"
        && parts.method == Method::GET
        && let Some(query) = ReaderQuery::of(&parts.uri)
    {
        return Box::pin(reading::read(visit, &below, query, parts)).await;
    }
    let to_page =
        |query: &str| Redirect::to(&(pages::href(visit, "browse", &below) + query)).into_response();
    match (address.action, parts.method.as_str()) {
        ("" | "browse", "GET" | "HEAD") => browse(visit, &below, parts).await,
        ("unlock", "GET" | "POST") | ("upload", "GET") => Ok(to_page("")),
        ("download" | "view", "GET") if !content::is_deliberate(visit, parts) => Ok(to_page("")),
        ("download", "GET" | "HEAD" | "POST") => content::download(visit, &below, parts).await,
        ("view", "GET" | "HEAD" | "POST") => content::view(visit, &below, parts).await,
        ("thumbnail", "GET" | "HEAD") => {
            used_up::admit(visit, &below).await?;
            Ok(content::thumbnail(visit, &below).await)
        }
        ("upload", "POST") => {
            let (folder, form) = (visit.path(&below)?, Request::from_parts(parts.clone(), body));
            let stored = form_upload::store_files(&visit.caller, &folder, form, None).await?;
            if stored == 0 {
                return Err(Failure::new(ErrorCode::BadRequest, "choose a file to upload"));
            }
            // The page's script sends one file per request, and needs no page (RFC 7240).
            if accepts(&parts.headers, HeaderName::from_static("prefer"), "return=minimal") {
                return Ok(StatusCode::NO_CONTENT.into_response());
            }
            Ok(to_page(&format!("?sent={stored}")))
        }
        _ => Err(Failure::not_found("the page")),
    }
}

/// Removes details that name a link's people or workspace, or say how much they store.
fn for_strangers(mut failure: Failure, link: &OpenLink) -> Failure {
    let slug = &link.share.slug;
    let below = failure.detail.replace(&format!("{slug}/"), "").replace(slug, &link.label);
    let detail = match failure.code {
        ErrorCode::QuotaExceeded | ErrorCode::NoSpace => "there is no room for more files here",
        ErrorCode::Locked => "this folder is locked; try again later",
        ErrorCode::ParentNotFound => "this folder does not exist; it may have been moved",
        _ => &below,
    };
    detail.clone_into(&mut failure.detail);
    failure
}

async fn form_password(parts: &Parts, body: Body) -> Result<Secret, Failure> {
    #[derive(Deserialize)]
    struct LinkPasswordForm {
        password: String,
    }
    let body = Body::from(read_whole(body, limits::ANONYMOUS_BODY_BYTES).await?);
    let request = Request::from_parts(parts.clone(), body);
    match Form::<LinkPasswordForm>::from_request(request, &()).await {
        Ok(Form(form)) => Ok(Secret::new(form.password)),
        Err(rejection) => Err(Failure::new(ErrorCode::BadRequest, rejection.body_text())),
    }
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default)]
struct BrowseQuery {
    /// The number of entries to skip.
    from: u32,
    /// The number of files that the visitor has just uploaded.
    sent: u64,
    /// The layout that the visitor has just chosen.
    layout: Option<FolderLayout>,
}

async fn browse(visit: &Visit, below: &UserPath, parts: &Parts) -> Result<Response, Failure> {
    let extent = used_up::admit(visit, below).await?;
    let Query(query) = Query::<BrowseQuery>::try_from_uri(&parts.uri)
        .map_err(|rejection| Failure::new(ErrorCode::BadRequest, rejection.body_text()))?;
    if !visit.link.allows(bits::READ) {
        return pages::drop_box(visit, query);
    }
    let (caller, path) = (&visit.caller, visit.target(below)?);
    let (service, context) = (caller.service(), caller.context());
    let entry = service.stat(caller.at(&path)?, StatRequest::default(), context).await?;
    if !is_folder(&entry) {
        let size = reserve_page(caller, below, &[])?;
        let neighbours = match extent {
            LinkExtent::Whole => order::neighbours(visit, below).await?,
            LinkExtent::CountedFile => order::Neighbours::default(),
        };
        let is_open = content::may_preview(visit, below).await?;
        let file = pages::ShownFile { entry, neighbours, is_open };
        return Ok(charged(pages::file(visit, below, &file)?, size));
    }
    let (members, total) = order::page(visit, below, query.from).await?;
    let cookies = LinkCookies::of(visit.caller.app(), parts, &visit.link.address);
    let layout = query.layout.unwrap_or_else(|| FolderLayout::of(&visit.link, &cookies));
    let listing = pages::Listing { size: entry.size, members, total, query, layout };
    let size = reserve_page(caller, below, &listing.members)?;
    let mut response = pages::folder(visit, below, &listing)?;
    if query.layout.is_some() {
        cookies.store(LinkCookie::Layout, layout.name(), response.headers_mut());
    }
    Ok(charged(response, size))
}
