//! Limits the calls that one account has open at other nodes.
//!
//! A reply takes memory on both nodes before its size is known and can be charged to anybody.
//! Invariant: every call that is made for an account and can have a large reply holds a turn.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use skep_placement::ids::GroupId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{METER, Meter};
use crate::{Limit, limits};

/// A kind of call. Each has its own queue, so an unavailable group delays nothing else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerCall {
    /// A query for a few rows.
    Lookup(GroupId),
    /// Any other query.
    Scan(GroupId),
    /// A request for a thumbnail.
    Thumbnail,
}

/// The queues of one account.
#[derive(Debug, Default)]
pub(super) struct PeerCallQueues(Mutex<BTreeMap<PeerCall, Arc<Semaphore>>>);

impl PeerCall {
    /// Waits for the current account's turn, which ends on drop. The cluster's own work needs none.
    /// The caller must set a timeout.
    pub async fn turn(self) -> Option<OwnedSemaphorePermit> {
        let queue = METER.try_with(|Meter(meter)| Some(meter.share.get()?.peer_calls.of(self)));
        Limit::PeerCalls.wait_for(queue.ok()??.acquire_owned()).await.ok()
    }
}

impl PeerCallQueues {
    fn of(&self, call: PeerCall) -> Arc<Semaphore> {
        let turns = match call {
            PeerCall::Lookup(_) => limits::ACCOUNT_PEER_LOOKUPS_MAX,
            PeerCall::Scan(_) | PeerCall::Thumbnail => limits::ACCOUNT_PEER_LARGE_CALLS_MAX,
        };
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(queues.entry(call).or_insert_with(|| Arc::new(Semaphore::new(turns))))
    }
}
