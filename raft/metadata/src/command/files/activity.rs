//! Watches, with which users subscribe to the changes of an entry, and inboxes, which hold the
//! resulting notices.
//!
//! Invariant: one write both advances the position in the change feed and stores the notices for
//! those changes. Each change therefore notifies each watcher exactly once, even if the command is
//! proposed several times or by different nodes.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::{EntryId, RecordId, Stamp};

use super::chat::{delete_page, first_keys, progress};
use crate::command::accounts::owned::check_count;
use crate::keys::{
    ActivityPositionKey, Descending, InboxKey, MailDueKey, ParticipantKey, Room, RoomKey,
    SignalKey, WatchByUserKey, WatchKey,
};
use crate::level::Level;
use crate::state::files::notice;
use crate::state::files::path::{self, Located};
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    Done, FeedPosition, FileReads, NoticeKind, NoticeRecord, ParticipantRecord, PutNotices,
    PutWatch, RejectionCode, WatchRecord,
};

/// Starts, changes or ends a watch of the actor.
pub(crate) fn put_watch(
    transaction: &mut Transaction<'_>,
    command: &PutWatch,
) -> Result<Done, Stop> {
    let watch = WatchKey { entry: id(&command.entry, "entry id")?, user: actor(transaction)? };
    let (was, now) = (transaction.get(&watch)?, transaction.stamp());
    let since = was.filter(|was| !was.ignores_changes).map_or(now, |was| was.since);
    let record = WatchRecord { since, ignores_changes: !command.watched, reads: command.reads };
    match (was, command.watched || command.reads) {
        (None, true) => start_watch(transaction, &watch, &record)?,
        (Some(_), true) => transaction.put(&watch, &record),
        (Some(_), false) => end_watch(transaction, &watch)?,
        (None, false) => {}
    }
    Ok(Done::default())
}

pub(crate) fn start_watch(
    transaction: &mut Transaction<'_>,
    watch: &WatchKey,
    wanted: &WatchRecord,
) -> Result<(), Stop> {
    let WatchKey { entry, user } = *watch;
    existing(transaction, entry)?;
    if !notice::is_watched(transaction.state())? {
        // The feed position does not advance while there are no watches. Skip the changes made
        // before this first watch.
        let now = FeedPosition { index: transaction.position().index, sub: 0 };
        transaction.put(&ActivityPositionKey {}, &now);
    }
    let mut counters = transaction.get(&ParticipantKey { user })?.unwrap_or_default();
    counters.watches += 1;
    if counters.watches > limits::WATCHES_PER_USER_MAX {
        return Err(refuse(RejectionCode::LimitReached, "you watch too many files and folders"));
    }
    transaction.put(&ParticipantKey { user }, &counters);
    transaction.put(watch, wanted);
    transaction.put(&WatchByUserKey { user, entry }, &());
    // Make sure that the entry has a room record (the parent record of its comments and watches).
    // The sweep needs it to find the watches once the entry is deleted.
    let room = RoomKey { room: Room::Entry(entry) };
    let record = transaction.get(&room)?.unwrap_or_default();
    transaction.put(&room, &record);
    let most = limits::WATCHES_PER_ENTRY_MAX;
    check_count::<WatchKey>(transaction, &[&entry], most, "watches on a file or folder")
}

/// Removes a watch that exists.
pub(crate) fn end_watch(
    transaction: &mut Transaction<'_>,
    watch: &WatchKey,
) -> Result<(), StateError> {
    let WatchKey { entry, user } = *watch;
    let mut counters = transaction.get(&ParticipantKey { user })?.unwrap_or_default();
    counters.watches = counters.watches.saturating_sub(1);
    transaction.put(&ParticipantKey { user }, &counters);
    transaction.delete(watch);
    transaction.delete(&WatchByUserKey { user, entry });
    Ok(())
}

