//! The rooms that one `/ws/chat` socket has joined, and the messages of its protocol.
//!
//! Invariant: a room's position advances only together with the messages that are handed to the
//! socket, so each is delivered once and in order.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::select_all;
use serde::Deserialize;
use serde_json::{Value, json};
use skep_admission::budget::BudgetPermit;
use skep_metadata::keys::{Room, SignalKey};
use skep_metadata::state::people::label_of;
use skep_metadata::wire::meta::v1::{MessageRecord, MessagesQuery};
use skep_placement::ids::{EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::{Instant, sleep_until};

use super::is_transient;
use crate::app::Caller;
use crate::app::presence::Attendance;
use crate::auth::rights::ReadAccount;
use crate::exchange::wire::{log, number, seconds};
use crate::limits;
use crate::service::activity::chat::{NewMessage, OpenRoom};
use crate::service::group_watch::GroupWatch;
use crate::service::people::identity::record_id;
use crate::service::people::malformed;

/// A message from the client.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ChatRequest {
    #[serde(rename = "@type")]
    kind: String,
    room: SentRoom,
    message: SentChatMessage,
    /// JOIN delivers everything after this position. Without it, delivery starts now. READ marks
    /// everything up to it as read.
    position: Option<ChatPosition>,
    /// JOIN also delivers READ whenever the user has read further, through any client.
    with_reads: bool,
    /// HISTORY sends the messages before this position. Without it, it sends the newest.
    before: Option<ChatPosition>,
}

