//! Turns changes of the feed, and reads of files, into notices for people.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::{EntryId, RecordId};

use super::path;
use crate::keys::{ActivityPositionKey, ChangeKey, WatchKey};
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    ChangeKind, ChangeRecord, EntryPlace, FileRead, NoticeKind, NoticeRecord,
};

impl NoticeRecord {
    /// Returns true if the notice should be mailed when the user does not read it soon. A notice
    /// about a new share or a mass change is not, because a separate mail announces that.
    #[must_use]
    pub fn is_mailed(&self) -> bool {
        !matches!(self.kind(), NoticeKind::Shared | NoticeKind::MassChange)
    }
}

/// Returns the notice for a change. Notes, times, locks and the hidden work of jobs have none.
pub(crate) fn of_change(change: &ChangeRecord) -> Option<NoticeRecord> {
    let [from, to] = [&change.from, &change.to].map(|place| place.as_ref().filter(is_in_tree));
    let (kind, entry) = match (change.kind(), from, to) {
        (ChangeKind::Created, _, Some(_)) | (ChangeKind::Moved, None, Some(_)) => {
            (NoticeKind::Created, &change.entry)
        }
        (ChangeKind::NewVersion, _, Some(_)) => (NoticeKind::Updated, &change.entry),
        (ChangeKind::Moved, Some(_), Some(_)) => (NoticeKind::Moved, &change.entry),
        (ChangeKind::Deleted, Some(from), _) => (NoticeKind::DeletedIn, &from.parent),
        _ => return None,
    };
    Some(NoticeRecord {
        kind: kind.into(),
        actor: change.actor.as_ref().map(|actor| actor.user.clone()).unwrap_or_default(),
        entry: entry.clone(),
        stamp: change.stamp,
        ..NoticeRecord::default()
    })
}

/// Iterates over the changed entry and the folders above it, before and after the change.
pub(crate) fn affected(change: &ChangeRecord) -> impl Iterator<Item = &Bytes> {
    change.from.iter().chain(&change.to).flat_map(|place| &place.chain).chain([&change.entry])
}

/// Iterates over the changes that have not been turned into notices yet.
pub(crate) fn pending(
    state: &dyn ReadState,
) -> Result<impl Iterator<Item = Result<(ChangeKey, ChangeRecord), StateError>>, StateError> {
    let done = read::get(state, &ActivityPositionKey {})?.unwrap_or_default();
    Ok(read::rows_after(state, &[], &ChangeKey { index: done.index, sub: done.sub }))
}

/// Returns true if anybody watches anything in the datasource.
pub(crate) fn is_watched(state: &dyn ReadState) -> Result<bool, StateError> {
    Ok(read::rows::<WatchKey>(state, &[], Direction::Forward).next().transpose()?.is_some())
}

/// Returns the users who watch for reads of a file or of a folder above it, except its reader.
pub(crate) fn watchers_of(
    state: &dyn ReadState,
    file: &FileRead,
) -> Result<BTreeSet<RecordId>, StateError> {
    let mut users = BTreeSet::new();
    let Ok(entry) = EntryId::try_from(file.entry.as_ref()) else { return Ok(users) };
    let Some(located) = path::locate(state, entry)? else { return Ok(users) };
    for entry in located.chain_with_self() {
        for row in read::rows::<WatchKey>(state, &[&entry], Direction::Forward) {
            let (key, watch) = row?;
            if watch.reads && file.reader.as_ref() != key.user.0 {
                users.insert(key.user);
            }
        }
    }
    Ok(users)
}

fn is_in_tree(place: &&EntryPlace) -> bool {
    place.chain.first().is_some_and(|root| root.as_ref() == EntryId::ROOT.0)
}
