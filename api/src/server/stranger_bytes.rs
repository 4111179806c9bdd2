//! Charges a peer for what it sends while one of its HTTP/2 requests has not authenticated.
//!
//! Flow control does not limit that memory. An unread frame keeps its whole read buffer alive, and
//! the rest of the buffer can be filled with frames that flow control does not count. So every byte
//! on the connection counts, unless an authenticated request has read it.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, Weak};
use std::task::Poll;

use super::activity::Activity;
use crate::budget::{Budget, BudgetPermit, network_of};
use crate::slots::SignInMark;

/// The number of received bytes that the charge for the request itself covers.
const BYTES_FREE: usize = 16 * 1024;
/// The memory per received byte, because a read buffer can be half empty.
const BUFFER_FACTOR: usize = 2;

/// The account of one connection. Clones share it.
#[derive(Clone)]
pub(super) struct StrangerBytes {
    budget: Budget<IpAddr>,
    network: IpAddr,
    account: Arc<Mutex<StrangerAccount>>,
}

#[derive(Default)]
struct StrangerAccount {
    /// The connection's unclaimed bytes at the latest charge.
    position: usize,
    /// The open, unauthenticated requests, each with the position before its arrival.
    waiting: Vec<(usize, Weak<SignInMark>)>,
    permit: Option<BudgetPermit<IpAddr>>,
}

impl StrangerBytes {
    pub(super) fn new(budget: Budget<IpAddr>, peer: IpAddr) -> Self {
        Self { budget, network: network_of(peer), account: Arc::default() }
    }

    /// Watches a request until its mark is set or the returned guard is dropped.
    pub(super) fn watch(&self, mark: &SignInMark) -> Arc<SignInMark> {
        let guard = Arc::new(mark.clone());
        let mut account = self.account.lock().expect("no holder of this lock panics");
        let start = account.position;
        account.waiting.push((start, Arc::downgrade(&guard)));
        guard
    }

    /// Completes when the peer has exceeded its share. This never wakes its task, and must be
    /// polled after each poll of the connection.
    pub(super) async fn exceeded(&self, activity: &Activity) {
        let fits = || self.charge(activity.unclaimed_bytes());
        poll_fn(|_context| if fits() { Poll::Pending } else { Poll::Ready(()) }).await;
        tracing::debug!(network = %self.network, "too much was sent before authentication");
    }

    /// Updates the charge. Returns false if the budget refuses it.
    fn charge(&self, position: usize) -> bool {
        let mut account = self.account.lock().expect("no holder of this lock panics");
        account.position = position;
        account.waiting.retain(|(_, mark)| mark.upgrade().is_some_and(|mark| !mark.is_set()));
        let start = account.waiting.first().map_or(position, |(start, _)| *start);
        let bytes = position.saturating_sub(start);
        account.permit = None;
        if bytes <= BYTES_FREE {
            return true;
        }
        account.permit = self.budget.try_take(&self.network, BUFFER_FACTOR * bytes);
        account.permit.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::{Budget, IpAddr, SignInMark, StrangerBytes};

    #[test]
    fn bytes_count_only_while_a_request_is_open_and_unauthenticated() {
        let bytes = StrangerBytes::new(Budget::new(1_000_000, 0), IpAddr::from([192, 0, 2, 1]));
        let first = bytes.watch(&SignInMark::default());
        assert!(bytes.charge(300_000));
        let second = bytes.watch(&first.for_request());
        first.set();
        assert!(bytes.charge(600_000));
        assert!(!bytes.charge(900_000));
        drop(second);
        assert!(bytes.charge(900_000));
    }
}
