//! A list to which clients append: the comments on a folder, over the chat's WebSocket.

use futures_util::{SinkExt, StreamExt};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::visit::{REQUEST_LIMIT, Visit};
use crate::chaos::history::KeyAction;
use crate::chaos::{require, text};
use crate::client::Outcome;

/// The length at which a list stops growing, so that one page of the chat's history holds it.
const LENGTH_MAX: usize = 60;

struct CommentSocket {
    stream: WebSocketStream<TcpStream>,
    /// The id of the folder, which changes when its home moves.
    room: String,
}

impl Visit<'_> {
    pub(super) async fn read_list(&self) -> Result<Vec<u64>, String> {
        let mut socket = self.ask_room("HISTORY").await?;
        let mut numbers = Vec::new();
        loop {
            let frame = socket.receive().await?;
            if frame["@type"] == "HISTORY" {
                return Ok(numbers);
            }
            numbers.insert(0, super::field(&frame, "Message")?.parse().map_err(text)?);
        }
    }

    pub(super) async fn append(&self, length: usize) -> Result<(), String> {
        if length >= LENGTH_MAX {
            return Ok(());
        }
        let mut socket = self.ask_room("JOIN").await?;
        require(socket.receive().await?["@type"] == "ROOM_UPDATE", "the room is closed")?;
        let (number, called) = (self.workload.fresh_number(), self.workload.now());
        let (room, comment) = (&socket.room, number.to_string());
        let message = json!({"RoomUuid": room, "Message": comment, "Info": {"ClientId": comment}});
        let posted = async {
            socket.send(json!({"@type": "POST", "Message": message})).await?;
            loop {
                let frame = socket.receive().await?;
                if frame["Message"] == comment {
                    return Ok(Outcome::Acknowledged);
                }
                if frame["@type"] == "error" {
                    let is_vague = frame["code"] == "unknown" || frame["code"] == "internal";
                    require(frame["ClientId"] == comment && !is_vague, &frame)?;
                    return Ok(Outcome::Refused(StatusCode::CONFLICT, frame.to_string()));
                }
            }
        };
        self.record(
            called,
            KeyAction::Append(number),
            posted.await.unwrap_or_else(Outcome::Unknown),
        )
    }

    /// Opens a socket and sends one request about the room.
    async fn ask_room(&self, request: &str) -> Result<CommentSocket, String> {
        let address = self.client.base().trim_start_matches("http://");
        let opening = async {
            let stream = TcpStream::connect(address).await.map_err(text)?;
            stream.set_nodelay(true).map_err(text)?;
            client_async(format!("ws://{address}/ws/chat"), stream).await.map_err(text)
        };
        let room = self.folder_id().await?;
        let stream = timeout(REQUEST_LIMIT, opening).await.map_err(text)??.0;
        let mut socket = CommentSocket { stream, room };
        socket.send(json!({"@type": "subscribe", "jwt": self.site().owner.token})).await?;
        let room = json!({"Type": "NODE", "RoomTypeObject": socket.room});
        socket.send(json!({"@type": request, "Room": room})).await?;
        Ok(socket)
    }

    async fn folder_id(&self) -> Result<String, String> {
        let site = self.site();
        let path = format!("/a/tree/stat/{}", site.folder);
        let found = self.client.rest(&site.owner.token, Method::GET, &path, None);
        let (_status, found) = timeout(REQUEST_LIMIT, found).await.map_err(text)??;
        super::field(&found["Node"], "Uuid")
    }
}

impl CommentSocket {
    async fn send(&mut self, frame: Value) -> Result<(), String> {
        self.stream.send(Message::text(frame.to_string())).await.map_err(text)
    }

    async fn receive(&mut self) -> Result<Value, String> {
        loop {
            let next = timeout(REQUEST_LIMIT, self.stream.next()).await.map_err(text)?;
            if let Message::Text(frame) = next.ok_or("the socket has closed")?.map_err(text)? {
                return serde_json::from_str(&frame).map_err(text);
            }
        }
    }
}
