//! Allocates instance ids of the form (node, boot number, counter).
//!
//! **No id is ever allocated twice.** The system group assigns each boot number to only one
//! process, and a process allocates no ids until it has its number. A system group that is put
//! back to a copy can assign a number again, so each process also counts from a random start.

use std::sync::atomic::{AtomicU64, Ordering};

use skep_placement::ids::{BootNumber, InstanceId, NodeId};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::chunk_io::limits::REGISTRATION_WAIT_MAX;

/// The instance id allocator of this process.
#[derive(Debug)]
pub(crate) struct InstanceIds {
    node: NodeId,
    boot: watch::Receiver<Option<BootNumber>>,
    last: AtomicU64,
}

/// The boot number that the system group assigned to this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Registered(BootNumber);

/// The system group has not assigned this process a boot number yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this node has not registered with the cluster since it started; try again shortly")]
pub struct NotRegistered;

impl InstanceIds {
    /// Creates an allocator. `boot` is `None` until the process is registered.
    pub(crate) fn new(node: NodeId, boot: watch::Receiver<Option<BootNumber>>, start: u64) -> Self {
        Self { node, boot, last: AtomicU64::new(start) }
    }

    /// Waits until the process is registered.
    ///
    /// # Errors
    /// [`NotRegistered`] on timeout, which suggests that the system group has no quorum.
    pub(crate) async fn registered(&self) -> Result<Registered, NotRegistered> {
        let mut boot = self.boot.clone();
        let waited = timeout(REGISTRATION_WAIT_MAX, boot.wait_for(Option::is_some)).await;
        let boot = waited.ok().and_then(Result::ok).and_then(|boot| *boot);
        boot.map(Registered).ok_or(NotRegistered)
    }

    /// Allocates the next id.
    pub(crate) fn draw(&self, Registered(boot): Registered) -> InstanceId {
        InstanceId { node: self.node, boot, counter: self.last.fetch_add(1, Ordering::Relaxed) + 1 }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn no_id_is_allocated_before_registration() {
        let (sender, boot) = watch::channel(None);
        let ids = InstanceIds::new(NodeId(3), boot, 40);
        assert!(ids.registered().now_or_never().is_none(), "it waits");
        sender.send_replace(Some(BootNumber(7)));
        let registered = ids.registered().await.unwrap();
        assert_eq!(
            [ids.draw(registered), ids.draw(registered)].map(|id| id.to_string()),
            ["3.7.41", "3.7.42"]
        );
    }
}
