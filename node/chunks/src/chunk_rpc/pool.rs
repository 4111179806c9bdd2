//! The idle shard connections to each node.
//!
//! A handshake costs more than many small requests. So a pool keeps as many connections as it has
//! recently needed, and a burst opens only a few at a time while it reuses those that come back.
//! Busy connections are not limited, because a hung device would then block its node's others.

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use skep_placement::ids::NodeId;
use tokio::sync::{Notify, Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

/// The idle connections to one node that never expire, if its share of the total allows them.
/// Further ones are its *surplus*.
const LASTING: usize = 32;
/// The time after which an unused connection of the surplus is closed.
const SURPLUS_KEPT_FOR: Duration = Duration::from_secs(30);
/// The idle connections that the pools share equally. Each node then also accepts about as many.
const IDLE_TOTAL_MAX: usize = 768;
/// The share of one node in a cluster that is too large for that total.
const SHARE_MIN: usize = 2;
/// The handshakes with one node that run at a time.
const DIALS_MAX: usize = 8;
/// The wait after which a request dials out of turn, so that a queue never makes a node look dead.
/// Each successful handshake restarts it, because the queue is then moving.
const TURN_WAIT_MAX: Duration = Duration::from_millis(500);

/// The pools of all nodes that have been called.
pub(super) struct ConnectionPools<C>(Mutex<BTreeMap<NodeId, Arc<ConnectionPool<C>>>>);

/// The pool of one node.
pub(super) struct ConnectionPool<C> {
    /// The most recently used connection is at the front.
    idle: Mutex<VecDeque<IdleConnection<C>>>,
    returned: Notify,
    dials: Semaphore,
    /// The end of the last successful handshake.
    connected_at: Mutex<Option<Instant>>,
}

struct IdleConnection<C> {
    connection: C,
    since: Instant,
}

/// The way in which a request gets its connection.
pub(super) enum Offer<'a, C> {
    Idle(C),
    /// The request opens one, and holds its turn until the handshake has ended.
    Dial(Option<SemaphorePermit<'a>>),
}

impl<C> ConnectionPools<C> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    pub(super) fn of(&self, node: NodeId) -> Arc<ConnectionPool<C>> {
        let mut pools = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !pools.contains_key(&node) {
            // A node that has left returns no connection, which would make its pool shrink.
            pools.values().for_each(|pool| pool.idle().truncate(share(pools.len() + 1)));
        }
        Arc::clone(pools.entry(node).or_insert_with(|| {
            let dials = Semaphore::new(DIALS_MAX);
            Arc::new(ConnectionPool {
                idle: Mutex::default(),
                returned: Notify::new(),
                dials,
                connected_at: Mutex::default(),
            })
        }))
    }

    /// Returns a connection to its pool, and closes the expired ones. Pings keep this going.
    pub(super) fn keep(&self, pool: &ConnectionPool<C>, connection: C, now: Instant) {
        let nodes = self.0.lock().unwrap_or_else(PoisonError::into_inner).len();
        let mut idle = pool.idle();
        idle.push_front(IdleConnection { connection, since: now });
        let recent = idle.partition_point(|it| now - it.since < SURPLUS_KEPT_FOR);
        idle.truncate(recent.max(LASTING).min(share(nodes)));
        drop(idle);
        pool.returned.notify_one();
    }
}

/// Returns the most idle connections that each of `pools` pools keeps.
fn share(pools: usize) -> usize {
    (IDLE_TOTAL_MAX / pools).max(SHARE_MIN)
}

