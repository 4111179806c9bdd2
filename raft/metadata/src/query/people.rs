//! Reads messages, watches and notices. The answers are not filtered by rights: the gateway filters
//! them before it shows them to the caller.

use bytes::Bytes;
use skep_placement::ids::{EntryId, RecordId, Stamp};

use crate::keys::{
    ByIdKey, ChangeKey, DeletedMessageKey, InboxKey, MailDueKey, MessageKey, ParticipantKey,
    ReadMarkKey, Room, RoomKey, SignalKey, StateKey, WatchByUserKey, WatchKey,
};
use crate::state::access::reach::BIN;
use crate::state::files::{notice, path};
use crate::state::past::stays::Itinerary;
use crate::state::people::{optional_id, record_bytes};
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::people_query::What;
use crate::wire::meta::v1::{
    FileRead, FoundRoom, InboxQuery, MessageRecord, MessagesQuery, NamePeriod, NoticeRecord,
    PeopleAnswer, PeopleQuery, RecentQuery, Stay,
};

/// Answers a query. A malformed one finds nothing.
pub(super) fn answer(
    state: &dyn ReadState,
    query: &PeopleQuery,
) -> Result<PeopleAnswer, StateError> {
    let mut answer = PeopleAnswer::default();
    match &query.what {
        None => {}
        Some(What::Messages(query)) => return messages(state, query),
        Some(What::Inbox(query)) => return inbox(state, query),
        Some(What::LossesAfter(last)) => return super::losses::after(state, *last),
        Some(What::Recent(query)) => answer.notices = recent(state, query)?,
        Some(What::NamesOf(entry)) => answer.names = names(state, entry)?,
        Some(What::WatchesOf(user)) => {
            let user = optional_id(user).unwrap_or_default();
            for row in read::rows::<WatchByUserKey>(state, &[&user], Direction::Forward) {
                let entry = row?.0.entry;
                answer.ids.push(Bytes::copy_from_slice(&entry.0));
                answer.watches.push(read::expect(state, &WatchKey { entry, user })?);
            }
        }
        Some(What::WatchedReads(files)) => answer.reads = watched(state, &files.reads)?,
        Some(What::MailsDueAt(now)) => {
            let rows = read::rows::<MailDueKey>(state, &[], Direction::Forward);
            for row in rows.take(limits::PAGE_MAX) {
                let (key, ()) = row?;
                if key.due_at.0 > *now {
                    break;
                }
                answer.ids.push(record_bytes(key.user));
            }
        }
        Some(What::Signals(_)) => {
            for row in read::rows::<SignalKey>(state, &[], Direction::Forward) {
                let (key, stamp) = row?;
                answer.signals.insert(key.slot.into(), stamp);
            }
        }
        Some(What::ActivitiesDue(_)) => {
            answer.more =
                notice::is_watched(state)? && notice::pending(state)?.next().transpose()?.is_some();
        }
        Some(What::RoomsAfter(after)) => {
            let after = Room::of(after).map(|room| RoomKey { room });
            for RoomKey { room } in keys_after(state, after)? {
                let is_orphaned = match room {
                    Room::Entry(entry) => path::locate(state, entry)?.is_none(),
                    Room::Cell(_) => false,
                };
                answer.rooms.push(FoundRoom { room: Some(room.into()), is_orphaned });
            }
        }
        Some(What::ParticipantsAfter(after)) => {
            let keys = keys_after(state, optional_id(after).map(|user| ParticipantKey { user }))?;
            answer.ids = keys.into_iter().map(|key| record_bytes(key.user)).collect();
        }
    }
    Ok(answer)
}

