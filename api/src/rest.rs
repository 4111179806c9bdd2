//! The REST API: the Cells v4 endpoints under `/a`, and Skep's own under `/a/skep`.

use http::Uri;
use skep_ports::error_code::{ErrorCode, Failure};

pub(crate) mod activity;
pub(crate) mod admin;
pub(crate) mod calls;
pub(crate) mod cells_fields;
mod compressed;
pub(crate) mod files;
pub(crate) mod frontend;
pub(crate) mod jobs;
mod known_fields;
pub(crate) mod messages;
pub(crate) mod office;
pub mod openapi;
pub(crate) mod page;
pub(crate) mod people;
pub(crate) mod rights;
pub(crate) mod security;
pub(crate) mod session;
pub(crate) mod sharing;
pub(crate) mod sign_in;
pub(crate) mod tokens;
pub(crate) mod users;
pub(crate) mod workspaces;
pub(crate) mod ws;

use crate::exchange::wire::RestFailure;

/// Responds with 404 to a path that matches no route.
pub(crate) async fn unknown(uri: Uri) -> RestFailure {
    Failure::new(
        ErrorCode::NotFound,
        format!("{}: this server has no such call; see /openapi.json", uri.path()),
    )
    .into()
}

/// Responds with 405 to a method that the route does not support.
pub(crate) async fn wrong_method(method: http::Method, uri: Uri) -> RestFailure {
    Failure::new(
        ErrorCode::MethodNotAllowed,
        format!("{}: the method {method} is not allowed; see /openapi.json", uri.path()),
    )
    .into()
}
