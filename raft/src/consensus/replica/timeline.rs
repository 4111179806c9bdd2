//! Records when a replica's log grew and why the replica was elected.
//!
//! Only the status reads it. No decision depends on it, and a restart empties it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::{RaftMetrics, ServerState};
use tokio::time::Instant;

use super::append_times::AppendTimes;
use crate::types::TypeConfig;
use crate::wire::raft::v1::ElectionReason;

/// The recent past of one replica.
#[derive(Debug, Default)]
pub(crate) struct ReplicaTimeline(Mutex<TimelineFacts>);

#[derive(Debug, Default)]
struct TimelineFacts {
    appends: AppendTimes,
    /// The reason for the last transfer that this replica began as the leader.
    handing_over: ElectionReason,
    /// The term of the last leader that asked this replica to take over, and its reason.
    asked: Option<(u64, ElectionReason)>,
    /// The last term that this replica won, and the reason for that election.
    won: Option<(u64, ElectionReason)>,
}

impl ReplicaTimeline {
    /// Records a change of the replica's state.
    pub(super) fn observe(&self, metrics: &RaftMetrics<TypeConfig>) {
        let (mut facts, term) = (self.facts(), metrics.current_term);
        facts.appends.record(metrics.last_log_index.unwrap_or(0), Instant::now());
        if metrics.state == ServerState::Leader && facts.won.is_none_or(|(won, _)| won != term) {
            let is_alone = metrics.membership_config.membership().voter_ids().count() == 1;
            let reason = match facts.asked {
                Some((asked_in, reason)) if term.checked_sub(1) == Some(asked_in) => reason,
                _ if is_alone => ElectionReason::OnlyVoter,
                _ => ElectionReason::Timeout,
            };
            facts.won = Some((term, reason));
        }
    }

    /// Records why this leader is about to hand over, so that the transfer can carry the reason.
    pub(crate) fn begin_hand_over(&self, reason: ElectionReason) {
        self.facts().handing_over = reason;
    }

    /// Returns the reason for the last transfer that this replica began.
    pub(crate) fn hand_over_reason(&self) -> ElectionReason {
        self.facts().handing_over
    }

    /// Records that the leader of `term` has asked this replica to take over.
    pub(crate) fn asked_to_lead(&self, term: u64, reason: ElectionReason) {
        self.facts().asked = Some((term, reason));
    }

    /// Returns the reason for the election of `term`, if this replica won it.
    pub(super) fn election_reason(&self, term: u64) -> Option<ElectionReason> {
        self.facts().won.filter(|(won, _)| *won == term).map(|(_, reason)| reason)
    }

    /// Returns a member's lag as a duration, given that its log ends at index `matched`.
    pub(super) fn lag(&self, matched: u64) -> Duration {
        self.facts().appends.lag(matched, Instant::now())
    }

    fn facts(&self) -> MutexGuard<'_, TimelineFacts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
