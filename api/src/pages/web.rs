//! The web UI: server-rendered HTML without scripts, for desktop and mobile browsers.
//!
//! The session is stored in a cookie that scripts and other sites cannot use. Every form carries a
//! proof (a CSRF token) that ties it to its session.

use axum::body::Body;
use axum::extract::{FromRequest, Path, Query, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, SET_COOKIE,
};
use http::{HeaderMap, HeaderValue, StatusCode};
use maud::Html;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::app::refusals::Refused;
use crate::app::{App, Caller};
use crate::auth::credentials::Credentials;
use crate::auth::rights::{ReadContent, ReadTree, WriteTree};
use crate::auth::same_site;
use crate::auth::token;
use crate::exchange::charged_response::{charged, reserve_page};
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::route_table::{RouteTable, get, post};
use crate::exchange::site::Site;
use crate::pages::sign_in::first_page;
use crate::request::body::read_whole;
use crate::request::context::RequestContext;
use crate::rest::files::tree::is_writable;
use crate::service::content::OpenRequest;
use crate::service::files::listing::ListRequest;
use crate::service::files::tree::{DeleteRequest, FolderRequest, same_entry};
use crate::service::paths::user_path::UserPath;

pub(crate) mod pages;

/// The number of entries per page.
const PAGE: u32 = 500;
const FORM_BYTES: usize = 16 * 1024;
const STYLE: &str = include_str!("web/style.css");

pub(crate) fn routes() -> RouteTable {
    RouteTable::new()
        .route("/", get(start))
        .route("/web", get(home))
        .route("/web/logout", post(logout))
        .route("/web/browse/{*path}", get(browse))
        .route("/web/file/{*path}", get(download))
        .route("/web/upload/{*path}", post(upload))
        .route("/web/folder/{*path}", post(create_folder))
        .route("/web/delete/{*path}", post(delete))
        .route("/web/nodes", get(nodes))
        .route("/web/style.css", get(style))
}

/// A user who is authenticated by a session cookie.
struct Visitor {
    caller: Caller,
    session: Secret,
}

impl Visitor {
    async fn of(
        app: &App,
        site: &Site,
        headers: &HeaderMap,
        context: &RequestContext,
    ) -> Result<Self, WebFailure> {
        let credentials = site.session(headers);
        let Credentials::Bearer(session) = &credentials else {
            return Err(Failure::new(ErrorCode::Unauthorized, "sign in first").into());
        };
        let caller = app.caller_by(&credentials, context).await?;
        Ok(Self { caller, session: session.clone() })
    }

    fn proof(&self) -> String {
        token::form_proof(&self.session)
    }

    fn check(&self, proof: &str) -> Result<(), Failure> {
        if token::form_proof_holds(&self.session, proof) {
            return Ok(());
        }
        Err(Failure::new(
            ErrorCode::Forbidden,
            "the form belongs to another session; reload the page",
        ))
    }

    fn frame(&self) -> pages::Frame<'_> {
        pages::Frame {
            login: self.caller.login(),
            admin: self.caller.is_admin(),
            proof: self.proof(),
        }
    }
}

/// A failure that is rendered as an HTML page.
struct WebFailure(Failure);

impl From<Failure> for WebFailure {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for WebFailure {
    fn into_response(self) -> Response {
        if self.0.code == ErrorCode::Unauthorized {
            return first_page(Some(self.0));
        }
        crate::exchange::wire::log(&self.0);
        let mut response = page(self.0.code.rest_status(), pages::failure(&self.0));
        if let Some(seconds) = self.0.retry_after_seconds() {
            response.headers_mut().insert(http::header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response.extensions_mut().insert(Refused(self.0));
        response
    }
}

type WebResult = Result<Response, WebFailure>;

fn page(status: StatusCode, markup: Html) -> Response {
    let policy = "default-src 'none'; style-src 'self'; form-action 'self'; base-uri 'none'; \
        frame-ancestors 'none'";
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy)),
        (REFERRER_POLICY, HeaderValue::from_static("same-origin")),
    ];
    (status, headers, markup.into_string()).into_response()
}

fn context_of(request: &Request) -> Result<RequestContext, Failure> {
    let context = request.extensions().get::<RequestContext>().cloned();
    context.ok_or_else(|| Failure::new(ErrorCode::Internal, "the request has no context"))
}

/// Parses a small form, after checking that it was submitted from this site.
pub(crate) async fn form<T: DeserializeOwned>(request: Request) -> Result<T, Failure> {
    same_site::check(request.headers())?;
    form_from_anywhere(request).await
}

/// Parses a small form for a handler that uses no cookie.
pub(crate) async fn form_from_anywhere<T: DeserializeOwned>(
    request: Request,
) -> Result<T, Failure> {
    let (parts, body) = request.into_parts();
    let body = read_whole(body, FORM_BYTES).await?;
    let request = Request::from_parts(parts, Body::from(body));
    let form = axum::Form::<T>::from_request(request, &()).await;
    form.map(|axum::Form(form)| form)
        .map_err(|rejection| Failure::new(ErrorCode::BadRequest, rejection.body_text()))
}

/// Renders the 404 page for a path that matches no route.
pub(crate) async fn unknown() -> Response {
    page(
        StatusCode::NOT_FOUND,
        pages::failure(&Failure::new(ErrorCode::NotFound, "there is no page at this address")),
    )
}

async fn style() -> Response {
    let headers =
        [(CONTENT_TYPE, "text/css; charset=utf-8"), (CACHE_CONTROL, "public, max-age=3600")];
    (headers, STYLE).into_response()
}

