//! The cookies that a visitor has for one link.
//!
//! Over HTTP, their path tells links apart. Over HTTPS the path must be `/`, so their name does.
//! They then travel with every request, and the oldest are removed to keep the header short.

use cookie::{CookieBuilder, SameSite};
use http::header::SET_COOKIE;
use http::request::Parts;
use http::{HeaderMap, HeaderValue};
use ring::digest::{SHA256, digest};

use crate::app::App;
use crate::exchange::site::Site;
use crate::limits;
use crate::request::cookies::CookieNaming;

/// The kinds of cookies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LinkCookie {
    Session,
    Layout,
}

impl LinkCookie {
    fn stem(self) -> &'static str {
        match self {
            Self::Session => "skep_link",
            Self::Layout => "skep_layout",
        }
    }
}

/// The cookies of one request to one address of a link.
pub(super) struct LinkCookies<'a> {
    naming: CookieNaming,
    sent: &'a HeaderMap,
    address: &'a str,
}

impl<'a> LinkCookies<'a> {
    pub(super) fn of(app: &App, parts: &'a Parts, address: &'a str) -> Self {
        Self { naming: Site::of(parts, app).cookies, sent: &parts.headers, address }
    }

    /// Returns the value, or an empty string if there is none.
    pub(super) fn read(&self, kind: LinkCookie) -> String {
        self.naming.read(self.sent, &self.name(kind)).unwrap_or_default()
    }

    /// Adds the headers that store a value to a response.
    pub(super) fn store(&self, kind: LinkCookie, value: &str, response: &mut HeaderMap) {
        let name = self.name(kind);
        let mut cookie = self.naming.build(&name, value).http_only(true).same_site(SameSite::Lax);
        if kind == LinkCookie::Session {
            cookie = cookie.max_age(limits::LINK_SESSION_LIFETIME.try_into().unwrap_or_default());
        }
        if self.naming == CookieNaming::Plain {
            append(response, &cookie.path(format!("/public/{}", self.address)));
            return;
        }
        append(response, &cookie);
        let is_of_kind = |other: &str| {
            other.starts_with(kind.stem())
                && other.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        let names = self.naming.names(self.sent);
        let others: Vec<_> = names.filter(|it| is_of_kind(it) && *it != name).collect();
        let excess = (others.len() + 1).saturating_sub(limits::LINKS_PER_BROWSER);
        for oldest in &others[..excess.min(limits::LINKS_PER_BROWSER)] {
            append(response, &self.naming.build(oldest, "").removal());
        }
    }

    fn name(&self, kind: LinkCookie) -> String {
        if self.naming == CookieNaming::Plain {
            return kind.stem().to_owned();
        }
        // The address is a secret, and can be long.
        let hash = digest(&SHA256, self.address.as_bytes());
        let suffix = hex_simd::encode_to_string(&hash.as_ref()[..8], hex_simd::AsciiCase::Lower);
        format!("{}_{suffix}", kind.stem())
    }
}

fn append(response: &mut HeaderMap, cookie: &CookieBuilder<'_>) {
    let value = HeaderValue::try_from(cookie.to_string());
    response.append(SET_COOKIE, value.expect("names, tokens and addresses are plain ASCII"));
}
