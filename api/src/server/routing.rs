//! Passes a request to the handler of its protocol.
//!
//! The protocols that carry files are chosen here, not by a router. Each layer of a router, even
//! `nest`, clones and boxes everything inside it for every request.

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::{DefaultBodyLimit, MatchedPath, Request};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::header::CONTENT_LENGTH;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use percent_encoding::percent_decode_str;
use skep_admission::boxed;
use tower::Service;

use super::health;
use crate::app::App;
use crate::pages::{self, web};
use crate::request::context::RequestContext;
use crate::rest::cells_fields::{STAT, Shape, trim_answer};
use crate::rest::{self, openapi, ws};
use crate::{dav, s3, sync, wopi};

const REST_PREFIX: &str = "/a";

/// The routes of all client interfaces.
pub(super) struct Routes {
    app: App,
    /// The routes below [`REST_PREFIX`], without that prefix.
    rest: Router,
    others: Router,
    /// The paths of `others`, each answered by [`report_match`].
    matcher: Router,
}

impl Routes {
    pub(super) fn new(app: App) -> Self {
        let with_rest_errors = |routes: Router<App>| {
            routes.fallback(rest::unknown).method_not_allowed_fallback(rest::wrong_method)
        };
        let plain_pages = Router::from(web::routes().merge(pages::sign_in::routes()))
            .merge(pages::public::routes())
            .route_layer(from_fn_with_state(app.clone(), pages::organisation::provide))
            .route_layer(from_fn_with_state(app.clone(), pages::language::negotiate));
        let others: Router = Router::new()
            .nest(REST_PREFIX, with_rest_errors(Router::new()))
            .nest("/n", with_rest_errors(rest::calls::below_n().into()))
            .merge(dav::routes())
            .merge(sync::routes())
            .merge(wopi::routes())
            .merge(plain_pages)
            .merge(pages::page::routes())
            .merge(ws::routes())
            .merge(health::routes())
            .merge(openapi::routes())
            .fallback(web::unknown)
            .with_state(app.clone());
        let rest = with_rest_errors(rest::calls::below_a().into()).with_state(app.clone());
        Self { app, rest, matcher: others.clone().layer(from_fn(report_match)), others }
    }

    /// Returns true if a route serves this path of one name, which could also be an S3 bucket.
    pub(super) fn has_top_level(&self, uri: &Uri) -> bool {
        let mut probe = Request::new(Body::empty());
        *probe.uri_mut() = uri.clone();
        call(&self.matcher, probe).now_or_never().is_some_and(|it| it.status().is_success())
    }

    /// Runs the handler of a request. S3 has no routes, because its paths overlap all others.
    pub(super) async fn answer(
        &self,
        mut request: Request,
        s3_address: Option<s3::Address>,
        context: &RequestContext,
    ) -> Response {
        let (app, method) = (&self.app, request.method().clone());
        let handler: BoxFuture<'_, Response> = if let Some(address) = s3_address {
            boxed(|| s3::serve(app, address, request, context))
        } else if let Some(path) = path_to_stat(&request) {
            let headers = std::mem::take(request.headers_mut());
            boxed(|| stat(app, context, headers, path))
        } else if is_below(request.uri(), "/dav") {
            boxed(|| dav::answer(app, request, context))
        } else {
            request.extensions_mut().insert(context.clone());
            return self.answer_by_router(request, context).await;
        };
        let mut response = handler.await;
        state_length(&method, &mut response);
        response
    }

    async fn answer_by_router(&self, mut request: Request, context: &RequestContext) -> Response {
        let Some(below) = within_rest(request.uri()) else {
            return call(&self.others, request).await;
        };
        let shape = Shape::of(request.method(), below.path());
        if shape.is_some() && request.method() == Method::HEAD {
            // The router would drop the body, whose length is known only after it is trimmed.
            *request.method_mut() = Method::GET;
        }
        *request.uri_mut() = below.into();
        let response = call(&self.rest, request).await;
        match shape {
            Some(shape) => trim_answer(&self.app, context, shape, response).await,
            None => response,
        }
    }
}

/// Passes a request to a router. Handlers limit the size of bodies themselves.
pub(super) async fn call(router: &Router, mut request: Request) -> Response {
    if !request.body().is_end_stream() {
        DefaultBodyLimit::disable().apply(&mut request);
    }
    // A router is always ready.
    let Ok(response) = router.clone().call(request).await;
    response
}

/// Sets `Content-Length` if it is known, and drops the body for `HEAD`, as a router does.
pub(super) fn state_length(method: &Method, response: &mut Response) {
    if method == Method::CONNECT && response.status().is_success() {
        return;
    }
    if let Some(length) = response.body().size_hint().exact()
        && !response.headers().contains_key(CONTENT_LENGTH)
    {
        response.headers_mut().insert(CONTENT_LENGTH, HeaderValue::from(length));
    }
    if method == Method::HEAD {
        *response.body_mut() = Body::empty();
    }
}

/// Returns the path of a well-formed stat of the current state. Cells' clients send one for each
/// file, and it does so little that a router and its extractors would add much to it.
fn path_to_stat(request: &Request) -> Option<String> {
    let path = request.uri().path().strip_prefix("/a/tree/stat/")?;
    if path.is_empty() || request.method() != Method::GET || request.uri().query().is_some() {
        return None;
    }
    Some(percent_decode_str(path).decode_utf8().ok()?.into_owned())
}

async fn stat(app: &App, context: &RequestContext, headers: HeaderMap, path: String) -> Response {
    let response =
        rest::files::tree::answer_stat(app, context, &headers, &path, "").await.into_response();
    trim_answer(app, context, &STAT, response).await
}

fn is_below(uri: &Uri, prefix: &str) -> bool {
    uri.path().strip_prefix(prefix).is_some_and(|rest| rest.len() > 1 && rest.starts_with('/'))
}

/// Returns the target of a REST call without its prefix.
fn within_rest(uri: &Uri) -> Option<PathAndQuery> {
    let target = uri.path_and_query().filter(|_| is_below(uri, REST_PREFIX))?;
    target.as_str().strip_prefix(REST_PREFIX)?.parse().ok()
}

async fn report_match(request: Request, _handler: Next) -> StatusCode {
    request.extensions().get::<MatchedPath>().map_or(StatusCode::NOT_FOUND, |_| StatusCode::OK)
}
