//! History expiry. Advances the history horizon (the earliest time that can still be read), and
//! drops older feed changes together with their history rows. Also *reaps* permanently deleted
//! entries, that is, removes the rows that they still have.
//!
//! Invariants:
//! - Reads before the horizon are not served, and nothing that a later read needs is dropped.
//! - Each command does a bounded amount of work.
//! - An entry is reaped only after its deletion has been dropped from the feed.

use skep_placement::ids::EntryId;

use super::prune;
use crate::command::contents::abandoned;
use crate::keys::{
    ByIdKey, ChangeKey, CurrentKey, Descending, FeedBeginKey, FolderNameKey, GoneKey,
    HiddenExpiryKey, HistoryHorizonKey, HistoryKey, ReapKey, RootRulesKey, SumsKey, TerminatedName,
};
use crate::level::Level;
use crate::state::files::path::Located;
use crate::state::files::tree;
use crate::state::past::version_window::{self, VersionWindow};
use crate::state::rejection::{Stop, invalid};
use crate::state::transaction::{Transaction, take_saturating};
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, ChangeKind, ChangeRecord, Done, EntryKind, EntryPlace, FeedPosition, PruneHistory,
    ReapEntries, ReapRecord,
};

/// Advances the horizon and drops the changes up to it. The outcome counts them. Its cursor is
/// empty if none remain.
pub(crate) fn prune(
    transaction: &mut Transaction<'_>,
    command: &PruneHistory,
) -> Result<Done, Stop> {
    if command.retention_seconds == 0 {
        return Err(invalid("the history retention must be at least one second"));
    }
    let limit = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    let wanted = transaction.ages()?.cutoff(command.retention_seconds.saturating_mul(1_000_000));
    let horizon = transaction.get(&HistoryHorizonKey {})?.unwrap_or(0).max(wanted);
    transaction.put(&HistoryHorizonKey {}, &horizon);
    let old = oldest(transaction, limit)?;
    let was_full = old.len() == limit;
    let mut count = 0;
    let mut last = None;
    for (key, change) in old.into_iter().take_while(|(_, change)| change.stamp <= horizon) {
        drop_change(transaction, &key, &change)?;
        last = Some(key);
        count += 1;
    }
    if let Some(ChangeKey { index, sub }) = last {
        transaction.put(&FeedBeginKey {}, &FeedPosition { index, sub });
    }
    let more = was_full && count == u64::try_from(limit).unwrap_or(u64::MAX);
    let cursor = if more { vec![1].into() } else { bytes::Bytes::new() };
    Ok(Done { count, cursor, ..Done::default() })
}

/// Returns the oldest changes still in the feed.
fn oldest(
    transaction: &Transaction<'_>,
    limit: usize,
) -> Result<Vec<(ChangeKey, ChangeRecord)>, StateError> {
    let begin = transaction.get(&FeedBeginKey {})?.unwrap_or_default();
    let after = ChangeKey { index: begin.index, sub: begin.sub };
    read::rows_after::<ChangeKey>(transaction.state(), &[], &after).take(limit).collect()
}

fn drop_change(
    transaction: &mut Transaction<'_>,
    key: &ChangeKey,
    change: &ChangeRecord,
) -> Result<(), StateError> {
    transaction.delete(key);
    let left = change.from.as_ref();
    if change.kind() == ChangeKind::Moved && change.entry_kind == i32::from(EntryKind::Folder) {
        let folder = read::stored_id(&change.entry, "an entry id")?;
        transaction.delete(&FolderNameKey { folder, index: key.index, sub: key.sub });
    }
    if change.superseded
        && let Some(place) = left.or(change.to.as_ref())
    {
        let (parent, name) = (parent_of(place)?, TerminatedName(place.name.clone()));
        transaction.delete(&HistoryKey { parent, name, until: Descending(change.stamp) });
    }
    let leaves = matches!(change.kind(), ChangeKind::Moved | ChangeKind::Deleted);
    if leaves && let Some(place) = left {
        let gone = GoneKey::new(parent_of(place)?, &place.name);
        // If the name was reused and vacated again, the tombstone belongs to that later change.
        if transaction.get(&gone)?.is_some_and(|record| record.since == change.stamp) {
            transaction.delete(&gone);
        }
    }
    Ok(())
}

fn parent_of(place: &EntryPlace) -> Result<EntryId, StateError> {
    read::stored_id(&place.parent, "a parent id")
}

