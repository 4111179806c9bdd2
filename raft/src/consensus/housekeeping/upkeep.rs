//! A replica's periodic task. It removes old folders, and runs the sweeps while the replica leads.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use skep_metadata::ceilings::audit_lines_max;
use skep_metadata::state::GroupKind;
use skep_metadata::wire::meta::v1::{
    CloseSessions, ContentCommand, ExpireUploads, PruneMeta, command, content_command,
};
use tokio::time::Instant;

use super::expiring::Expiring;
use super::sweep_step::{propose, turns};
use super::{ceilings, collecting, due_rows, pruning};
use crate::consensus::context::Context;
use crate::consensus::integrity::damage::Severity;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::workers::{QueuePart, WorkerName};

/// Runs until the replica stops.
pub(crate) async fn run(context: Arc<Context>, replica: Arc<Replica>) {
    let mut sweeps = Sweeps::new(&context, &replica);
    let mut last_applied = None;
    // Groups take turns with their blocking work, so that they do not need a thread each.
    for round in replica.group.0.. {
        if !context.sleep_until(context.next_multiple_of(limits::UPKEEP_INTERVAL)).await {
            return;
        }
        if let Some(failure) = replica.state.store().background_failure() {
            let cause =
                format!("the state of group {} failed in the background: {failure}", replica.group);
            // A single node can replace damaged files, but cannot go on with a disk that fails.
            if context.directory().nodes.len() == 1 && !failure.contains("Corruption") {
                return (context.options.on_fatal)(&cause);
            }
            return replica.alarm.raise(Severity::Halted, cause);
        }
        let is_idle = last_applied == replica.state.last_applied();
        last_applied = replica.state.last_applied();
        if !is_idle || round.is_multiple_of(limits::IDLE_UPKEEP_ROUNDS) {
            let replica = Arc::clone(&replica);
            if tokio::task::spawn_blocking(move || free_unused(&replica, is_idle)).await.is_err() {
                return;
            }
        }
        // The sweeps act for clients, so they wait until an old cluster has risen.
        if replica.leads() && context.directory().level.check_served().is_ok() {
            sweeps.run(&context, &replica).await;
        } else {
            sweeps.queue.set(0);
            sweeps.expiring = Expiring::default();
        }
    }
}

/// Removes unused snapshots and states, and lets an idle store give up its write buffers. Blocks.
fn free_unused(replica: &Replica, is_idle: bool) {
    replica.latest.expire();
    if !replica.receiving.load(Ordering::Acquire) {
        replica.kept_tables.expire();
    }
    replica.state.remove_replaced();
    if is_idle {
        replica.state.store().release_memory();
    }
}

/// Drops old audit lines and the saved results of old requests. Returns true if more are due.
async fn prune_meta(context: &Arc<Context>, replica: &Replica) -> bool {
    // A stale view could have a shorter retention period than the one in force. If no fresh view is
    // available, no line is dropped for its age.
    let view = context.system(Instant::now() + limits::DEFAULT_DEADLINE).await;
    let (settings, archive) = view
        .ok()
        .and_then(|view| view.audit_settings().ok().zip(view.audit_archive().ok()))
        .unzip();
    let prune = PruneMeta {
        limit: limits::PRUNED_ROWS_MAX,
        audit_days: settings.map_or(u32::MAX, |settings| settings.days),
        audit_kept_from: archive.flatten().map(|archive| archive.until),
        audit_lines_max: audit_lines_max(ceilings::least_room_bytes(context, replica)),
    };
    for () in turns(limits::META_PRUNE_STEPS_MAX) {
        let done = propose(context, replica, command::What::PruneMeta(prune)).await;
        if done.is_none_or(|done| done.count < u64::from(prune.limit) && done.cursor.is_empty()) {
            return false;
        }
    }
    true
}

/// The time at which each sweep is next due.
struct Sweeps {
    sessions: Instant,
    ceilings: Instant,
    uploads: Instant,
    pruning: Instant,
    collecting: Instant,
    expiring: Expiring,
    cursors: pruning::WalkCursors,
    /// The number of rows that were still due after the last pruning sweep, for the worker's
    /// report.
    queue: QueuePart,
}

impl Sweeps {
    fn new(context: &Context, replica: &Replica) -> Self {
        // Replicas that start together must not all sweep at once.
        let turn = u32::try_from(replica.group.0 % limits::IDLE_UPKEEP_ROUNDS).unwrap_or(0);
        let offset = (limits::UPKEEP_INTERVAL * turn).min(context.options.prune_sweep_interval / 2);
        let now = Instant::now() + offset;
        Self {
            sessions: now + context.options.session_sweep_interval,
            ceilings: now + context.options.prune_sweep_interval,
            uploads: now + context.options.upload_sweep_interval,
            pruning: now + context.options.prune_sweep_interval,
            cursors: pruning::WalkCursors::default(),
            expiring: Expiring::default(),
            queue: context.workers.get(WorkerName::Pruning).queue_part(0),
            collecting: now + collecting::interval(context.options.collect_after),
        }
    }

    /// Runs the sweeps that are due. A failure is harmless, because the next round repeats the
    /// work.
    async fn run(&mut self, context: &Arc<Context>, replica: &Replica) {
        let now = Instant::now();
        if now >= self.sessions {
            self.sessions = now + context.options.session_sweep_interval;
            let close = CloseSessions { unused_seconds: limits::SESSION_UNUSED_SECONDS };
            propose(context, replica, command::What::CloseSessions(close)).await;
            if prune_meta(context, replica).await {
                // One turn in each interval would drop fewer lines than a busy group writes.
                self.sessions = self.sessions.min(now + context.options.prune_sweep_interval);
            }
        }
        if now >= self.ceilings {
            self.ceilings = now + ceilings::INTERVAL;
            ceilings::check(context, replica).await;
        }
        if now >= self.uploads && matches!(replica.kind, GroupKind::Datasource(_)) {
            self.uploads = now + context.options.upload_sweep_interval;
            let expire = content_command::What::ExpireUploads(ExpireUploads {
                limit: limits::EXPIRED_UPLOADS_MAX,
            });
            propose(
                context,
                replica,
                command::What::Content(ContentCommand { what: Some(expire) }),
            )
            .await;
        }
        if now >= self.pruning
            && let GroupKind::Datasource(datasource) = replica.kind
        {
            self.pruning = now + context.options.prune_sweep_interval;
            pruning::run(context, replica, datasource, &mut self.cursors).await;
            self.queue.set(due_rows::count(context, replica).await);
            self.expiring.plan(context, replica).await;
        }
        if self.expiring.has_work()
            && let GroupKind::Datasource(datasource) = replica.kind
        {
            self.expiring.run(context, replica, datasource).await;
        }
        if now >= self.collecting && matches!(replica.kind, GroupKind::Datasource(_)) {
            self.collecting = now + collecting::interval(context.options.collect_after);
            collecting::run(context, replica).await;
        }
    }
}
