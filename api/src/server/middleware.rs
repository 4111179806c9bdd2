//! Gives each request its context, its meter and its span, and records its outcome.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::{CONNECTION, HOST, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Method, StatusCode, Uri, Version};
use percent_encoding::percent_decode;
use skep_admission::budget::id_of_network;
use skep_admission::fair_share::Meter;
use skep_admission::log_allowance::LogAllowance;
use tokio::time::Instant;
use tracing::Instrument;

use super::{early_body, health, long_location, response_budget};
use crate::app::refusals::Refused;
use crate::app::{App, remote_or_unspecified};
use crate::auth::gate::admit_stranger;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::peers::allow_peers;
use crate::exchange::put_headers::MTIME;
use crate::exchange::wire::RestFailure;
use crate::metrics::Interface;
use crate::ports::protocols::ProtocolMeter;
use crate::request::client_address::client_address;
use crate::request::conditions::RequestConditions;
use crate::request::context::{
    IdempotentRequest, REQUEST_ID_HEADER, RequestContext, Transport, request_id,
};
use crate::request::facts::{facts_of, path_fact, path_without_secrets};
use crate::request::read_ahead::ReadAhead;
use crate::{limits, metrics, s3};

/// The middleware of all routes. There is only one, because each clones those inside it for every
/// request.
pub(super) async fn around_request(
    State((app, allowance)): State<(App, Arc<LogAllowance>)>,
    request: Request,
    next: Next,
) -> Response {
    let answer = |request| with_context(&app, &allowance, request, next);
    let mut response = allow_peers(&app, request, answer).await;
    long_location::remove(&mut response);
    response
}

