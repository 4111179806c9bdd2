//! Linearizable reads: get a read id from the leader, wait until a replica has applied it, and
//! query a snapshot of that replica's state.
//!
//! If this node has no replica, the query is sent to a node that has one. A timeout is an error,
//! and never falls back to stale data.

use std::borrow::Cow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use skep_admission::fair_share;
use skep_heap::ThreadGrowth;
use skep_metadata::query;
use skep_metadata::state::GroupKind;
use skep_metadata::store::cached::CachedState;
use skep_metadata::store::checked::{CheckedState, abandonable};
use skep_metadata::store::{ReadState, StateError};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::query::What;
use skep_metadata::wire::meta::v1::{Answer, MemberRole, Query, answer};
use skep_placement::ids::{Generation, GroupId, NodeId};
use tokio::time::Instant;

use super::brief_state::BriefState;
use super::read_id::PendingReadId;
use crate::consensus::context::Context;
use crate::consensus::integrity::damage::Severity;
use crate::consensus::limits;
use crate::consensus::placement::directory::Directory;
use crate::consensus::replica::Replica;
use crate::errors::QueryError;

impl Context {
    /// Returns a linearizable view of the system group.
    pub(crate) async fn system(&self, deadline: Instant) -> Result<SystemView, QueryError> {
        loop {
            if let Some(why) = self.removal.get() {
                return Err(QueryError::unavailable(why));
            }
            if let Some(replica) = self.replica(GroupId::SYSTEM) {
                match wait_until_fresh(&replica, deadline).await {
                    Ok(()) => {
                        fair_share::pause_within(Some(deadline)).await;
                        return Ok(self.system_now(&replica));
                    }
                    Err(error) if self.is_in_service(&replica) => return Err(error),
                    Err(_being_rebuilt) => {}
                }
            }
            let next = Instant::now() + limits::RETRY_PAUSE;
            if next >= deadline || !Box::pin(self.sleep_until(next)).await {
                return Err(QueryError::unavailable(
                    "this node has no usable replica of the system group",
                ));
            }
        }
    }

    /// Returns false if a replica is damaged or stopped. A read that failed on such a replica is
    /// worth a retry.
    pub(super) fn is_in_service(&self, replica: &Arc<Replica>) -> bool {
        replica.alarm.damage().is_none()
            && self.replica(replica.group).is_some_and(|running| Arc::ptr_eq(&running, replica))
    }

    /// Returns false if other replicas should answer instead. A new one may take long to catch up,
    /// and a departing one stops getting entries without notice.
    pub(super) fn serves_reads(&self, replica: &Replica) -> bool {
        let directory = self.directory();
        let member = directory.groups.get(&replica.group).and_then(|it| it.member(replica.id));
        let stays = member.is_some_and(|member| member.role != MemberRole::Leaving);
        (stays && replica.is_ready()) || replica.leads()
    }

    /// Returns a view of the system replica's current state. Requests share one view and its row
    /// cache until the state changes.
    pub(crate) fn system_now(&self, replica: &Arc<Replica>) -> SystemView {
        let mut shared = self.system_shared.lock().unwrap_or_else(PoisonError::into_inner);
        // Read the index before the state, so that the view is never older than the index it is
        // cached under. If it is newer, it is merely replaced sooner than necessary.
        let key = (replica.id, *replica.state.applied().borrow());
        match &*shared {
            Some((of, view)) if *of == key => view.clone(),
            earlier => {
                let state = Arc::new(CachedState::over(replica.watched_state()));
                let state = CheckedState::over(state, |reads| {
                    fair_share::count_reads(reads).map_err(|_too_many| StateError::TooManyReads)
                });
                let mut view = SystemView::new(Box::new(state));
                if let Some((_, earlier)) = earlier.as_ref().filter(|(of, _)| of.0 == replica.id) {
                    view = view.succeeding(earlier);
                }
                // Do not cache a view of a stopping replica, which would keep its store open.
                if self
                    .replica(GroupId::SYSTEM)
                    .is_some_and(|running| Arc::ptr_eq(&running, replica))
                {
                    *shared = Some((key, view.clone()));
                }
                view
            }
        }
    }

