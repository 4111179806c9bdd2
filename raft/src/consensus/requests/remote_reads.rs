//! The facts from which a gateway chooses a remote replica: its queries in flight, and slow nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use skep_placement::ids::{GroupId, NodeId};
use tokio::time::Instant;

use crate::consensus::limits;

/// This node's recent queries to other nodes.
#[derive(Debug, Default)]
pub(crate) struct RemoteReads {
    running: Mutex<BTreeMap<GroupId, Arc<()>>>,
    slow_at: Mutex<BTreeMap<NodeId, Instant>>,
}

/// A guard that counts a query as in flight.
pub(super) struct RunningQuery(Arc<()>);

impl RunningQuery {
    /// Returns the number of queries in flight to the same group, including this one.
    pub(super) fn count(&self) -> usize {
        Arc::strong_count(&self.0) - 1
    }
}

impl RemoteReads {
    pub(super) fn begin(&self, group: GroupId) -> RunningQuery {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        RunningQuery(Arc::clone(running.entry(group).or_default()))
    }

    /// Records that a node was overtaken by one that was asked later.
    pub(super) fn mark_slow(&self, node: NodeId) {
        self.slow_at.lock().unwrap_or_else(PoisonError::into_inner).insert(node, Instant::now());
    }

    pub(super) fn is_slow(&self, node: NodeId) -> bool {
        let slow_at = self.slow_at.lock().unwrap_or_else(PoisonError::into_inner);
        slow_at.get(&node).is_some_and(|at| at.elapsed() < limits::SLOW_HOLDER_AVOIDED)
    }
}
