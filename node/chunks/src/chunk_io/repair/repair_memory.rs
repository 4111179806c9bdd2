//! Bounds the chunks that a node repairs at once. The bound grows with the node's devices.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::chunk_io::limits::{REPAIRS_BUDGET_DIVISOR, REPAIRS_MIB_MAX};

/// The memory of repairs, with one permit per MiB of a chunk.
#[derive(Debug)]
pub(crate) struct RepairMemory {
    permits: Semaphore,
    size_mib: AtomicUsize,
    size_mib_max: usize,
}

impl RepairMemory {
    pub(crate) fn new(budget_bytes: usize) -> Self {
        Self {
            permits: Semaphore::new(REPAIRS_MIB_MAX),
            size_mib: AtomicUsize::new(REPAIRS_MIB_MAX),
            size_mib_max: (budget_bytes >> 20) / REPAIRS_BUDGET_DIVISOR,
        }
    }

    /// Raises the bound to suit a number of devices.
    pub(crate) fn grow_to(&self, devices: usize) {
        let wanted = (devices * REPAIRS_MIB_MAX).min(self.size_mib_max);
        let before = self.size_mib.fetch_max(wanted, Ordering::Relaxed);
        self.permits.add_permits(wanted.saturating_sub(before));
    }

    /// Waits for the memory of a chunk.
    pub(crate) async fn acquire(&self, length_bytes: u32) -> SemaphorePermit<'_> {
        let permit = self.permits.acquire_many(length_bytes.div_ceil(1 << 20)).await;
        permit.expect("the semaphore is never closed")
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn more_devices_repair_more_chunks_at_once_within_the_budget() {
        let memory = RepairMemory::new(1 << 30);
        for (devices, chunks) in [(0, 4), (1, 4), (6, 24), (6, 24), (60, 64)] {
            memory.grow_to(devices);
            let held: Vec<_> =
                std::iter::from_fn(|| memory.acquire(4 << 20).now_or_never()).collect();
            assert_eq!(held.len(), chunks);
        }
    }
}
