//! Prunes old versions incrementally, according to the datasource's policy. Files wait in a queue
//! ordered by the time at which they are due for evaluation.
//!
//! Invariants:
//! - A file with old versions that the policy may drop is in the queue exactly once.
//! - Each command processes files in queue order, and reads and deletes a bounded number of
//!   versions.
//! - Once no file is due, every version that the policy does not keep has been freed.

use skep_placement::ids::{EntryId, Stamp};

use super::version;
use crate::keys::{ByIdKey, LimitsKey, PruneDueKey, ReapKey, VersionKey};
use crate::state::ages::Ages;
use crate::state::files::tree;
use crate::state::past::version_window::{self, VersionWindow};
use crate::state::policy::Rules;
use crate::state::rejection::{Stop, invalid, required};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ByIdRecord, Done, EntryKind, PruneVersions, QueuePruning, ReapRecord, VersioningPolicyRecord,
};

/// The maximum number of files that one command evaluates.
const FILES_MAX: usize = 1_000;

/// Queues a file for pruning at `due`, unless it is already due by then. The caller must write
/// `record`.
pub(crate) fn wait(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    record: &mut ByIdRecord,
    due: u64,
) {
    // A pass that is under way has missed this change, so another one must follow it.
    if let Some(pass) = &mut record.prune_pass {
        pass.look_again = Some(pass.look_again.unwrap_or(due).min(due));
    }
    if record.prune_due == 0 || record.prune_due > due {
        enqueue(transaction, entry, record, due);
    }
}

fn enqueue(transaction: &mut Transaction<'_>, entry: EntryId, record: &mut ByIdRecord, due: u64) {
    leave(transaction, entry, record);
    transaction.put(&PruneDueKey { due: Stamp(due), entry }, &());
    record.prune_due = due;
}

/// Returns the due time for a file that should be evaluated immediately.
pub(crate) fn due_now(transaction: &Transaction<'_>) -> u64 {
    // Return at least 1, because a due time of 0 means that the file is not queued.
    transaction.clock().max(1)
}

/// Removes a file from the queue. The caller must write `record`.
pub(crate) fn leave(transaction: &mut Transaction<'_>, entry: EntryId, record: &mut ByIdRecord) {
    if record.prune_due != 0 {
        transaction.delete(&PruneDueKey { due: Stamp(record.prune_due), entry });
        record.prune_due = 0;
    }
}

/// Prunes the files that are due. The outcome counts the deleted versions. Its cursor is empty if
/// no more files are due.
pub(crate) fn versions(
    transaction: &mut Transaction<'_>,
    command: &PruneVersions,
) -> Result<Done, Stop> {
    let rules = rules(command.policy.as_ref())?;
    let mut room = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    let clock = transaction.clock();
    let ages = transaction.ages()?;
    let files_max = match usize::try_from(command.files_max) {
        Ok(asked @ 1..FILES_MAX) => asked,
        Ok(_) | Err(_) => FILES_MAX,
    };
    let rows =
        read::rows::<PruneDueKey>(transaction.state(), &[], Direction::Forward).take(files_max);
    let rows = rows.take_while(|row| row.as_ref().map_or(true, |(key, ())| key.due.0 <= clock));
    let due = rows
        .map(|row| row.map(|(key, ())| key))
        .collect::<Result<Vec<PruneDueKey>, StateError>>()?;
    let was_full = due.len() == files_max;
    let mut count = 0;
    let mut more = was_full;
    for key in due {
        if room == 0 || transaction.reads() > limits::UPKEEP_READS {
            more = true;
            break;
        }
        let step = prune_file(transaction, key.entry, &rules, &ages, room)?;
        room -= step.dropped;
        count += u64::try_from(step.dropped).unwrap_or(u64::MAX);
        more |= step.is_still_due;
    }
    let cursor = if more { vec![1].into() } else { bytes::Bytes::new() };
    Ok(Done { count, cursor, ..Done::default() })
}

/// The result of one step of pruning a file.
struct FileStep {
    dropped: usize,
    is_still_due: bool,
}

