//! WebDAV on a public link, at `/public/<hash>/dav/`, in compliance class 1.
//!
//! Visitors list, download and create. They never see locks, quotas or stored properties.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::{ALLOW, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderValue, Method};

use super::{absent, entry, error_response, folder, path, propfind, put};
use crate::app::visit::Visit;
use crate::error_code::{ErrorCode, Failure};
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
        "PUT" => put::put(caller, &path, parts, body, visitor_marks(visit, &path)).await,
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

/// Returns the marks by which a visitor claims an empty file, as Windows sends one before the
/// content. The first is for this request, and any may be that of the next.
///
/// Only a visitor who has sent no cookie is known by their address and program.
fn visitor_marks(visit: &Visit, path: &UserPath) -> Vec<Bytes> {
    let file = format!("{} {path}", visit.link.address);
    let mark =
        |who: &[u8], detail: &[u8]| Bytes::copy_from_slice(&hash(&[file.as_bytes(), who, detail]));
    // Sessions from one address can have the same visitor's id, but not the same end.
    let session = mark(&visit.session.visitor, &visit.session.expires_at.to_be_bytes());
    if visit.has_returned {
        return vec![session];
    }
    let context = visit.caller.context();
    vec![mark(context.remote.to_string().as_bytes(), context.facts.user_agent.as_bytes()), session]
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
