//! The log index that all voters have reached, which limits what devices may delete.
//!
//! A deletion on a device cannot be undone, but a group that lost its quorum may continue from any
//! voter. Invariant: devices delete an instance only when every voter has the command that put it
//! on the delete list, except for voters that were silent for longer than the grace period.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, ServerState};

use super::Replica;

/// A voter as its leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Voter {
    /// The last log index replicated to the voter.
    index: u64,
    /// The time since the voter last answered, or since the leader was elected if it never has.
    silent: Duration,
}

/// Returns the last index that all voters have; `None` unless the replica leads its group.
pub(crate) fn by_all_voters(replica: &Replica, grace: Duration) -> Option<u64> {
    let metrics = replica.raft.metrics().borrow_watched().clone();
    if metrics.state != ServerState::Leader {
        return None;
    }
    let leading = replica.leading_for(metrics.current_term);
    let matched: BTreeMap<u64, u64> = metrics
        .replication
        .iter()
        .flatten()
        .map(|(member, matched)| (*member, matched.as_ref().map_or(0, |matched| matched.index)))
        .collect();
    let heard = |member: u64| {
        metrics.heartbeat.as_ref().and_then(|heard| heard.get(&member).copied().flatten())
    };
    let others =
        metrics.membership_config.membership().voter_ids().filter(|member| *member != replica.id.0);
    let others = others.map(|member| Voter {
        index: matched.get(&member).copied().unwrap_or(0),
        silent: heard(member).map_or(leading, |at| at.elapsed()),
    });
    Some(known_to_all(metrics.last_applied.map_or(0, |applied| applied.index), others, grace))
}

fn known_to_all(applied: u64, others: impl Iterator<Item = Voter>, grace: Duration) -> u64 {
    others.filter(|voter| voter.silent <= grace).map(|voter| voter.index).fold(applied, u64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_waited_for_until_the_grace_period_ends() {
        let grace = Duration::from_secs(10);
        let known = |voters: &[(u64, u64)]| {
            let voters = voters.iter().map(|(index, silent)| Voter {
                index: *index,
                silent: Duration::from_secs(*silent),
            });
            known_to_all(100, voters, grace)
        };
        assert_eq!(known(&[]), 100, "an only voter has everything");
        assert_eq!(known(&[(100, 0), (70, 0)]), 70);
        assert_eq!(known(&[(120, 0), (130, 0)]), 100, "only what is applied counts");
        assert_eq!(known(&[(100, 0), (70, 10)]), 70, "a silent voter may return");
        assert_eq!(known(&[(100, 0), (70, 11)]), 100, "the grace period has passed");
    }
}
