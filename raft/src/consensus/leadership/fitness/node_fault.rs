//! Explains the fault of a half-working node to the operator.

use std::fmt;
use std::time::Duration;

use crate::wire::raft::v1::{FaultKind, NodeFault};

/// A log whose syncs take this long counts as hung.
pub(super) const HUNG_MS: u64 = 5_000;

impl NodeFault {
    /// Returns true if the node still takes the entries of a leader that has been elected.
    #[must_use]
    pub fn still_replicates(&self) -> bool {
        self.kind() != FaultKind::Unreachable && self.sync_ms < HUNG_MS
    }
}

/// Completes a sentence that begins with the node's name.
impl fmt::Display for NodeFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = Duration::from_millis(self.sync_ms).as_secs_f32();
        match self.kind() {
            FaultKind::Unreachable => f.write_str(
                "is running, but the other nodes cannot call it; check its `rpc.advertise`, its \
                 MTU, and that no firewall closes that port",
            ),
            FaultKind::CannotCall => f.write_str(
                "answers, but cannot call the other nodes; check its firewall, its name servers \
                 and its MTU",
            ),
            FaultKind::BrokenLink => write!(
                f,
                "cannot be called by node {}; check the network between them",
                self.caller
            ),
            FaultKind::SlowLog if self.sync_ms >= HUNG_MS => write!(
                f,
                "has waited {seconds:.0} s for its log to sync; check the disk of its data folder"
            ),
            FaultKind::SlowLog => f.write_str(
                "syncs its log too slowly to vote in time; check the disk of its data folder, or \
                 raise `election_ms_max` on all nodes",
            ),
            FaultKind::Unspecified => {
                f.write_str("reports a fault that this release does not know")
            }
        }
    }
}