/// Notifies the watchers of the next changes. Stops after a page of changes or of notices.
pub(crate) fn put_activities(transaction: &mut Transaction<'_>) -> Result<Done, Stop> {
    let changes = notice::pending(transaction.state())?.take(limits::PAGE_MAX);
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    let mut known: BTreeMap<EntryId, Vec<(WatchKey, u64)>> = BTreeMap::new();
    let (mut delivered, mut position) = (0, None);
    for (key, change) in &changes {
        position = Some(FeedPosition { index: key.index, sub: key.sub });
        let Some(row) = notice::of_change(change) else { continue };
        let mut users = BTreeSet::new();
        for entry in notice::affected(change) {
            let entry = read::stored_id(entry, "an entry id")?;
            let watches = match known.entry(entry) {
                Entry::Occupied(watches) => watches.into_mut(),
                Entry::Vacant(place) => place.insert(watches_on(transaction, entry)?),
            };
            let earlier = |(_, since): &&(WatchKey, u64)| *since < change.stamp;
            users.extend(watches.iter().filter(earlier).map(|(watch, _)| watch.user));
        }
        delivered += users.len();
        users.into_iter().try_for_each(|user| deliver(transaction, user, &row))?;
        if delivered >= limits::PAGE_MAX || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
    }
    if let Some(position) = position {
        transaction.put(&ActivityPositionKey {}, &position);
    }
    let is_full = changes.len().max(delivered) >= limits::PAGE_MAX;
    Ok(progress(is_full || transaction.reads() > limits::UPKEEP_READS))
}

/// Notifies the watchers of reads. Stops after a page of reads or of notices, and counts the reads
/// that it has handled.
pub(crate) fn put_reads(
    transaction: &mut Transaction<'_>,
    command: &FileReads,
) -> Result<Done, Stop> {
    let (mut count, mut delivered) = (0, 0);
    for file in command.reads.iter().take(limits::PAGE_MAX) {
        id::<RecordId>(&file.reader, "id of the reader")?;
        let row = NoticeRecord {
            kind: NoticeKind::Read.into(),
            actor: file.reader.clone(),
            entry: file.entry.clone(),
            stamp: transaction.stamp(),
            ..NoticeRecord::default()
        };
        let users = notice::watchers_of(transaction.state(), file)?;
        delivered += users.len();
        users.into_iter().try_for_each(|user| deliver(transaction, user, &row))?;
        count += 1;
        if delivered >= limits::PAGE_MAX || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
    }
    Ok(Done { count, ..Done::default() })
}

/// Notifies users about a share, a mass change or the virus scanner's findings.
pub(crate) fn put_notices(
    transaction: &mut Transaction<'_>,
    command: &PutNotices,
) -> Result<Done, Stop> {
    let given = required(command.notice.as_ref(), "notice")?;
    if given.kind() != NoticeKind::Infected || transaction.level() < Level::FIVE {
        if given.kind() != NoticeKind::MassChange || transaction.level() < Level::FOUR {
            id::<RecordId>(&given.workspace, "workspace id")?;
        }
        id::<RecordId>(&given.actor, "user id")?;
    }
    if command.users.len() > limits::USERS_NAMED_MAX || !given.entry.is_empty() {
        return Err(invalid("the notice names too many users, or an entry"));
    }
    let notice = NoticeRecord { stamp: transaction.stamp(), ..given.clone() };
    for user in &command.users {
        deliver(transaction, id(user, "user id")?, &notice)?;
    }
    Ok(Done::default())
}

/// Marks the actor's notices up to a number as read.
pub(crate) fn read_inbox(transaction: &mut Transaction<'_>, until: u64) -> Result<Done, Stop> {
    let key = ParticipantKey { user: actor(transaction)? };
    if let Some(mut counters) = transaction.get(&key)? {
        counters.read = counters.read.max(until.min(counters.notices));
        transaction.put(&key, &counters);
    }
    Ok(Done::default())
}