    /// Ensures that the local directory lists a group, or fails if the group does not exist.
    pub(crate) async fn ensure_group(
        &self,
        group: GroupId,
        deadline: Instant,
    ) -> Result<(), QueryError> {
        if group == GroupId::SYSTEM || self.directory().groups.contains_key(&group) {
            return Ok(());
        }
        let view = Box::pin(self.system(deadline)).await?;
        let directory =
            Directory::read(&view).map_err(|error| QueryError::unavailable(error.to_string()))?;
        if !directory.groups.contains_key(&group) {
            return Err(QueryError::NoSuchGroup(group));
        }
        self.set_directory(directory);
        Ok(())
    }

    /// Runs a query on a local or remote replica.
    pub(crate) async fn query(
        self: &Arc<Self>,
        group: GroupId,
        query: Query,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        self.ensure_group(group, deadline).await?;
        self.admit_query(&query, deadline).await?;
        let query = Arc::new(query);
        let mut why = Cow::from("the time ran out before a replica could be asked");
        let other_holders = || self.other_holders(group);
        while Instant::now() < deadline {
            if let Some(replica) = self
                .replica(group)
                .filter(|replica| self.serves_reads(replica) || other_holders().is_empty())
            {
                match self.query_local(&replica, Arc::clone(&query), deadline).await {
                    Err(QueryError::Unavailable { why: failed, .. })
                        if !self.is_in_service(&replica) && !other_holders().is_empty() =>
                    {
                        why = failed.into();
                    }
                    answered => return answered,
                }
            }
            let holders = other_holders();
            if !holders.is_empty() {
                match Box::pin(self.query_in_turn(holders, group, &query, None, deadline)).await {
                    Err(QueryError::Unavailable { why: failed, .. }) => why = failed.into(),
                    answered => return answered,
                }
            }
            tokio::time::sleep_until((Instant::now() + limits::RETRY_PAUSE).min(deadline)).await;
        }
        Err(QueryError::unavailable(why))
    }

    /// Returns the other nodes that have a replica of a group, the preferred one first.
    pub(super) fn other_holders(&self, group: GroupId) -> Vec<NodeId> {
        let mut holders = self.directory().holders(group, self.options.node);
        holders.retain(|node| *node != self.options.node);
        holders
    }

    /// Runs a query on the local replica.
    pub(crate) async fn query_local(
        &self,
        replica: &Replica,
        query: Arc<Query>,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        let generation = self.generation(replica.group);
        wait_until_fresh(replica, deadline).await?;
        self.answer(replica, query, generation, deadline).await
    }

    /// Answers from a replica that has applied a read id. `generation` is from before that read id.
    pub(super) async fn answer(
        &self,
        replica: &Replica,
        query: Arc<Query>,
        generation: Option<Generation>,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        fair_share::pause_within(Some(deadline)).await;
        let little = is_cheap_query(&query) || is_on_locks(&query);
        let state: Arc<dyn ReadState> = match query.what {
            _ if little => replica.state.shared(),
            // Workers page through all chunks with these queries.
            Some(What::Placed(_) | What::OnDevices(_)) => {
                Arc::from(replica.state.store().snapshot_for_walk())
            }
            _ => Arc::from(replica.state.snapshot()),
        };
        let kind = replica.kind;
        let at_once = if little {
            from_memory(state.as_ref(), kind, &query)
        } else {
            Err(StateError::NotInMemory)
        };
        let answered = match at_once {
            Err(StateError::NotInMemory) => {
                let (state, _interest) = abandonable(state);
                let answer = move || {
                    let state = within_memory(Arc::new(state), limits::QUERY_MEMORY_BYTES_MAX);
                    query::answer(&state, kind, &query)
                };
                let reading = Box::pin(fair_share::run_blocking(answer)).await;
                reading.map_err(|panicked| QueryError::unavailable(panicked.to_string()))?
            }
            answered => answered,
        };
        let mut found = answered.map_err(|error| {
            if error == StateError::TooManyReads {
                return QueryError::TooLarge;
            }
            replica.alarm.raise(Severity::Unreadable, &error);
            QueryError::unavailable(error.to_string())
        })?;
        if let Some(answer::What::Changes(page)) = &mut found.what {
            // A page of the change feed names the group's generation. If a recovery changed the
            // generation during the read, the page could name the wrong one, so fail instead.
            let known =
                generation.filter(|generation| self.generation(replica.group) == Some(*generation));
            page.generation = known
                .ok_or_else(|| QueryError::unavailable("the group was recovered during the read"))?
                .0;
        }
        Ok(found)
    }
}

