//! Messages in the chat of a cell (a shared workspace), and comments on entries. Each such
//! conversation is a *room*.
//!
//! Invariants:
//! - A room accepts each message id once, even after the message was deleted.
//! - Each message and each deletion has a higher stamp than all earlier ones, so a reader on any
//!   node can resume from a stamp without missing or repeating anything.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::{RecordId, Stamp};

use super::activity;
use crate::keys::{
    DeletedMessageKey, KeyPart, MessageByIdKey, MessageKey, ParticipantKey, ReadMarkKey, Room,
    RoomKey, SignalKey, StateKey, WatchKey,
};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::people_command::What;
use crate::wire::meta::v1::{
    DeleteMessage, Done, MessageRecord, NoticeKind, NoticeRecord, PeopleCommand, PostMessage,
    ReadRoom, RejectionCode, RoomId, RoomRecord,
};

/// Dispatches a command about messages, watches or inboxes.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &PeopleCommand,
) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::PostMessage(command) => post(transaction, command),
        What::DeleteMessage(command) => delete(transaction, command),
        What::DeleteRoom(room) => delete_room(transaction, room_of(Some(room))?),
        What::ReadRoom(command) => read_room(transaction, command),
        What::PutWatch(command) => activity::put_watch(transaction, command),
        What::PutReads(command) => activity::put_reads(transaction, command),
        What::PutActivities(_) => activity::put_activities(transaction),
        What::PutNotices(command) => activity::put_notices(transaction, command),
        What::ReadInbox(command) => activity::read_inbox(transaction, command.until),
        What::MarkMailed(mark) => {
            activity::mark_mailed(transaction, id(&mark.user, "user id")?, mark.until)
        }
        What::ForgetParticipant(user) => activity::forget(transaction, id(user, "user id")?),
    }
}

/// Returns a command's action and subject for the audit log. They never include a message's text.
pub(crate) fn described(command: &PeopleCommand) -> Option<(&'static str, String)> {
    let object = |room: Option<&RoomId>| room.map(|room| crate::command::hex(&room.object));
    Some(match command.what.as_ref()? {
        What::PostMessage(command) => ("post-message", object(command.room.as_ref())?),
        What::DeleteMessage(command) => ("delete-message", object(command.room.as_ref())?),
        What::PutWatch(command) if command.watched || command.reads => {
            ("watch", crate::command::hex(&command.entry))
        }
        What::PutWatch(command) => ("unwatch", crate::command::hex(&command.entry)),
        What::ReadInbox(_) => ("read-inbox", String::new()),
        What::DeleteRoom(_)
        | What::ReadRoom(_)
        | What::PutReads(_)
        | What::PutActivities(_)
        | What::PutNotices(_)
        | What::MarkMailed(_)
        | What::ForgetParticipant(_) => return None,
    })
}

fn post(transaction: &mut Transaction<'_>, command: &PostMessage) -> Result<Done, Stop> {
    let room = room_of(command.room.as_ref())?;
    let by_id = MessageByIdKey { room, id: id(&command.id, "message id")? };
    if let Some(number) = transaction.get(&by_id)? {
        return Ok(Done { number, replayed: true, ..Done::default() });
    }
    text(&command.text, "message", limits::MESSAGE_BYTES_MAX)?;
    text(&command.client_id, "client id", limits::NAME_BYTES_MAX)?;
    if command.text.trim().is_empty()
        || command.mentioned.len() > limits::MENTIONS_MAX
        || command.mention_bounds.len() > 2 * limits::MENTIONS_MAX
    {
        return Err(invalid("the message is empty, or mentions too many people"));
    }
    count_post(transaction)?;
    let posted = transaction.get(&RoomKey { room })?.unwrap_or_default().posted + 1;
    if posted > limits::MESSAGES_PER_ROOM_MAX {
        return Err(refuse(RejectionCode::LimitReached, "this room cannot take more messages"));
    }
    let stamp = transaction.stamp();
    let message = MessageRecord {
        id: command.id.clone(),
        stamp,
        deleted: false,
        author: Some(transaction.actor().clone()),
        text: command.text.clone(),
        client_id: command.client_id.clone(),
        mention_bounds: command.mention_bounds.clone(),
    };
    transaction.put(&MessageKey { room, stamp: Stamp(stamp) }, &message);
    transaction.put(&by_id, &stamp);
    announce(transaction, room, posted);
    notify(transaction, room, &command.mentioned)?;
    Ok(Done { number: stamp, created: true, ..Done::default() })
}

/// Rate-limits the actor's messages, so that chat cannot slow down file operations in its group.
fn count_post(transaction: &mut Transaction<'_>) -> Result<(), Stop> {
    let key = ParticipantKey { user: activity::actor(transaction)? };
    let mut counters = transaction.get(&key)?.unwrap_or_default();
    let second = transaction.clock() / 1_000_000;
    let is_same_second = transaction.clock() != 0 && second == counters.second;
    counters.posts = if is_same_second { counters.posts + 1 } else { 1 };
    counters.second = second;
    if counters.posts > limits::MESSAGES_PER_SECOND_MAX {
        return Err(refuse(RejectionCode::TooFrequent, "you are sending messages too fast"));
    }
    transaction.put(&key, &counters);
    Ok(())
}

