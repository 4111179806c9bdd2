//! Lets large batches take turns, because a step takes far more memory than its part of a body.
//!
//! Invariants:
//! - Every batch can run: one that exceeds the whole budget runs alone.
//! - A request holds at most one reservation, so no two can wait for each other.
//! - An account has one place in the line, however many batches it sends.

use skep_admission::Limit;
use skep_admission::budget::{Budget, BudgetPermit};
use skep_admission::fair_queue::FairQueue;
use skep_placement::ids::RecordId;
use tokio::time::timeout;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request::account;

/// The memory for batches, from their planning to their answer.
#[derive(Debug)]
pub(crate) struct BatchMemory {
    budget: Budget<RecordId>,
    turns: FairQueue<RecordId>,
}

impl BatchMemory {
    pub(crate) fn new(bytes: usize) -> Self {
        Self {
            budget: Budget::new(bytes, bytes).named(Limit::Batches),
            turns: FairQueue::per_holder(Limit::Batches),
        }
    }

    /// Waits for the memory of the given number of steps. A small batch needs none. The caller must
    /// restart its deadline afterwards.
    ///
    /// Public: it reads and changes no data.
    pub(crate) async fn reserve(
        &self,
        steps: usize,
    ) -> Result<Option<BudgetPermit<RecordId>>, Failure> {
        if steps <= limits::BATCH_STEPS_FREE {
            return Ok(None);
        }
        let account = account::id();
        let bytes = steps.saturating_mul(limits::BATCH_STEP_BYTES);
        let waiting = Box::pin(async {
            let _turn = self.turns.wait(account).await;
            self.budget.take(&account, bytes, limits::BATCH_MEMORY_WAIT).await
        });
        let taken = timeout(limits::BATCH_MEMORY_WAIT, waiting).await.unwrap_or_else(|_elapsed| {
            Limit::Batches.count_refusal();
            None
        });
        let why = "too many large batches are in progress, so nothing was changed; try again";
        taken.map(Some).ok_or_else(|| Failure::new(ErrorCode::TooBusy, why))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{BatchMemory, limits};

    #[tokio::test]
    async fn the_largest_batch_runs_alone_and_small_ones_never_wait() {
        let memory = BatchMemory::new(32 << 20);
        let first = memory.reserve(limits::BATCH_STEPS).await.expect("it is alone");
        let mut second = Box::pin(memory.reserve(limits::BATCH_STEPS_FREE + 1));
        assert!(second.as_mut().now_or_never().is_none());
        assert!(matches!(memory.reserve(limits::BATCH_STEPS_FREE).now_or_never(), Some(Ok(None))));
        drop(first);
        let _second = second.await.expect("the first has ended");
        assert!(memory.reserve(1_000).now_or_never().is_some(), "these two fit together");
    }
}
