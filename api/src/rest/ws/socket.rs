//! The message loop of one event or chat socket.
//!
//! Invariants:
//!
//! - No event is sent before the client has authenticated, or more than a minute after it has lost
//!   access.
//! - An unauthenticated client takes none of the slots for signed-in users, and cannot extend its
//!   deadline by sending messages.

use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, WebSocket};
use serde::Deserialize;
use serde_json::Value;
use skep_admission::budget::BudgetPermit;
use skep_admission::fair_share;
use skep_admission::slots::Slot;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

use super::chat::ChatSession;
use super::idle_checks::aligned;
use super::subscription::{Subscription, SubscriptionEvent};
use super::unsent::UnsentMessage;
use super::{CloseReason, SocketKind, is_transient};
use crate::app::App;
use crate::auth::credentials::Credentials;
use crate::exchange::wire::log;
use crate::limits;
use crate::request::context::RequestContext;

/// A message from the client.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ClientMessage {
    #[serde(rename = "@type")]
    kind: String,
    jwt: String,
}

/// The budget slot that a socket occupies.
enum SocketSlot {
    /// A slot for clients that have not authenticated yet.
    Anonymous { _slot: Slot },
    /// A feed slot of the first account that subscribed on this socket. The socket stays charged to
    /// that account.
    Account { _slot: BudgetPermit<RecordId> },
}

pub(super) struct Socket {
    app: App,
    context: RequestContext,
    socket: WebSocket,
    slot: SocketSlot,
    kind: SocketKind,
    subscription: Option<Subscription>,
    chat: Option<ChatSession>,
    /// The deadline for the client's `subscribe` message.
    subscribe_by: Instant,
    last_received: Instant,
}

/// The event that woke up the message loop.
enum SocketWakeup {
    Received(Option<Result<Message, axum::Error>>),
    Event(SubscriptionEvent),
    Chat(Result<Vec<Value>, Failure>),
    Tick,
    Stopping,
}

impl Socket {
    pub(super) fn new(
        app: App,
        context: RequestContext,
        kind: SocketKind,
        socket: WebSocket,
        greeting: Slot,
    ) -> Self {
        let now = Instant::now();
        let subscribe_by = now + limits::SOCKET_SUBSCRIBE_WAIT;
        Self {
            app,
            context,
            socket,
            slot: SocketSlot::Anonymous { _slot: greeting },
            kind,
            subscription: None,
            chat: None,
            subscribe_by,
            last_received: now,
        }
    }

    /// Serves the client until either side closes the socket.
    pub(super) async fn run(mut self) {
        let end = match self.serve().await {
            Ok(end) => end,
            Err(failure) => {
                log(&failure);
                let name = if self.kind == SocketKind::Chat { "chat" } else { "event" };
                self.app.refusals().note(&failure, &self.context, format!("GET /ws/{name}"));
                let error = serde_json::json!({"@type": "error", "error": failure.to_string()});
                self.send(Message::Text(error.to_string().into())).await;
                CloseReason::Refused
            }
        };
        let frame = CloseFrame { code: end.code(), reason: "".into() };
        self.send(Message::Close(Some(frame))).await;
    }