/// Sends browsers to the full page if this build has it. In a browser without scripts, that page
/// leads back to `/web`.
async fn start(app: State<App>, site: Site, request: Request) -> WebResult {
    if crate::pages::page::is_offered_to(request.headers()) {
        return Ok(Redirect::to("/f").into_response());
    }
    home(app, site, request).await
}

async fn home(State(app): State<App>, site: Site, request: Request) -> WebResult {
    if matches!(site.session(request.headers()), Credentials::None) {
        return Ok(first_page(None));
    }
    let visitor = Visitor::of(&app, &site, request.headers(), &context_of(&request)?).await?;
    let seen =
        visitor.caller.service().workspaces_of(visitor.caller.own()?, visitor.caller.view())?;
    Ok(page(StatusCode::OK, pages::workspaces(&visitor.frame(), &seen)))
}

#[derive(Deserialize)]
struct ProofForm {
    proof: String,
}

async fn logout(State(app): State<App>, site: Site, request: Request) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    let sent: ProofForm = form(request).await?;
    visitor.check(&sent.proof)?;
    let caller = &visitor.caller;
    caller.service().close_session(caller.own()?, caller.view(), caller.context()).await?;
    Ok(([(SET_COOKIE, site.cookie(None))], Redirect::to("/")).into_response())
}

#[derive(Deserialize)]
struct PageQuery {
    #[serde(default)]
    from: u32,
}

async fn browse(
    State(app): State<App>,
    site: Site,
    Path(path): Path<String>,
    Query(query): Query<PageQuery>,
    request: Request,
) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    let path: UserPath = path.parse()?;
    let proof = visitor.caller.at::<ReadTree>(&path)?;
    let writable = is_writable(&visitor.caller, proof.subject());
    let wanted = ListRequest {
        skip: query.from,
        limit: Some(PAGE),
        count_total: true,
        ..ListRequest::default()
    };
    let mut folder =
        visitor.caller.service().open_folder(proof, wanted, visitor.caller.context()).await?;
    let entries = folder.next_page().await?.unwrap_or_default();
    let shown = pages::Folder {
        path: &path,
        label: &folder.place().workspace().label,
        entries: &entries,
        from: query.from,
        total: folder.total,
        writable,
    };
    let size = reserve_page(&visitor.caller, &path, &entries)?;
    Ok(charged(page(StatusCode::OK, pages::folder(&visitor.frame(), &shown)), size))
}

async fn download(
    State(app): State<App>,
    site: Site,
    Path(path): Path<String>,
    request: Request,
) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    let proof = visitor.caller.at::<ReadContent>(&path.parse()?)?;
    let (offset, length) = crate::exchange::range::prefetch_range(
        crate::exchange::range::parse_range(request.headers()),
    );
    let file = visitor
        .caller
        .service()
        .open_file(proof, OpenRequest { version: None, offset, length }, visitor.caller.context())
        .await?;
    let wanted = DownloadMode::of(request.method());
    Ok(file_response(
        Box::new(file),
        request.headers(),
        wanted,
        Disposition::Attachment,
        visitor.caller.context(),
    )
    .await?)
}

#[derive(Deserialize)]
struct FolderForm {
    name: String,
    proof: String,
}

async fn create_folder(
    State(app): State<App>,
    site: Site,
    Path(path): Path<String>,
    request: Request,
) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    let sent: FolderForm = form(request).await?;
    visitor.check(&sent.proof)?;
    let folder: UserPath = path.parse()?;
    let proof = visitor.caller.at::<WriteTree>(&folder.child(sent.name.trim())?)?;
    visitor
        .caller
        .service()
        .create_folder(proof, FolderRequest::default(), visitor.caller.context())
        .await?;
    Ok(to_folder(&folder))
}

/// Stores the files of a form in a folder. The `proof` field must precede the first file.
async fn upload(
    State(app): State<App>,
    site: Site,
    Path(path): Path<String>,
    request: Request,
) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    same_site::check(request.headers())?;
    let folder: UserPath = path.parse()?;
    let session = Some(&visitor.session);
    crate::exchange::form_upload::store_files(&visitor.caller, &folder, request, session).await?;
    Ok(to_folder(&folder))
}

#[derive(Deserialize)]
struct DeleteForm {
    proof: String,
    /// The id of the entry that the page showed.
    #[serde(default)]
    entry: String,
}

async fn delete(
    State(app): State<App>,
    site: Site,
    Path(path): Path<String>,
    request: Request,
) -> WebResult {
    let context = context_of(&request)?;
    let visitor = Visitor::of(&app, &site, request.headers(), &context).await?;
    let sent: DeleteForm = form(request).await?;
    visitor.check(&sent.proof)?;
    let path: UserPath = path.parse()?;
    let proof = visitor.caller.at::<WriteTree>(&path)?;
    let wanted = DeleteRequest { permanently: false, condition: same_entry(&sent.entry)? };
    visitor.caller.service().delete(proof, wanted, visitor.caller.context()).await?;
    Ok(to_folder(&path.parent().unwrap_or_default()))
}

/// Redirects to a folder's page, so that reloading does not submit the form again.
fn to_folder(path: &UserPath) -> Response {
    Redirect::to(&pages::browse_href(path)).into_response()
}

async fn nodes(State(app): State<App>, site: Site, request: Request) -> WebResult {
    let visitor = Visitor::of(&app, &site, request.headers(), &context_of(&request)?).await?;
    let _proof = visitor.caller.administer()?;
    let status = app.service().node().status().await;
    Ok(page(StatusCode::OK, pages::nodes(&visitor.frame(), &status)))
}
