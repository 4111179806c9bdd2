//! Purges permanently deleted files: drops their versions early, to make room on full disks.
//!
//! Invariants: only files at or below a permanently deleted entry lose versions. Their names stay
//! in the history, where they look like pruned versions. A content is still kept while another
//! file refers to it or a reader has pinned it.

use skep_placement::ids::{ContentId, EntryId, Stamp};

use super::version;
use crate::keys::{ByIdKey, ContentKey, CurrentKey, ReapKey, VersionKey};
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{audit, content, limits, read, tree};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{AuditRecord, Done, PurgeDeleted};

/// A stamp so old that every grace period since then has passed. It is not 0, because a content
/// that is queued with the stamp 0 is collected even if a reader has pinned it.
const LONG_AGO: u64 = 1;

/// Purges files in the order of their deletion. In the outcome, the count is the versions dropped,
/// the number is the bytes queued for collection, and the cursor is the last finished entry. If the
/// count is 0 and the cursor is unchanged, nothing is left.
pub(super) fn apply(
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
    if done.count > 0 {
        let line = AuditRecord {
            stamp: transaction.stamp(),
            actor: Some(transaction.actor().clone()),
            action: "purge-deleted".to_owned(),
            outcome: "done".to_owned(),
            detail: format!(
                "the disks are full; versions of deleted files dropped: {}",
                done.count
            ),
            bytes: done.number,
            ..AuditRecord::default()
        };
        audit::put(transaction, &line)?;
    }
    Ok(Done { cursor: last.map(tree::bytes_of).unwrap_or_default(), ..done })
}

/// Returns true if the entry or a folder above it was permanently deleted.
fn is_deleted(state: &dyn ReadState, mut entry: EntryId) -> Result<bool, StateError> {
    while let Some(record) = read::get(state, &ByIdKey { entry })? {
        if record.unlinked_at != 0 {
            return Ok(true);
        }
        let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else { break };
        entry = parent;
    }
    Ok(false)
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
    assert!(is_deleted(transaction.state(), entry)?, "the live entry {entry} would be purged");
    version::drop_version(transaction, &key, &version)?;
    if version.number == file.last_version {
        file.purged_size = Some(version.size);
        transaction.put(&by_id, &file);
    }
    let content = ContentId(version.content);
    let unused = transaction.get(&ContentKey { content })?.filter(|record| record.references == 0);
    let Some(mut record) = unused else { return Ok(Some(0)) };
    content::dequeue_condemned(transaction, content, &record)?;
    content::condemn(transaction, content, &mut record, LONG_AGO)?;
    Ok(Some(record.size))
}