/// Reaps permanently deleted entries, top-down. The outcome counts them. Its cursor is empty if no
/// more are due. From level 3, it first drops hidden versions and frees abandoned copies.
pub(crate) fn reap(transaction: &mut Transaction<'_>, command: &ReapEntries) -> Result<Done, Stop> {
    let rules = prune::rules(command.policy.as_ref())?;
    let horizon = transaction.get(&HistoryHorizonKey {})?.unwrap_or(0);
    // Do not reap an entry that the feed still mentions: it may still be read, and its history rows
    // are dropped only when the feed is pruned.
    let change = oldest(transaction, 1)?.first().map_or(u64::MAX, |(_, change)| change.stamp);
    let mut room = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    // A file's hidden versions must go before it is reaped, or it could be left with only those.
    if transaction.level() >= Level::THREE
        && (drop_hidden(transaction, horizon, room)? || abandoned::free(transaction, room)?)
    {
        return Ok(Done { cursor: vec![1].into(), ..Done::default() });
    }
    let is_due = |key: &ReapKey| key.since.0 <= horizon && key.since.0 < change;
    let rows = read::rows::<ReapKey>(transaction.state(), &[], Direction::Forward).take(room);
    let rows = rows.take_while(|row| row.as_ref().map_or(true, |(key, _)| is_due(key)));
    let due = rows.collect::<Result<Vec<(ReapKey, ReapRecord)>, StateError>>()?;
    let mut count = 0;
    for (key, _) in due {
        if room == 0 || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
        let by_id = ByIdKey { entry: key.entry };
        let Some(record) = transaction.get(&by_id)? else {
            transaction.delete(&key);
            continue;
        };
        let done = if record.kind == i32::from(EntryKind::Folder) {
            folder(transaction, &key, &mut room)?
        } else {
            file(transaction, &key, record, &rules, &mut room)?
        };
        if done {
            transaction.delete(&key);
            count += 1;
        }
    }
    // Members that were just detached from their folders are due as well.
    let next =
        read::rows::<ReapKey>(transaction.state(), &[], Direction::Forward).next().transpose()?;
    let more = next.is_some_and(|(key, _)| is_due(&key));
    let cursor = if more { vec![1].into() } else { bytes::Bytes::new() };
    Ok(Done { count, cursor, ..Done::default() })
}

/// Drops the versions that were hidden by the horizon. Returns true if more may be due.
fn drop_hidden(
    transaction: &mut Transaction<'_>,
    horizon: u64,
    limit: usize,
) -> Result<bool, StateError> {
    let due = read::rows::<HiddenExpiryKey>(transaction.state(), &[], Direction::Forward)
        .take(limit)
        .take_while(|row| !row.as_ref().is_ok_and(|(key, ())| key.since.0 > horizon))
        .collect::<Result<Vec<_>, StateError>>()?;
    for (key, ()) in &due {
        prune::drop_versions(transaction, key.entry, &[key.number])?;
    }
    Ok(due.len() == limit)
}

/// Detaches a folder's members and queues them for reaping, then removes the folder once it is
/// empty. Returns true if it was removed.
fn folder(
    transaction: &mut Transaction<'_>,
    key: &ReapKey,
    room: &mut usize,
) -> Result<bool, Stop> {
    let ByIdRecord { replaced, never_visible, .. } = tree::by_id(transaction, key.entry)?.1;
    let members = read::rows::<CurrentKey>(transaction.state(), &[&key.entry], Direction::Forward)
        .take(*room);
    for (place, current) in members.collect::<Result<Vec<_>, StateError>>()? {
        let member = Located::linked(key.entry, &place.name.0, current, vec![key.entry])?;
        let weight = tree::weight(transaction, &member)?;
        tree::delete_current(transaction, &place, member.entry)?;
        tree::subtract_from(transaction, key.entry, weight)?;
        let (by_id, mut record) = tree::by_id(transaction, member.entry)?;
        record.unlinked_at = key.since.0;
        record.replaced = replaced;
        record.never_visible = never_visible;
        tree::leave_bin(transaction, member.entry, &mut record);
        transaction.put(&by_id, &record);
        transaction.put(&ReapKey { since: key.since, entry: member.entry }, &ReapRecord::default());
        *room = room.saturating_sub(1);
        if transaction.reads() > limits::UPKEEP_READS {
            return Ok(false);
        }
    }
    if *room == 0 {
        return Ok(false);
    }
    transaction.delete(&SumsKey { folder: key.entry });
    if transaction.level() >= Level::THREE {
        transaction.delete(&RootRulesKey { root: key.entry });
    }
    prune::forget(transaction, key.entry)?;
    *room = room.saturating_sub(1);
    Ok(true)
}

/// Drops the versions that the policy does not keep for a deleted file. The others age out through
/// normal pruning. A file that was never visible keeps none. Returns true if no more need to be
/// dropped now.
fn file(
    transaction: &mut Transaction<'_>,
    key: &ReapKey,
    mut record: ByIdRecord,
    rules: &crate::state::policy::Rules,
    room: &mut usize,
) -> Result<bool, Stop> {
    // The last version may stay. One more than that shows whether anything is left to drop.
    let pass = version_window::first_pass(record.unlinked_at);
    let versions = VersionWindow::read(transaction.state(), key.entry, pass, *room + 2)?.versions;
    if !record.reaped {
        // The file's size no longer counts towards the unlinked bytes.
        let last = versions.iter().max_by_key(|version| version.number);
        let size = record.purged_size.or_else(|| last.map(|version| version.size)).unwrap_or(0);
        transaction.count(|totals| {
            take_saturating(&mut totals.unlinked_bytes, size);
            Ok(())
        })?;
        record.reaped = true;
    }
    let dropped = if record.never_visible {
        versions.iter().map(|version| version.number).collect()
    } else {
        rules.dropped_on_reap(&versions)
    };
    let now: Vec<u64> = dropped.iter().copied().take(*room).collect();
    prune::drop_versions(transaction, key.entry, &now)?;
    *room = room.saturating_sub(now.len());
    if now.len() == versions.len() {
        prune::leave(transaction, key.entry, &mut record);
        prune::forget(transaction, key.entry)?;
        return Ok(true);
    }
    let is_all = now.len() == dropped.len();
    let due = prune::due_now(transaction);
    prune::wait(transaction, key.entry, &mut record, due);
    transaction.put(&ByIdKey { entry: key.entry }, &record);
    Ok(is_all)
}
