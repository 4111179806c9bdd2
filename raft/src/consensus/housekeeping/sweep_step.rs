//! Proposes the commands of periodic sweeps. They are idempotent, so they need no session.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use skep_metadata::wire::meta::v1::{
    Command, Done, Outcome, TreeCommand, command, outcome, tree_command,
};
use tokio::time::{Instant, timeout};

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::workers::WorkerName;

/// Proposes one step of a sweep. Returns `None` if it was held back, rejected or has no outcome.
pub(super) async fn propose(
    context: &Arc<Context>,
    replica: &Replica,
    what: command::What,
) -> Option<Done> {
    let worker = context.workers.get(WorkerName::Pruning);
    if !applies_settings(&what) {
        // If the pruning worker is paused or over its rate limit, do not wait long: this task also
        // applies settings and removes unused folders.
        if worker.is_paused() {
            return None;
        }
        timeout(limits::DEFAULT_DEADLINE, worker.admit(1)).await.ok()?;
    }
    let command = Command { what: Some(what), ..Command::default() };
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    let step = Box::pin(context.propose_without_session(replica.group, command, deadline));
    match with_rest(&replica.waits, step).await {
        Ok(Outcome { what: Some(outcome::What::Done(done)), .. }) => {
            worker.done(1);
            Some(done)
        }
        Ok(Outcome { what, .. }) => {
            tracing::warn!(group = %replica.group, ?what, "a sweep was refused");
            worker.failed(format_args!("group {} refused a step: {what:?}", replica.group));
            None
        }
        Err(error) => {
            tracing::debug!(group = %replica.group, %error, "a sweep failed");
            worker.failed(error);
            None
        }
    }
}

/// Runs a step, which is one of the `waits` itself. If other requests have waited behind it, the
/// group is then left to them for as long as the step took.
async fn with_rest<T>(waits: &AtomicU64, step: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let before = waits.load(Ordering::Relaxed);
    let outcome = step.await;
    if waits.load(Ordering::Relaxed) > before + 1 {
        tokio::time::sleep(began.elapsed()).await;
    }
    outcome
}

/// Yields once for each step that a sweep may take. Its time is limited too, because users can make
/// every step expensive, and their commands wait while one runs.
pub(super) fn turns(steps_max: usize) -> impl Iterator<Item = ()> {
    let end = Instant::now() + limits::SWEEP_TIME_MAX;
    std::iter::repeat_n((), steps_max).take_while(move |()| Instant::now() < end)
}

/// Returns true for the steps that put an administrator's settings into effect. They delete no
/// data, so they run even while the pruning worker is paused.
fn applies_settings(what: &command::What) -> bool {
    use tree_command::What::{CopyFreeze, IndexNotes, SetAllowance, SetDatasourceQuota};
    let command::What::Tree(TreeCommand { what }) = what else { return false };
    matches!(what, Some(SetDatasourceQuota(_) | IndexNotes(_) | CopyFreeze(_) | SetAllowance(_)))
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_sweep_rests_only_if_others_have_waited() {
        let waits = AtomicU64::new(7);
        let step = async |others: u64| {
            waits.fetch_add(1 + others, Ordering::Relaxed);
            std::thread::sleep(limits::RELEASE_PAUSE);
        };
        assert_eq!(with_rest(&waits, step(0)).now_or_never(), Some(()));
        assert_eq!(with_rest(&waits, step(1)).now_or_never(), None);
    }
}
