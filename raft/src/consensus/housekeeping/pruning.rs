//! The pruning sweep, run by the leader of a datasource's group.
//!
//! It prunes versions according to the policy, history that is past its retention period,
//! permanently deleted entries and expired locks. It also copies the datasource's quotas, freeze
//! and indexed namespaces from the system group. Each step is a separate command that a later
//! leader can repeat.

use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::keys::{
    AbandonedKey, ChangeKey, FeedBeginKey, HiddenExpiryKey, HistoryHorizonKey, LimitsKey,
    LockExpiryKey, PruneDueKey, ReapKey, RecycledKey,
};
use skep_metadata::level::Level;
use skep_metadata::state::ages::Ages;
use skep_metadata::state::read;
use skep_metadata::store::{Direction, ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ClosedName, CopyFreeze, DatasourceLimits, DatasourceRecord, Done, EmptyBins, ExpireLocks,
    FlagBins, IndexNotes, PruneHistory, PruneVersions, QueuePruning, ReapEntries, SetAllowance,
    SetDatasourceQuota, TreeCommand, command, tree_command,
};
use skep_placement::ids::DatasourceId;

use super::sweep_step::{propose, turns};
use super::{closed_names, note_index};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// The points at which the walks over a datasource continue in the next sweep. Another leader
/// starts an unfinished walk again.
#[derive(Default)]
pub(super) struct WalkCursors {
    closed_names: ClosedName,
    emptied_bins: Bytes,
    flagged_bins: Bytes,
    queued_files: QueuePruning,
    indexed_notes: IndexNotes,
}

/// Runs the pruning steps that are due.
pub(super) async fn run(
    context: &Arc<Context>,
    replica: &Replica,
    datasource: DatasourceId,
    cursors: &mut WalkCursors,
) {
    // A stale view could have settings that keep less than those in force.
    let deadline = tokio::time::Instant::now() + limits::DEFAULT_DEADLINE;
    let Ok(view) = context.system(deadline).await else { return };
    let Ok(Some(record)) = view.datasource(datasource) else { return };
    let policy = match view.policy_of(&record) {
        Ok(policy) => policy,
        Err(error) => {
            tracing::error!(
                %datasource, %error,
                "the datasource's versioning policy cannot be read: nothing is pruned"
            );
            return;
        }
    };
    let state = Arc::clone(&replica.state);
    // While the cluster time is unknown, nothing counts as expired.
    let clock = context.clocks.now().unwrap_or(0);
    let due =
        tokio::task::spawn_blocking(move || inspect(state.store().snapshot().as_ref(), clock))
            .await;
    let Ok(Ok(due)) = due else { return };
    sync_quotas(context, replica, &record, due.limits).await;
    let can_index = view.level().is_ok_and(|level| level >= Level::SIX);
    if !due.limits.are_bins_flagged || (can_index && !due.limits.are_lineages_indexed) {
        flag_bins(context, replica, &mut cursors.flagged_bins).await;
    }
    sync_freeze(context, replica, &view, &record, due.limits).await;
    note_index::run(context, replica, &view, &due.indexed, &mut cursors.indexed_notes).await;
    closed_names::run(context, replica, &mut cursors.closed_names).await;
    let has_new_policy = record.policy_changed_at > due.limits.policy_changed_at;
    let is_queued = !has_new_policy
        || queue_all(context, replica, record.policy_changed_at, &mut cursors.queued_files).await;
    let limit = limits::PRUNED_ROWS_MAX;
    if due.recycled.is_some_and(|since| bins_are_due(&record, since, &due.ages)) {
        empty_bins(context, replica, &record, &mut cursors.emptied_bins).await;
    }
    if due.locks {
        steps(context, replica, || tree_command::What::ExpireLocks(ExpireLocks { limit })).await;
    }
    let retention_seconds = if record.history_seconds == 0 {
        skep_metadata::state::limits::HISTORY_SECONDS
    } else {
        record.history_seconds
    };
    let retention = retention_seconds.saturating_mul(1_000_000);
    let forgets = due.oldest_change.is_some_and(|stamp| stamp <= due.ages.cutoff(retention));
    if forgets {
        steps(context, replica, || {
            tree_command::What::PruneHistory(PruneHistory { retention_seconds, limit })
        })
        .await;
    }
    // A file that the walk has not reached may be in the middle of a pass under the old policy.
    if !is_queued {
        return;
    }
    if due.reaps || forgets {
        policy_steps(context, replica, &record, || {
            tree_command::What::ReapEntries(ReapEntries { policy: Some(policy.clone()), limit })
        })
        .await;
    }
    if due.versions || due.reaps || forgets || has_new_policy {
        let step =
            PruneVersions { policy: Some(policy), limit, files_max: limits::PRUNED_FILES_MAX };
        policy_steps(context, replica, &record, || tree_command::What::PruneVersions(step.clone()))
            .await;
    }
}

