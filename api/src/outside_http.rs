//! The HTTP client for other servers: OpenID providers, the office editor, the receivers of
//! webhooks and the token endpoint for mail.

use std::error::Error;
use std::net::IpAddr;

use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, Response, Url};
use rustls::ClientConfig;

/// Says whether requests pass the proxy that the environment names.
#[derive(Clone, Copy)]
pub(crate) enum Proxy<'a> {
    Never,
    /// They do, unless this address is on the node's own machine.
    UnlessLoopback(&'a str),
}

/// Begins a client that follows no redirect, so that only the configured server gets a request.
pub(crate) fn client(trust: ClientConfig, proxy: Proxy<'_>) -> ClientBuilder {
    let builder = Client::builder()
        .tls_backend_preconfigured(trust)
        .redirect(Policy::none())
        .user_agent("skep");
    match proxy {
        Proxy::UnlessLoopback(url) if !is_loopback(url) => builder,
        Proxy::UnlessLoopback(_) | Proxy::Never => builder.no_proxy(),
    }
}

/// Reads the body of an answer, or returns `None` as soon as it has more than `limit` bytes.
pub(crate) async fn body(mut answer: Response, limit: usize) -> reqwest::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let Some(piece) = answer.chunk().await? {
        body.extend_from_slice(&piece);
        if body.len() > limit {
            return Ok(None);
        }
    }
    Ok(Some(body))
}

/// Returns the innermost cause, because the outer ones say only that a request failed.
pub(crate) fn innermost<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}

pub(crate) fn is_loopback(url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