/// Gives a request a context and a tracing span, and records its metrics.
async fn with_context(
    app: &App,
    allowance: &LogAllowance,
    mut request: Request,
    next: Next,
) -> Response {
    let started = Instant::now();
    let version = request.version();
    let sent = request.headers().get(REQUEST_ID_HEADER).and_then(|value| value.to_str().ok());
    let id = request_id(sent, app.random());
    let peer = remote_or_unspecified(request.extensions().get::<SocketAddr>().map(SocketAddr::ip));
    let remote = client_address(peer, request.headers(), &app.options().trusted_proxies);
    let (method, uri, target) =
        (request.method().clone(), request.uri().clone(), destination(&request).to_vec());
    let repeatable = idempotency_of(&request);
    let stated =
        check_single_host(&request).and_then(|()| RequestConditions::of_headers(request.headers()));
    fill_host_header(&mut request);
    let mut facts = facts_of(&request, remote);
    let mut interface = Interface::of_path(uri.path());
    if let Some(address) = s3::Address::of(app, &request) {
        (facts.path, interface) = (path_fact(&address.gate_path()), Interface::S3);
        facts.method = method.as_str().chars().take(limits::FACT_BYTES).collect();
        request.extensions_mut().insert(address);
    }
    let mut context = match repeatable.and_then(|repeatable| Ok((repeatable, stated?))) {
        Ok((repeatable, stated)) => RequestContext::with_facts(Arc::clone(&id), remote, facts)
            .repeatable(repeatable)
            .with_conditions(stated),
        Err(failure) => return RestFailure(failure).into_response(),
    };
    context.operator = request.extensions_mut().remove();
    context.connection = request.extensions_mut().remove();
    let service = app.service();
    context.read_ahead = ReadAhead::begin(&service.group_guesses, service.metadata(), &request);
    context.has_early_body = early_body::receive(&mut request).await;
    request.extensions_mut().insert(context.clone());
    let shown = path_without_secrets(uri.path());
    let shown = &shown[..shown.floor_char_boundary(limits::PATH_LOGGED_BYTES)];
    let span = tracing::info_span!("request", request_id = %id, %method, path = %shown, %remote);
    let admitted = admit_stranger(app, &context).map_err(RestFailure);
    let mut response = async {
        let protocol = app.service().node().protocols().get(interface);
        let _open = protocol.map(ProtocolMeter::open);
        let response = match admitted {
            Ok(()) => run_metered(app, remote, request, next).await,
            Err(refusal) => refusal.into_response(),
        };
        let (status, took) = (response.status().as_u16(), started.elapsed());
        log_answer(allowance, status, took);
        metrics::request(interface, status, took);
        protocol.inspect(|protocol| count_response(protocol, &response));
        response
    }
    .instrument(span)
    .await;
    if let Some(Refused(failure)) = response.extensions_mut().remove() {
        app.refusals().note(&failure, &context, subject_of(&method, &uri, &target));
    }
    let is_switching = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    if app.draining().is_cancelled() && version <= Version::HTTP_11 && !is_switching {
        // Make keep-alive clients reconnect to another node in time. HTTP/2 uses GOAWAY for this.
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    if let Ok(value) = HeaderValue::from_str(&id) {
        headers.insert(REQUEST_ID_HEADER, value);
    }
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Reads the idempotency key, and ties it to everything in the head that says what to do.
fn idempotency_of(request: &Request) -> Result<Option<IdempotentRequest>, Failure> {
    let header = |name: &str| request.headers().get(name).map(HeaderValue::as_bytes);
    let (uri, depth) = (request.uri().to_string(), header("depth").unwrap_or_default());
    let mut parts =
        vec![request.method().as_str().as_bytes(), uri.as_bytes(), destination(request), depth];
    parts.extend(header(MTIME));
    IdempotentRequest::of(request.headers(), &parts)
}

fn log_answer(allowance: &LogAllowance, status: u16, took: Duration) {
    let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    // Fast, successful requests are already covered by the metrics and the audit log.
    let is_notable = status >= 400 || took >= limits::SLOW_REQUEST;
    match is_notable.then(|| allowance.take(Instant::now())).flatten() {
        None => tracing::debug!(status, took_ms, "answered"),
        Some(0) => tracing::info!(status, took_ms, "answered"),
        Some(omitted_before) => tracing::info!(status, took_ms, omitted_before, "answered"),
    }
}

fn count_response(protocol: &ProtocolMeter, response: &Response) {
    protocol.answered();
    if response.status().is_server_error() {
        match response.extensions().get() {
            Some(Refused(failure)) => protocol.failed(failure),
            None => protocol.failed(response.status()),
        }
    }
}

/// Runs a request while measuring its work. Then charges the response to the caller's account,
/// which is known only after the handler has authenticated the request.
async fn run_metered(app: &App, remote: IpAddr, request: Request, next: Next) -> Response {
    let (shares, method) = (app.service().metadata().shares(), request.method().clone());
    let meter = Meter::of_network(shares, id_of_network(remote));
    let is_probe = health::is_probe(&request, remote);
    let context = request.extensions().get::<RequestContext>();
    let connection = context.and_then(|context| context.connection.clone());
    let answered = meter.run_while_it_fits(std::pin::pin!(route(app, request, next))).await;
    let response = answered.unwrap_or_else(|ended| response_budget::refuse(&method, ended));
    let Some(account) = meter.account() else {
        if !is_probe {
            meter.settle_as_stranger().await;
        }
        return response;
    };
    let for_response = || meter.for_response(connection.unwrap_or_default().evicted());
    if meter.holds_much() && response_budget::is_file(&response) {
        return response_budget::keep_counted(for_response(), response);
    }
    response_budget::charge(app.responses(), (for_response, account), &method, response)
}

/// Passes a request to its handler. S3 has no routes, because its paths overlap all others.
async fn route(app: &App, mut request: Request, next: Next) -> Response {
    if let Some(address) = request.extensions_mut().remove::<s3::Address>()
        && let Some(context) = request.extensions_mut().remove::<RequestContext>()
    {
        return Box::pin(s3::serve(app, address, request, &context)).await;
    }
    next.run(request).await
}

/// Formats a request's method and path for the audit log. The query string is omitted, because it
/// may contain secrets.
fn subject_of(method: &Method, uri: &Uri, target: &[u8]) -> String {
    let decoded = |bytes: &[u8]| {
        path_without_secrets(&percent_decode(bytes).decode_utf8_lossy()).into_owned()
    };
    let mut subject = format!("{method} {}", decoded(uri.path().as_bytes()));
    if !target.is_empty() {
        subject += &format!(" to {}", decoded(target));
    }
    subject
}

/// Returns the WebDAV `Destination` header, or an empty slice.
fn destination(request: &Request) -> &[u8] {
    request.headers().get("destination").map_or(&[], HeaderValue::as_bytes)
}

/// Rejects a missing or repeated `Host` header, which a proxy could interpret differently. Source:
/// RFC 9112, section 3.2.
fn check_single_host(request: &Request) -> Result<(), Failure> {
    let hosts = request.headers().get_all(HOST).iter().count();
    // In-process requests have no `Transport` and need no host.
    let must_name =
        request.version() == Version::HTTP_11 && request.extensions().get::<Transport>().is_some();
    if hosts > 1 || (hosts == 0 && must_name) {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("Host: expected exactly one header, got {hosts}"),
        ));
    }
    Ok(())
}

/// Copies the URI authority of an HTTP/2 request into `Host`, where the handlers expect it.
fn fill_host_header(request: &mut Request) {
    if request.headers().contains_key(HOST) {
        return;
    }
    if let Some(host) = request
        .uri()
        .authority()
        .and_then(|authority| HeaderValue::from_str(authority.as_str()).ok())
    {
        request.headers_mut().insert(HOST, host);
    }
}
