//! Lets a leader notice a follower that has lost entries which it had acknowledged.
//!
//! The follower cannot know that itself if all its disks were put back together. The leader stops
//! counting those entries and sends them again, which restores the quorum sooner than a new member
//! would. This module only makes the event known.

use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use skep_placement::ids::NodeId;

use super::warnings::{WarningTopic, Warnings};
use crate::consensus::limits;
use crate::metrics as names;
use crate::types::{TypeConfig, Vote};

/// The highest index that a follower has acknowledged on one connection, and to which leader.
#[derive(Debug, Default)]
pub(crate) struct AcknowledgedIndex(Option<(Vote, u64)>);

impl AcknowledgedIndex {
    /// Records a reply. Returns true if it denies an entry that an earlier one acknowledged.
    pub(crate) fn is_reverted_by(
        &mut self,
        append: &AppendEntriesRequest<TypeConfig>,
        reply: &AppendEntriesResponse<TypeConfig>,
    ) -> bool {
        let known = self.0.filter(|(vote, _)| *vote == append.vote).map(|(_, index)| index);
        let previous = append.prev_log_id.map(|id| id.index);
        match reply {
            AppendEntriesResponse::Success => {
                let last = append.entries.last().map(|entry| entry.log_id.index);
                self.0 = known.max(previous).max(last).map(|index| (append.vote, index));
                false
            }
            AppendEntriesResponse::Conflict if previous.is_some() && previous <= known => {
                self.0 = None;
                true
            }
            _ => false,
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