/// Notifies the people who are mentioned and, for a comment, those who watch the entry.
fn notify(transaction: &mut Transaction<'_>, room: Room, mentioned: &[Bytes]) -> Result<(), Stop> {
    let mut notice = NoticeRecord {
        actor: transaction.actor().user.clone(),
        stamp: transaction.stamp(),
        ..NoticeRecord::default()
    };
    let mut kinds: BTreeMap<RecordId, NoticeKind> = BTreeMap::new();
    match room {
        Room::Cell(cell) => notice.workspace = Bytes::copy_from_slice(&cell.0),
        Room::Entry(entry) => {
            notice.entry = Bytes::copy_from_slice(&entry.0);
            for entry in activity::existing(transaction, entry)?.chain_with_self() {
                let watches = activity::watches_on(transaction, entry)?;
                kinds.extend(watches.iter().map(|(key, _)| (key.user, NoticeKind::Commented)));
            }
        }
    }
    for user in mentioned {
        kinds.insert(id(user, "user id")?, NoticeKind::Mentioned);
    }
    for (user, kind) in kinds {
        notice.set_kind(kind);
        activity::deliver(transaction, user, &notice)?;
    }
    Ok(())
}

fn delete(transaction: &mut Transaction<'_>, command: &DeleteMessage) -> Result<Done, Stop> {
    let room = room_of(command.room.as_ref())?;
    let posted_at = transaction
        .get(&MessageByIdKey { room, id: id(&command.id, "message id")? })?
        .ok_or_else(|| refuse(RejectionCode::NotFound, "there is no such message"))?;
    let key = MessageKey { room, stamp: Stamp(posted_at) };
    let Some(message) = transaction.get(&key)? else {
        return Ok(Done { replayed: true, ..Done::default() });
    };
    let is_own = message.author.is_some_and(|author| author.user == transaction.actor().user);
    if !is_own && !command.anybodys {
        return Err(refuse(RejectionCode::Forbidden, "you can delete only your own messages"));
    }
    transaction.delete(&key);
    let stamp = transaction.stamp();
    let tombstone =
        MessageRecord { id: message.id, stamp, deleted: true, ..MessageRecord::default() };
    transaction.put(&DeletedMessageKey { room, stamp: Stamp(stamp) }, &tombstone);
    let posted = transaction.get(&RoomKey { room })?.unwrap_or_default().posted;
    announce(transaction, room, posted);
    Ok(Done::default())
}

/// Moves the actor's read mark forward. Each move wakes the room's WebSockets. The mark is rounded
/// down to the stamp of a message, so a user can cause at most one wake-up per message.
fn read_room(transaction: &mut Transaction<'_>, command: &ReadRoom) -> Result<Done, Stop> {
    let room = room_of(command.room.as_ref())?;
    let key = ReadMarkKey { room, user: activity::actor(transaction)? };
    let end = MessageKey { room, stamp: Stamp(command.until.saturating_add(1)) };
    let last = read::rows_before(transaction.state(), &end).next().transpose()?;
    let until = last.filter(|(last, _)| last.room == room).map_or(0, |(last, _)| last.stamp.0);
    if until > transaction.get(&key)?.unwrap_or(0) {
        transaction.put(&key, &until);
        transaction.put(&SignalKey::of(room.object()), &transaction.stamp());
    }
    Ok(Done::default())
}

pub(crate) fn announce(transaction: &mut Transaction<'_>, room: Room, posted: u64) {
    let changed_at = transaction.stamp();
    transaction.put(&RoomKey { room }, &RoomRecord { posted, changed_at });
    transaction.put(&SignalKey::of(room.object()), &changed_at);
}

/// Deletes a page of a room's rows. The room's own record is deleted last, so that a later sweep
/// still finds the room if rows remain.
fn delete_room(transaction: &mut Transaction<'_>, room: Room) -> Result<Done, Stop> {
    if let Room::Entry(entry) = room {
        for watch in first_keys::<WatchKey>(transaction, &entry)? {
            activity::end_watch(transaction, &watch)?;
        }
    }
    let more = delete_page::<MessageKey>(transaction, &room)?
        || delete_page::<DeletedMessageKey>(transaction, &room)?
        || delete_page::<ReadMarkKey>(transaction, &room)?
        || delete_page::<MessageByIdKey>(transaction, &room)?;
    if !more {
        transaction.delete(&RoomKey { room });
    }
    Ok(progress(more))
}

/// Returns the first page of the keys that start with `part`.
pub(crate) fn first_keys<K: StateKey + 'static>(
    transaction: &Transaction<'_>,
    part: &dyn KeyPart,
) -> Result<Vec<K>, StateError> {
    let rows = read::rows::<K>(transaction.state(), &[part], Direction::Forward);
    rows.take(limits::PAGE_MAX).map(|row| Ok(row?.0)).collect()
}

/// Deletes the first page of the keys that start with `part`. Returns true if more may remain.
pub(crate) fn delete_page<K: StateKey + 'static>(
    transaction: &mut Transaction<'_>,
    part: &dyn KeyPart,
) -> Result<bool, StateError> {
    let keys = first_keys::<K>(transaction, part)?;
    keys.iter().for_each(|key| transaction.delete(key));
    Ok(keys.len() == limits::PAGE_MAX)
}

/// Returns the outcome of a command that does one page of work. `more` is true if work may remain.
pub(crate) fn progress(more: bool) -> Done {
    Done { cursor: if more { vec![1].into() } else { Bytes::new() }, ..Done::default() }
}

fn room_of(room: Option<&RoomId>) -> Result<Room, Stop> {
    room.and_then(Room::of).ok_or_else(|| invalid("the room is malformed"))
}
