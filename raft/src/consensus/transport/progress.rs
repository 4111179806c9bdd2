//! Stops a process whose memory was put back, as by the live snapshot of a virtual machine.
//!
//! Such a process keeps its boot number, and would reuse instance ids and session numbers. Its
//! clocks and random numbers were put back too, so only its peers can know. A process therefore
//! counts the replies that it has received, and sends that count with its calls. Each reply returns
//! the highest count that the peer has seen.
//!
//! Invariant: **a reply with a higher count than the process's own is never used.** Failed calls do
//! not count, so a process cannot catch up while it is cut off.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use skep_placement::ids::NodeId;
use tonic::Status;

use crate::options::OnFatal;
use crate::wire::raft::v1::Progress;

const REVERTED: &str = "this process was put back to an earlier state, probably by a snapshot of \
                        its virtual machine. Start it again, and then run `skep scrub`";

/// The progress of this process, and that of its peers.
pub(crate) struct ProgressLedger {
    process: u32,
    replies: AtomicU64,
    peers: Mutex<BTreeMap<NodeId, Progress>>,
    on_fatal: OnFatal,
}

impl ProgressLedger {
    /// Creates the ledger of a process. `process` must differ from one start to the next.
    pub(crate) fn new(process: u32, on_fatal: OnFatal) -> Self {
        Self { process, replies: AtomicU64::new(0), peers: Mutex::default(), on_fatal }
    }

    /// Returns the progress to send with a call.
    pub(crate) fn own(&self) -> Progress {
        Progress { process: self.process, replies: self.replies.load(Ordering::Acquire) }
    }

    /// Records a caller's progress, and returns the highest count that its process has sent.
    pub(crate) fn record(&self, node: NodeId, sent: Option<Progress>) -> u64 {
        let Some(sent) = sent else { return 0 };
        let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        let known = peers.entry(node).or_insert(sent);
        if known.process != sent.process || known.replies < sent.replies {
            *known = sent;
        }
        known.replies
    }

    /// Returns the highest progress that a peer has sent.
    pub(crate) fn seen_of(&self, node: NodeId) -> Option<Progress> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner).get(&node).copied()
    }

    /// Returns true if `seen` lies in the past of this process.
    pub(crate) fn has_reached(&self, seen: Progress) -> bool {
        seen.process == self.process && seen.replies <= self.replies.load(Ordering::Acquire)
    }

    /// Counts a reply, or ends the process if the peer has seen a later state of it.
    pub(crate) fn accept_reply(&self, replies_seen: u64) -> Result<(), Status> {
        if replies_seen > self.replies.load(Ordering::Acquire) {
            (self.on_fatal)(REVERTED);
            return Err(Status::unavailable(REVERTED));
        }
        self.replies.fetch_add(1, Ordering::AcqRel);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn ledger(process: u32) -> ProgressLedger {
        ProgressLedger::new(process, Arc::new(|_why| ()))
    }

    #[test]
    fn only_an_earlier_state_of_the_same_process_is_stopped() {
        let (peer, caller) = (ledger(9), ledger(1));
        let call = |from: &ProgressLedger, sent| from.accept_reply(peer.record(NodeId(1), sent));
        let delayed = caller.own();
        for _ in 0..2 {
            call(&caller, Some(caller.own())).unwrap();
        }
        call(&caller, Some(delayed)).expect("calls may overtake each other");
        let reverted = ledger(1);
        for _ in 0..5 {
            call(&reverted, Some(reverted.own())).unwrap_err();
        }
        let restarted = ledger(2);
        call(&restarted, Some(restarted.own())).unwrap();
    }
}
