//! Reports on replicas, leaders and clocks from local state, which may be stale.

use std::sync::atomic::Ordering;

use skep_metadata::keys::TotalsKey;
use skep_metadata::state::read;
use skep_metadata::wire::meta::v1::{GroupTotals, ScrubRecord};
use skep_placement::ids::{GroupId, NodeId};
use tokio::sync::watch;

use super::Metadata;
use crate::consensus::Leadership;
use crate::consensus::leadership::cluster_time;
use crate::consensus::replica::{replicated, status};
use crate::wire::raft::v1::{NodeFault, ReplicaStatus};

impl Metadata {
    /// Returns the bytes that this node's data folder can still take before it counts as full.
    #[must_use]
    pub fn room_bytes(&self) -> u64 {
        self.context.space.room_bytes()
    }

    /// Returns true once a peer has refused this node as removed from the cluster.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.context.is_removed.load(Ordering::Acquire)
    }

    /// Returns true from the abandoning of a log until the groups have their voters again.
    #[must_use]
    pub fn is_rejoining(&self) -> bool {
        self.context.is_rejoining.load(Ordering::Acquire)
    }

    /// Returns the fault of this node's disk or network, if clients are better off elsewhere.
    #[must_use]
    pub fn fault_against_serving(&self) -> Option<NodeFault> {
        self.context.fitness.view().unready(&self.context.replica(GroupId::SYSTEM)?.voter_nodes())
    }

    /// Watches the applied index of the local system replica.
    #[must_use]
    pub fn watch_system(&self) -> watch::Receiver<u64> {
        self.context.system_applied.subscribe()
    }

    /// Watches the applied index of a group's local replica. Returns `None` if there is none.
    #[must_use]
    pub fn watch_applied(&self, group: GroupId) -> Option<watch::Receiver<u64>> {
        self.context.replica(group).map(|replica| replica.state.applied())
    }

    /// Returns the status of this node's replicas.
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replicas themselves"
    )]
    pub async fn replicas(&self) -> Vec<ReplicaStatus> {
        status::of_all(&self.context)
    }

    /// Returns the same as [`Self::replicas`], for callers that cannot wait.
    #[must_use]
    pub fn local_replicas(&self) -> Vec<ReplicaStatus> {
        status::of_all(&self.context)
    }

    /// Returns the possibly stale totals of a group's local replica, if there is a readable one.
    #[must_use]
    pub fn totals_stale(&self, group: GroupId) -> Option<GroupTotals> {
        let state = self.context.replica(group)?.watched_state();
        read::get(state.as_ref(), &TotalsKey {}).ok().map(Option::unwrap_or_default)
    }

    /// Returns the possibly stale scrub record of a group's local replica, if there is one.
    #[must_use]
    pub fn scrub_record(&self, group: GroupId) -> Option<ScrubRecord> {
        self.context.replica(group)?.scrub_record()
    }

    /// Returns true if this node believes that it leads the group.
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replica itself"
    )]
    pub async fn is_leader(&self, group: GroupId) -> bool {
        self.context.replica(group).is_some_and(|replica| replica.leads())
    }

    /// Returns the log index that every voter of a group has reached, or `None` unless this node
    /// leads the group.
    ///
    /// Ignores voters that have been unresponsive for longer than the grace period
    /// (`collect_after`).
    #[expect(
        clippy::unused_async,
        reason = "the signature leaves room for asking the replicas themselves"
    )]
    pub async fn replicated_index(&self, group: GroupId) -> Option<u64> {
        replicated::by_all_voters(
            self.context.replica(group)?.as_ref(),
            self.context.options.collect_after,
        )
    }

    /// Watches this node's leadership of a group, for workers that run only on the leader.
    #[must_use]
    pub fn watch_leader(&self, group: GroupId) -> watch::Receiver<Leadership> {
        self.context.leadership(group).subscribe()
    }

    /// Returns the time that the nodes' clocks agree on, in microseconds since the Unix epoch, or
    /// `None` until it is known. One wrong clock does not move it.
    #[must_use]
    pub fn cluster_time(&self) -> Option<u64> {
        self.context.clocks.now()
    }

    /// Returns the latest time that may be right while the clocks disagree after a start, and
    /// otherwise `None`. It may be far ahead, so use it only to refuse, never to store or delete.
    #[must_use]
    pub fn doubtful_time_max(&self) -> Option<u64> {
        self.context.clocks.doubtful_max()
    }

    /// Returns the least stamp that a command of the system group would get now, or 0 without a
    /// replica. It advances without a write, even while stamps are ahead of the cluster time.
    #[must_use]
    pub fn next_system_stamp(&self) -> u64 {
        self.context.replica(GroupId::SYSTEM).map_or(0, |replica| {
            let (last, applied_at) = replica.state.last_stamp();
            cluster_time::next_stamp(last, applied_at.elapsed(), true)
        })
    }

    /// Returns how far this node's clock is ahead of its peers' median, in microseconds, or `None`
    /// until a peer has reported its time.
    #[must_use]
    pub fn clock_offset_micros(&self) -> Option<i64> {
        self.context.clocks.offsets().own()
    }

    /// Returns how far a node's clock is ahead of the median of all sampled clocks, in
    /// microseconds.
    #[must_use]
    pub fn clock_offset_micros_of(&self, node: NodeId) -> Option<i64> {
        if node == self.context.options.node {
            self.clock_offset_micros()
        } else {
            self.context.clocks.offsets().of(node)
        }
    }
}