impl<C> ConnectionPool<C> {
    fn idle(&self) -> MutexGuard<'_, VecDeque<IdleConnection<C>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pop(&self) -> Option<C> {
        self.idle().pop_front().map(|idle| idle.connection)
    }

    /// Waits for an idle connection or for a turn to dial, whichever comes first.
    pub(super) async fn take(&self) -> Offer<'_, C> {
        let mut turn = pin!(self.turn());
        loop {
            if let Some(connection) = self.pop() {
                return Offer::Idle(connection);
            }
            tokio::select! {
                biased;
                turn = &mut turn => return self.pop().map_or(Offer::Dial(turn), Offer::Idle),
                () = self.returned.notified() => {}
            }
        }
    }

    /// Waits for a turn to dial. Returns `None` once the queue has stopped moving.
    async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        let began = Instant::now();
        let deadline = || self.stalled_since(began) + TURN_WAIT_MAX;
        let mut turn = pin!(self.dials.acquire());
        loop {
            match timeout_at(deadline(), &mut turn).await {
                Ok(turn) => return turn.ok(),
                Err(_elapsed) if deadline() <= Instant::now() => return None,
                Err(_restarted) => {}
            }
        }
    }

    pub(super) fn note_handshake(&self, now: Instant) {
        *self.connected_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }

    /// Returns the time since which a request has waited without seeing a handshake succeed.
    pub(super) fn stalled_since(&self, began: Instant) -> Instant {
        let connected_at = *self.connected_at.lock().unwrap_or_else(PoisonError::into_inner);
        connected_at.map_or(began, |at| at.max(began))
    }

    pub(super) fn close_all(&self) {
        self.idle().clear();
    }

    /// Closes the surplus. If the node has vanished, each connection would cost a timeout.
    pub(super) fn close_surplus(&self) {
        self.idle().truncate(LASTING);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_pool_keeps_its_share_of_what_it_has_recently_needed() {
        let pools = ConnectionPools::new();
        let pool = pools.of(NodeId(2));
        let _other = pools.of(NodeId(3));
        let now = Instant::now();
        let idle_after = |returned: usize, at| {
            (0..returned).for_each(|number| pools.keep(&pool, number, at));
            pool.idle().len()
        };
        assert_eq!(idle_after(200, now), 200);
        assert_eq!(idle_after(IDLE_TOTAL_MAX, now), IDLE_TOTAL_MAX / 2);
        assert_eq!(idle_after(1, now + SURPLUS_KEPT_FOR), LASTING);
    }

    #[test]
    fn the_idle_connections_of_a_growing_cluster_stay_within_their_total() {
        let pools = ConnectionPools::new();
        let mut all = Vec::new();
        for peers in 1..=400_usize {
            let pool = pools.of(NodeId(peers as u64));
            (0..2 * LASTING).for_each(|number| pools.keep(&pool, number, Instant::now()));
            all.push(pool);
            let idle: usize = all.iter().map(|pool| pool.idle().len()).sum();
            assert!(idle <= IDLE_TOTAL_MAX.max(SHARE_MIN * peers), "{idle} to {peers} peers");
            assert!(all.iter().all(|pool| pool.idle().len() >= SHARE_MIN));
        }
    }

    #[tokio::test]
    async fn a_burst_dials_a_few_at_a_time_and_nobody_waits_for_good() {
        let pools = ConnectionPools::new();
        let pool = pools.of(NodeId(2));
        let dials: Vec<_> = (0..64).filter_map(|_| pool.take().now_or_never()).collect();
        assert_eq!(dials.len(), DIALS_MAX);
        let mut waiting = pin!(pool.take());
        assert!(waiting.as_mut().now_or_never().is_none());
        pools.keep(&pool, 7, Instant::now());
        assert!(matches!(waiting.now_or_never(), Some(Offer::Idle(7))));
        assert!(matches!(pool.take().await, Offer::Dial(None)));
    }

    #[tokio::test]
    async fn a_handshake_restarts_the_wait_for_a_turn() {
        let pool = ConnectionPools::<()>::new().of(NodeId(2));
        let _dials: Vec<_> = (0..DIALS_MAX).filter_map(|_| pool.take().now_or_never()).collect();
        let mut waiting = pin!(pool.take());
        assert!(waiting.as_mut().now_or_never().is_none());
        let connected_at = Instant::now() + TURN_WAIT_MAX / 2;
        pool.note_handshake(connected_at);
        assert!(matches!(waiting.await, Offer::Dial(None)));
        assert!(connected_at.elapsed() >= TURN_WAIT_MAX);
    }
}
