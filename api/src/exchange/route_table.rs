//! Registers handlers with axum under one erased type.
//!
//! axum instantiates its wrappers for each type of handler, and proves for each of them that the
//! handler's whole future is `Send`. With hundreds of handlers, that would double this crate's
//! build. Here only the call is compiled per handler, and the extraction per list of extractors.
//! The price is one more allocation per request.

use std::sync::Arc;

use axum::Router;
use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter};
use futures_util::future::BoxFuture;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use skep_ports::error_code::{ErrorCode, Failure};

use super::wire::RestFailure;
use crate::app::App;
use crate::request::context::RequestContext;

type PendingResponse = BoxFuture<'static, Response>;

/// Like axum's [`Router`], for the handlers that [`get`], [`post`] and [`on`] wrap.
#[derive(Default)]
pub(crate) struct RouteTable(Router<App>);

impl RouteTable {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    pub(crate) fn route(self, path: &str, methods: Methods) -> Self {
        Self(self.0.route(path, methods.0))
    }

    pub(crate) fn merge(self, other: Self) -> Self {
        Self(self.0.merge(other.0))
    }
}

impl From<RouteTable> for Router<App> {
    fn from(table: RouteTable) -> Self {
        table.0
    }
}

/// The handlers of one path.
pub(crate) struct Methods(MethodRouter<App>);

/// Serves one method with a handler.
pub(crate) fn on<H, Arguments, Via>(method: MethodFilter, handler: H) -> Methods
where
    H: Handler<Arguments, Future: Future<Output: IntoResponse> + Send + 'static>,
    Arguments: FromRequest<App, Via> + Send + 'static,
    Via: 'static,
{
    let start = Arc::new(move |arguments: Arguments| handler.start(arguments));
    Methods(axum::routing::on::<Endpoint, (), App>(method, Endpoint::new::<Arguments, Via>(start)))
}

/// Serves `GET` with a handler.
pub(crate) fn get<H, Arguments, Via>(handler: H) -> Methods
where
    H: Handler<Arguments, Future: Future<Output: IntoResponse> + Send + 'static>,
    Arguments: FromRequest<App, Via> + Send + 'static,
    Via: 'static,
{
    on(MethodFilter::GET, handler)
}

/// Serves `POST` with a handler.
pub(crate) fn post<H, Arguments, Via>(handler: H) -> Methods
where
    H: Handler<Arguments, Future: Future<Output: IntoResponse> + Send + 'static>,
    Arguments: FromRequest<App, Via> + Send + 'static,
    Via: 'static,
{
    on(MethodFilter::POST, handler)
}

impl Methods {
    /// Also serves `POST`.
    pub(crate) fn post<H, Arguments, Via>(self, handler: H) -> Self
    where
        H: Handler<Arguments, Future: Future<Output: IntoResponse> + Send + 'static>,
        Arguments: FromRequest<App, Via> + Send + 'static,
        Via: 'static,
    {
        Self(self.0.merge(post(handler).0))
    }
}

/// A function whose `Arguments` are a tuple of axum's extractors.
///
/// The implementations must not demand `Send` of the future, or each use would prove it again.
pub(crate) trait Handler<Arguments>: Copy + Send + Sync + 'static {
    type Future;

    fn call(self, arguments: Arguments) -> Self::Future;

    /// Runs the handler. As a method, this is compiled in the codegen unit of the handler itself.
    #[inline(never)]
    fn start(self, arguments: Arguments) -> PendingResponse
    where
        Self::Future: Future<Output: IntoResponse> + Send + 'static,
        Arguments: Send + 'static,
    {
        Box::pin(async move { self.call(arguments).await.into_response() })
    }
}

macro_rules! handler {
    ($($name:ident: $extractor:ident),*) => {
        impl<H, F, $($extractor),*> Handler<($($extractor,)*)> for H
        where
            H: FnOnce($($extractor),*) -> F + Copy + Send + Sync + 'static,
        {
            type Future = F;

            fn call(self, ($($name,)*): ($($extractor,)*)) -> F {
                self($($name),*)
            }
        }
    };
}

handler!();
handler!(a: A);
handler!(a: A, b: B);
handler!(a: A, b: B, c: C);
handler!(a: A, b: B, c: C, d: D);
handler!(a: A, b: B, c: C, d: D, e: E);
handler!(a: A, b: B, c: C, d: D, e: E, g: G);

/// The only type of handler that axum sees.
#[derive(Clone)]
struct Endpoint(Arc<dyn Fn(Request, App) -> PendingResponse + Send + Sync>);

impl Endpoint {
    fn new<Arguments, Via>(start: Arc<dyn Fn(Arguments) -> PendingResponse + Send + Sync>) -> Self
    where
        Arguments: FromRequest<App, Via> + Send + 'static,
        Via: 'static,
    {
        Self(Arc::new(move |request: Request, app: App| -> PendingResponse {
            let start = Arc::clone(&start);
            Box::pin(async move {
                let is_rest = is_rest(&request);
                let pending = match Arguments::from_request(request, &app).await {
                    Ok(arguments) => start(arguments),
                    Err(rejection) if is_rest => as_rest_error(rejection.into_response()),
                    Err(rejection) => return rejection.into_response(),
                };
                pending.await
            })
        }))
    }
}

fn is_rest(request: &Request) -> bool {
    // The request's own path has lost its prefix by now.
    let path = request.extensions().get::<RequestContext>().map_or("", |it| it.facts.path.as_str());
    path.starts_with("/a/") || path.starts_with("/n/")
}

/// Turns the plain text with which axum refuses a malformed path or query into a REST error.
fn as_rest_error(rejection: Response) -> PendingResponse {
    Box::pin(async move {
        if rejection.status() != StatusCode::BAD_REQUEST
            || rejection.headers().get(CONTENT_TYPE).is_some_and(|it| it == "application/json")
        {
            return rejection;
        }
        let text = axum::body::to_bytes(rejection.into_body(), usize::MAX).await;
        let why = String::from_utf8_lossy(&text.unwrap_or_default()).into_owned();
        RestFailure(Failure::new(ErrorCode::BadRequest, why)).into_response()
    })
}

impl axum::handler::Handler<(), App> for Endpoint {
    type Future = PendingResponse;

    fn call(self, request: Request, app: App) -> PendingResponse {
        (self.0)(request, app)
    }
}