/// The pruning work found in a group's state.
struct DueWork {
    ages: Ages,
    limits: DatasourceLimits,
    indexed: note_index::IndexedNamespaces,
    /// True if a lock has expired.
    locks: bool,
    versions: bool,
    reaps: bool,
    /// The stamp at which the oldest item in any recycle bin was recycled.
    recycled: Option<u64>,
    oldest_change: Option<u64>,
}

fn inspect(state: &dyn ReadState, clock: u64) -> Result<DueWork, StateError> {
    let begin = read::get(state, &FeedBeginKey {})?.unwrap_or_default();
    let oldest = read::rows_after::<ChangeKey>(
        state,
        &[],
        &ChangeKey { index: begin.index, sub: begin.sub },
    )
    .next()
    .transpose()?;
    let oldest_change = oldest.map(|(_, change)| change.stamp);
    // The rows of a deleted entry are removed for good (reaped) once the deletion is older than the
    // oldest history that the group still keeps (the history horizon).
    let reap = read::rows::<ReapKey>(state, &[], Direction::Forward)
        .next()
        .transpose()?
        .map(|(key, _)| key.since.0);
    let horizon = read::get(state, &HistoryHorizonKey {})?.unwrap_or(0);
    let first = read::rows::<PruneDueKey>(state, &[], Direction::Forward).next().transpose()?;
    let lock = read::rows::<LockExpiryKey>(state, &[], Direction::Forward).next().transpose()?;
    let hidden =
        read::rows::<HiddenExpiryKey>(state, &[], Direction::Forward).next().transpose()?;
    let abandoned =
        read::rows::<AbandonedKey>(state, &[], Direction::Forward).next().transpose()?;
    Ok(DueWork {
        ages: Ages::read(state, clock)?,
        locks: lock.is_some_and(|(key, ())| key.expires_at.0 <= clock),
        limits: read::get(state, &LimitsKey {})?.unwrap_or_default(),
        indexed: note_index::inspect(state)?,
        versions: first.is_some_and(|(key, ())| key.due.0 <= clock),
        reaps: reap.is_some_and(|since| since <= horizon)
            || hidden.is_some_and(|(key, ())| key.since.0 <= horizon)
            || abandoned.is_some(),
        recycled: read::rows::<RecycledKey>(state, &[], Direction::Forward)
            .next()
            .transpose()?
            .map(|(key, ())| key.since.0),
        oldest_change,
    })
}

/// Returns true if the bins need a sweep: the oldest item has expired, or bins have a size limit.
fn bins_are_due(record: &DatasourceRecord, oldest: u64, ages: &Ages) -> bool {
    let is_old = record.recycle_seconds != 0
        && oldest <= ages.cutoff(record.recycle_seconds.saturating_mul(1_000_000));
    is_old || record.recycle_bytes != 0
}

async fn sync_quotas(
    context: &Arc<Context>,
    replica: &Replica,
    record: &DatasourceRecord,
    current: DatasourceLimits,
) {
    if let Some(reset) = current.reset_for(record) {
        let set = SetAllowance { step: Some(reset) };
        change(context, replica, tree_command::What::SetAllowance(set)).await;
    } else if (current.stored_bytes_max, current.entries_max)
        != (record.quota_bytes, record.quota_entries)
    {
        let quota = SetDatasourceQuota {
            stored_bytes_max: record.quota_bytes,
            entries_max: record.quota_entries,
        };
        change(context, replica, tree_command::What::SetDatasourceQuota(quota)).await;
    }
}

