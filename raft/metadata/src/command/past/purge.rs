//! Purges permanently deleted files and hidden versions: drops them early, to make room.
//!
//! Invariants: a file loses a version that is not hidden only at or below a permanently deleted
//! entry. Its name stays in the history, where it looks like a pruned version. A content is still
//! kept while another file refers to it or a reader has pinned it.

use skep_placement::ids::{ContentId, EntryId, Stamp};

use super::{prune, version};
use crate::keys::{ByIdKey, ContentKey, CurrentKey, ReapKey, VersionKey};
use crate::level::Level;
use crate::state::contents::content;
use crate::state::files::tree;
use crate::state::past::{deletion, hidden_version};
use crate::state::rejection::{Stop, id};
use crate::state::transaction::Transaction;
use crate::state::{audit, limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    AuditRecord, ByIdRecord, Done, PurgeDeleted, PurgeFiles, VersionRecord,
};

/// A stamp so old that every grace period since then has passed. It is not 0, because a content
/// that is queued with the stamp 0 is collected even if a reader has pinned it.
const LONG_AGO: u64 = 1;
/// The audit log's words for the versions that a purge of files drops.
const OF_DELETED_FILES: &str = "versions of deleted files";

/// Purges files in the order of their deletion. In the outcome, the count is the versions dropped,
/// the number is the bytes queued for collection, and the cursor is the last finished entry. If the
/// count is 0 and the cursor is unchanged, nothing is left.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &PurgeDeleted,
) -> Result<Done, Stop> {
    let mut last = match EntryId::try_from(command.after.as_ref()) {
        Ok(entry) if is_deleted(transaction.state(), entry)? => Some(entry),
        Ok(_) | Err(_) => None,
    };
    let mut done = Done::default();
    for _ in 0..command.limit.clamp(1, limits::PRUNED_ROWS_MAX) {
        if done.number >= command.bytes || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
        let Some(entry) = next(transaction.state(), last)? else { break };
        match drop_one_version(transaction, entry)? {
            Some(bytes) => (done.count, done.number) = (done.count + 1, done.number + bytes),
            None => last = Some(entry),
        }
    }
    record_purge(transaction, &done, "the disks are full", OF_DELETED_FILES)?;
    Ok(Done { cursor: last.map(tree::bytes_of).unwrap_or_default(), ..done })
}

/// Purges the files that an administrator has chosen. In the outcome, the count is the versions
/// dropped, and the number is the bytes queued for collection. The cursor is the first file that is
/// left for another command, if any.
pub(crate) fn files(transaction: &mut Transaction<'_>, command: &PurgeFiles) -> Result<Done, Stop> {
    let mut done = Done::default();
    for file in &command.files {
        let entry = id(file, "entry id")?;
        let is_complete = match command.hidden_until {
            0 => drop_all_versions(transaction, entry, &mut done)?,
            until => drop_hidden_versions(transaction, entry, until, &mut done)?,
        };
        if !is_complete {
            done.cursor.clone_from(file);
            break;
        }
    }
    let what = if command.hidden_until == 0 { OF_DELETED_FILES } else { "hidden versions" };
    record_purge(transaction, &done, "requested by an administrator", what)?;
    Ok(done)
}

/// Drops the versions of a file if it may be purged. Returns false if the command has done as much
/// work as it may, and some could be left.
pub(crate) fn drop_all_versions(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    done: &mut Done,
) -> Result<bool, Stop> {
    if deletion::purgeable_since(transaction.state(), entry)?.is_none() {
        return Ok(true);
    }
    let (by_id, mut file) = tree::by_id(transaction, entry)?;
    let versions = read::rows::<VersionKey>(transaction.state(), &[&entry], Direction::Forward)
        .take(limits::VERSIONS_PER_WINDOW_MAX)
        .collect::<Result<Vec<_>, _>>()?;
    for (key, version) in &versions {
        if done.count > 0 && transaction.reads() > limits::UPKEEP_READS {
            return Ok(false);
        }
        done.number += drop_at_once(transaction, (&by_id, &mut file), key, version)?;
        done.count += 1;
    }
    let is_complete = versions.len() < limits::VERSIONS_PER_WINDOW_MAX;
    if is_complete && file.reaped {
        prune::leave(transaction, entry, &mut file);
        prune::forget(transaction, entry)?;
    }
    Ok(is_complete)
}

/// Like [`drop_all_versions`], for the versions of any file that were hidden by the stamp `until`.
fn drop_hidden_versions(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    until: u64,
    done: &mut Done,
) -> Result<bool, Stop> {
    let versions = hidden_version::of_file(transaction.state(), entry, until)
        .take(limits::VERSIONS_PER_WINDOW_MAX)
        .collect::<Result<Vec<_>, _>>()?;
    for (key, version) in &versions {
        if done.count > 0 && transaction.reads() > limits::UPKEEP_READS {
            return Ok(false);
        }
        version::drop_version(transaction, key, version)?;
        done.number += end_grace(transaction, version)?;
        done.count += 1;
    }
    Ok(versions.len() < limits::VERSIONS_PER_WINDOW_MAX)
}

