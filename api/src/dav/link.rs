//! WebDAV on a public link, at `/public/<hash>/dav/`, in compliance class 1.
//!
//! Visitors list, download and create. They never see locks, quotas or stored properties.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::{ALLOW, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{absent, entry, error_response, folder, path, propfind, put};
use crate::app::visit::Visit;
use crate::auth::authenticator::LinkSession;
use crate::limits;
use crate::request::body::read_whole;
use crate::request::context::hash;
use crate::request::dav_address::DavAddress;
use crate::service::paths::user_path::UserPath;

const ALLOWED: &str = "OPTIONS, GET, HEAD, PUT, MKCOL, PROPFIND";

pub(crate) fn options() -> Response {
    [("dav", "1"), ("allow", ALLOWED), ("accept-ranges", "bytes")].into_response()
}

/// Serves a request for an entry below the link's folder.
pub(crate) async fn serve(visit: &Visit, parts: &Parts, body: Body) -> Result<Response, Failure> {
    let address =
        DavAddress::of(parts.uri.path()).ok_or_else(|| Failure::not_found("the address"))?;
    let below = path::decoded(address.below).map_err(|failure| absent(failure, parts))?;
    let (caller, path) = (&visit.caller, visit.path(&below)?);
    match parts.method.as_str() {
        "GET" | "HEAD" => entry::get(caller, &path, parts).await,
        "PUT" => put::put(caller, &path, parts, body, marks_without_cookie(visit, &path)).await,
        "MKCOL" => folder::create(caller, &path, parts, body).await,
        "PROPFIND" => {
            let xml = read_whole(body, limits::XML_BODY_BYTES).await?;
            propfind::on_link::propfind(visit, &path, parts, xml).await
        }
        other => Err(Failure::new(
            ErrorCode::MethodNotAllowed,
            format!("{other} is not possible on this link"),
        )),
    }
}

/// Returns the mark by which a session claims an empty file, as Windows sends one before the
/// content.
pub(super) fn mark_of(session: &LinkSession, path: &UserPath) -> Bytes {
    // Sessions from one address can have the same visitor's id, but not the same end.
    let end = session.expires_at.to_be_bytes();
    Bytes::copy_from_slice(&hash(&[path.to_string().as_bytes(), &session.visitor, &end]))
}

/// Returns the mark that takes precedence for a visitor who has sent no cookie, and so is known
/// only by their address and program.
fn marks_without_cookie(visit: &Visit, path: &UserPath) -> Vec<Bytes> {
    if visit.has_returned {
        return Vec::new();
    }
    let file = format!("{} {path}", visit.link.address);
    let context = visit.caller.context();
    let remote = context.remote.to_string();
    let client = [file.as_bytes(), remote.as_bytes(), context.facts.user_agent.as_bytes()];
    vec![Bytes::copy_from_slice(&hash(&client))]
}

/// Renders a failure. Each link has its own realm, so clients do not send one link's password to
/// another link.
pub(crate) fn refusal(failure: &Failure, method: &Method, hash: &str) -> Response {
    let mut response = error_response(failure, method);
    let realm = HeaderValue::from_str(&format!("Basic realm=\"Link {hash}\", charset=\"UTF-8\""));
    if let (Some(value), Ok(realm)) = (response.headers_mut().get_mut(WWW_AUTHENTICATE), realm) {
        *value = realm;
    }
    if let Some(value) = response.headers_mut().get_mut(ALLOW) {
        *value = HeaderValue::from_static(ALLOWED);
    }
    response
}
