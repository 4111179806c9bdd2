//! Gives each request its context, its meter and its span, and records its outcome.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::HttpBody;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use http::header::{CONNECTION, EXPECT, HOST, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderName, HeaderValue, Method, StatusCode, Uri, Version};
use percent_encoding::percent_decode;
use skep_admission::boxed;
use skep_admission::budget::id_of_network;
use skep_admission::fair_share::Meter;
use skep_admission::log_allowance::LogAllowance;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::protocols::Interface;
use skep_ports::protocols::ProtocolMeter;
use tokio::time::Instant;

use super::group_guesses::GroupGuesses;
use super::random_stock::RandomStock;
use super::request_span::SpanFields;
use super::responder::{RequestSource, Responder};
use super::routing::{Routes, state_length};
use super::{early_body, health, long_location, old_level, outcome, response_budget};
use crate::app::failed_uploads::UploadAttempt;
use crate::app::refusals::Refused;
use crate::app::{App, remote_or_unspecified};
use crate::auth::gate::admit_stranger;
use crate::exchange::peers::allow_peers;
use crate::exchange::put_headers::MTIME;
use crate::exchange::wire::RestFailure;
use crate::request::client_address::{client_address, forwarded_for};
use crate::request::conditions::RequestConditions;
use crate::request::context::{
    IDEMPOTENCY_KEY_HEADER, IdempotentRequest, REQUEST_ID_HEADER, RequestContext, Transport,
    request_id,
};
use crate::request::dav_address::remove_dot_segments;
use crate::request::facts::{facts_of, path_fact, path_without_secrets};
use crate::request::headers::find;
use crate::request::read_ids::ReadIds;
use crate::request::sync_request::SyncRequest;
use crate::{dav, limits, metrics, s3};

static REQUEST_ID: HeaderName = HeaderName::from_static(REQUEST_ID_HEADER);

/// The steps that all requests pass, whatever their protocol.
pub(super) struct Middleware {
    app: App,
    routes: Routes,
    allowance: LogAllowance,
    random: RandomStock,
    guesses: GroupGuesses,
}

impl Responder for Middleware {
    fn respond(
        self: Arc<Self>,
        request: Request,
        source: RequestSource,
    ) -> BoxFuture<'static, Response> {
        boxed(|| self.around_request(request, source))
    }
}

impl Middleware {
    pub(super) fn new(app: App) -> Arc<Self> {
        let (routes, random) = (Routes::new(app.clone()), RandomStock::new(app.clone()));
        Arc::new(Self {
            app,
            routes,
            allowance: LogAllowance::default(),
            random,
            guesses: GroupGuesses::default(),
        })
    }

    async fn around_request(self: Arc<Self>, request: Request, source: RequestSource) -> Response {
        let method = request.method().clone();
        let answer = |request| self.with_context(request, source);
        let mut response = allow_peers(&self.app, request, answer).await;
        long_location::remove(&mut response);
        // A handler's answer to `HEAD` has already lost its body, whose length may be unknown.
        if method != Method::HEAD || !response.body().is_end_stream() {
            state_length(&method, &mut response);
        }
        response
    }

    /// Gives a request a context and a tracing span, and records its metrics.
    async fn with_context(&self, mut request: Request, source: RequestSource) -> Response {
        let (app, started, version) = (&self.app, Instant::now(), request.version());
        let (mut context, s3_address) = match self.read_head(&mut request, source.peer) {
            Ok(read) => read,
            Err(failure) => return RestFailure(failure).into_response(),
        };
        context.connection = source.connection;
        let attempt = watch_upload(app, s3_address.as_ref(), &mut request, &context);
        let read_ids = ReadIds::default();
        let has_whole_body = early_body::receive(&mut request, &read_ids).await;
        let target = destination(&request).to_vec();
        let fields = Arc::new(SpanFields {
            id: Arc::clone(&context.request_id),
            method: request.method().clone(),
            uri: request.uri().clone(),
            remote: context.remote,
        });
        let path = fields.uri.path();
        let interface = if s3_address.is_some() { Interface::S3 } else { Interface::of_path(path) };
        let peer = source.peer;
        // An S3 request may name its bucket in the host.
        let full_path = if s3_address.is_some() { context.facts.path.as_str() } else { path };
        let admitted = admit_stranger(app, &context)
            .and_then(|()| old_level::check(app, &context, s3_address.is_none().then_some(path)));
        let guess = self.guesses.guess(&request, full_path, has_whole_body);
        read_ids.guess(guess.groups.clone());
        let answer = async {
            let protocol = app.service().node().protocols().get(interface);
            let _open = protocol.map(ProtocolMeter::open);
            let response = match admitted {
                Ok(()) => {
                    let handler = || self.routes.answer(request, s3_address, &context);
                    read_ids.clone().scope(run_metered(app, &context, &fields, peer, handler)).await
                }
                Err(refusal) if s3_address.is_some() => s3::refusal(refusal, &context),
                Err(refusal) => RestFailure(refusal).into_response(),
            };
            let (status, took) = (response.status().as_u16(), started.elapsed());
            log_answer(&self.allowance, status, took);
            metrics::answered_after(interface, took);
            outcome::count(interface, protocol, response)
        };
        let mut response = Arc::clone(&fields).around(answer).await;
        if context.is_signed_in() {
            self.guesses.learn(&guess, &read_ids.into_first_groups());
        }
        if let Some(attempt) = attempt {
            attempt.answered(&response);
        }
        if let Some(Refused(failure)) = response.extensions_mut().remove() {
            let subject = subject_of(&fields.method, &fields.uri, &target);
            app.refusals().note(&failure, &context, subject);
        }
        add_common_headers(app, version, &fields.id, &mut response);
        response
    }

