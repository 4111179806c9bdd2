//! Fetches a datasource's read id before the query is known, while the gateway still checks rights.

use std::pin::pin;
use std::sync::{Arc, Weak};

use skep_admission::out_of_line;
use skep_metadata::wire::meta::v1::{Answer, Query};
use skep_placement::ids::{Generation, GroupId};
use tokio::time::Instant;

use super::read::{catch_up, is_cheap_query};
use super::read_id::PendingReadId;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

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
    read_id: PendingReadId,
}

impl EarlyRead {
    pub(crate) fn begin(context: &Arc<Context>, group: GroupId) -> Option<Self> {
        let replica = context.replica(group).filter(|replica| context.serves_reads(replica));
        let system_index = context.replica(GroupId::SYSTEM)?.state.last_applied()?.index;
        let generation = context.generation(group);
        let deadline = Instant::now() + limits::READ_ID_ATTEMPT;
        let read_id = match &replica {
            Some(replica) => replica.read_id(deadline),
            None => PendingReadId::queue(&context.readers.sender, group, None, deadline),
        };
        let (context, replica) = (Arc::clone(context), replica.as_ref().map(Arc::downgrade));
        Some(Self { group, system_index, context, replica, generation, read_id })
    }

    /// Runs the query. Returns `None` after any failure, in time for an ordinary query to follow.
    pub async fn finish(self, query: Query, deadline: Instant) -> Option<Answer> {
        out_of_line::pinned(pin!(self.answer(query, deadline))).await
    }

    async fn answer(self, query: Query, deadline: Instant) -> Option<Answer> {
        let attempt = deadline.min(Instant::now() + limits::READ_ID_ATTEMPT);
        self.context.admit_query(&query, attempt).await.ok()?;
        let Some(replica) = self.replica else {
            let read_id =
                self.read_id.wait(attempt).await.ok().filter(|_| is_cheap_query(&query))?;
            let answer =
                Box::pin(self.context.look_up_at(read_id, self.group, query, attempt)).await;
            // An index means nothing in another generation.
            return answer.filter(|_| self.context.generation(self.group) == self.generation);
        };
        let replica = replica.upgrade()?;
        catch_up(&replica, self.read_id, attempt).await.ok()?;
        self.context.answer(&replica, Arc::new(query), self.generation, deadline).await.ok()
    }
}