/// Evaluates the next window of a file's versions, and drops at most `room` of them. A file with
/// further windows goes to the end of the queue, so that it cannot hold up the others.
fn prune_file(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    rules: &Rules,
    ages: &Ages,
    room: usize,
) -> Result<FileStep, Stop> {
    let by_id = ByIdKey { entry };
    let mut record = read::expect(transaction.state(), &by_id)?;
    // The last version of a permanently deleted file counts as current until the file is reaped
    // (see `history`). After that, it counts as superseded at the time of the deletion.
    let ended_at = if record.reaped { record.unlinked_at } else { 0 };
    let resumed = record.prune_pass.take().filter(|_| rules.can_drop_versions());
    let pass = resumed.unwrap_or_else(|| version_window::first_pass(ended_at));
    let limit = if rules.can_drop_versions() { limits::VERSIONS_PER_WINDOW_MAX } else { 1 };
    let window = VersionWindow::read(transaction.state(), entry, pass, limit)?;
    let mut plan = window.plan(rules, ages);
    let current = window.versions.iter().find(|version| version.superseded_at.is_none());
    assert!(
        current.is_none_or(|current| !plan.dropped.contains(&current.number)),
        "pruning would drop the current version of entry {entry}"
    );
    let now: Vec<u64> = plan.dropped.iter().copied().take(room).collect();
    drop_versions(transaction, entry, &now)?;
    let dropped = now.len();
    if dropped < plan.dropped.len() {
        return Ok(FileStep { dropped, is_still_due: true });
    }
    leave(transaction, entry, &mut record);
    let is_whole = resumed.is_none() && !window.has_older;
    if is_whole && dropped == window.versions.len() && record.reaped {
        forget(transaction, entry)?;
        return Ok(FileStep { dropped, is_still_due: false });
    }
    if !is_whole && dropped > 0 {
        plan.look_again = Some(due_now(transaction));
    }
    record.prune_pass = window.next(&plan).filter(|_| rules.can_drop_versions());
    let due = record.prune_pass.map(|_| due_now(transaction)).or(plan.look_again);
    let due = due.map(|due| due.max(due_now(transaction)));
    if let Some(due) = due {
        enqueue(transaction, entry, &mut record, due);
    }
    transaction.put(&by_id, &record);
    Ok(FileStep { dropped, is_still_due: due.is_some_and(|due| due <= transaction.clock()) })
}

/// Removes the last traces of a permanently deleted entry: its notes and its by-id record.
pub(crate) fn forget(transaction: &mut Transaction<'_>, entry: EntryId) -> Result<(), Stop> {
    crate::command::files::note::forget_all(transaction, entry)?;
    transaction.delete(&ByIdKey { entry });
    crate::state::lineage::index::forget(transaction, entry)?;
    transaction.count(|totals| {
        crate::state::transaction::take(&mut totals.entries_ever, 1, "allocated entries")
    })?;
    Ok(())
}

/// Deletes versions of a file by their numbers.
pub(crate) fn drop_versions(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    numbers: &[u64],
) -> Result<(), StateError> {
    for number in numbers {
        let key = VersionKey { entry, number: crate::keys::Descending(*number) };
        let record = read::expect(transaction.state(), &key)?;
        version::drop_version(transaction, &key, &record)?;
    }
    Ok(())
}

/// Queues one page of files for re-evaluation, including deleted files that still have versions.
pub(crate) fn queue(
    transaction: &mut Transaction<'_>,
    command: &QueuePruning,
) -> Result<Done, Stop> {
    let limit = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    let rows: Vec<(ByIdKey, ByIdRecord)> = if command.after.is_empty() {
        read::rows::<ByIdKey>(transaction.state(), &[], Direction::Forward)
            .take(limit)
            .collect::<Result<_, _>>()?
    } else {
        let after = ByIdKey { entry: crate::state::rejection::id(&command.after, "cursor")? };
        read::rows_after::<ByIdKey>(transaction.state(), &[], &after)
            .take(limit)
            .collect::<Result<_, _>>()?
    };
    let last = rows.last().map(|(key, _)| key.entry);
    let was_full = rows.len() == limit;
    let due = due_now(transaction);
    let mut count = 0;
    for (key, mut record) in
        rows.into_iter().filter(|(_, record)| record.kind == i32::from(EntryKind::File))
    {
        if record.unlinked_at != 0 {
            transaction.put(
                &ReapKey { since: Stamp(record.unlinked_at), entry: key.entry },
                &ReapRecord::default(),
            );
        }
        if record.last_version > 1 || record.unlinked_at != 0 {
            record.prune_pass = None;
            wait(transaction, key.entry, &mut record, due);
            transaction.put(&key, &record);
            count += 1;
        }
    }
    let cursor = match last.filter(|_| was_full) {
        Some(entry) => tree::bytes_of(entry),
        None => {
            let mut limits = transaction.get(&LimitsKey {})?.unwrap_or_default();
            limits.policy_changed_at = limits.policy_changed_at.max(command.changed_at);
            transaction.put(&LimitsKey {}, &limits);
            bytes::Bytes::new()
        }
    };
    Ok(Done { count, cursor, ..Done::default() })
}

/// Parses the policy that a command carries.
pub(crate) fn rules(policy: Option<&VersioningPolicyRecord>) -> Result<Rules, Stop> {
    Rules::of(required(policy, "policy")?).map_err(|fault| invalid(fault.to_string()))
}