    /// Returns the context of a request, and its address if it is for S3.
    fn read_head(
        &self,
        request: &mut Request,
        peer: Option<IpAddr>,
    ) -> Result<(RequestContext, Option<s3::Address>), Failure> {
        let (app, headers) = (&self.app, request.headers());
        let sent = find(headers, REQUEST_ID_HEADER).and_then(|value| value.to_str().ok());
        let id = request_id(sent, &self.random);
        let proxies = &app.options().trusted_proxies;
        let peer = remote_or_unspecified(peer);
        let remote = client_address(peer, headers, proxies);
        let further = forwarded_for(peer, headers, proxies)?;
        let repeatable = idempotency_of(request)?;
        check_single_host(request)?;
        let stated = RequestConditions::of_headers(headers)?;
        fill_host_header(request);
        let s3_address = s3::Address::of(app, request, |uri| self.routes.has_top_level(uri));
        if s3_address.is_none() {
            remove_dot_segments(request);
        }
        let mut facts = facts_of(request, remote, further);
        if let Some(address) = &s3_address {
            facts.path = path_fact(&address.gate_path());
            facts.method = request.method().as_str().chars().take(limits::FACT_BYTES).collect();
        }
        let mut context = RequestContext::with_facts(id, remote, facts);
        context.repeatable = repeatable.map(Arc::new);
        if stated != *context.conditions {
            context.conditions = Arc::new(stated);
        }
        if s3_address.is_none() {
            context.sync = SyncRequest::of(request).map(Arc::new);
        }
        context.operator = request.extensions_mut().remove();
        context.awaits_continue = request.headers().contains_key(EXPECT);
        Ok((context, s3_address))
    }
}

/// Notes an upload whose client does harm after a failure, and adds it to the request's extensions.
fn watch_upload(
    app: &App,
    s3_address: Option<&s3::Address>,
    request: &mut Request,
    context: &RequestContext,
) -> Option<Arc<UploadAttempt>> {
    let upload = match s3_address {
        Some(address) => s3::upload_of_cec(address, request, context),
        None => dav::put::upload_of_rclone(request, context),
    };
    let attempt = UploadAttempt::begin(app, upload?, context);
    request.extensions_mut().insert(Arc::clone(&attempt));
    Some(attempt)
}

fn add_common_headers(app: &App, version: Version, id: &str, response: &mut Response) {
    let is_switching = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    if app.draining().is_cancelled() && version <= Version::HTTP_11 && !is_switching {
        // Make keep-alive clients reconnect to another node in time. HTTP/2 uses GOAWAY for this.
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    if let Ok(value) = HeaderValue::from_str(id) {
        headers.insert(&REQUEST_ID, value);
    }
    headers.insert(X_CONTENT_TYPE_OPTIONS, const { HeaderValue::from_static("nosniff") });
}

/// Reads the idempotency key, and ties it to everything in the head that says what to do.
fn idempotency_of(request: &Request) -> Result<Option<IdempotentRequest>, Failure> {
    if find(request.headers(), IDEMPOTENCY_KEY_HEADER).is_none() {
        return Ok(None);
    }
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

/// Runs a request while measuring its work. Then charges the response to the caller's account,
/// which is known only after the handler has authenticated the request.
async fn run_metered<F: Future<Output = Response>>(
    app: &App,
    context: &RequestContext,
    fields: &SpanFields,
    peer: Option<IpAddr>,
    handler: impl FnOnce() -> F,
) -> Response {
    let (shares, method) = (app.service().metadata().shares(), &fields.method);
    let meter = Meter::of_network(shares, id_of_network(context.remote));
    let answered = meter.run_while_it_fits(pin!(handler())).await;
    let response = answered.unwrap_or_else(|ended| response_budget::refuse(method, ended));
    let Some(account) = meter.account() else {
        if !health::is_probe(fields.uri.path(), peer, context.remote) {
            meter.settle_as_stranger().await;
        }
        return response;
    };
    let for_response =
        || meter.for_response(context.connection.clone().unwrap_or_default().evicted());
    if meter.holds_much() && response_budget::is_file(&response) {
        return response_budget::keep_counted(for_response(), response);
    }
    response_budget::charge(app.responses(), (for_response, account), method, response)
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
    find(request.headers(), "destination").map_or(&[], HeaderValue::as_bytes)
}

/// Rejects a missing or repeated `Host` header, which a proxy could interpret differently. Source:
/// RFC 9112, section 3.2.
fn check_single_host(request: &Request) -> Result<(), Failure> {
    let hosts = request.headers().get_all(HOST).iter().count();
    // In-process requests have no `Transport` and need no host.
    let must_name = || {
        request.version() == Version::HTTP_11 && request.extensions().get::<Transport>().is_some()
    };
    if hosts > 1 || (hosts == 0 && must_name()) {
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
