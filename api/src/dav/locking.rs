//! LOCK and UNLOCK. The state machine checks for conflicting locks and evaluates preconditions when
//! it grants the lock.
//!
//! Source: RFC 4918, sections 9.10 and 9.11.

use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode};
use skep_ports::error_code::{ErrorCode, Failure};

use super::if_header::IfHeader;
use super::lock_xml::{LockInfo, lock_response_xml};
use super::path::Mount;
use super::{context, refuse_workspace, xml};
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree};
use crate::exchange::conditions;
use crate::limits;
use crate::request::conditions::{FENCE_HEADER, shown, token_of};
use crate::service::files::locks::{LockRequest, Locked, LocksBelow};
use crate::service::paths::user_path::UserPath;

const LOCK_TOKEN: &str = "lock-token";

/// Acquires a lock, or refreshes an existing one if the body is empty.
pub(super) async fn lock(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    body: Bytes,
) -> Result<Response, Failure> {
    let caller = &caller.with_body(&body);
    refuse_workspace(path)?;
    let (headers, mount) = (&parts.headers, Mount::of_request(parts));
    let deep = is_deep(headers)?;
    let seconds = requested_timeout(headers);
    let proof = caller.at::<WriteTree>(path)?;
    if body.is_empty() {
        let lock = caller
            .service()
            .refresh_lock(proof, token_to_refresh(headers)?, seconds, &context(caller))
            .await?;
        // The lock root may be an ancestor of `path`.
        let seen = caller
            .service()
            .locks_of(caller.at::<ReadTree>(path)?, LocksBelow::None, &context(caller))
            .await?;
        let root = seen
            .locks
            .into_iter()
            .find(|seen| seen.lock.token == lock.token)
            .map_or_else(|| path.clone(), |seen| seen.path);
        return Ok(answer(&Locked { lock, created: false }, &mount.href(&root)));
    }
    let condition = conditions::for_change(headers)?;
    let repeatable = caller.context().repeatable.as_ref().map(|request| request.with(&body));
    let info = xml::read(body, LockInfo::of).await?;
    // A trailing slash denotes a folder, and LOCK never creates folders.
    let make_file = !parts.uri.path().ends_with('/');
    let request = LockRequest {
        seconds,
        shared: info.shared,
        deep,
        owner_xml: info.owner,
        make_file,
        condition,
    };
    let locked =
        caller.service().lock(proof, request, &context(caller).repeatable(repeatable)).await?;
    let mut response = answer(&locked, &mount.href(path));
    if let Ok(token) = HeaderValue::from_str(&format!("<{}>", shown(&locked.lock.token))) {
        response.headers_mut().insert(HeaderName::from_static(LOCK_TOKEN), token);
    }
    Ok(response)
}