async fn sync_freeze(
    context: &Arc<Context>,
    replica: &Replica,
    view: &SystemView,
    record: &DatasourceRecord,
    current: DatasourceLimits,
) {
    if record.frozen != current.frozen
        && let Ok(as_of) = view.stamp()
    {
        let copy = CopyFreeze { frozen: record.frozen, as_of };
        change(context, replica, tree_command::What::CopyFreeze(copy)).await;
    }
}

/// Queues further files for pruning after a policy change. Returns true once all are queued.
async fn queue_all(
    context: &Arc<Context>,
    replica: &Replica,
    changed_at: u64,
    next: &mut QueuePruning,
) -> bool {
    if next.changed_at != changed_at {
        *next = QueuePruning { after: Bytes::new(), limit: limits::PRUNED_ROWS_MAX, changed_at };
    }
    let limit = next.limit;
    let step = |after| tree_command::What::QueuePruning(QueuePruning { after, limit, changed_at });
    walk(context, replica, &mut next.after, step).await
}

/// Flags further recycle bins of level 1, and indexes further lineages of old logs.
async fn flag_bins(context: &Arc<Context>, replica: &Replica, after: &mut Bytes) {
    walk(context, replica, after, |after| tree_command::What::FlagBins(FlagBins { after })).await;
}

/// Sweeps all recycle bins, oldest item first. It continues where the last sweep stopped, so that
/// items which are kept cannot hide those behind them.
async fn empty_bins(
    context: &Arc<Context>,
    replica: &Replica,
    record: &DatasourceRecord,
    after: &mut Bytes,
) {
    let step = |after| {
        tree_command::What::EmptyBins(EmptyBins {
            seconds: record.recycle_seconds,
            bytes: record.recycle_bytes,
            limit: limits::PRUNED_ROWS_MAX,
            after,
        })
    };
    walk(context, replica, after, step).await;
}

/// Continues a walk for one turn, and moves its cursor. Returns true if it has reached the end.
async fn walk(
    context: &Arc<Context>,
    replica: &Replica,
    after: &mut Bytes,
    step: impl Fn(Bytes) -> tree_command::What,
) -> bool {
    for () in turns(limits::PRUNING_STEPS_MAX) {
        let Some(done) = change(context, replica, step(after.clone())).await else { break };
        *after = done.cursor;
        if after.is_empty() {
            return true;
        }
    }
    false
}

/// Repeats a step until it is finished or the step limit is reached.
async fn steps(context: &Arc<Context>, replica: &Replica, step: impl Fn() -> tree_command::What) {
    for () in turns(limits::PRUNING_STEPS_MAX) {
        match change(context, replica, step()).await {
            Some(done) if !done.cursor.is_empty() => {}
            Some(_) | None => return,
        }
    }
}

/// Like [`steps`], for a step that removes versions under the policy of `record`. It stops as soon
/// as an administrator pauses the datasource's pruning or changes its policy.
async fn policy_steps(
    context: &Arc<Context>,
    replica: &Replica,
    record: &DatasourceRecord,
    step: impl Fn() -> tree_command::What,
) {
    for () in turns(limits::POLICY_STEPS_MAX) {
        let Ok(Some(now)) = context.system_stale().datasource(DatasourceId(record.id)) else {
            return;
        };
        if now.pruning_paused || now.policy_changed_at != record.policy_changed_at {
            return;
        }
        if change(context, replica, step()).await.is_none_or(|done| done.cursor.is_empty()) {
            return;
        }
    }
}

async fn change(
    context: &Arc<Context>,
    replica: &Replica,
    what: tree_command::What,
) -> Option<Done> {
    propose(context, replica, command::What::Tree(TreeCommand { what: Some(what) })).await
}
