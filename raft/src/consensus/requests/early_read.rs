//! A read id that is fetched before its queries are known, and serves any number of them.
//!
//! Invariants:
//! - Each answer includes every command that was acknowledged before the read began.
//! - No answer is older than an earlier answer of the same read.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use futures_util::future::BoxFuture;
use skep_admission::fair_share;
use skep_admission::out_of_line;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Answer, Query};
use skep_placement::ids::{Generation, GroupId};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::read::{catch_up, is_cheap_query};
use super::read_id::{PendingReadId, ReadId};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::errors::QueryError;
use crate::metrics as names;

/// A read that has begun. It will see every command that was acknowledged before it began.
#[derive(Debug)]
pub struct EarlyRead {
    /// The group that is read.
    pub group: GroupId,
    /// An index that the system group had committed before the read began.
    pub system_index: u64,
    context: Arc<Context>,
    /// The local replica, unless another node will answer.
    replica: Option<Weak<Replica>>,
    generation: Option<Generation>,
    /// The first query takes this, and fills `confirmed`.
    pending: Mutex<Option<PendingReadId>>,
    confirmed: OnceCell<Option<ReadId>>,
    /// The highest index among the answers so far.
    answered: AtomicU64,
    has_failed: AtomicBool,
}

impl EarlyRead {
    pub(crate) fn begin(context: &Arc<Context>, group: GroupId) -> Option<Self> {
        let system = context.replica(GroupId::SYSTEM)?;
        let system_index = system.state.last_applied()?.index;
        let replica = if group == GroupId::SYSTEM {
            Some(system)
        } else {
            context.replica(group).filter(|replica| context.serves_reads(replica))
        };
        let generation = context.generation(group);
        let deadline = Instant::now() + limits::READ_ID_ATTEMPT;
        let read_id = match &replica {
            Some(replica) => replica.read_id(deadline),
            None => PendingReadId::queue(&context.readers.sender, group, None, deadline),
        };
        Some(Self {
            group,
            system_index,
            context: Arc::clone(context),
            replica: replica.as_ref().map(Arc::downgrade),
            generation,
            pending: Mutex::new(Some(read_id)),
            confirmed: OnceCell::new(),
            answered: AtomicU64::new(0),
            has_failed: AtomicBool::new(false),
        })
    }

    /// Runs the query. Returns `None` after any failure, in time for an ordinary query to follow.
    pub async fn finish(self, query: Query, deadline: Instant) -> Option<Answer> {
        out_of_line::pinned(pin!(self.answer(&Arc::new(query), deadline))).await?.ok()
    }

    /// Runs a query. Once the read id has failed, this is an ordinary linearizable query.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn query(
        &self,
        query: Query,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Answer, QueryError>> {
        let query = Arc::new(query);
        out_of_line::boxed(|| async move {
            if let Some(answered) = self.answer(&query, deadline).await {
                return answered;
            }
            self.give_up();
            Box::pin(self.context.query(self.group, Arc::unwrap_or_clone(query), deadline)).await
        })
    }

    /// Like [`EarlyRead::query`], for a view of the system group.
    ///
    /// # Errors
    /// No view is available before the deadline.
    pub async fn system(&self, deadline: Instant) -> Result<SystemView, QueryError> {
        if let Some(view) = out_of_line::pinned(pin!(self.view(deadline))).await {
            return Ok(view);
        }
        self.give_up();
        out_of_line::boxed(|| self.context.system(deadline)).await
    }

    fn give_up(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
        metrics::counter!(names::READ_FALLBACKS_TOTAL).increment(1);
    }

    async fn view(&self, deadline: Instant) -> Option<SystemView> {
        if self.group != GroupId::SYSTEM || self.context.removal.get().is_some() {
            return None;
        }
        let replica = self.caught_up(attempt_within(deadline)).await?;
        fair_share::pause_within(Some(deadline)).await;
        Some(self.context.system_now(&replica))
    }

    /// Returns `None` if an ordinary query may do better.
    async fn answer(
        &self,
        query: &Arc<Query>,
        deadline: Instant,
    ) -> Option<Result<Answer, QueryError>> {
        let attempt = attempt_within(deadline);
        self.context.admit_query(query, attempt).await.ok()?;
        let answered = if self.replica.is_some() {
            let replica = self.caught_up(attempt).await?;
            self.context.answer(&replica, Arc::clone(query), self.generation, deadline).await
        } else {
            Box::pin(self.answer_remotely(query, deadline)).await?
        };
        match answered {
            Ok(answer) => {
                self.answered.fetch_max(answer.index, Ordering::Relaxed);
                Some(Ok(answer))
            }
            Err(QueryError::Unavailable { .. }) if Instant::now() < deadline => None,
            Err(lasting) => Some(Err(lasting)),
        }
    }

    async fn answer_remotely(
        &self,
        query: &Arc<Query>,
        deadline: Instant,
    ) -> Option<Result<Answer, QueryError>> {
        let attempt = attempt_within(deadline);
        let read_id = self.read_id(attempt).await?;
        let answered = if is_cheap_query(query) {
            Ok(self.context.look_up_at(read_id, self.group, Query::clone(query), attempt).await?)
        } else {
            let holders = self.context.other_holders(self.group);
            self.context.query_in_turn(holders, self.group, query, Some(read_id), deadline).await
        };
        self.is_same_generation().then_some(answered)
    }

    /// Returns the local replica once it has applied the read id.
    async fn caught_up(&self, deadline: Instant) -> Option<Arc<Replica>> {
        let read_id = self.read_id(deadline).await?;
        let replica = self.replica.as_ref()?.upgrade()?;
        catch_up(&replica, PendingReadId::Known(read_id.index), deadline).await.ok()?;
        self.context.is_in_service(&replica).then_some(replica)
    }

    async fn read_id(&self, deadline: Instant) -> Option<ReadId> {
        let confirm = || {
            let pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner).take();
            async move { pending?.wait(deadline).await.ok() }
        };
        let mut read_id = (*self.confirmed.get_or_init(confirm).await)?;
        read_id.index = read_id.index.max(self.answered.load(Ordering::Relaxed));
        (!self.has_failed.load(Ordering::Relaxed) && self.is_same_generation()).then_some(read_id)
    }

    /// An index means nothing in another generation.
    fn is_same_generation(&self) -> bool {
        self.context.generation(self.group) == self.generation
    }
}

/// Returns a deadline that leaves time for an ordinary read.
fn attempt_within(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + limits::READ_ID_ATTEMPT.min(deadline.saturating_duration_since(now) / 2)
}