/// Releases a lock.
pub(super) async fn unlock(
    caller: &Caller,
    path: &UserPath,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    refuse_workspace(path)?;
    let token = token_to_release(headers)?;
    caller.service().unlock(caller.at::<WriteTree>(path)?, token, None, &context(caller)).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Builds the response with the lock and its fencing number. The status is 201 if LOCK created the
/// file.
fn answer(locked: &Locked, root: &str) -> Response {
    let status = if locked.created { StatusCode::CREATED } else { StatusCode::OK };
    let headers = [(CONTENT_TYPE, "application/xml; charset=utf-8")];
    let mut response = (status, headers, lock_response_xml(&locked.lock, root)).into_response();
    response
        .headers_mut()
        .insert(HeaderName::from_static(FENCE_HEADER), HeaderValue::from(locked.lock.fence));
    response
}

fn is_deep(headers: &HeaderMap) -> Result<bool, Failure> {
    match headers.get("depth").map(HeaderValue::as_bytes) {
        None => Ok(true),
        Some(b"0") => Ok(false),
        Some(value) if value.eq_ignore_ascii_case(b"infinity") => Ok(true),
        Some(_) => {
            Err(Failure::new(ErrorCode::BadRequest, "Depth: must be 0 or infinity for LOCK"))
        }
    }
}

/// Returns the first finite value of the `Timeout` header, capped at the maximum, or 0 for the
/// default. `Infinite` is ignored, because many clients request it and never unlock.
fn requested_timeout(headers: &HeaderMap) -> u64 {
    let asked = headers.get("timeout").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let seconds =
        asked.split(',').find_map(|time| time.trim().strip_prefix("Second-")?.parse::<u64>().ok());
    seconds.map_or(0, |seconds| seconds.min(limits::LOCK_SECONDS))
}

/// Returns the token of the lock that a LOCK without a body refreshes.
fn token_to_refresh(headers: &HeaderMap) -> Result<[u8; 16], Failure> {
    let bad = |why: &str| Err(Failure::new(ErrorCode::BadRequest, why));
    let Some(header) = IfHeader::of(headers)? else {
        return bad("LOCK: send a lockinfo body to create a lock, or an If header to refresh one");
    };
    let mut tokens = header.tokens();
    tokens.dedup();
    match tokens.as_slice() {
        [token] => Ok(*token),
        [] => Err(Failure::new(ErrorCode::PreconditionFailed, "If: no token is from this server")),
        _several => bad("If: only one lock can be refreshed at a time"),
    }
}

/// Returns the token of the lock that an UNLOCK releases.
fn token_to_release(headers: &HeaderMap) -> Result<[u8; 16], Failure> {
    let sent = headers.get(LOCK_TOKEN).and_then(|value| value.to_str().ok());
    let sent = sent.ok_or_else(|| {
        Failure::new(ErrorCode::BadRequest, "Lock-Token: UNLOCK requires this header")
    })?;
    token_of(sent).ok_or_else(|| {
        Failure::new(ErrorCode::LockLost, format!("Lock-Token: {sent} is not from this server"))
    })
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::{is_deep, requested_timeout, token_to_refresh, token_to_release};
    use skep_ports::error_code::ErrorCode;

    const TOKEN: &str = "opaquelocktoken:07070707-0707-0707-0707-070707070707";

    fn headers(name: &'static str, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(
            HeaderName::from_static(name),
            HeaderValue::from_str(value).expect("a value"),
        )])
    }

    #[test]
    fn a_lock_request_without_a_body_refreshes_the_named_lock() {
        let of =
            |value: &str| token_to_refresh(&headers("if", value)).map_err(|failure| failure.code);
        assert_eq!(of(&format!("(<{TOKEN}>) (<{TOKEN}> [\"v\"])")), Ok([7; 16]));
        assert_eq!(of("(<urn:other:1>)"), Err(ErrorCode::PreconditionFailed));
        assert_eq!(
            of(&format!("(<{TOKEN}>) (<{}>)", TOKEN.replace('7', "8"))),
            Err(ErrorCode::BadRequest)
        );
        assert!(token_to_refresh(&HeaderMap::new()).is_err());
    }

    #[test]
    fn unlock_requires_a_valid_token() {
        let of = |value: &str| {
            token_to_release(&headers("lock-token", value)).map_err(|failure| failure.code)
        };
        assert_eq!(of(&format!("<{TOKEN}>")), Ok([7; 16]));
        assert_eq!(of("<urn:other:1>"), Err(ErrorCode::LockLost));
        assert_eq!(
            token_to_release(&HeaderMap::new()).map_err(|failure| failure.code),
            Err(ErrorCode::BadRequest)
        );
    }

    #[test]
    fn depth_and_timeout_are_parsed() {
        let deep = |value| is_deep(&headers("depth", value)).ok();
        assert_eq!(
            (deep("0"), deep("Infinity"), deep("1"), is_deep(&HeaderMap::new()).ok()),
            (Some(false), Some(true), None, Some(true))
        );
        let seconds = |value| requested_timeout(&headers("timeout", value));
        assert_eq!(
            (seconds("Second-60"), seconds("Infinite, Second-30"), seconds("Infinite")),
            (60, 30, 0)
        );
        assert_eq!(seconds("Second-4100000000"), crate::limits::LOCK_SECONDS);
    }
}
