//! Fetches a datasource's read id before the query is known, while the gateway still checks rights.

use std::sync::{Arc, Weak};

use skep_metadata::wire::meta::v1::{Answer, Query};
use skep_placement::ids::{Generation, GroupId};
use tokio::time::Instant;

use super::read::wait_for_index;
use super::read_id::PendingReadId;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// A read of a local replica that has begun. It will see every command that was acknowledged
/// before it began.
#[derive(Debug)]
pub struct EarlyRead {
    /// The group that is read.
    pub group: GroupId,
    /// An index that the system group had committed before the read began.
    pub system_index: u64,
    context: Arc<Context>,
    replica: Weak<Replica>,
    generation: Option<Generation>,
    read_id: PendingReadId,
}

impl EarlyRead {
    pub(crate) fn begin(context: &Arc<Context>, group: GroupId) -> Option<Self> {
        let replica = context.replica(group).filter(|replica| context.serves_reads(replica))?;
        let system_index = context.replica(GroupId::SYSTEM)?.state.last_applied()?.index;
        let generation = context.generation(group);
        let read_id = replica.read_ids.request(Instant::now() + limits::READ_ID_ATTEMPT).ok()?;
        let (context, replica) = (Arc::clone(context), Arc::downgrade(&replica));
        Some(Self { group, system_index, context, replica, generation, read_id })
    }

    /// Runs the query. Returns `None` after any failure, in time for an ordinary query to follow.
    pub async fn finish(self, query: Query, deadline: Instant) -> Option<Answer> {
        let attempt = deadline.min(Instant::now() + limits::READ_ID_ATTEMPT);
        self.context.admit_query(&query, attempt).await.ok()?;
        let index = self.read_id.wait(attempt).await.ok()?;
        let replica = self.replica.upgrade()?;
        wait_for_index(&replica, index, attempt).await.ok()?;
        if replica.alarm.is_halted() {
            return None;
        }
        self.context.answer(&replica, Arc::new(query), self.generation, deadline).await.ok()
    }
}
