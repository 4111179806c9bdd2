//! Keeps a request's read ids, so that it confirms each Raft group only once.
//!
//! A read id that was fetched after a request began covers every write that was acknowledged before
//! the request. The ids belong to the handler's future, so sockets, jobs, other tasks and response
//! bodies have none. Only [`RequestMetadata`] uses them, so the node's ports never do.
//!
//! Invariants:
//! - No id outlives a command of the request, whatever its outcome, or a piece of its body.
//! - **A datasource's id is never paired with rights from after it was requested.** Otherwise a new
//!   member could see a file that was deleted just before they were let in.
//! - The system group's id does not outlive an answer that was written under later rights.
//!
//! Code that must see a write from after its request began calls [`forget`] first.

#[cfg(test)]
pub(crate) mod tests;

use std::ops::Deref;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::FutureExt;
use skep_admission::{boxed, out_of_line};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Answer, Command, Query};
use skep_placement::ids::GroupId;
use skep_ports::{Proposal, Written};
use skep_raft::consensus::EarlyRead;
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::{Metadata, Proposed};
use tokio::time::Instant;

use crate::limits;

tokio::task_local! {
    static CURRENT: ReadIds;
}

/// The read ids of one request. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadIds(Arc<Mutex<KeptReads>>);

#[derive(Debug, Default)]
struct KeptReads {
    reads: Vec<KeptRead>,
    /// The index of the request's latest view of the system group.
    rights_index: u64,
    /// The commands in flight and the open feeds. Nothing is kept while there are any.
    suspensions: usize,
    /// The groups whose ids are fetched together with the first view.
    guessed: Option<Arc<[GroupId]>>,
    /// True if ids have been forgotten since that view.
    has_forgotten: bool,
    /// The datasources' groups that were queried before any id was forgotten.
    first_groups: Vec<GroupId>,
}

#[derive(Debug)]
struct KeptRead {
    read: Arc<EarlyRead>,
    began: Instant,
}

impl ReadIds {
    /// Runs a handler with these ids.
    pub(crate) fn scope<F: Future>(self, handler: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, handler)
    }

    /// Names the groups that the request will probably query.
    pub(crate) fn guess(&self, groups: Option<Arc<[GroupId]>>) {
        self.lock().guessed = groups;
    }

    /// Like [`forget`], from any task.
    pub(crate) fn forget(&self) {
        self.lock().forget();
    }

    /// Returns the groups whose ids would have been useful from the start.
    pub(crate) fn into_first_groups(self) -> Vec<GroupId> {
        std::mem::take(&mut self.lock().first_groups)
    }

    fn lock(&self) -> MutexGuard<'_, KeptReads> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KeptReads {
    /// Returns the group's read, and begins one if there is none.
    fn read_of(&mut self, metadata: &Metadata, group: GroupId) -> Option<Arc<EarlyRead>> {
        if self.suspensions > 0 {
            return None;
        }
        let now = Instant::now();
        self.reads.retain(|kept| now < kept.began + limits::READ_ID_KEPT);
        if let Some(kept) = self.reads.iter().find(|kept| kept.read.group == group) {
            return Some(Arc::clone(&kept.read));
        }
        let read = Arc::new(metadata.begin_read(group)?);
        self.reads.push(KeptRead { read: Arc::clone(&read), began: now });
        Some(read)
    }

    fn note_query(&mut self, group: GroupId) {
        if !self.has_forgotten
            && group != GroupId::SYSTEM
            && self.first_groups.len() < limits::GUESSED_GROUPS_MAX
            && !self.first_groups.contains(&group)
        {
            self.first_groups.push(group);
        }
    }

    fn note_view(&mut self, index: u64) {
        self.rights_index = index;
        self.reads
            .retain(|kept| kept.read.group == GroupId::SYSTEM || index <= kept.read.system_index);
    }

    fn note_answer(&mut self, group: GroupId, used: Option<&Arc<EarlyRead>>, answer: &Answer) {
        // A read that has begun meanwhile may be older than this answer.
        let is_used = |read: &Arc<EarlyRead>| used.is_some_and(|used| Arc::ptr_eq(used, read));
        self.reads.retain(|kept| kept.read.group != group || is_used(&kept.read));
        if answer.rights_index > self.rights_index {
            self.reads.retain(|kept| kept.read.group != GroupId::SYSTEM);
        }
    }

    fn forget(&mut self) {
        self.reads.clear();
        self.has_forgotten = self.rights_index != 0;
    }

    fn suspend(&mut self) {
        self.forget();
        self.suspensions += 1;
    }
}

