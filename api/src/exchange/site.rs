//! The address at which a client reached the server, and the session cookie for that address.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::FromRequestParts;
use cookie::SameSite;
use http::HeaderMap;
use http::header::{HOST, ORIGIN};
use http::request::Parts;
use skep_ports::secret::Secret;

use crate::app::App;
use crate::auth::credentials::{Credentials, SESSION_COOKIE};
use crate::limits;
use crate::request::context::Transport;
use crate::request::cookies::CookieNaming;

const FLOW_COOKIE: &str = "skep_sign_in";

/// The cookie of one sign-in at a provider.
pub(crate) struct FlowCookie {
    /// The end of its name.
    pub(crate) suffix: String,
    pub(crate) value: String,
}

/// The server as one request sees it.
pub(crate) struct Site {
    /// The configured URL, or else the request's own. It has no trailing slash.
    pub(crate) url: String,
    pub(crate) cookies: CookieNaming,
}

impl FromRequestParts<App> for Site {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Infallible> {
        Ok(Self::of(parts, app))
    }
}

impl Site {
    pub(crate) fn of(parts: &Parts, app: &App) -> Self {
        let transport = parts.extensions.get::<Transport>();
        let is_https = app.is_https(transport.is_some_and(|transport| transport.secure));
        let url = match &app.options().public_url {
            Some(url) => url.trim_end_matches('/').to_owned(),
            None => url_of(&parts.headers, is_https),
        };
        let cookies = if is_https { CookieNaming::HostPrefixed } else { CookieNaming::Plain };
        Self { url, cookies }
    }

    /// Returns true if a form comes from a page on plain HTTP, where browsers drop this site's
    /// cookies. They send `Sec-Fetch-Site` only to secure addresses.
    pub(crate) fn loses_cookies(&self, headers: &HeaderMap) -> bool {
        matches!(self.cookies, CookieNaming::HostPrefixed)
            && !headers.contains_key("sec-fetch-site")
            && headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"http://"))
    }

    /// Returns the session that the browser has sent.
    pub(crate) fn session(&self, headers: &HeaderMap) -> Credentials {
        Credentials::from_cookie(headers, self.cookies)
    }

    /// Returns the `Set-Cookie` value that stores a session or, with `None`, removes it.
    pub(crate) fn cookie(&self, session: Option<&Secret>) -> String {
        let (value, lifetime) = session.map_or(("", Duration::ZERO), |session| {
            (session.expose(), limits::BROWSER_SESSION_LIFETIME)
        });
        self.cookies
            .build(SESSION_COOKIE, value)
            .max_age(lifetime.try_into().unwrap_or_default())
            .http_only(true)
            .same_site(SameSite::Strict)
            .to_string()
    }

    /// Returns the `Set-Cookie` value that stores a sign-in at a provider or, if empty, removes it.
    /// The browser must send it when it returns from the provider's site.
    pub(crate) fn flow_cookie(&self, suffix: &str, value: &str) -> String {
        let lifetime = if value.is_empty() { Duration::ZERO } else { limits::STEP_LIFETIME };
        self.cookies
            .build(&format!("{FLOW_COOKIE}{suffix}"), value)
            .max_age(lifetime.try_into().unwrap_or_default())
            .http_only(true)
            .same_site(SameSite::Lax)
            .to_string()
    }

    /// Returns the sign-ins at providers that the browser has sent, oldest first.
    pub(crate) fn flows(&self, headers: &HeaderMap) -> Vec<FlowCookie> {
        let names = self.cookies.names(headers).filter(|name| name.starts_with(FLOW_COOKIE));
        let flows = names.take(limits::PROVIDER_COOKIES_READ).filter_map(|name| {
            let value = self.cookies.read(headers, &name)?;
            Some(FlowCookie { suffix: name[FLOW_COOKIE.len()..].to_owned(), value })
        });
        flows.collect()
    }

    pub(crate) fn issuer(&self) -> String {
        format!("{}/oidc", self.url)
    }
}

/// Reconstructs the server's base URL from the `Host` header.
pub(crate) fn url_of(headers: &HeaderMap, secure: bool) -> String {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
    format!("{}://{host}", if secure { "https" } else { "http" })
}
