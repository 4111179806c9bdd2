//! Refuses a leader whose log contradicts an entry that this replica has applied.
//!
//! Raft rules that out, unless a voter has forgotten entries without noticing. openraft therefore
//! does not compare committed entries, and would apply the new history on top of the old one.
//!
//! Invariant: **only two committed entries raise the alarm.** A deposed leader may send entries
//! that were never committed, and an ordinary truncation replaces only those that were not applied.

use std::cmp::Ordering;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use tonic::Status;

use super::diverged;
use crate::consensus::replica::Replica;
use crate::log::LogPosition;
use crate::types::{LogId, TypeConfig};

/// Fails if Raft must not see an append.
pub(crate) async fn check_append(
    replica: &Replica,
    append: &AppendEntriesRequest<TypeConfig>,
) -> Result<(), Status> {
    check_committed(replica, append.leader_commit).await?;
    let Some(applied) = replica.state.last_applied() else { return Ok(()) };
    let entries = append.entries.iter().map(|entry| entry.log_id);
    let found = append.prev_log_id.into_iter().chain(entries).find(|id| exclude(applied, *id));
    let Some(found) = found else { return Ok(()) };
    if append.leader_commit.is_some_and(|committed| found.index <= committed.index) {
        return check_committed(replica, Some(found)).await;
    }
    // Raft itself refuses a deposed leader, and tells it so.
    let is_deposed = append.vote.leader_id < replica.raft.metrics().borrow_watched().vote.leader_id;
    if is_deposed { Ok(()) } else { Err(refusal()) }
}

/// Halts the replica and fails, if an entry that a leader has committed contradicts its state.
pub(crate) async fn check_committed(
    replica: &Replica,
    committed: Option<LogId>,
) -> Result<(), Status> {
    if replica.alarm.is_diverged() {
        return Err(refusal());
    }
    let both = replica.state.last_applied().zip(committed);
    let Some((applied, committed)) = both.filter(|(own, other)| exclude(*own, *other)) else {
        return Ok(());
    };
    let cause = format!(
        "the leader's entry {committed} contradicts the applied entry {applied}, so the group has \
         lost acknowledged writes"
    );
    // A boxed future keeps this rare case out of every append's memory.
    Box::pin(diverged::halt(replica, committed.index + 1, cause)).await;
    Err(refusal())
}

fn refusal() -> Status {
    Status::failed_precondition("the replica's state differs from the leader's")
}

/// Returns true if no log can hold both entries. Within a log, leaders never decrease.
fn exclude(one: impl Into<LogPosition>, other: impl Into<LogPosition>) -> bool {
    let (one, other): (LogPosition, LogPosition) = (one.into(), other.into());
    let by_leader = (one.term, one.leader).cmp(&(other.term, other.leader));
    by_leader != Ordering::Equal && by_leader != one.index.cmp(&other.index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_of_different_histories_exclude_each_other() {
        let at = |(term, leader, index)| LogPosition { term, leader, index };
        let log = [(0, 0, 0), (1, 2, 1), (1, 2, 2), (1, 3, 3), (4, 1, 4), (4, 1, 5)].map(at);
        assert!(log.iter().all(|one| log.iter().all(|other| !exclude(*one, *other))));
        for other in [(5, 1, 4), (5, 1, 2), (4, 2, 4), (1, 3, 4), (1, 3, 9)].map(at) {
            assert!(exclude(log[4], other) && exclude(other, log[4]), "{other:?}");
        }
    }
}
