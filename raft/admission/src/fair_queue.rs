//! Shares a few concurrency slots fairly between holders, such as users or client addresses.
//!
//! Invariant: each holder has at most one request that uses a slot or queues for one. A request
//! therefore waits for at most one request of every other holder, however many they have sent.

use crate::Limit;
use crate::fair_share::Urgency;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The slots, and a queue for each holder who is waiting.
#[derive(Debug)]
pub struct FairQueue<K> {
    limit: Limit,
    slots: Arc<Semaphore>,
    queues: Mutex<BTreeMap<K, Weak<Semaphore>>>,
}

/// The use of a slot, which ends on drop.
#[derive(Debug)]
pub struct Turn {
    _slot: OwnedSemaphorePermit,
    _head_of_queue: OwnedSemaphorePermit,
    /// Others wait for the slot, so its user must not wait behind its account's other requests.
    _urgency: Urgency,
}

impl<K: Ord> FairQueue<K> {
    /// Creates a queue for `slots` slots.
    #[must_use]
    pub fn new(limit: Limit, slots: usize) -> Self {
        Self { limit, slots: Arc::new(Semaphore::new(slots)), queues: Mutex::default() }
    }

    /// Creates a queue in which a request waits only for those of its own holder.
    #[must_use]
    pub fn per_holder(limit: Limit) -> Self {
        Self::new(limit, Semaphore::MAX_PERMITS)
    }

    /// Waits for the holder's turn. The caller must set a timeout, and count it as a refusal.
    pub async fn wait(&self, holder: K) -> Turn {
        self.limit.wait_for(self.wait_in(self.queue_of(holder))).await
    }

    /// Like [`FairQueue::wait`], but returns `None` if the holder has `length_max` requests queued.
    pub async fn wait_unless_full(&self, holder: K, length_max: usize) -> Option<Turn> {
        let queue = self.queue_of(holder);
        // Each request holds one reference, from now until its turn ends.
        if Arc::strong_count(&queue) > length_max {
            self.limit.count_refusal();
            return None;
        }
        Some(self.limit.wait_for(self.wait_in(queue)).await)
    }

    async fn wait_in(&self, queue: Arc<Semaphore>) -> Turn {
        let head = queue.acquire_owned().await.expect("it is never closed");
        let urgency = Urgency::begin();
        let slot = Arc::clone(&self.slots).acquire_owned().await.expect("it is never closed");
        Turn { _slot: slot, _head_of_queue: head, _urgency: urgency }
    }

    fn queue_of(&self, holder: K) -> Arc<Semaphore> {
        let mut queues = self.queues.lock().expect("no holder of this lock panics");
        if let Some(queue) = queues.get(&holder).and_then(Weak::upgrade) {
            return queue;
        }
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::new(Semaphore::new(1));
        queues.insert(holder, Arc::downgrade(&queue));
        queue
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{FairQueue, Limit};

    #[tokio::test]
    async fn each_holder_has_one_turn_and_a_bounded_queue() {
        let queue = FairQueue::per_holder(Limit::SignInQueue);
        let join = |holder| Box::pin(queue.wait_unless_full(holder, 3));
        let first = join("here").await.expect("nobody else is there");
        let (mut second, mut third) = (join("here"), join("here"));
        assert!(
            second.as_mut().now_or_never().is_none() && third.as_mut().now_or_never().is_none()
        );
        assert!(join("there").await.is_some(), "another holder does not wait");
        assert!(join("here").await.is_none(), "the queue is full");
        drop(third);
        assert!(join("here").now_or_never().is_none(), "a cancelled request has left its place");
        drop(first);
        drop(second.await.expect("its turn"));
        let _turn = join("elsewhere").await;
        assert_eq!(queue.queues.lock().unwrap().len(), 1, "empty queues are forgotten");
    }
}
