//! The registry of a node's background workers, through which they report and are controlled.
//!
//! The registry neither starts workers nor assigns work to nodes. Every node runs every worker. A
//! worker handles only the groups that its node leads, the leases that it holds, or its node's own
//! disks. When a leadership or a lease moves to another node, the work moves with it.
//!
//! Pauses and limits are stored in the system group. Reports are only in memory, because they
//! change too often for Raft.

mod handle;
pub(crate) mod metrics;
mod name;
mod pace;
mod report;
mod transfers;

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::WorkerSettings;

pub use handle::{Busy, QueuePart, QueuePlace, WorkerHandle};
pub use name::{UnknownWorker, WorkUnit, WorkerName};
pub use pace::RateMeter;
pub use report::{Progress, WorkerReport, WorkerState};
pub use transfers::Transfers;

/// The workers that act outside the cluster. An off-site restore leaves them paused.
pub const OUTWARD_WORKERS: [WorkerName; 3] =
    [WorkerName::Mail, WorkerName::Webhooks, WorkerName::Backup];

/// The workers of one node.
#[derive(Debug)]
pub struct Workers(BTreeMap<WorkerName, WorkerHandle>);

impl Default for Workers {
    fn default() -> Self {
        let entry = |name: &WorkerName| (*name, WorkerHandle::unregistered(*name));
        Self(WorkerName::ALL.iter().map(entry).collect())
    }
}

impl Workers {
    /// Returns the handle of a worker.
    #[must_use]
    pub fn get(&self, name: WorkerName) -> WorkerHandle {
        self.0[&name].clone()
    }

    /// Returns the current report of every worker.
    #[must_use]
    pub fn reports(&self) -> Vec<WorkerReport> {
        self.0.values().map(WorkerHandle::report).collect()
    }

    /// Copies the current reports to the metrics. Call it before rendering them.
    pub fn export_metrics(&self) {
        self.reports().iter().for_each(metrics::export);
    }

    /// Applies the settings that the system group stores by worker name.
    pub fn configure(&self, settings: &BTreeMap<String, WorkerSettings>) {
        for (name, worker) in &self.0 {
            worker.configure(settings.get(name.as_str()).copied().unwrap_or_default());
        }
    }
}