/// Records that a user's notices up to `until` were mailed, and removes the user from the mail
/// queue. If there are later notices, the user is queued again.
pub(crate) fn mark_mailed(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    until: u64,
) -> Result<Done, Stop> {
    if let Some(mut counters) = transaction.get(&ParticipantKey { user })? {
        transaction.delete(&MailDueKey { due_at: Stamp(counters.mail_due_at), user });
        counters.mail_due_at = 0;
        counters.mailed = counters.mailed.max(until.min(counters.notices));
        if counters.mailed < counters.notices {
            schedule_mail(transaction, user, &mut counters);
        }
        transaction.put(&ParticipantKey { user }, &counters);
    }
    Ok(Done::default())
}

fn schedule_mail(transaction: &mut Transaction<'_>, user: RecordId, of: &mut ParticipantRecord) {
    of.mail_due_at = transaction.stamp_in(limits::NOTICE_MAIL_SECONDS);
    transaction.put(&MailDueKey { due_at: Stamp(of.mail_due_at), user }, &());
}

/// Deletes one page of a deleted user's watches and notices. The user's counters are deleted last.
pub(crate) fn forget(transaction: &mut Transaction<'_>, user: RecordId) -> Result<Done, Stop> {
    let watches = first_keys::<WatchByUserKey>(transaction, &user)?;
    for watch in &watches {
        end_watch(transaction, &WatchKey { entry: watch.entry, user })?;
    }
    let more = watches.len() == limits::PAGE_MAX || delete_page::<InboxKey>(transaction, &user)?;
    if !more {
        mark_mailed(transaction, user, u64::MAX)?;
        transaction.delete(&ParticipantKey { user });
    }
    Ok(progress(more))
}

/// Adds a notice to an inbox and drops the oldest if it is full. Users are not notified of their
/// own actions, except of a mass change or a conflict.
pub(crate) fn deliver(
    transaction: &mut Transaction<'_>,
    user: RecordId,
    notice: &NoticeRecord,
) -> Result<(), StateError> {
    let is_warning = matches!(notice.kind(), NoticeKind::MassChange | NoticeKind::EditConflict);
    if notice.actor.as_ref() == user.0 && !is_warning {
        return Ok(());
    }
    let mut counters = transaction.get(&ParticipantKey { user })?.unwrap_or_default();
    counters.notices += 1;
    if notice.is_mailed() && counters.mail_due_at == 0 {
        schedule_mail(transaction, user, &mut counters);
    }
    let number = counters.notices;
    let row = NoticeRecord { number, ..notice.clone() };
    transaction.put(&InboxKey { user, number: Descending(number) }, &row);
    if let Some(oldest) = number.checked_sub(limits::INBOX_ROWS_MAX) {
        transaction.delete(&InboxKey { user, number: Descending(oldest) });
    }
    transaction.put(&ParticipantKey { user }, &counters);
    transaction.put(&SignalKey::of(user.0), &transaction.stamp());
    Ok(())
}

/// Returns the watches for changes of an entry, each with the stamp at which it began.
pub(crate) fn watches_on(
    transaction: &Transaction<'_>,
    entry: EntryId,
) -> Result<Vec<(WatchKey, u64)>, StateError> {
    let mut watches = Vec::new();
    for row in read::rows::<WatchKey>(transaction.state(), &[&entry], Direction::Forward) {
        let (key, watch) = row?;
        watches.extend((!watch.ignores_changes).then_some((key, watch.since)));
    }
    Ok(watches)
}

pub(crate) fn existing(transaction: &Transaction<'_>, entry: EntryId) -> Result<Located, Stop> {
    path::locate(transaction.state(), entry)?
        .ok_or_else(|| path::no_base(RejectionCode::NotFound, entry))
}

pub(crate) fn actor(transaction: &Transaction<'_>) -> Result<RecordId, Stop> {
    id(&transaction.actor().user, "id of the actor")
}
