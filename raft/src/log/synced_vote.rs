//! Remembers the last vote that a replica has synced, so that slow disks can finish an election.
//!
//! Invariant: **a replica's choice of term and candidate is durable before it is announced.** Only
//! the news that this candidate has won may be written later. A crash that loses it leaves a vote
//! that refuses the same rivals, and no entry of the winner, because the log writes in order.
//! openraft reads that news after a restart only for leases and to restore a leader. Skep's reads
//! use no lease, and it restores no leader.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::types::Vote;

/// The time that the other voters get to sync a vote, as a multiple of the time of one sync.
const PATIENCE_FACTOR: u32 = 3;
/// The longest such time.
const PATIENCE_MAX: Duration = Duration::from_secs(5);

/// The last vote that is known to be durable.
#[derive(Debug, Default)]
pub(crate) struct SyncedVote(Mutex<Option<Ballot>>);

#[derive(Clone, Copy, Debug)]
struct Ballot {
    vote: Vote,
    synced_at: Instant,
    took: Duration,
}

impl SyncedVote {
    /// Records a vote that has just become durable, and the time that this took.
    pub(super) fn record(&self, vote: Vote, took: Duration) {
        let ballot = Ballot { vote, synced_at: Instant::now(), took };
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(ballot);
    }

    /// Returns true if a vote for the same term and candidate is durable.
    pub(super) fn covers(&self, vote: &Vote) -> bool {
        self.get().is_some_and(|synced| synced.vote.leader_id == vote.leader_id)
    }

    /// Returns true while other voters may still sync that vote, if their disks are as slow as
    /// this one or take `their_sync`.
    pub(crate) fn awaits_result(&self, their_sync: Duration, now: Instant) -> bool {
        self.get().is_some_and(|synced| {
            now < synced.synced_at
                + synced.took.max(their_sync).saturating_mul(PATIENCE_FACTOR).min(PATIENCE_MAX)
        })
    }

    fn get(&self) -> Option<Ballot> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_victory_of_the_chosen_candidate_needs_no_sync() {
        let synced = SyncedVote::default();
        assert!(!synced.covers(&Vote::new_committed(2, 1)));
        synced.record(Vote::new(2, 1), Duration::ZERO);
        assert!(synced.covers(&Vote::new_committed(2, 1)));
        assert!(!synced.covers(&Vote::new_committed(2, 3)));
        assert!(!synced.covers(&Vote::new(3, 1)));
    }

    #[test]
    fn a_hung_disk_delays_the_next_election_only_briefly() {
        let synced = SyncedVote::default();
        let before = Instant::now();
        synced.record(Vote::new(2, 1), Duration::from_secs(100));
        assert!(synced.awaits_result(Duration::ZERO, before));
        assert!(!synced.awaits_result(Duration::MAX, Instant::now() + PATIENCE_MAX));
    }
}
