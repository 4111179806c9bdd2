//! Gives entries the comments, bookmarks and watches that their predecessors had in another
//! datasource.
//!
//! Invariant: a repeated command adds nothing twice, and brings back no comment that was deleted.

use skep_placement::ids::{EntryId, Stamp};

use super::{activity, chat};
use crate::command::past::prune;
use crate::keys::{
    Descending, DownloadCountKey, MessageByIdKey, MessageKey, NoteUserKey, ParticipantKey, Room,
    RoomKey, TerminatedName, TrailingName, UserNoteKey, VersionKey, WatchKey,
};
use crate::state::files::{closed_name, path, tree};
use crate::state::rejection::{Stop, id, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::attachment::What;
use crate::wire::meta::v1::{
    AdoptAttachments, Attachment, Done, FormerPlace, MessageRecord, Stay, VersionLabel, WatchRecord,
};

/// Stores the attachments of those entries that still exist.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &AdoptAttachments,
) -> Result<Done, Stop> {
    for downloads in &command.downloads {
        let key = DownloadCountKey { link: id(&downloads.link, "link id")? };
        if downloads.count > transaction.get(&key)?.unwrap_or(0) {
            transaction.put(&key, &downloads.count);
        }
    }
    for attached in &command.entries {
        let entry = id(&attached.entry, "entry id")?;
        if entry != EntryId::ROOT && path::locate(transaction.state(), entry)?.is_some() {
            places(transaction, entry, &attached.places, &attached.stays)?;
            attached.rows.iter().try_for_each(|row| adopt(transaction, entry, row))?;
        }
    }
    Ok(Done::default())
}

/// Records where an entry's predecessors were, so that a share hides their time outside of it.
pub(crate) fn places(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    places: &[FormerPlace],
    carried: &[Stay],
) -> Result<(), StateError> {
    let (key, mut record) = tree::by_id(transaction, entry)?;
    record.places_mut().adopt(places, carried, transaction.stamp())?;
    transaction.put(&key, &record);
    Ok(())
}

pub(super) fn adopt(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    row: &Attachment,
) -> Result<(), Stop> {
    match required(row.what.as_ref(), "attachment")? {
        What::Comment(message) => comment(transaction, Room::Entry(entry), message),
        What::Version(label) => Ok(version(transaction, entry, label)?),
        What::Origin(carried) => {
            crate::command::past::carried_origin::adopt(transaction, entry, carried)
        }
        What::ClosedName(name) => closed_name::adopt(transaction, entry, name),
        What::Watch(record) => {
            watch(transaction, &WatchKey { entry, user: id(&row.user, "user id")? }, record)
        }
        What::PrivateNote(note) => {
            text(&row.namespace, "namespace", limits::NAME_BYTES_MAX)?;
            let (user, name) = (id(&row.user, "user id")?, row.namespace.clone());
            let namespace = TerminatedName(name.clone());
            transaction.put(&UserNoteKey { user, namespace, entry }, note);
            transaction.put(&NoteUserKey { entry, user, namespace: TrailingName(name) }, &());
            Ok(())
        }
    }
}

/// Stores a comment under its date. Comments arrive newest first, so they keep their order even if
/// their dates are ahead of this group's stamps.
fn comment(
    transaction: &mut Transaction<'_>,
    room: Room,
    message: &MessageRecord,
) -> Result<(), Stop> {
    let by_id = MessageByIdKey { room, id: id(&message.id, "message id")? };
    if transaction.get(&by_id)?.is_some() {
        return Ok(());
    }
    let mut stamp = message.stamp.min(transaction.stamp());
    while stamp > 0 && transaction.get(&MessageKey { room, stamp: Stamp(stamp) })?.is_some() {
        stamp -= 1;
    }
    let record = MessageRecord { stamp, ..message.clone() };
    transaction.put(&MessageKey { room, stamp: Stamp(stamp) }, &record);
    transaction.put(&by_id, &stamp);
    let posted = transaction.get(&RoomKey { room })?.unwrap_or_default().posted + 1;
    chat::announce(transaction, room, posted);
    Ok(())
}

/// Starts a watch if there is room for it. One user's limit must not fail another user's move.
fn watch(
    transaction: &mut Transaction<'_>,
    key: &WatchKey,
    record: &WatchRecord,
) -> Result<(), Stop> {
    let of_user = transaction.get(&ParticipantKey { user: key.user })?.unwrap_or_default().watches;
    if transaction.get(key)?.is_some()
        || of_user >= limits::WATCHES_PER_USER_MAX
        || read::count::<WatchKey>(transaction.state(), &[&key.entry])?
            >= limits::WATCHES_PER_ENTRY_MAX
    {
        return Ok(());
    }
    let record = WatchRecord { since: transaction.stamp(), ..*record };
    activity::start_watch(transaction, key, &record)
}

/// Repeats a description or a deletion of versions that came after they had been copied.
fn version(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    label: &VersionLabel,
) -> Result<(), StateError> {
    let key = VersionKey { entry, number: Descending(label.number) };
    // Only versions below one that exists are dropped, so the current one never is.
    let Some(mut record) = transaction.get(&key)? else { return Ok(()) };
    if record.description != label.description {
        record.description.clone_from(&label.description);
        transaction.put(&key, &record);
    }
    let deleted = read::rows_after(transaction.state(), &[&entry], &key)
        .map(|row| row.map(|(older, _)| older.number.0))
        .take_while(|number| !number.as_ref().is_ok_and(|number| *number <= label.previous))
        .take(limits::PAGE_MAX)
        .collect::<Result<Vec<_>, StateError>>()?;
    prune::drop_versions(transaction, entry, &deleted)
}
