//! One local replica of a group: its Raft instance, its state and the tasks that serve it.
//!
//! `start` assembles a replica. Commands enter through the `batcher`, and the `state_machine`
//! applies committed entries to the `replica_state`, which is stored in `rocks` or [`memory`].

mod append_times;
pub(crate) mod apply;
pub(crate) mod batcher;
mod brief_apply;
pub(crate) mod catch_up;
mod checkpoint_slot;
pub(crate) mod config;
mod kept_tables;
pub mod memory;
pub(crate) mod recount;
pub(crate) mod replica_state;
pub(crate) mod replicated;
#[cfg(feature = "rocksdb")]
pub mod rocks;
mod row_cache;
pub mod snapshot;
pub(crate) mod snapshot_receiver;
pub(crate) mod snapshot_sender;
mod spare_progress;
pub(crate) mod start;
mod state_checksum;
pub(crate) mod state_machine;
pub(crate) mod status;
pub(crate) mod table_hashes;
mod timeline;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{Fatal, InitializeError, RaftError};
use skep_metadata::keys::ScrubKey;
use skep_metadata::state::{GroupKind, read};
use skep_metadata::store::ReadState;
use skep_metadata::wire::meta::v1::ScrubRecord;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::batcher::Batcher;
use self::catch_up::CatchUps;
use self::kept_tables::KeptTables;
use self::replica_state::ReplicaState;
use self::spare_progress::SpareProgress;
use self::state_machine::{LatestSnapshot, StateMachine};
use self::timeline::ReplicaTimeline;
use super::integrity::damage::DamageAlarm;
use super::leadership::fitness::Fitness;
use super::limits;
use super::requests::read_id::ReadIds;
use super::transport::commit_notices::CommitNotices;
use crate::log::GroupLog;
use crate::types::{MemberNode, Raft};
use crate::wire::raft::v1::StateHash;

/// A running replica.
pub(crate) struct Replica {
    pub(crate) group: GroupId,
    pub(crate) id: RaftId,
    pub(crate) kind: GroupKind,
    pub(crate) label: Arc<str>,
    pub(crate) raft: Raft<StateMachine>,
    pub(crate) state: Arc<ReplicaState>,
    pub(crate) log: GroupLog,
    pub(crate) latest: Arc<LatestSnapshot>,
    pub(crate) catch_ups: Arc<CatchUps>,
    pub(crate) kept_tables: Arc<KeptTables>,
    pub(crate) batcher: Batcher,
    /// The number of commands and reads that have had to wait for the state machine.
    pub(crate) waits: AtomicU64,
    pub(crate) read_ids: ReadIds,
    pub(crate) commit_notices: CommitNotices,
    /// The highest commit index that this replica has sent to another.
    pub(crate) announced_commit: Arc<AtomicU64>,
    pub(crate) alarm: DamageAlarm,
    pub(crate) fitness: Arc<Fitness>,
    pub(crate) timeline: ReplicaTimeline,
    pub(crate) spare: SpareProgress,
    /// The hash of the state at the last comparison.
    pub(crate) hash: Mutex<Option<StateHash>>,
    /// The free space above the floor that each voter of some quorum has.
    pub(crate) quorum_room_bytes: AtomicU64,
    /// Set while a snapshot is being received.
    pub(crate) receiving: AtomicBool,
    /// Set while this replica is changing the membership.
    pub(crate) changing: AtomicBool,
    /// Set once the replica has caught up for the first time.
    ready: AtomicBool,
    /// The time at which this replica last heard of a transfer of leadership.
    transfer_at: Mutex<Option<Instant>>,
    /// The last term in which this replica led, and when that leadership started.
    led: Mutex<Option<(u64, Instant)>>,
    tasks: Mutex<JoinSet<()>>,
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("group", &self.group)
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

/// A guard that keeps a flag set until it is dropped.
pub(crate) struct FlagGuard<'a>(&'a AtomicBool);

impl<'a> FlagGuard<'a> {
    /// Sets the flag, or returns `None` if it is already set.
    pub(crate) fn take(flag: &'a AtomicBool) -> Option<Self> {
        (!flag.swap(true, Ordering::AcqRel)).then(|| Self(flag))
    }
}

impl Drop for FlagGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

impl Replica {
    /// Returns true if no other replica votes in this group.
    pub(crate) async fn is_only_voter(&self) -> bool {
        let id = self.id.0;
        let alone = self
            .raft
            .with_raft_state(move |state| state.membership_state.effective().voter_ids().eq([id]))
            .await;
        alone.unwrap_or(false)
    }

    /// Returns true until the applied membership shows that another voter has the state too.
    pub(crate) fn votes_alone(&self) -> bool {
        let applied = self.state.applied_position().last_membership;
        applied.membership().get_joint_config().iter().any(|voters| voters.iter().eq([&self.id.0]))
    }

    /// Starts an election at once if this replica is the only voter.
    async fn elect_alone(&self) {
        if self.is_only_voter().await
            && let Err(fatal) = self.raft.trigger().elect(false).await
        {
            tracing::debug!(group = %self.group, %fatal, "cannot trigger an election");
        }
    }

