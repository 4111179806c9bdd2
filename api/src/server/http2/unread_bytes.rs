//! Charges a peer for the read buffers that the unread bodies of its HTTP/2 requests keep alive.
//!
//! Flow control does not limit that memory. An unread frame keeps its whole read buffer alive, and
//! the rest of the buffer can be filled with frames that flow control does not count. So we charge
//! for every byte that has arrived since the oldest frame that may still be unread, except for the
//! bytes that requests have read. It makes no difference whether the request has authenticated.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, Weak};
use std::task::Poll;

use skep_admission::budget::{Budget, BudgetPermit, network_of};
use skep_admission::client_connection::ClientConnection;

use crate::limits;
use crate::server::activity::Activity;

/// The number of received bytes that are not charged here, because the charge for the request
/// itself already covers them.
const BYTES_FREE: usize = 16 * 1024;
/// The memory per received byte, because a read buffer can be half empty.
const BUFFER_FACTOR: usize = 2;

/// The charge of one connection. Clones share it. A *position* is the number of bytes that the
/// connection had received at some moment, minus the bytes that its requests had read by then.
#[derive(Clone)]
pub(in crate::server) struct UnreadBytes {
    budget: Budget<IpAddr>,
    network: IpAddr,
    client: ClientConnection,
    bodies: Arc<Mutex<OpenBodies>>,
}

#[derive(Default)]
struct OpenBodies {
    /// The position at the latest charge.
    position: usize,
    /// For each body, a position before its oldest unread frame.
    starts: Vec<Weak<AtomicUsize>>,
    permit: Option<BudgetPermit<IpAddr>>,
}

/// The guard of one body, which counts as unread until the guard is dropped.
pub(in crate::server) struct BodyWatch {
    start: Arc<AtomicUsize>,
    /// An earlier position, and the number of bytes that have been read since.
    checkpoint: (usize, usize),
}

impl BodyWatch {
    /// Records that the body has no unread frame.
    pub(in crate::server) fn drained(&mut self, position: usize) {
        self.start.store(position, Relaxed);
        self.checkpoint = (position, 0);
    }

    /// Records a frame that was read. A reader may always lag behind its client, so that `drained`
    /// is never called. But once it has read a whole flow-control window since the checkpoint, it
    /// must have read everything that arrived before the checkpoint, so the body's start can move
    /// up to it.
    pub(in crate::server) fn read(&mut self, bytes: usize, position: usize) {
        self.checkpoint.1 += bytes;
        if self.checkpoint.1 >= limits::STREAM_WINDOW_BYTES as usize {
            self.start.store(self.checkpoint.0, Relaxed);
            self.checkpoint = (position, 0);
        }
    }
}

impl UnreadBytes {
    pub(in crate::server) fn new(
        budget: Budget<IpAddr>,
        peer: IpAddr,
        client: ClientConnection,
    ) -> Self {
        Self { budget, network: network_of(peer), client, bodies: Arc::default() }
    }

    /// Watches the body of a request that has just arrived.
    pub(in crate::server) fn watch(&self) -> BodyWatch {
        let mut bodies = self.bodies.lock().expect("no holder of this lock panics");
        let start = Arc::new(AtomicUsize::new(bodies.position));
        bodies.starts.push(Arc::downgrade(&start));
        BodyWatch { start, checkpoint: (bodies.position, 0) }
    }

    /// Completes when the peer has exceeded its share. This never wakes its task, and must be
    /// polled after each poll of the connection.
    pub(in crate::server) async fn exceeded(&self, activity: &Activity) {
        let fits = || activity.is_http1() || self.charge(activity.unclaimed_bytes());
        poll_fn(|_context| if fits() { Poll::Pending } else { Poll::Ready(()) }).await;
        tracing::debug!(network = %self.network, "too much was sent that has not been read");
    }

    /// Updates the charge. Returns false if the budget refuses it.
    fn charge(&self, position: usize) -> bool {
        let mut bodies = self.bodies.lock().expect("no holder of this lock panics");
        bodies.position = position;
        let mut oldest = position;
        bodies.starts.retain(|start| {
            let Some(start) = start.upgrade() else { return false };
            // The position drops when other bodies are read. Lower this body's start along with it,
            // or else the client could send that many more bytes without being charged.
            oldest = oldest.min(start.fetch_min(position, Relaxed));
            true
        });
        bodies.permit = None;
        if position - oldest <= BYTES_FREE {
            return true;
        }
        let bytes = BUFFER_FACTOR * (position - oldest);
        let permit = self.budget.try_take_or_reclaim(&self.network, bytes);
        bodies.permit = permit.map(|permit| permit.lent_to(Some(&self.client)));
        bodies.permit.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::{Budget, IpAddr, UnreadBytes};

    fn connection() -> UnreadBytes {
        let client = super::ClientConnection::default();
        UnreadBytes::new(Budget::new(1_000_000, 0), IpAddr::from([192, 0, 2, 1]), client)
    }

    #[test]
    fn bytes_count_only_while_a_body_is_unread() {
        let bytes = connection();
        let mut first = bytes.watch();
        assert!(bytes.charge(300_000));
        let second = bytes.watch();
        first.drained(300_000);
        assert!(bytes.charge(600_000));
        assert!(!bytes.charge(900_000));
        first.drained(900_000);
        assert!(!bytes.charge(900_000));
        drop(second);
        assert!(bytes.charge(900_000));
    }

    #[test]
    fn a_long_upload_is_not_charged_for_its_past() {
        let bytes = connection();
        let mut upload = bytes.watch();
        for position in (0..10_000_000).step_by(10_000) {
            upload.read(100_000, position);
            assert!(bytes.charge(position));
        }
    }
}
