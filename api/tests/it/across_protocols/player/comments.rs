//! Writes and reads the comments on files, for which there is only the chat's socket.

use serde_json::{Value, json};

use super::facts::lineage;
use super::{Played, Player};
use crate::across_protocols::places::Spot;
use crate::across_protocols::protocols::{Client, Protocol};
use crate::across_protocols::steps::{Actor, User};
use crate::people_fixtures::text_of;
use crate::rest::socket::{Server, receive, send};

impl Player<'_> {
    pub(super) async fn comment(&mut self, user: User, at: Spot) -> Played {
        let found = self.now().ids.get(&at.place(user)).cloned();
        let Some(uuid) = found.filter(|_| !self.oracle.is_suspended(user)) else {
            return Ok(false);
        };
        let text = format!("comment in step {}", self.snapshots.len());
        let client = self.world.client(Actor { user, via: Protocol::Rest });
        let requests = [
            json!({"@type": "JOIN", "Room": room(&uuid)}),
            json!({"@type": "POST", "Message": {"RoomUuid": uuid, "Message": text}}),
        ];
        exchange(&client, &requests).await;
        self.commented.insert(lineage(&uuid).to_owned());
        Ok(comments_on(&client, &uuid).await.contains(&text))
    }
}

/// Returns the comments that a user can read on a file.
pub(super) async fn comments_on(client: &Client<'_>, uuid: &str) -> Vec<String> {
    let replies = exchange(client, &[json!({"@type": "HISTORY", "Room": room(uuid)})]).await;
    let comments = replies.iter().filter(|it| it["Message"].is_string());
    comments.map(|it| text_of(&it["Message"])).collect()
}

fn room(uuid: &str) -> Value {
    json!({"Type": "NODE", "RoomTypeObject": uuid})
}

/// Sends requests on a new socket, and returns all replies. The socket answers in order, so the
/// refusal of one more request marks their end.
async fn exchange(client: &Client<'_>, requests: &[Value]) -> Vec<Value> {
    let server = Server::start(&client.world.node).await;
    let mut socket = server.connect("/ws/chat").await;
    send(&mut socket, &json!({"@type": "subscribe", "jwt": client.account.person.token})).await;
    let end = json!({"@type": "END", "Message": {"Info": {"ClientId": "end"}}});
    for request in requests.iter().chain([&end]) {
        send(&mut socket, request).await;
    }
    let mut replies = Vec::new();
    while let Ok(reply) = receive(&mut socket).await
        && reply["ClientId"] != "end"
    {
        replies.push(reply);
    }
    drop(socket);
    server.close_listener();
    replies
}