fn record_purge(
    transaction: &mut Transaction<'_>,
    done: &Done,
    why: &str,
    what: &str,
) -> Result<(), StateError> {
    if done.count == 0 {
        return Ok(());
    }
    let line = AuditRecord {
        stamp: transaction.stamp(),
        actor: Some(transaction.actor().clone()),
        action: "purge-deleted".to_owned(),
        outcome: "done".to_owned(),
        detail: format!("{why}; {what} dropped: {}", done.count),
        bytes: done.number,
        ..AuditRecord::default()
    };
    audit::put(transaction, &line)
}

/// Returns true if the entry or a folder above it was permanently deleted.
fn is_deleted(state: &dyn ReadState, entry: EntryId) -> Result<bool, StateError> {
    Ok(deletion::of(state, entry)?.is_some())
}

/// Returns the entry after `last` in a depth-first walk of the trees in the reap queue.
fn next(state: &dyn ReadState, last: Option<EntryId>) -> Result<Option<EntryId>, StateError> {
    let Some(mut entry) = last else {
        return next_deletion(state, &ReapKey { since: Stamp(0), entry: EntryId::ROOT });
    };
    let mut after = String::new();
    loop {
        let record = read::expect(state, &ByIdKey { entry })?;
        let member = read::rows_after(state, &[&entry], &CurrentKey::new(entry, &after)).next();
        if let Some((_, member)) = member.transpose()?.filter(|_| !record.replaced) {
            return read::stored_id(&member.entry, "an entry id").map(Some);
        }
        if record.unlinked_at != 0 {
            return next_deletion(state, &ReapKey { since: Stamp(record.unlinked_at), entry });
        }
        (entry, after) = (read::stored_id(&record.parent, "a parent id")?, record.name);
    }
}

fn next_deletion(state: &dyn ReadState, after: &ReapKey) -> Result<Option<EntryId>, StateError> {
    for row in read::rows_after(state, &[], after) {
        let entry = row?.0.entry;
        // Pruning may have removed an entry that is still queued.
        if read::get(state, &ByIdKey { entry })?.is_some() {
            return Ok(Some(entry));
        }
    }
    Ok(None)
}

/// Drops the newest version that takes room on devices, and returns the number of bytes that this
/// queues for collection. Returns `None` if the entry has no version to purge among its newest
/// ones.
fn drop_one_version(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
) -> Result<Option<u64>, StateError> {
    let (by_id, mut file) = tree::by_id(transaction, entry)?;
    // Many editors save by renaming a new file over the old one. A replaced file is therefore
    // really an old version, and is not purged.
    if file.replaced || file.reaped {
        return Ok(None);
    }
    let is_inline = |size| usize::try_from(size).is_ok_and(|size| size <= limits::INLINE_BYTES_MAX);
    let found = read::rows::<VersionKey>(transaction.state(), &[&entry], Direction::Forward)
        .take(limits::VERSIONS_PER_WINDOW_MAX)
        .find(|row| !matches!(row, Ok((_, version)) if is_inline(version.size)));
    let Some((key, version)) = found.transpose()? else { return Ok(None) };
    drop_at_once(transaction, (&by_id, &mut file), &key, &version).map(Some)
}

/// Drops a version without a grace period, and returns the bytes that this queues for collection.
fn drop_at_once(
    transaction: &mut Transaction<'_>,
    (by_id, file): (&ByIdKey, &mut ByIdRecord),
    key: &VersionKey,
    version: &VersionRecord,
) -> Result<u64, StateError> {
    let entry = key.entry;
    assert!(is_deleted(transaction.state(), entry)?, "the live entry {entry} would be purged");
    version::drop_version(transaction, key, version)?;
    if version.number == file.last_version {
        file.purged_size = Some(version.size);
        transaction.put(by_id, file);
    }
    end_grace(transaction, version)
}

/// Ends the grace period of a content if no version refers to it, and returns its size if so.
fn end_grace(
    transaction: &mut Transaction<'_>,
    dropped: &VersionRecord,
) -> Result<u64, StateError> {
    let content = ContentId(dropped.content);
    let found = transaction.get(&ContentKey { content })?;
    if found.is_none() && transaction.level() >= Level::FOUR {
        // An inline content has gone with its last reference.
        return Ok(dropped.size);
    }
    let unused = found.filter(|record| record.references == 0);
    let Some(mut record) = unused else { return Ok(0) };
    content::dequeue_condemned(transaction, content, &record)?;
    content::condemn(transaction, content, &mut record, LONG_AGO)?;
    Ok(record.size)
}
