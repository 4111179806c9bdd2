//! Lets large batches take turns, because a step takes far more memory than its part of a body.
//!
//! Invariants:
//! - Every batch can run: one that exceeds the whole budget runs alone.
//! - A request holds at most one reservation, so no two can wait for each other.
//! - An account has one place in the line, however many batches it sends.
//! - A reservation outlasts a request that gives up while its command is being applied.

use std::collections::HashMap;
use std::time::Duration;

use skep_admission::Limit;
use skep_admission::budget::{Budget, BudgetPermit};
use skep_admission::fair_queue::FairQueue;
use skep_metadata::wire::meta::v1::{Query, TotalsQuery, query};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::{Instant, timeout};

use crate::limits;
use crate::request::account;
use crate::service::Service;

/// The work of a batch, as far as its request shows it.
#[derive(Debug, Default)]
pub(crate) struct BatchSize<'a> {
    steps: usize,
    parents: usize,
    /// The numbers of the parents that must exist by now, by their own parent's number and name.
    known: HashMap<(usize, &'a str), usize>,
}

impl<'a> BatchSize<'a> {
    /// Counts a step, and the parents that it may create. Refuses too many of those.
    pub(crate) fn add(&mut self, path: &'a str, is_recursive: bool) -> Result<(), Failure> {
        self.steps += 1;
        let mut parent = 0;
        let (above, _name) = path.rsplit_once('/').filter(|_| is_recursive).unwrap_or_default();
        for name in above.split('/').filter(|name| !name.is_empty()) {
            parent = *self.known.entry((parent, name)).or_insert_with(|| {
                self.parents += 1;
                self.parents
            });
            if self.parents > limits::BATCH_PARENTS {
                let why = format!(
                    "the recursive steps name more than {} parent folders, so nothing was \
                     changed; split the request, or leave out Recursive where the parents exist",
                    limits::BATCH_PARENTS
                );
                return Err(Failure::new(ErrorCode::TooLarge, why));
            }
        }
        Ok(())
    }

    /// Notes a move or a deletion, after which any parent may have to be created again.
    pub(crate) fn forget_parents(&mut self) {
        self.known = HashMap::new();
    }

    /// Returns the number of plain steps that need as much memory. A parent takes a quarter of one.
    pub(crate) fn in_steps(&self) -> usize {
        self.steps + self.parents / 4
    }

    /// Returns the time that the batch may take, including its account's pause.
    pub(crate) fn wait(&self) -> Duration {
        let entries = u32::try_from(self.steps + self.parents).expect("both numbers are limited");
        limits::METADATA_WAIT + limits::BATCH_STEP_WAIT * entries
    }
}

/// The memory of one batch.
#[derive(Debug)]
pub(crate) struct BatchPermit {
    memory: Option<BudgetPermit<RecordId>>,
    target: Option<(Service, DatasourceId)>,
}

impl BatchPermit {
    /// Keeps the memory after the drop, until the datasource has applied what it has committed.
    pub(crate) fn keep_until_applied(&mut self, service: &Service, datasource: DatasourceId) {
        self.target = Some((service.clone(), datasource));
    }
}

impl Drop for BatchPermit {
    fn drop(&mut self) {
        if let (Some(memory), Some((service, datasource))) =
            (self.memory.take(), self.target.take())
        {
            tokio::spawn(async move {
                let read = Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
                let deadline = Instant::now() + limits::BATCH_MEMORY_WAIT;
                let _or_given_up =
                    service.metadata().query(datasource.into(), read, deadline).await;
                drop(memory);
            });
        }
    }
}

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
    pub(crate) async fn reserve(&self, steps: usize) -> Result<BatchPermit, Failure> {
        if steps <= limits::BATCH_STEPS_FREE {
            return Ok(BatchPermit { memory: None, target: None });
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
        let memory = taken.ok_or_else(|| Failure::new(ErrorCode::TooBusy, why))?;
        Ok(BatchPermit { memory: Some(memory), target: None })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{BatchMemory, BatchSize, limits};

    #[test]
    fn a_parent_counts_once_until_it_may_have_gone() {
        let mut size = BatchSize::default();
        for (path, is_recursive) in [("w/a/b/1", true), ("/w/a/c/2", true), ("w/x/y/3", false)] {
            size.add(path, is_recursive).expect("it is small");
        }
        assert_eq!((size.parents, size.in_steps()), (4, 4));
        assert_eq!(size.wait(), limits::METADATA_WAIT + limits::BATCH_STEP_WAIT * 7);
        size.forget_parents();
        size.add("w/a/b/1", true).expect("it is small");
        assert_eq!(size.parents, 7);
    }

    #[tokio::test]
    async fn the_largest_batch_runs_alone_and_small_ones_never_wait() {
        let memory = BatchMemory::new(32 << 20);
        let first = memory.reserve(limits::BATCH_STEPS).await.expect("it is alone");
        let mut second = Box::pin(memory.reserve(limits::BATCH_STEPS_FREE + 1));
        assert!(second.as_mut().now_or_never().is_none());
        assert!(matches!(memory.reserve(limits::BATCH_STEPS_FREE).now_or_never(), Some(Ok(_))));
        drop(first);
        let _second = second.await.expect("the first has ended");
        assert!(memory.reserve(1_000).now_or_never().is_some(), "these two fit together");
    }
}
