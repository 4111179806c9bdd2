//! The Cells event WebSocket `/ws/event`, which reports changes in all workspaces that the client
//! may read, and the chat WebSocket `/ws/chat`.
//!
//! The client authenticates with a `subscribe` message that carries a token. It can later subscribe
//! again with a fresh token, or stop the events with `unsubscribe`. Events have no positions, so
//! clients that must not miss a change should use `/a/changes` instead.
//!
//! Source: RFC 6455.

use std::sync::Arc;

use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{WebSocketUpgrade, close_code};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Extension, Router};
use futures_util::FutureExt;
use skep_admission::fair_share::Meter;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::protocols::Interface;
use skep_ports::protocols::ProtocolMeter;

use crate::app::App;
use crate::exchange::read_pacer::ReadPacer;
use crate::exchange::wire::{Context, RestFailure};
use crate::limits;

mod account_events;
mod chat;
mod idle_checks;
mod socket;
mod subscription;
mod unsent;

use socket::Socket;

pub(crate) fn routes() -> Router<App> {
    let (events, chat) = (Extension(SocketKind::Events), Extension(SocketKind::Chat));
    // Parts of the Cells documentation use the plural.
    Router::new()
        .route("/ws/event", any(open).layer(events))
        .route("/ws/events", any(open).layer(events))
        .route("/ws/chat", any(open).layer(chat))
        .route("/ws/chats", any(open).layer(chat))
}

async fn open(
    State(app): State<App>,
    Extension(kind): Extension<SocketKind>,
    pacer: Option<Extension<Arc<ReadPacer>>>,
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
        .read_buffer_size(limits::SOCKET_MESSAGE_BYTES)
        .max_message_size(limits::SOCKET_MESSAGE_BYTES)
        .max_frame_size(limits::SOCKET_MESSAGE_BYTES);
    Ok(upgrade
        .on_upgrade(move |socket| async move {
            let protocol = app.service().node().protocols().get(Interface::Socket);
            let _open = protocol.map(ProtocolMeter::open);
            let evicted = greeting.connection.evicted().clone();
            let meter = Meter::of_socket(app.service().metadata().shares());
            let client = context.remote;
            let mut serving = Socket::new(app, context.0, kind, socket, greeting).run().boxed();
            // The pacer is inside the meter, so the connection pays for all work too. Only that can
            // pause a client whose frames never complete a message.
            let paced = async {
                match pacer {
                    Some(Extension(pacer)) => {
                        pacer.dedicate_to(client);
                        pacer.run(serving.as_mut()).await;
                    }
                    None => serving.await,
                }
            };
            evicted.run_until_cancelled(meter.run_while_it_fits(paced)).await;
        })
        .into_response())
}

/// The protocol that a socket speaks after `subscribe`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SocketKind {
    Events,
    Chat,
}

/// Returns true for a temporary failure that leaves a socket open, such as an election.
fn is_transient(failure: &Failure) -> bool {
    matches!(failure.code, ErrorCode::Unavailable | ErrorCode::TooBusy)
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
