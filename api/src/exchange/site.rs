//! The address at which a client reached the server, and the session cookie for that address.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::FromRequestParts;
use cookie::{Cookie, SameSite};
use http::HeaderMap;
use http::header::HOST;
use http::request::Parts;

use crate::app::App;
use crate::auth::credentials::{HOST_COOKIE_PREFIX, SESSION_COOKIE};
use crate::limits;
use crate::request::context::Transport;
use crate::secret::Secret;

/// The server as one request sees it.
pub(crate) struct Site {
    /// The configured URL, or else the request's own. It has no trailing slash.
    pub(crate) url: String,
    is_https: bool,
}

impl FromRequestParts<App> for Site {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Infallible> {
        let transport = parts.extensions.get::<Transport>();
        let is_https = app.is_https(transport.is_some_and(|transport| transport.secure));
        let url = match &app.options().public_url {
            Some(url) => url.trim_end_matches('/').to_owned(),
            None => url_of(&parts.headers, is_https),
        };
        Ok(Self { url, is_https })
    }
}

impl Site {
    /// Returns the `Set-Cookie` value that stores a session or, with `None`, removes it.
    pub(crate) fn cookie(&self, session: Option<&Secret>) -> String {
        let prefix = if self.is_https { HOST_COOKIE_PREFIX } else { "" };
        let (value, lifetime) = session.map_or(("", Duration::ZERO), |session| {
            (session.expose(), limits::BROWSER_SESSION_LIFETIME)
        });
        Cookie::build((format!("{prefix}{SESSION_COOKIE}"), value))
            .path("/")
            .max_age(lifetime.try_into().unwrap_or_default())
            .http_only(true)
            .same_site(SameSite::Strict)
            .secure(self.is_https)
            .to_string()
    }

    /// Returns the `Set-Cookie` value that stores a sign-in at a provider or, if empty, removes it.
    /// The browser must send it when it returns from the provider's site.
    pub(crate) fn flow_cookie(&self, value: &str) -> String {
        let lifetime = if value.is_empty() { Duration::ZERO } else { limits::STEP_LIFETIME };
        Cookie::build((self.flow_cookie_name(), value))
            .path("/")
            .max_age(lifetime.try_into().unwrap_or_default())
            .http_only(true)
            .same_site(SameSite::Lax)
            .secure(self.is_https)
            .to_string()
    }

    pub(crate) fn flow_cookie_name(&self) -> String {
        format!("{}skep_sign_in", if self.is_https { HOST_COOKIE_PREFIX } else { "" })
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
