//! Builds the requests of the tests.

use std::net::SocketAddr;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::request::Builder;
use http::{Request, Response};
use serde_json::Value;

use super::{Node, PASSWORD, TestResponse};

/// The caller of a request.
#[derive(Clone, Copy)]
pub(crate) enum By<'a> {
    Stranger,
    /// A user who sends this login with [`PASSWORD`].
    Login(&'a str),
    Token(&'a str),
}

impl By<'_> {
    pub(crate) fn request(self, method: &str, uri: &str) -> TestRequest {
        let head = Request::builder().method(method).uri(uri);
        let request = TestRequest { head, body: Body::empty() };
        let authorization = match self {
            Self::Stranger => return request,
            Self::Login(login) => {
                format!("Basic {}", STANDARD.encode(format!("{login}:{PASSWORD}")))
            }
            Self::Token(token) => format!("Bearer {token}"),
        };
        request.header("authorization", &authorization)
    }
}

/// A request that has not been sent yet.
pub(crate) struct TestRequest {
    head: Builder,
    body: Body,
}

impl TestRequest {
    pub(crate) fn header(self, name: &str, value: &str) -> Self {
        Self { head: self.head.header(name, value.as_bytes()), ..self }
    }

    pub(crate) fn header_if(self, name: &str, value: Option<&str>) -> Self {
        value.into_iter().fold(self, |request, value| request.header(name, value))
    }

    pub(crate) fn headers(self, headers: &[(&str, &str)]) -> Self {
        headers.iter().fold(self, |request, (name, value)| request.header(name, value))
    }

    /// Names the host `here`, which answers use for their own addresses.
    pub(crate) fn here(self) -> Self {
        self.header("host", "here")
    }

    /// Sets the IP address of the client.
    pub(crate) fn remote(self, address: &str) -> Self {
        let remote = SocketAddr::new(address.parse().expect("an address"), 1);
        Self { head: self.head.extension(remote), ..self }
    }

    pub(crate) fn body(self, body: impl Into<Body>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Sets the body, unless the value is null.
    pub(crate) fn json(self, value: &Value) -> Self {
        if value.is_null() { self } else { self.body(value.to_string()) }
    }

    pub(crate) fn build(self) -> Request<Body> {
        self.head.body(self.body).expect("a request")
    }

    pub(crate) async fn send(self, node: &Node) -> TestResponse {
        node.send(self.build()).await
    }

    /// See [`Node::open`].
    pub(crate) async fn open(self, node: &Node) -> Response<Body> {
        node.open(self.build()).await
    }
}