    /// Makes this replica the only member of its group, unless the group is already initialized.
    pub(crate) async fn initialize(
        &self,
        node: MemberNode,
    ) -> Result<(), Fatal<crate::types::TypeConfig>> {
        match self.raft.initialize(BTreeMap::from([(self.id.0, node)])).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(RaftError::APIError(error)) => {
                unreachable!("the replica is the only member: {error}")
            }
            Err(RaftError::Fatal(fatal)) => Err(fatal),
        }
    }

    /// Returns true once the replica has caught up, so that local reads will not wait long.
    pub(crate) fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Acquire)
    }

    /// Returns true if this replica believes that it leads.
    pub(crate) fn leads(&self) -> bool {
        self.raft.metrics().borrow_watched().state == ServerState::Leader
    }

    /// Returns the nodes of the voters that this replica knows.
    pub(crate) fn voter_nodes(&self) -> Vec<NodeId> {
        let stored = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
        let members = stored.membership();
        members.voter_ids().filter_map(|voter| Some(members.get_node(&voter)?.node())).collect()
    }

    /// Returns true while slow disks may still finish a transfer, or an election with this vote.
    pub(crate) fn awaits_election(&self) -> bool {
        let their_sync = self.fitness.view().quorum_sync(&self.voter_nodes());
        self.log.synced_vote.awaits_result(their_sync, std::time::Instant::now())
            || self.awaits_transfer()
    }

    /// Records that the leader has asked a voter to take over.
    pub(crate) fn note_transfer(&self) {
        *self.transfer_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Returns true while a successor may still be syncing its log and its vote. openraft gives it
    /// only one election timeout, however slow the disks are.
    pub(crate) fn awaits_transfer(&self) -> bool {
        let sync = self.fitness.view().quorum_sync(&self.voter_nodes());
        let patience = sync.saturating_mul(limits::HAND_OVER_SYNCS).min(limits::HAND_OVER_DEADLINE);
        let began = *self.transfer_at.lock().unwrap_or_else(PoisonError::into_inner);
        began.is_some_and(|at| at.elapsed() < patience)
    }

    /// Sets whether this replica may stand for election. It votes in any case.
    pub(crate) fn allow_campaigns(&self, is_allowed: bool) {
        let switches = self.raft.runtime_config();
        // Setting the switch wakes Raft's task.
        if switches.is_elect_enabled() != is_allowed {
            switches.elect(is_allowed);
        }
    }

    /// Returns false once Raft has failed or was shut down.
    pub(crate) fn is_in_raft(&self) -> bool {
        self.raft.metrics().borrow_watched().running_state.is_ok()
    }

    /// Returns a snapshot of the state whose failed reads raise this replica's alarm.
    pub(crate) fn watched_state(&self) -> Box<dyn ReadState> {
        self.alarm.watch(self.state.snapshot())
    }

    /// Returns the group's scrub record, or `None` if it cannot be read.
    pub(crate) fn scrub_record(&self) -> Option<ScrubRecord> {
        read::get(self.watched_state().as_ref(), &ScrubKey {}).ok().map(Option::unwrap_or_default)
    }

    /// Returns how long this replica has led in a term, or zero if that was not recorded.
    pub(crate) fn leading_for(&self, term: u64) -> Duration {
        let led = *self.led.lock().unwrap_or_else(PoisonError::into_inner);
        led.filter(|(led, _)| *led == term).map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    fn record_leading(&self, term: u64) {
        let mut led = self.led.lock().unwrap_or_else(PoisonError::into_inner);
        if led.is_none_or(|(led, _)| led != term) {
            *led = Some((term, Instant::now()));
        }
    }

    /// Stops the replica's tasks, and waits a limited time for readers to release its state.
    pub(crate) async fn stop(self: Arc<Self>) {
        let mut tasks =
            std::mem::take(&mut *self.tasks.lock().unwrap_or_else(PoisonError::into_inner));
        tasks.shutdown().await;
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!(group = %self.group, %error, "a replica did not shut down cleanly");
        }
        let (group, state) = (self.group, Arc::downgrade(&self.state));
        drop(self);
        let limit = Instant::now() + limits::RELEASE_DEADLINE;
        // openraft's worker and calls in flight release the state soon, but do not signal it.
        while state.strong_count() > 0 {
            if Instant::now() >= limit {
                tracing::warn!(%group, "the state of a stopped replica is still in use");
                return;
            }
            tokio::time::sleep(limits::RELEASE_PAUSE).await;
        }
    }
}

/// Returns the leader that a replica currently knows.
pub(crate) fn leader_of(raft: &Raft<StateMachine>) -> Option<(RaftId, NodeId)> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let leader = metrics.current_leader?;
    let node = metrics.membership_config.get_node(&leader)?;
    Some((RaftId(leader), node.node()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_caller_does_not_release_the_flag() {
        let flag = AtomicBool::new(false);
        let holder = FlagGuard::take(&flag).unwrap();
        assert!(FlagGuard::take(&flag).is_none());
        assert!(FlagGuard::take(&flag).is_none());
        drop(holder);
        assert!(FlagGuard::take(&flag).is_some());
    }
}
