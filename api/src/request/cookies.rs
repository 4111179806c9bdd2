//! Names and reads cookies. Source: RFC 6265, section 5.4.
//!
//! Invariant: over HTTPS, Skep sets and accepts its cookies only with the prefix `__Host-`. Any
//! other name can be set by a sibling host, or by anybody who can answer a plain HTTP request.

use cookie::{Cookie, CookieBuilder};
use http::HeaderMap;
use http::header::COOKIE;

const HOST_PREFIX: &str = "__Host-";

/// The naming of Skep's cookies on a site. Its methods take and return names without the prefix.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CookieNaming {
    /// For HTTP, where browsers refuse the prefix. It is still accepted, because the web page uses
    /// it behind a TLS proxy that the node does not know of.
    Plain,
    /// For HTTPS.
    HostPrefixed,
}

impl CookieNaming {
    /// Returns the value of the first cookie with this name.
    pub(crate) fn read(self, headers: &HeaderMap, name: &str) -> Option<String> {
        let find = |prefix| all(headers).find(|it| it.name().strip_prefix(prefix) == Some(name));
        let found = match find(HOST_PREFIX) {
            None if self == Self::Plain => find(""),
            found => found,
        };
        found.map(|cookie| cookie.value_trimmed().to_owned())
    }

    /// Returns the names of a request's cookies. Browsers send the oldest of a path first.
    pub(crate) fn names(self, headers: &HeaderMap) -> impl Iterator<Item = String> {
        all(headers).filter_map(move |it| it.name().strip_prefix(self.prefix()).map(str::to_owned))
    }

    /// Begins a cookie for the whole site. Browsers drop a prefixed one with any other path.
    pub(crate) fn build(self, name: &str, value: &str) -> CookieBuilder<'static> {
        Cookie::build((format!("{}{name}", self.prefix()), value.to_owned()))
            .path("/")
            .secure(self == Self::HostPrefixed)
    }

    fn prefix(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::HostPrefixed => HOST_PREFIX,
        }
    }
}

/// Returns all well-formed cookies. Other applications on the same host may have set any bytes.
pub(super) fn all(headers: &HeaderMap) -> impl Iterator<Item = Cookie<'_>> {
    let lines = headers.get_all(COOKIE).into_iter();
    lines.flat_map(|line| Cookie::split_parse(String::from_utf8_lossy(line.as_bytes()))).flatten()
}