fn messages(state: &dyn ReadState, query: &MessagesQuery) -> Result<PeopleAnswer, StateError> {
    let mut answer = PeopleAnswer::default();
    let Some(room) = query.room.as_ref().and_then(Room::of) else { return Ok(answer) };
    answer.room_changed_at = read::get(state, &RoomKey { room })?.unwrap_or_default().changed_at;
    if let Some(user) = optional_id(&query.reader) {
        answer.read_until = read::get(state, &ReadMarkKey { room, user })?.unwrap_or(0);
    }
    let most = limits::MESSAGES_PAGE + 1;
    let is_shown = |it: &MessageRecord| {
        query.periods.as_ref().is_none_or(|past| past.shows_from(it.stamp, it.author.as_ref()))
    };
    if let Some(stamp) = query.after.map(Stamp) {
        let rows = read::rows_after(state, &[&room], &MessageKey { room, stamp });
        let rows = rows.filter(|row| !row.as_ref().is_ok_and(|(_, message)| !is_shown(message)));
        for row in rows.take(most) {
            answer.messages.push(row?.1);
        }
        let after = DeletedMessageKey { room, stamp };
        let rows = read::rows_after(state, &[&room], &after);
        let rows = rows.filter(|row| !row.as_ref().is_ok_and(|(_, message)| !is_shown(message)));
        for row in rows.take(most) {
            answer.messages.push(row?.1);
        }
        answer.messages.sort_by_key(|message| message.stamp);
    } else {
        let before = MessageKey { room, stamp: Stamp(query.before) };
        for row in read::rows_before(state, &before) {
            let (key, message) = row?;
            if key.room != room || answer.messages.len() == most {
                break;
            }
            answer.messages.extend(is_shown(&message).then_some(message));
        }
    }
    answer.more = answer.messages.len() > limits::MESSAGES_PAGE;
    answer.messages.truncate(limits::MESSAGES_PAGE);
    Ok(answer)
}

fn watched(state: &dyn ReadState, files: &[FileRead]) -> Result<Vec<FileRead>, StateError> {
    let mut watched = Vec::new();
    if notice::is_watched(state)? {
        for file in files.iter().take(limits::PAGE_MAX) {
            if !notice::watchers_of(state, file)?.is_empty() {
                watched.push(file.clone());
            }
        }
    }
    Ok(watched)
}

fn inbox(state: &dyn ReadState, query: &InboxQuery) -> Result<PeopleAnswer, StateError> {
    let user: RecordId = optional_id(&query.user).unwrap_or_default();
    let counters = read::get(state, &ParticipantKey { user })?.unwrap_or_default();
    let after = if query.unread_only { query.after.max(counters.read) } else { query.after };
    let mut answer = PeopleAnswer { participant: Some(counters), ..PeopleAnswer::default() };
    for row in read::rows::<InboxKey>(state, &[&user], Direction::Forward) {
        let notice = row?.1;
        if notice.number <= after {
            break;
        }
        answer.notices.push(notice);
    }
    Ok(answer)
}

fn recent(state: &dyn ReadState, query: &RecentQuery) -> Result<Vec<NoticeRecord>, StateError> {
    let mut notices = Vec::new();
    let rows = read::rows::<ChangeKey>(state, &[], Direction::Backward);
    for row in rows.take(limits::RECENT_CHANGES_SEARCHED) {
        let (key, change) = row?;
        if (query.within.is_empty() || notice::affected(&change).any(|id| *id == query.within))
            && let Some(notice) = notice::of_change(&change)
            && (query.actor.is_empty() || notice.actor == query.actor)
        {
            notices.push(NoticeRecord { number: key.sub.into(), ..notice });
        }
        if notices.len() == limits::PAGE_MAX {
            break;
        }
    }
    Ok(notices)
}

fn names(state: &dyn ReadState, entry: &[u8]) -> Result<Vec<NamePeriod>, StateError> {
    let Ok(entry) = EntryId::try_from(entry) else { return Ok(Vec::new()) };
    let Itinerary { stays, present } = Itinerary::of(state, entry)?;
    let mut periods = Vec::new();
    for mut stay in stays.into_iter().chain([Stay { left_at: u64::MAX, ..present }]) {
        let mut is_recycled = false;
        for (folder, _) in stay.folders.iter().skip(1).zip(&stay.names).filter(|it| it.1 == BIN) {
            let entry = read::stored_id(folder, "an entry id")?;
            is_recycled |= read::get(state, &ByIdKey { entry })?.is_none_or(|it| it.can_be_bin());
        }
        let name = stay.names.pop().filter(|_| stay.passed.is_empty()).unwrap_or_default();
        periods.push(NamePeriod { until: stay.left_at, name, is_recycled });
    }
    Ok(periods)
}

fn keys_after<K: StateKey + 'static>(
    state: &dyn ReadState,
    after: Option<K>,
) -> Result<Vec<K>, StateError> {
    let key = |row: Result<(K, K::Record), StateError>| row.map(|(key, _)| key);
    match after {
        Some(after) => {
            read::rows_after(state, &[], &after).take(limits::PAGE_MAX).map(key).collect()
        }
        None => {
            read::rows(state, &[], Direction::Forward).take(limits::PAGE_MAX).map(key).collect()
        }
    }
}
