//! The rounds of a background worker over the datasources that its node leads.

use std::collections::BTreeMap;

use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;

use crate::service::Service;

/// The work that is left in one datasource after a step.
pub(crate) enum WorkLeft {
    /// More is waiting.
    Behind,
    /// Nothing is urgent.
    Idle,
    /// Nothing was left to examine.
    Settled,
}

/// Remembers the settled groups. One is asked again only after it has applied another entry.
#[derive(Default)]
pub(crate) struct LedGroups {
    settled_at: BTreeMap<DatasourceId, Option<u64>>,
}

impl LedGroups {
    /// Takes one step in each group that may have work. Returns the number that are behind.
    ///
    /// Public: this is the cluster's own background work.
    pub(crate) async fn advance<F: Future<Output = Result<WorkLeft, Failure>>>(
        &mut self,
        service: &Service,
        worker: WorkerName,
        step: impl Fn(DatasourceId) -> F,
    ) -> u64 {
        let mut behind = 0;
        for datasource in led_datasources(service).await {
            let applied = service.metadata().watch_applied(datasource.into());
            let applied = applied.map(|index| *index.borrow());
            if self.settled_at.get(&datasource) == Some(&applied) {
                continue;
            }
            match Box::pin(step(datasource)).await {
                Ok(WorkLeft::Behind) => behind += 1,
                Ok(WorkLeft::Idle) => {}
                Ok(WorkLeft::Settled) => {
                    self.settled_at.insert(datasource, applied);
                }
                Err(failure) => {
                    tracing::debug!(worker = worker.as_str(), %failure, "a step will be repeated");
                    service.metadata().worker(worker).failed(failure);
                }
            }
        }
        behind
    }
}

/// Public: it tells only which groups this node leads.
pub(crate) async fn led_datasources(service: &Service) -> Vec<DatasourceId> {
    let all = service.metadata().system_stale().datasources().map_err(Failure::from);
    let mut led = Vec::new();
    for record in all.unwrap_or_default() {
        if service.metadata().is_leader(DatasourceId(record.id).into()).await {
            led.push(DatasourceId(record.id));
        }
    }
    led
}
