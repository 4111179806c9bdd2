//! The Cells event WebSocket `/ws/event`, which reports changes in all workspaces that the client
//! may read.
//!
//! The client authenticates with a `subscribe` message that carries a token. It can later subscribe
//! again with a fresh token, or stop the events with `unsubscribe`. Events have no positions, so
//! clients that must not miss a change should use `/a/changes` instead.
//!
//! Source: RFC 6455.

use axum::Router;
use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{WebSocketUpgrade, close_code};
use axum::response::{IntoResponse, Response};
use axum::routing::any;

use crate::app::App;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::rest::wire::{Context, RestFailure};

mod socket;
mod subscription;

use socket::Socket;

pub(crate) fn routes() -> Router<App> {
    // Parts of the Cells documentation use the plural.
    Router::new().route("/ws/event", any(event)).route("/ws/events", any(event))
}

async fn event(
    State(app): State<App>,
    context: Context,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, RestFailure> {
    let upgrade = upgrade.map_err(|rejection| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("expected a WebSocket upgrade over HTTP/1.1: {}", rejection.body_text()),
        )
    })?;
    let greeting = app.open_anonymous_socket(context.remote)?;
    let upgrade = upgrade
        .max_message_size(limits::SOCKET_MESSAGE_BYTES)
        .max_frame_size(limits::SOCKET_MESSAGE_BYTES);
    Ok(upgrade
        .on_upgrade(move |socket| async move {
            Socket::new(app, context.0, socket, greeting).run().await;
        })
        .into_response())
}

/// The reason for closing a socket, which determines the close code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CloseReason {
    /// The client disconnected or stopped responding.
    Gone,
    /// The node is shutting down.
    Stopping,
    /// The client's message or credentials were rejected.
    Refused,
}

impl CloseReason {
    fn code(self) -> u16 {
        match self {
            Self::Gone => close_code::NORMAL,
            Self::Stopping => close_code::AWAY,
            Self::Refused => close_code::POLICY,
        }
    }
}
