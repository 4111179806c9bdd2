//! Decodes REST requests and encodes responses, following the wire rules that clients rely on.
//!
//! 64-bit numbers are sent as strings. Every error is a JSON `restError`, even if no route matched.

use std::sync::LazyLock;

use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Uri};
use http_body::Body as _;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use skep_admission::budget::BudgetPermit;
use skep_admission::log_allowance::LogAllowance;
use skep_placement::ids::RecordId;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::protocols::Interface;

use crate::app::refusals::Refused;
use crate::app::{App, Caller};
use crate::exchange::rest_error::RestError;
use crate::limits;
use crate::metrics;
use crate::request::body::{BodyBuffer, BodyProgress, Leftover, streamed};
use crate::request::context::RequestContext;
use crate::service::collected_size::CollectedSize;

/// The charges for the bytes of a large body, and for the paths and values that are parsed from it.
type BodyMemory = (Option<BudgetPermit<RecordId>>, CollectedSize);

/// A REST request whose body has been read into memory.
#[derive(Debug)]
pub(crate) struct RestRequest {
    pub(crate) app: App,
    pub(crate) context: RequestContext,
    pub(crate) headers: HeaderMap,
    pub(crate) uri: Uri,
    body: Bytes,
    /// The memory budget that is reserved for a large body.
    _memory: Option<BodyMemory>,
}

impl FromRequest<App> for RestRequest {
    type Rejection = RestFailure;

    async fn from_request(request: Request, app: &App) -> Result<Self, RestFailure> {
        let (parts, body) = request.into_parts();
        let context = parts.extensions.get::<RequestContext>().cloned();
        let context = context
            .ok_or_else(|| Failure::new(ErrorCode::Internal, "the request has no context"))?;
        let (body, memory) = if body.is_end_stream() {
            (Bytes::new(), None)
        } else {
            let (pieces, leftover) = Leftover::split(streamed(body));
            match read(app, &context, &parts.headers, pieces).await {
                Ok(read) => read,
                Err(failure) => {
                    leftover.discard().await;
                    return Err(failure.into());
                }
            }
        };
        let repeatable = context.repeatable.as_ref().map(|repeatable| repeatable.with(&body));
        let context = context.continued().repeatable(repeatable);
        let http::request::Parts { headers, uri, .. } = parts;
        Ok(Self { app: app.clone(), context, headers, uri, body, _memory: memory })
    }
}

/// Reads a whole body. Only authenticated users may send more than a few KiB, many tiny pieces or
/// many values, because a handler may parse it first. Authorization is left to the handler.
async fn read(
    app: &App,
    context: &RequestContext,
    headers: &HeaderMap,
    pieces: ByteStream,
) -> Result<(Bytes, Option<BodyMemory>), Failure> {
    let mut body = BodyBuffer::new(pieces);
    let (body, memory) = if body.read(limits::ANONYMOUS_BODY_BYTES).await? == BodyProgress::Complete
    {
        let body = body.bytes();
        if count_values(&body) <= limits::ANONYMOUS_JSON_VALUES {
            return Ok((body, None));
        }
        app.caller(headers, &context.continued()).await?;
        (body, None)
    } else {
        app.caller(headers, &context.continued()).await?;
        let bytes_max = app.options().json_body_bytes;
        let memory =
            body.read_within_budget(crate::request::account::id(), app.bodies(), bytes_max).await?;
        (body.bytes(), Some(memory))
    };
    // In JSON, a slash can also be written as a Unicode escape.
    let is_slash = |text: &&[u8]| text.starts_with(b"/") || text.eq_ignore_ascii_case(b"u002f");
    let mut names = app.service().collected_size().for_listing();
    names.add(body.windows(5).filter(is_slash).count() * limits::PARSED_NAME_BYTES)?;
    names.add(count_values(&body) * limits::PARSED_VALUE_BYTES)?;
    Ok((body, Some((memory, names))))
}

impl RestRequest {
    /// Authenticates the request.
    pub(crate) async fn caller(&self) -> Result<Caller, Failure> {
        self.app.caller(&self.headers, &self.context).await
    }

    /// Like [`Self::json`], for a body that is expensive to process and so must be small.
    pub(crate) fn small_json<T: DeserializeOwned>(&self, bytes_max: usize) -> Result<T, Failure> {
        if self.body.len() > bytes_max {
            let why = format!("the request body may have at most {bytes_max} bytes");
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        self.json()
    }

    /// Parses the body as JSON, treating an empty body as `{}`. Unknown fields are ignored, because
    /// newer clients send them.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        let body = self.json_text();
        check_value_count(body)?;
        match Json::<T>::from_bytes(body) {
            Ok(Json(message)) => Ok(message),
            Err(rejection) => without_nulls(body)
                .ok_or_else(|| Failure::new(ErrorCode::BadRequest, rejection.body_text())),
        }
    }

    /// Returns the body as the parser gets it.
    pub(crate) fn json_text(&self) -> &[u8] {
        let body: &[u8] = if self.body.is_empty() { b"{}" } else { &self.body };
        body.strip_prefix(skep_convert::text::BOM.as_bytes()).unwrap_or(body)
    }
}

/// Parses a small body as if its `null` fields were absent, as proto3's JSON mapping demands.
/// Clients that are written in Go send `null` for every empty list.
fn without_nulls<T: DeserializeOwned>(body: &[u8]) -> Option<T> {
    fn strip(value: &mut Value) {
        match value {
            Value::Object(fields) => {
                fields.retain(|_, field| !field.is_null());
                fields.values_mut().for_each(strip);
            }
            Value::Array(items) => items.iter_mut().for_each(strip),
            _ => {}
        }
    }
    if body.len() > limits::JSON_TREE_BYTES {
        return None;
    }
    let mut value = serde_json::from_slice(body).ok()?;
    strip(&mut value);
    // Any other way to parse would compile a second parser for each type.
    Json::from_bytes(value.to_string().as_bytes()).ok().map(|Json(message)| message)
}

