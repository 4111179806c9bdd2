//! Carries out the lifecycle rules of a datasource's buckets, on the leader of its group.
//!
//! It works for a short time in each round of upkeep, with few commands at once, so a large bucket
//! delays neither requests nor the other sweeps.

use std::sync::Arc;

use futures_util::future::join_all;
use skep_metadata::keys::LimitsKey;
use skep_metadata::query::ExpirySweep;
use skep_metadata::state::read;
use skep_metadata::store::{ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Command, outcome};
use skep_placement::ids::DatasourceId;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::workers::WorkerName;

#[derive(Default)]
pub(crate) struct Expiring {
    sweep: ExpirySweep,
    /// The commands of the last page that have no outcome yet.
    pending: Vec<Command>,
}

impl Expiring {
    /// Starts the passes that are due.
    pub(crate) async fn plan(&mut self, context: &Context, replica: &Replica) {
        self.search(context, replica, ExpirySweep::plan).await;
    }

    pub(crate) fn has_work(&self) -> bool {
        self.sweep.is_searching() || !self.pending.is_empty()
    }

    /// Works for one turn. Returns `None` if it was held back.
    pub(crate) async fn run(
        &mut self,
        context: &Arc<Context>,
        replica: &Replica,
        datasource: DatasourceId,
    ) -> Option<()> {
        if is_paused(context, &context.system_stale(), datasource) {
            // The bins and shares that the pending commands assume may change meanwhile.
            *self = Self::default();
            return None;
        }
        let view = context.system(Instant::now() + limits::DEFAULT_DEADLINE).await.ok()?;
        if is_paused(context, &view, datasource) {
            return None;
        }
        let end = Instant::now() + limits::EXPIRY_TURN;
        while self.has_work() && Instant::now() < end {
            if !self.pending.is_empty() {
                self.propose_some(context, replica).await?;
                continue;
            }
            let view = view.clone();
            let page = self.search(context, replica, move |sweep, state, clock| {
                if read::get(state, &LimitsKey {})?.is_some_and(|limits| limits.frozen) {
                    return Ok(None);
                }
                sweep.page(state, &view, datasource, clock).map(Some)
            });
            self.pending = page.await??;
        }
        Some(())
    }

    /// Reads a snapshot on a blocking thread. While the cluster time is unknown, nothing is due.
    async fn search<T: Send + 'static>(
        &mut self,
        context: &Context,
        replica: &Replica,
        work: impl FnOnce(&mut ExpirySweep, &dyn ReadState, u64) -> Result<T, StateError>
        + Send
        + 'static,
    ) -> Option<T> {
        let clock = context.clocks.now()?;
        let state = Arc::clone(&replica.state);
        let mut sweep = std::mem::take(&mut self.sweep);
        let searched = tokio::task::spawn_blocking(move || {
            work(&mut sweep, &*state.snapshot(), clock).map(|found| (sweep, found))
        });
        let worker = context.workers.get(WorkerName::Pruning);
        let (sweep, found) = searched.await.ok()?.map_err(|error| worker.failed(error)).ok()?;
        self.sweep = sweep;
        Some(found)
    }

    /// Proposes the next commands. Returns `None` if none of them got an outcome.
    async fn propose_some(&mut self, context: &Arc<Context>, replica: &Replica) -> Option<()> {
        let before = self.pending.len();
        let some = self.pending.split_off(before.saturating_sub(limits::EXPIRIES_AT_ONCE));
        let proposals: Vec<_> = some.into_iter().map(|it| propose(context, replica, it)).collect();
        self.pending.extend(join_all(proposals).await.into_iter().flatten());
        (self.pending.len() < before).then_some(())
    }
}

/// Returns the command if it must be proposed again. What is refused waits for the next pass.
async fn propose(context: &Arc<Context>, replica: &Replica, command: Command) -> Option<Command> {
    let worker = context.workers.get(WorkerName::Pruning);
    if !worker.try_admit(1) {
        return Some(command);
    }
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    let proposed = context.propose_without_session(replica.group, command.clone(), deadline).await;
    match proposed.map(|outcome| outcome.what) {
        Ok(Some(outcome::What::Done(_))) => worker.done(1),
        Ok(Some(outcome::What::Rejection(_))) => {}
        Ok(_busy) => return Some(command),
        Err(error) => {
            worker.failed(error);
            return Some(command);
        }
    }
    None
}

fn is_paused(context: &Context, view: &SystemView, datasource: DatasourceId) -> bool {
    let record = view.datasource(datasource).ok().flatten();
    context.workers.get(WorkerName::Pruning).is_paused()
        || record.is_none_or(|record| record.frozen || record.pruning_paused)
}