#[derive(Clone, Copy, Deserialize)]
struct ChatPosition(#[serde(deserialize_with = "number")] i64);

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SentRoom {
    uuid: String,
    #[serde(rename = "Type")]
    kind: String,
    room_type_object: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SentChatMessage {
    uuid: String,
    room_uuid: String,
    message: String,
    info: BTreeMap<String, String>,
}

impl ChatRequest {
    fn room_uuid(&self) -> &str {
        let named = [&self.message.room_uuid, &self.room.room_type_object, &self.room.uuid];
        named.into_iter().find(|uuid| !uuid.is_empty()).map_or("", String::as_str)
    }

    fn client_id(&self) -> &str {
        self.message.info.get("ClientId").map_or("", String::as_str)
    }
}

impl ChatPosition {
    fn stamp(self) -> u64 {
        u64::try_from(self.0).unwrap_or(0)
    }
}

struct JoinedRoom {
    /// The id by which the client named the room.
    uuid: String,
    open: OpenRoom,
    watch: Arc<GroupWatch>,
    /// The stamp of the last message or deletion that was delivered.
    position: u64,
    /// The value that the room's signal (a stamp that grows with each new message) had before the
    /// room was last read to its end.
    signal: u64,
    /// The user's read mark as it was last delivered, or `None` if the client does not want it.
    read_until: Option<u64>,
    /// Keeps the user online in a cell's chat. Comments do not show who reads them.
    _attendance: Option<Arc<Attendance>>,
    _memory: BudgetPermit<RecordId>,
}

impl JoinedRoom {
    /// Returns the message that tells the client about a later read mark.
    fn advance_mark(&mut self, until: u64) -> Option<Value> {
        *self.read_until.as_mut().filter(|known| **known < until)? = until;
        Some(json!({"@type": "READ", "RoomUuid": self.uuid, "Position": until.to_string()}))
    }
}

/// The state of an authenticated chat socket.
pub(super) struct ChatSession {
    caller: Caller,
    rooms: Vec<JoinedRoom>,
    /// The earliest time at which the next ONLINE is answered.
    online_due: Instant,
}

impl ChatSession {
    /// Starts a session. If the client has only renewed its token, it stays in its rooms. Scoped
    /// tokens and link visitors are refused.
    pub(super) fn start(caller: Caller, previous: Option<Self>) -> Result<Self, Failure> {
        let _has_account = caller.own::<ReadAccount>()?;
        let caller = caller.for_socket();
        let previous = previous.filter(|previous| previous.caller.user() == caller.user());
        Ok(match previous {
            Some(previous) => Self { caller, ..previous },
            None => Self {
                caller,
                rooms: Vec::new(),
                online_due: Instant::now() + limits::PRESENCE_PAUSE,
            },
        })
    }

    /// Checks that the client is still signed in.
    pub(super) async fn refresh(&mut self) -> Result<(), Failure> {
        self.caller = self.caller.refreshed(&self.caller.context().continued()).await?;
        Ok(())
    }

    /// Returns the replies to a client's message. An error closes the socket.
    pub(super) async fn handle(&mut self, text: &str) -> Result<Vec<Value>, Failure> {
        let request: ChatRequest = serde_json::from_str(text)
            .map_err(|error| malformed(format!("the message is malformed: {error}")))?;
        match self.execute(&request).await {
            Err(failure) if failure.code != ErrorCode::Unauthorized => {
                let mut error = self.error(&failure, request.room_uuid());
                error["ClientId"] = request.client_id().into();
                Ok(vec![error])
            }
            replies => replies,
        }
    }

    async fn execute(&mut self, request: &ChatRequest) -> Result<Vec<Value>, Failure> {
        self.refresh().await?;
        let uuid = request.room_uuid();
        match request.kind.as_str() {
            "JOIN" => return self.join(request).await.map(|update| vec![update]),
            "HISTORY" => return self.history(request).await,
            "ONLINE" => return self.online(uuid).await.map(|online| vec![online]),
            "LEAVE" => self.rooms.retain(|room| room.uuid != uuid),
            "POST" => {
                let text = request.message.message.clone();
                let message = NewMessage { text, client_id: request.client_id().to_owned() };
                self.joined(uuid)?.post(&self.caller, message).await?;
            }
            "READ" => {
                let until = request.position.map_or(0, ChatPosition::stamp);
                self.joined(uuid)?.mark_read(&self.caller, until).await?;
            }
            "DELETE_MSG" => {
                self.joined(uuid)?.delete(&self.caller, parse_id(&request.message.uuid)?).await?;
            }
            _ => {
                return Err(malformed(
                    "@type: send JOIN, LEAVE, POST, HISTORY, READ, ONLINE or DELETE_MSG",
                ));
            }
        }
        Ok(Vec::new())
    }

    async fn join(&mut self, request: &ChatRequest) -> Result<Value, Failure> {
        let (uuid, open) = (request.room_uuid(), self.open(request).await?);
        let page = open.read(&mut self.caller, MessagesQuery::default()).await?;
        let (end, read_until) = (page.room_changed_at, page.read_until);
        let before =
            self.rooms.iter().find(|room| room.uuid == uuid && room.open.room == open.room);
        let before = before.map(|room| room.position);
        let position = request.position.map(ChatPosition::stamp).or(before).unwrap_or(end).min(end);
        self.rooms.retain(|room| room.uuid != uuid);
        let bytes: usize = self.rooms.iter().map(|room| room.open.memory_bytes()).sum();
        if self.rooms.len() >= limits::SOCKET_ROOMS || bytes > limits::SOCKET_WORKSPACES_BYTES {
            return Err(Failure::new(ErrorCode::LimitReached, "leave another room first"));
        }
        let memory = self.caller.app().hold_for_socket(open.memory_bytes())?;
        let room = self.room_json(uuid, &open)?;
        let (presence, user) = (self.caller.app().chat_presence(), self.caller.user());
        let attendance = match open.room {
            Room::Cell(cell) => Some(presence.enter(Attendance { cell, user })),
            Room::Entry(_) => None,
        };
        self.rooms.push(JoinedRoom {
            uuid: uuid.to_owned(),
            watch: self.caller.service().watch_group(open.datasource),
            open,
            position,
            signal: 0,
            read_until: request.with_reads.then_some(read_until),
            _attendance: attendance,
            _memory: memory,
        });
        Ok(json!({
            "@type": "ROOM_UPDATE",
            "Room": room,
            "Position": position.to_string(),
            "ReadUntil": read_until.to_string(),
        }))
    }

    async fn online(&mut self, uuid: &str) -> Result<Value, Failure> {
        let Room::Cell(cell) = self.joined(uuid)?.room else {
            return Err(malformed("Room: only the chat of a cell shows who is online"));
        };
        sleep_until(self.online_due).await;
        self.online_due = Instant::now() + limits::PRESENCE_PAUSE;
        let users = self.caller.app().chat_presence().everywhere(self.caller.service(), cell).await;
        let names = self.joined(uuid)?.other_members_among(&self.caller, users).await?;
        Ok(json!({"@type": "ONLINE", "RoomUuid": uuid, "Names": names}))
    }

    async fn history(&mut self, request: &ChatRequest) -> Result<Vec<Value>, Failure> {
        let (uuid, open) = (request.room_uuid(), self.open(request).await?);
        let before = request.before.map_or(u64::MAX, ChatPosition::stamp);
        let query = MessagesQuery { before, ..MessagesQuery::default() };
        let page = open.read(&mut self.caller, query).await?;
        let mut replies = messages_json(&self.caller, uuid, page.messages)?;
        let room = self.room_json(uuid, &open)?;
        replies.push(json!({"@type": "HISTORY", "Room": room, "More": page.more}));
        Ok(replies)
    }

    /// Waits until a room may have changed, and returns what is new in it.
    ///
    /// # Cancel safety
    /// No message is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Result<Vec<Value>, Failure> {
        let (signal, index) = self.changed_room().await;
        let room = &self.rooms[index];
        let query = MessagesQuery { after: Some(room.position), ..MessagesQuery::default() };
        let read = room.open.read(&mut self.caller, query).await;
        // The room goes to the end of the list, so that a busy one cannot starve the others.
        let mut room = self.rooms.remove(index);
        match read {
            Ok(page) => {
                room.position = page.messages.last().map_or(room.position, |last| last.stamp);
                room.signal = if page.more { room.signal } else { signal };
                let replies = messages_json(&self.caller, &room.uuid, page.messages);
                let mark = room.advance_mark(page.read_until);
                self.rooms.push(room);
                Ok(mark.into_iter().chain(replies?).collect())
            }
            Err(failure) if is_transient(&failure) => {
                self.rooms.push(room);
                Ok(Vec::new())
            }
            Err(failure) if failure.code == ErrorCode::NotFound => {
                Ok(vec![self.error(&failure, &room.uuid)])
            }
            Err(failure) => Err(failure),
        }
    }

    /// Returns the new signal of a room, and the room's index.
    async fn changed_room(&self) -> (u64, usize) {
        if self.rooms.is_empty() {
            return std::future::pending().await;
        }
        let mut waits = Vec::new();
        for JoinedRoom { open, watch, signal, .. } in &self.rooms {
            let key = SignalKey::of(open.room.object());
            waits.push(Box::pin(watch.signal(key, *signal)));
        }
        let (signal, index, _others) = select_all(waits).await;
        (signal, index)
    }

    async fn open(&self, request: &ChatRequest) -> Result<OpenRoom, Failure> {
        let id = parse_id(request.room_uuid())?;
        match request.room.kind.as_str() {
            "WORKSPACE" => OpenRoom::open(&self.caller, Room::Cell(id)).await,
            "NODE" => OpenRoom::open(&self.caller, Room::Entry(EntryId(id.0))).await,
            _ => Err(malformed("Room.Type: send WORKSPACE for a cell, or NODE for comments")),
        }
    }

    fn joined(&self, uuid: &str) -> Result<&OpenRoom, Failure> {
        let room = self.rooms.iter().find(|room| room.uuid == uuid);
        room.map(|room| &room.open).ok_or_else(|| malformed("RoomUuid: JOIN the room first"))
    }

    fn room_json(&self, uuid: &str, open: &OpenRoom) -> Result<Value, Failure> {
        Ok(json!({
            "Uuid": uuid,
            "Type": if matches!(open.room, Room::Cell(_)) { "WORKSPACE" } else { "NODE" },
            "RoomTypeObject": uuid,
            "RoomLabel": open.label(),
            "Users": open.known_members(&self.caller)?,
            "CanModerate": open.is_moderated_by(self.caller.user()),
        }))
    }

    fn error(&self, failure: &Failure, room: &str) -> Value {
        log(failure);
        let subject = "GET /ws/chat".to_owned();
        self.caller.app().refusals().note(failure, self.caller.context(), subject);
        let (error, code) = (failure.to_string(), failure.code.name());
        json!({"@type": "error", "error": error, "code": code, "RoomUuid": room})
    }
}

fn messages_json(
    caller: &Caller,
    room: &str,
    messages: Vec<MessageRecord>,
) -> Result<Vec<Value>, Failure> {
    let mut shown = Vec::new();
    for message in messages {
        let (id, position) = (record_id(&message.id).to_string(), message.stamp.to_string());
        let mut fields = json!({"Uuid": id, "RoomUuid": room, "Position": position});
        if message.deleted {
            shown.push(json!({"@type": "DELETE_MSG", "Message": fields}));
            continue;
        }
        let author = message.author.unwrap_or_default();
        let user = caller.view().user(record_id(&author.user))?;
        fields["Info"] = json!({
            "ClientId": message.client_id,
            "AuthorUuid": record_id(&author.user).to_string(),
            "AuthorName": user.as_ref().map_or(author.login.as_str(), label_of),
        });
        fields["Author"] = author.login.into();
        if let Some(pieces) = pieces_of(&message.text, &message.mention_bounds) {
            fields["Pieces"] = pieces.into();
        }
        fields["Message"] = message.text.into();
        fields["Timestamp"] = seconds(message.stamp).to_string().into();
        shown.push(fields);
    }
    Ok(shown)
}

/// Cuts a text that has mentions into pieces, of which every second one is a mention.
fn pieces_of<'a>(text: &'a str, bounds: &[u32]) -> Option<Vec<&'a str>> {
    let mut pieces = Vec::new();
    let mut start = 0;
    for bound in bounds {
        let end = usize::try_from(*bound).ok()?;
        pieces.push(text.get(start..end)?);
        start = end;
    }
    pieces.push(text.get(start..)?);
    (!bounds.is_empty()).then_some(pieces)
}

fn parse_id(text: &str) -> Result<RecordId, Failure> {
    text.parse().map_err(|_no_id| malformed(format!("{text:?} is not a UUID")))
}
