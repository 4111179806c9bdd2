//! Reads the cookies of a request. Source: RFC 6265, section 5.4.

use cookie::Cookie;
use http::HeaderMap;
use http::header::COOKIE;

/// Returns all well-formed cookies. Other applications on the same host may have set any bytes.
pub(crate) fn all(headers: &HeaderMap) -> impl Iterator<Item = Cookie<'_>> {
    let lines = headers.get_all(COOKIE).into_iter();
    lines.flat_map(|line| Cookie::split_parse(String::from_utf8_lossy(line.as_bytes()))).flatten()
}

/// Returns the value of the first cookie with this name.
pub(crate) fn value_of(headers: &HeaderMap, name: &str) -> Option<String> {
    all(headers).find(|cookie| cookie.name() == name).map(|it| it.value_trimmed().to_owned())
}