    async fn serve(&mut self) -> Result<CloseReason, Failure> {
        let draining = self.app.draining().clone();
        let mut tick =
            interval_at(Instant::now() + aligned(Duration::ZERO), limits::FEED_HEARTBEAT);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            fair_share::pause().await;
            let next = tokio::select! {
                sent = self.socket.recv() => SocketWakeup::Received(sent),
                event = next_event(&mut self.subscription) => SocketWakeup::Event(event),
                replies = next_in_chat(&mut self.chat) => SocketWakeup::Chat(replies),
                _time = tick.tick() => SocketWakeup::Tick,
                () = draining.cancelled() => SocketWakeup::Stopping,
            };
            let stays_open = match next {
                SocketWakeup::Stopping => return Ok(CloseReason::Stopping),
                SocketWakeup::Received(None | Some(Ok(Message::Close(_)))) => {
                    return Ok(CloseReason::Gone);
                }
                SocketWakeup::Received(Some(Err(error))) => {
                    return Err(Failure::new(
                        ErrorCode::BadRequest,
                        format!("invalid WebSocket message: {error}"),
                    ));
                }
                // Send the pong here, with a timeout. The library's automatic pongs would pile up
                // in memory if the client does not read them.
                SocketWakeup::Received(Some(Ok(Message::Ping(data)))) => {
                    self.last_received = Instant::now();
                    self.send(Message::Pong(data)).await
                }
                SocketWakeup::Received(Some(Ok(message))) => {
                    self.last_received = Instant::now();
                    let replies = self.handle_message(message).await?;
                    self.send_all(replies).await?
                }
                SocketWakeup::Chat(replies) => self.send_all(replies?).await?,
                SocketWakeup::Event(SubscriptionEvent::WorkspacesChanged) => {
                    if let Some(subscription) = &mut self.subscription {
                        subscription.refresh_now().await?;
                    }
                    true
                }
                SocketWakeup::Event(SubscriptionEvent::Event(message)) => {
                    self.send(Message::Text(message.text.into())).await
                }
                SocketWakeup::Event(SubscriptionEvent::Ended(failure)) => return Err(failure),
                SocketWakeup::Tick => self.heartbeat().await?,
            };
            if !stays_open {
                return Ok(CloseReason::Gone);
            }
        }
    }

    async fn handle_message(&mut self, message: Message) -> Result<Vec<Value>, Failure> {
        let text = match message {
            Message::Text(text) => text,
            Message::Binary(_) => {
                return Err(Failure::new(
                    ErrorCode::BadRequest,
                    "binary messages are not supported; send JSON as text",
                ));
            }
            Message::Ping(_) | Message::Pong(_) | Message::Close(_) => return Ok(Vec::new()),
        };
        let sent: ClientMessage = serde_json::from_str(text.as_str()).map_err(|error| {
            Failure::new(ErrorCode::BadRequest, format!("a message must be a JSON object: {error}"))
        })?;
        match sent.kind.as_str() {
            "subscribe" => {
                let credentials = Credentials::bearer(&sent.jwt).ok_or_else(|| {
                    Failure::new(ErrorCode::Unauthorized, "subscribe: send an access token as jwt")
                })?;
                let caller = self.app.caller_by(&credentials, &self.context.continued()).await?;
                if matches!(self.slot, SocketSlot::Anonymous { .. }) {
                    self.slot = SocketSlot::Account { _slot: self.app.open_feed()? };
                    fair_share::leave_flight();
                }
                match self.kind {
                    SocketKind::Chat => {
                        self.chat = Some(ChatSession::start(caller, self.chat.take())?);
                    }
                    SocketKind::Events => {
                        self.subscription = Some(Subscription::start(caller).await?);
                    }
                }
                Ok(Vec::new())
            }
            "unsubscribe" => {
                if self.subscription.take().is_some() || self.chat.take().is_some() {
                    self.subscribe_by = Instant::now() + limits::SOCKET_SILENCE;
                }
                Ok(Vec::new())
            }
            other => {
                if let Some(chat) = &mut self.chat {
                    return chat.handle(text.as_str()).await;
                }
                let why = format!(
                    "@type {other:?} is unknown; send subscribe with a jwt, or unsubscribe"
                );
                Err(Failure::new(ErrorCode::BadRequest, why))
            }
        }
    }

    /// Checks that the client has subscribed in time, still has access and still responds, and then
    /// pings it. Returns false if the socket should be closed.
    async fn heartbeat(&mut self) -> Result<bool, Failure> {
        if let Some(subscription) = &mut self.subscription {
            subscription.refresh().await?;
        } else if let Some(chat) = &mut self.chat {
            // A temporary failure can be ignored here. Each delivery is authorized separately, so
            // no message leaks in the meantime.
            chat.refresh()
                .await
                .or_else(|why| if is_transient(&why) { Ok(()) } else { Err(why) })?;
        } else if Instant::now() > self.subscribe_by {
            return Err(Failure::new(
                ErrorCode::BodyTooSlow,
                "subscribe: timed out waiting for a token",
            ));
        }
        let is_responsive = self.last_received.elapsed() < limits::SOCKET_SILENCE;
        Ok(is_responsive && self.send(Message::Ping(bytes::Bytes::new())).await)
    }

    async fn send_all(&mut self, messages: Vec<Value>) -> Result<bool, Failure> {
        let charged = messages.into_iter().map(|message| UnsentMessage::new(&self.app, &message));
        for message in charged.collect::<Result<Vec<_>, _>>()? {
            if !self.send(Message::Text(message.text.into())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends a message. Returns false if that fails or the client does not read it in time.
    async fn send(&mut self, message: Message) -> bool {
        const SEND_WAIT: Duration = limits::SOCKET_SEND_WAIT;
        matches!(timeout(SEND_WAIT, self.socket.send(message)).await, Ok(Ok(())))
    }
}

/// Waits for new messages in the joined rooms. Never completes if there is no chat.
async fn next_in_chat(chat: &mut Option<ChatSession>) -> Result<Vec<Value>, Failure> {
    match chat {
        Some(chat) => chat.next().await,
        None => std::future::pending().await,
    }
}

/// Waits for the next message of the subscription. Never completes if there is no subscription.
async fn next_event(subscription: &mut Option<Subscription>) -> SubscriptionEvent {
    match subscription {
        Some(subscription) => subscription.next_event().await,
        None => std::future::pending().await,
    }
}