/// Returns a snapshot whose reads fail once this thread's memory has grown by `bytes_max`.
fn within_memory(state: Arc<dyn ReadState>, bytes_max: usize) -> impl ReadState {
    let growth = ThreadGrowth::from_now();
    CheckedState::over(state, move |_reads| {
        if growth.bytes() > bytes_max { Err(StateError::TooManyReads) } else { Ok(()) }
    })
}

/// Returns true if a query reads very few rows. If those rows are cached, answering the query costs
/// less than switching threads.
pub(super) fn is_cheap_query(query: &Query) -> bool {
    matches!(
        query.what,
        Some(What::Stat(_) | What::Content(_) | What::Locate(_) | What::Totals(_) | What::Chunk(_))
    )
}

/// Returns true for a query that scans only if its group has locks, which most groups do not.
fn is_on_locks(query: &Query) -> bool {
    matches!(query.what, Some(What::Locks(_)))
}

/// Answers a query with few reads and no disk I/O, or fails with [`StateError::NotInMemory`].
fn from_memory(
    state: &dyn ReadState,
    kind: GroupKind,
    query: &Query,
) -> Result<Answer, StateError> {
    let in_memory = state.in_memory();
    let state = in_memory.as_deref().unwrap_or(state);
    let brief =
        if is_on_locks(query) { BriefState::without_scans(state) } else { BriefState::over(state) };
    query::answer(&brief, kind, query)
}

/// Waits until a replica has applied every write that was acknowledged before this call.
pub(crate) async fn wait_until_fresh(
    replica: &Replica,
    deadline: Instant,
) -> Result<(), QueryError> {
    let read_id = replica.read_id(deadline);
    catch_up(replica, read_id, deadline).await
}

/// Waits until a replica has applied a read id. Fails as soon as the replica is halted.
pub(super) async fn catch_up(
    replica: &Replica,
    read_id: PendingReadId,
    deadline: Instant,
) -> Result<(), QueryError> {
    let applied = async {
        let index = read_id.wait(deadline).await.map_err(QueryError::unavailable)?.index;
        if replica.state.has_applied(index) {
            return Ok(());
        }
        Box::pin(wait_for_index(replica, index, deadline)).await
    };
    let halted = || Err(QueryError::unavailable("the local replica is damaged"));
    tokio::select! {
        biased;
        fresh = applied => if replica.alarm.is_halted() { halted() } else { fresh },
        () = replica.alarm.halted() => halted(),
    }
}

async fn wait_for_index(
    replica: &Replica,
    index: u64,
    deadline: Instant,
) -> Result<(), QueryError> {
    replica.waits.fetch_add(1, Ordering::Relaxed);
    let mut applied = replica.state.applied();
    match tokio::time::timeout_at(deadline, applied.wait_for(|applied| *applied >= index)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(_closed)) => Err(QueryError::unavailable("the replica is stopping")),
        Err(_elapsed) => Err(QueryError::unavailable("the local replica did not catch up in time")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[global_allocator]
    static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;

    #[test]
    fn a_query_stops_at_its_next_read_once_it_holds_too_much() {
        use skep_metadata::store::memory::MemoryStore;
        use skep_metadata::store::{Family, StateStore};

        let state = within_memory(MemoryStore::default().snapshot().into(), 1 << 20);
        let _small = std::hint::black_box(vec![0_u8; 1 << 19]);
        assert_eq!(state.get(Family::Tree, b"a"), Ok(None));
        let _large = std::hint::black_box(vec![0_u8; 1 << 20]);
        assert_eq!(state.get(Family::Tree, b"a"), Err(StateError::TooManyReads));
    }
}
