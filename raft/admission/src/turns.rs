//! Shares a few concurrency slots fairly between holders, such as users or client addresses.
//!
//! Invariant: each holder has at most one request that uses a slot or queues for one. A request
//! therefore waits for at most one request of every other holder, however many they have sent.

use crate::fair_share::Urgency;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The slots, and a queue for each holder who is waiting.
#[derive(Debug)]
pub struct Turns<K> {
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

impl<K: Ord> Turns<K> {
    pub fn new(slots: usize) -> Self {
        Self { slots: Arc::new(Semaphore::new(slots)), queues: Mutex::default() }
    }

    /// Waits for the holder's turn. The caller must set a timeout.
    pub async fn wait(&self, holder: K) -> Turn {
        let head = self.queue_of(holder).acquire_owned().await.expect("it is never closed");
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