/// Estimates the number of values in JSON, without parsing it.
fn count_values(json: &[u8]) -> usize {
    let (mut values, mut is_in_string) = (0, false);
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => {
                bytes.next();
            }
            b'"' => is_in_string = !is_in_string,
            b'{' | b'[' | b',' if !is_in_string => values += 1,
            _ => {}
        }
    }
    values
}

/// Rejects JSON that consists of very many tiny values. Even `{}` becomes a whole message.
pub(crate) fn check_value_count(json: &[u8]) -> Result<(), Failure> {
    if count_values(json) > limits::JSON_VALUES_FREE + json.len() / limits::JSON_BYTES_PER_VALUE {
        let why = "the request body has too many small JSON values; send fewer at a time";
        return Err(Failure::new(ErrorCode::TooLarge, why));
    }
    Ok(())
}

/// A failure that is rendered as a REST error response.
#[derive(Debug)]
pub(crate) struct RestFailure(pub(crate) Failure);

impl From<Failure> for RestFailure {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for RestFailure {
    fn into_response(self) -> Response {
        let failure = self.0;
        log(&failure);
        let status = failure.code.rest_status();
        let mut response = (status, Json(RestError::of(&failure))).into_response();
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if let Some(seconds) = failure.retry_after_seconds() {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        if failure.code == ErrorCode::Unauthorized {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"Skep\""));
        }
        response.extensions_mut().insert(Refused(failure));
        response
    }
}

/// Logs and counts a failure that a REST stream reports in its own format, after its status of 200.
pub(crate) fn log_in_stream(failure: &Failure) {
    log(failure);
    if failure.counts_as_failed() {
        metrics::request(Interface::Rest, failure.code.rest_status());
    }
}

/// Logs a failure. Call this once, where the failure is turned into a response.
pub(crate) fn log(failure: &Failure) {
    // Clients can cause faults at will while a disk is full, and the log may be on that disk.
    static ALLOWANCE: LazyLock<LogAllowance> = LazyLock::new(LogAllowance::default);
    if failure.is_fault() && ALLOWANCE.take(tokio::time::Instant::now()).is_some() {
        // A long detail starts with a path, and ends with the cause.
        let start = failure.detail.len().saturating_sub(limits::PATH_LOGGED_BYTES);
        let detail = &failure.detail[failure.detail.floor_char_boundary(start)..];
        tracing::warn!(code = failure.code.name(), %detail, "a request failed");
    } else {
        tracing::debug!(
            code = failure.code.name(),
            detail = %failure.detail,
            "a request was refused"
        );
    }
}

/// Builds a JSON response that must not be cached.
pub(crate) fn answer<T: Serialize>(message: T) -> Response {
    // `Json` writes through a slower buffer, so it is used only to report a failure.
    let mut body = Vec::with_capacity(limits::JSON_ANSWER_BYTES_USUAL);
    if serde_json::to_writer(&mut body, &message).is_err() {
        return Json(message).into_response();
    }
    answer_written(body)
}

/// Like [`answer`], for JSON that has been written already.
pub(crate) fn answer_written(body: Vec<u8>) -> Response {
    let mut response = Response::new(body.into());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// A REST handler's result.
pub(crate) type RestResult = Result<Response, RestFailure>;

/// Extracts the request context in handlers that do not read a body.
pub(crate) type Context = Extension<RequestContext>;

/// Deserializes an integer from a JSON number or, as in proto3's JSON mapping, from a string.
pub(crate) fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum NumberOrString {
        Number(i64),
        Text(String),
        Null(()),
    }
    match NumberOrString::deserialize(deserializer)
        .map_err(|_other| D::Error::custom("expected a whole number, or one in a string"))?
    {
        NumberOrString::Number(number) => Ok(number),
        NumberOrString::Text(text) => text
            .parse()
            .map_err(|_not_one| D::Error::custom(format!("{text:?} is not a whole number"))),
        NumberOrString::Null(()) => Ok(0),
    }
}

/// Converts a stamp or a time in microseconds to seconds.
pub(crate) fn seconds(micros: u64) -> u64 {
    micros / 1_000_000
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::{check_value_count, number};

    #[derive(Debug, Deserialize)]
    struct Message {
        #[serde(rename = "Limit", default, deserialize_with = "number")]
        limit: i64,
    }

    fn read(text: &str) -> Result<i64, String> {
        serde_json::from_str::<Message>(text)
            .map(|message| message.limit)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn very_many_tiny_values_are_refused() {
        let check = |item: &str| check_value_count(vec![item; 20_000].join(",").as_bytes());
        for tiny in ["{}", "[]", "0", r#""\\""#] {
            assert!(check(tiny).is_err(), "{tiny}");
        }
        for usual in [r#"{"Type":"DELETE","Path":"a/b"}"#, r#""\"{},{},{}""#] {
            assert!(check(usual).is_ok(), "{usual}");
        }
    }

    #[test]
    fn numbers_come_as_numbers_or_strings() {
        assert_eq!(read(r#"{"Limit":100}"#), Ok(100));
        assert_eq!(read(r#"{"Limit":"100"}"#), Ok(100));
        assert_eq!(read(r#"{"Limit":null}"#), Ok(0));
        assert_eq!(read("{}"), Ok(0));
        assert!(read(r#"{"Limit":"ten"}"#).expect_err("refused").contains("ten"));
        assert!(read(r#"{"Limit":[1]}"#).is_err());
    }
}
