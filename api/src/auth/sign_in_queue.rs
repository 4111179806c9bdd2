//! Serializes password checks per address, so that concurrent guesses are counted one by one and no
//! client waits behind another address.
//!
//! Invariants: each queue is bounded and exists only while it is not empty. At most one [`Turn`]
//! exists per address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::OwnedMutexGuard;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// The sign-in queues of all addresses.
#[derive(Debug, Default)]
pub(crate) struct SignInQueues {
    queues: Arc<Mutex<BTreeMap<IpAddr, AddressQueue>>>,
}

#[derive(Debug, Default)]
struct AddressQueue {
    turn: Arc<tokio::sync::Mutex<()>>,
    /// The number of queued requests, including the one being checked.
    length: usize,
}

/// The exclusive right to check a password for an address. Released on drop.
#[derive(Debug)]
pub(crate) struct Turn {
    _turn: OwnedMutexGuard<()>,
    _place: QueueSlot,
}

/// A slot in an address's queue.
#[derive(Debug)]
struct QueueSlot {
    queues: Arc<Mutex<BTreeMap<IpAddr, AddressQueue>>>,
    address: IpAddr,
}

impl SignInQueues {
    /// Waits until the request reaches the front of its address's queue.
    ///
    /// # Errors
    /// [`ErrorCode::TooManyAttempts`] if the queue is full.
    ///
    /// # Cancel safety
    /// Dropping the future removes the request from the queue.
    pub(crate) async fn turn(&self, address: IpAddr) -> Result<Turn, Failure> {
        let (place, turn) = self.join(address)?;
        Ok(Turn { _turn: turn.lock_owned().await, _place: place })
    }

    fn join(&self, address: IpAddr) -> Result<(QueueSlot, Arc<tokio::sync::Mutex<()>>), Failure> {
        let mut queues = lock(&self.queues);
        let queue = queues.entry(address).or_default();
        if queue.length >= limits::SIGN_INS_WAITING {
            let why = "too many sign-ins from your address are in progress; try again in a moment";
            return Err(
                Failure::new(ErrorCode::TooManyAttempts, why).retry_after(limits::SIGN_IN_RETRY)
            );
        }
        queue.length += 1;
        Ok((QueueSlot { queues: Arc::clone(&self.queues), address }, Arc::clone(&queue.turn)))
    }
}

impl Drop for QueueSlot {
    fn drop(&mut self) {
        let mut queues = lock(&self.queues);
        let Some(queue) = queues.get_mut(&self.address) else { return };
        queue.length -= 1;
        if queue.length == 0 {
            queues.remove(&self.address);
        }
    }
}

fn lock(
    queues: &Mutex<BTreeMap<IpAddr, AddressQueue>>,
) -> MutexGuard<'_, BTreeMap<IpAddr, AddressQueue>> {
    queues.lock().expect("no holder of this lock panics")
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use futures_util::FutureExt;

    use super::SignInQueues;
    use crate::limits;

    #[tokio::test]
    async fn each_address_has_one_turn_and_a_bounded_queue() {
        let queues = SignInQueues::default();
        let (here, there): (IpAddr, IpAddr) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let first = queues.turn(here).await.expect("nobody else is there");
        let mut second = Box::pin(queues.turn(here));
        assert!(second.as_mut().now_or_never().is_none(), "it waits");
        assert!(queues.turn(there).now_or_never().is_some(), "another address does not");
        let mut others: Vec<_> =
            (2..limits::SIGN_INS_WAITING).map(|_| Box::pin(queues.turn(here))).collect();
        assert!(others.iter_mut().all(|other| other.as_mut().now_or_never().is_none()));
        assert!(
            queues.turn(here).now_or_never().expect("answered at once").is_err(),
            "the queue is full"
        );
        drop(others);
        drop(first);
        drop(second.await.expect("its turn"));
        assert!(queues.queues.lock().expect("not poisoned").is_empty(), "all queues are empty");
    }
}
