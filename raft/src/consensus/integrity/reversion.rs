//! Lets a leader notice a follower that has lost entries which it had acknowledged.
//!
//! The follower cannot know that itself if all its disks were put back together. The leader stops
//! counting those entries and sends them again, which restores the quorum sooner than a new member
//! would. This module only makes the event known.

use std::sync::{Mutex, PoisonError};

use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use skep_placement::ids::NodeId;

use super::warnings::{WarningTopic, Warnings};
use crate::consensus::limits;
use crate::metrics as names;
use crate::types::{TypeConfig, Vote};

/// The highest index that a follower has acknowledged, and to which leader.
///
/// All connections to the follower share it: a heartbeat may be the first to miss entries that
/// another connection has delivered.
#[derive(Debug, Default)]
pub(crate) struct AcknowledgedIndex(Mutex<Option<(Vote, u64)>>);

impl AcknowledgedIndex {
    /// Returns true if the follower must have the entry that precedes an append. Ask before
    /// sending it, because a later acknowledgement says nothing about its reply.
    pub(crate) fn covers(&self, append: &AppendEntriesRequest<TypeConfig>) -> bool {
        let known = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known
            .zip(append.prev_log_id)
            .is_some_and(|((vote, index), previous)| vote == append.vote && previous.index <= index)
    }

    /// Records a reply. Returns true if it denies an entry that an earlier one acknowledged.
    pub(crate) fn is_reverted_by(
        &self,
        append: &AppendEntriesRequest<TypeConfig>,
        was_covered: bool,
        reply: &AppendResult<TypeConfig>,
    ) -> bool {
        let mut highest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match reply {
            Ok(last) => {
                let known = highest.filter(|(vote, _)| *vote == append.vote).map(|it| it.1);
                *highest = known.max(last.map(|id| id.index)).map(|index| (append.vote, index));
                false
            }
            Err(AppendError::Conflict { .. }) if was_covered => {
                *highest = None;
                true
            }
            Err(_) => false,
        }
    }
}

/// Warns of a reverted node, and counts it once although each connection to it reports it.
pub(crate) fn report(warnings: &Warnings, node: NodeId) {
    let text = format!(
        "node {node} had forgotten log entries that it had acknowledged, and gets them again. It \
         was put back to a snapshot, or its disk ignores syncs. Run `skep scrub`"
    );
    let since = warnings.raise(WarningTopic::Reverted(node), text, limits::WARNING_LIFETIME);
    if since.is_none_or(|since| since > limits::REVERSION_COUNTED_AFTER) {
        metrics::counter!(names::FOLLOWERS_REVERTED_TOTAL).increment(1);
    }
}
