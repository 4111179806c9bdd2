//! Collects the circumstances of a request, for security policies, logs and the audit.
//!
//! Invariant: the result contains none of Skep's own secrets, and no cookie is written to the audit
//! log.

use std::borrow::Cow;
use std::net::IpAddr;

use axum::extract::Request;
use http::Version;
use http::header::{CONTENT_TYPE, HOST, HeaderName, USER_AGENT};
use percent_encoding::percent_decode_str;
use skep_metadata::level::Level;
use skep_metadata::state::name::composed;
use skep_metadata::wire::meta::v1::{JobRecord, RequestFacts};

use super::app_call::AppCall;
use super::cookies;
use super::dav_address::{DavAddress, DavArea, destination_of};
use crate::limits;

/// The prefixes of paths whose next component is a secret.
const BEFORE_SECRETS: [&str; 2] = ["/public/", "/user/reset-password/"];
/// The start of the cookie in which a job of level 5 keeps its further addresses. No client's
/// cookie with such a name gets into the facts.
const JOB_COOKIE: &str = "; skep_forwarded_for=";

/// Returns the facts of a request from the client at `remote`.
pub(crate) fn facts_of(
    request: &Request,
    remote: IpAddr,
    forwarded_for: Vec<String>,
) -> RequestFacts {
    let header = |name: HeaderName| {
        let value = request.headers().get(name);
        value.map(|value| bounded(&String::from_utf8_lossy(value.as_bytes()))).unwrap_or_default()
    };
    let (method, path) = equivalent(request);
    let decoded = path.contains('%').then(|| percent_decode_str(&path).decode_utf8_lossy());
    RequestFacts {
        address: address_text(remote),
        forwarded_for,
        method: bounded(method),
        path: path_fact(decoded.as_ref().unwrap_or(&path)),
        user_agent: header(USER_AGENT),
        host: header(HOST),
        content_type: header(CONTENT_TYPE),
        cookies: foreign_cookies(request),
        protocol: match request.version() {
            Version::HTTP_11 => "HTTP/1.1".to_owned(),
            other => format!("{other:?}"),
        },
    }
}

/// Writes an address in its canonical form. `Display` is slow for the four numbers of IPv4.
fn address_text(address: IpAddr) -> String {
    let IpAddr::V4(address) = address.to_canonical() else { return address.to_string() };
    let mut text = String::with_capacity("255.255.255.255.".len());
    for octet in address.octets() {
        for unit in [100, 10, 1] {
            if octet >= unit || unit == 1 {
                text.push(char::from(b'0' + octet / unit % 10));
            }
        }
        text.push('.');
    }
    text.pop();
    text
}

/// Returns the method and path of a request. For a sync client, they are those of the plain request
/// with the same effect, so that its addresses are no way around a security policy.
fn equivalent(request: &Request) -> (&str, Cow<'_, str>) {
    let (method, path) = (request.method().as_str(), request.uri().path());
    match (DavAddress::of(path), path) {
        (Some(DavAddress { area: DavArea::Sync, below, .. }), _) => {
            (method, format!("/dav{below}").into())
        }
        (Some(DavAddress { area: DavArea::Uploads, .. }), _) => {
            let target = destination_of(request.headers()).map_or("", |address| address.below);
            ("PUT", format!("/dav{target}").into())
        }
        (_, "/a/skep/content/selection") => ("GET", "/a/skep/content".into()),
        (_, "/index.php/login/v2") => (method, "/login".into()),
        (_, "/index.php/login/v2/poll") => (method, "/a/auth/token/personal".into()),
        (_, "/index.php/apps/oauth2/authorize") => (method, "/oidc/oauth2/auth".into()),
        (_, "/index.php/apps/oauth2/api/v1/token") => (method, "/oidc/oauth2/token".into()),
        (Some(DavAddress { area: DavArea::Plain, .. }), _) => (method, path.into()),
        _ => {
            let (method, path) = AppCall::of(method, path).map_or((method, path), |it| it.twin());
            (method, path.into())
        }
    }
}

/// Returns a decoded path in the form that the facts have.
pub(crate) fn path_fact(path: &str) -> String {
    // A rule covers all spellings of a name.
    let mut path = composed(path);
    // Collapse repeated slashes. Otherwise a client could pad the path until the part that a rule
    // tests is cut off by the length limit.
    while path.contains("//") {
        path = Cow::Owned(path.replace("//", "/"));
    }
    bounded(&path_without_secrets(&path))
}

/// Returns the facts without cookies, which may be the secrets of other applications, and without
/// what the level cannot store.
pub(crate) fn for_the_record(facts: &RequestFacts, level: Level) -> RequestFacts {
    let mut recorded = RequestFacts { cookies: String::new(), ..facts.clone() };
    if level < Level::SIX {
        recorded.forwarded_for.clear();
    }
    recorded
}

/// Returns the facts as a job stores them. Level 5 has no field for the further addresses.
pub(crate) fn for_job(mut facts: RequestFacts, level: Level) -> RequestFacts {
    if level < Level::SIX && !facts.forwarded_for.is_empty() {
        facts.cookies.extend([JOB_COOKIE, &facts.forwarded_for.join(",")]);
        facts.forwarded_for.clear();
    }
    facts
}

/// Returns the facts of the request that has started a job.
pub(crate) fn of_job(job: &JobRecord) -> RequestFacts {
    let mut facts = job.facts.clone().unwrap_or_default();
    if let Some((cookies, addresses)) = facts.cookies.rsplit_once(JOB_COOKIE) {
        facts.forwarded_for = addresses.split(',').map(str::to_owned).collect();
        facts.cookies = cookies.to_owned();
    }
    facts
}

fn foreign_cookies(request: &Request) -> String {
    let mut text = String::new();
    for cookie in cookies::all(request.headers()).filter(|it| !it.name().contains("skep_")) {
        let cookie = cookie.to_string();
        if text.len() + cookie.len() < limits::COOKIES_BYTES {
            text.extend([if text.is_empty() { "" } else { "; " }, &cookie]);
        }
    }
    text
}

/// Replaces the link hash or reset token in a path or URL with `*`.
pub(crate) fn path_without_secrets(text: &str) -> Cow<'_, str> {
    let url = if text.starts_with('/') { None } else { text.split_once("://") };
    let path = match url {
        Some((_scheme, rest)) => rest.find('/').map_or("", |slash| &rest[slash..]),
        None => text,
    };
    for prefix in BEFORE_SECRETS {
        if let Some(rest) = path.strip_prefix(prefix) {
            let after = rest.find('/').map_or("", |slash| &rest[slash..]);
            return Cow::Owned(format!("{prefix}*{after}"));
        }
    }
    Cow::Borrowed(text)
}

fn bounded(text: &str) -> String {
    text[..text.floor_char_boundary(limits::FACT_BYTES)].to_owned()
}

#[cfg(test)]
mod tests {
    use super::{IpAddr, address_text};

    #[test]
    fn addresses_have_their_standard_form() {
        let wide = ["2001:db8::1", "::ffff:192.0.2.1"].map(|it| it.parse::<IpAddr>().unwrap());
        for address in (0..=u8::MAX).map(|octet| IpAddr::from([octet; 4])).chain(wide) {
            assert_eq!(address_text(address), address.to_canonical().to_string());
        }
    }
}
