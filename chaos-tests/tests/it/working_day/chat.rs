//! A chat client that continues on another node from the last position that it has seen.

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::LIMIT;

pub(crate) struct ChatClient {
    token: String,
    room: String,
    socket: Option<WebSocketStream<TcpStream>>,
    position: Option<Value>,
    /// Every text that has arrived, in order. Duplicates are not removed.
    pub(crate) heard: Vec<String>,
    /// The pieces of those texts that mention somebody. Every second piece is a mention.
    pub(crate) pieces: Vec<Vec<String>>,
}

impl ChatClient {
    pub(super) fn new(token: &str, room: &str) -> Self {
        let (token, room) = (token.to_owned(), room.to_owned());
        Self { token, room, socket: None, position: None, heard: Vec::new(), pieces: Vec::new() }
    }

    /// Creates a client that also hears the messages from before it joins.
    pub(crate) fn from_start(token: &str, room: &str) -> Self {
        Self { position: Some(json!("0")), ..Self::new(token, room) }
    }

    pub(crate) async fn join(&mut self, node: &Client) {
        let address = node.base().trim_start_matches("http://");
        let stream = TcpStream::connect(address).await.expect("the node listens");
        let opened = client_async(format!("ws://{address}/ws/chat"), stream).await;
        self.socket = Some(opened.expect("the node speaks WebSocket").0);
        self.send(json!({"@type": "subscribe", "jwt": self.token})).await;
        let room = json!({"Type": "WORKSPACE", "RoomTypeObject": self.room});
        let mut join = json!({"@type": "JOIN", "Room": room});
        if let Some(position) = &self.position {
            join["Position"] = position.clone();
        }
        self.send(join).await;
        let joined = self.receive().await.expect("the socket is open");
        assert_eq!(joined["@type"], "ROOM_UPDATE", "{joined}");
        self.position.get_or_insert_with(|| joined["Position"].clone());
    }

    /// Sends a text, which is also its client id. Sending it again must not post it again.
    pub(crate) async fn post(&mut self, text: &str) {
        let message = json!({"RoomUuid": self.room, "Message": text, "Info": {"ClientId": text}});
        self.send(json!({"@type": "POST", "Message": message})).await;
    }

    /// Listens until a text has arrived. If the socket breaks, continues on `spare`.
    pub(crate) async fn hear(&mut self, text: &str, spare: &Client) {
        while !self.heard.iter().any(|heard| heard == text) {
            match self.receive().await {
                Some(frame) if frame["Message"].is_string() => {
                    self.heard.push(super::text(&frame["Message"]));
                    if let Some(pieces) = frame["Pieces"].as_array() {
                        self.pieces.push(pieces.iter().map(super::text).collect());
                    }
                    self.position = Some(frame["Position"].clone());
                }
                Some(frame) if frame["@type"] != "error" => {}
                Some(_) | None => self.join(spare).await,
            }
        }
    }

    async fn send(&mut self, frame: Value) {
        let socket = self.socket.as_mut().expect("the client has joined");
        socket.send(Message::text(frame.to_string())).await.expect("the socket is open");
    }

    /// Returns the next frame, or `None` if the socket has closed.
    pub(super) async fn receive(&mut self) -> Option<Value> {
        let socket = self.socket.as_mut()?;
        let frame = async {
            loop {
                if let Message::Text(text) = socket.next().await?.ok()? {
                    return Some(serde_json::from_str(&text).expect("a frame is JSON"));
                }
            }
        };
        timeout(LIMIT, frame).await.expect("a frame arrives in time")
    }
}