fn with_current<T>(work: impl FnOnce(&mut KeptReads) -> T) -> Option<T> {
    CURRENT.try_with(|ids| work(&mut ids.lock())).ok()
}

/// Makes the current request's next reads see every write that has been acknowledged by now.
pub(crate) fn forget() {
    with_current(KeptReads::forget);
}

/// Awaits `event`, and calls [`forget`] unless it is ready at once.
pub(crate) fn forget_if_pending<F: Future + Unpin>(
    mut event: F,
) -> impl Future<Output = F::Output> {
    std::future::poll_fn(move |context| {
        let polled = event.poll_unpin(context);
        if polled.is_pending() {
            forget();
        }
        polled
    })
}

/// Makes each further read of the current request fetch an id of its own.
pub(crate) fn keep_none() {
    with_current(KeptReads::suspend);
}

/// A guard for a command. Its request forgets its ids, and keeps none until this is dropped.
pub(crate) struct CommandInFlight(ReadIds);

impl CommandInFlight {
    /// Returns `None` outside of a request.
    pub(crate) fn begin() -> Option<Self> {
        let ids = CURRENT.try_with(ReadIds::clone).ok()?;
        ids.lock().suspend();
        Some(Self(ids))
    }
}

impl Drop for CommandInFlight {
    fn drop(&mut self) {
        self.0.lock().suspensions -= 1;
    }
}

/// Commits a content as a command of the current request. See [`UnnamedContent::commit`].
///
/// [`UnnamedContent::commit`]: skep_ports::UnnamedContent::commit
pub(crate) async fn commit(
    written: Written,
    command: impl Into<Proposal>,
    deadline: Instant,
) -> Result<Proposed, ProposeError> {
    let _in_flight = CommandInFlight::begin();
    written.content.commit(command.into(), deadline).await
}

/// A handle to the metadata whose reads use the current request's ids, if there is a request.
#[derive(Debug)]
pub(crate) struct RequestMetadata(pub(crate) Metadata);

impl Deref for RequestMetadata {
    type Target = Metadata;

    fn deref(&self) -> &Metadata {
        &self.0
    }
}

impl RequestMetadata {
    /// Requests a group's read id without waiting for it.
    pub(crate) fn read_ahead(&self, group: GroupId) {
        self.read_of(group);
    }

    fn read_of(&self, group: GroupId) -> Option<Arc<EarlyRead>> {
        with_current(|kept| kept.read_of(&self.0, group)).flatten()
    }

    /// See [`Metadata::system`].
    pub(crate) async fn system(&self, deadline: Instant) -> Result<SystemView, QueryError> {
        out_of_line::pinned(pin!(self.read_view(deadline))).await
    }

    async fn read_view(&self, deadline: Instant) -> Result<SystemView, QueryError> {
        if let Some(groups) = with_current(|kept| kept.guessed.take()).flatten() {
            groups.iter().for_each(|group| self.read_ahead(*group));
        }
        let view = match self.read_of(GroupId::SYSTEM) {
            Some(read) => read.system(deadline).await?,
            None => self.0.system(deadline).await?,
        };
        with_current(|kept| match view.index() {
            Ok(index) => kept.note_view(index),
            Err(_unreadable) => kept.forget(),
        });
        Ok(view)
    }

    /// See [`Metadata::query`].
    pub(crate) async fn query(
        &self,
        group: GroupId,
        query: Query,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        with_current(|kept| kept.note_query(group));
        let read = self.read_of(group);
        let answering = match &read {
            Some(read) => read.query(query, deadline),
            None => boxed(|| self.0.query(group, query, deadline)),
        };
        let answer = answering.await?;
        with_current(|kept| kept.note_answer(group, read.as_ref(), &answer));
        Ok(answer)
    }

    /// See [`Metadata::propose`].
    pub(crate) fn propose(
        &self,
        group: GroupId,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<Proposed, ProposeError>> {
        // An `async fn` would hold a second copy of the large command.
        let in_flight = CommandInFlight::begin();
        self.0.propose(group, command, deadline).inspect(|_outcome| drop(in_flight))
    }
}
