//! Adjusts a surviving replica's state before its group resumes from it after losing its quorum.
//! This module does no I/O.
//!
//! Log entries that only the lost replicas had may have allocated ids and indexes that this state
//! has never seen. Invariant: **an id or index allocated by a lost entry is never allocated
//! again**. The id counters and the log index therefore jump further ahead than lost entries could
//! have reached.
//!
//! The lost entries may also have advanced the collection horizon (the cutoff for recording new
//! instances), allowing the sweep to delete instances that this state would still accept. A
//! datasource's horizon is therefore advanced to the time of the recovery.

#[cfg(test)]
mod lost_quorum;

use skep_placement::ids::{Generation, GroupId, NodeId, RaftId};

use crate::keys::{
    AppliedIndexKey, ClusterKey, Counter, CounterKey, GroupKey, HorizonKey, RightsRevisionKey,
    StateKey,
};
use crate::state::{GroupKind, read};
use crate::store::{Changes, ReadState, StateError};
use crate::wire::meta::v1::{GroupMember, GroupRecord, GroupRecovery, MemberRole};
use bytes::Bytes;
use prost::Message;

/// An upper bound on the log entries, sessions or contents that a lagging replica can have missed.
/// It allows for a thousand per second over thirty years.
pub const LOST_ENTRIES_MAX: u64 = 1_000_000_000_000;

/// An upper bound on the Raft ids that lost entries can have allocated.
pub const LOST_PLACEMENTS_MAX: u64 = 1_000_000;

/// An upper bound on the nodes, devices, datasources or pools that lost entries can have created.
const LOST_RECORDS_MAX: u64 = 1_000;

/// The parameters with which a recovered group resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecoveryPoint {
    /// The surviving replica whose state is used.
    pub from: RaftId,
    /// The new replica that takes over that state.
    pub to: RaftId,
    /// The node that hosts both replicas.
    pub node: NodeId,
    /// The new applied index of the state.
    pub index: u64,
    /// The new generation. Only the system group stores it in its own state.
    pub generation: Generation,
    /// The node's clock at the time of the recovery, in microseconds. It becomes the collection
    /// horizon.
    pub clock: u64,
}

/// Returns the changes that prepare a system or datasource state for recovery.
///
/// # Errors
/// The store failed, or a record is corrupt; the node must stop.
pub fn changes(
    state: &dyn ReadState,
    kind: GroupKind,
    recovery: RecoveryPoint,
) -> Result<Changes, StateError> {
    let mut changes = Changes::new();
    for which in [Counter::Content, Counter::Session, Counter::Fence] {
        let key = CounterKey { which };
        let last = read::get(state, &key)?.unwrap_or(0);
        put(&mut changes, &key, &last.saturating_add(LOST_ENTRIES_MAX));
    }
    put(&mut changes, &AppliedIndexKey {}, &recovery.index);
    if matches!(kind, GroupKind::Datasource(_)) {
        let horizon = read::get(state, &HorizonKey {})?.unwrap_or(0).max(recovery.clock);
        put(&mut changes, &HorizonKey {}, &horizon);
    }
    if kind == GroupKind::System {
        // Raise the rights revision past the lost log entries. Datasources may have seen a revision
        // from those entries, and would reject every command with a lower one.
        put(&mut changes, &RightsRevisionKey {}, &recovery.index);
        let mut cluster = read::expect(state, &ClusterKey {})?;
        for counter in [
            &mut cluster.next_node,
            &mut cluster.next_device,
            &mut cluster.next_datasource,
            &mut cluster.next_pool,
        ] {
            *counter = counter.saturating_add(LOST_RECORDS_MAX);
        }
        cluster.next_raft_id = cluster
            .next_raft_id
            .saturating_add(LOST_PLACEMENTS_MAX)
            .max(recovery.to.0.saturating_add(1));
        // Raise the topology version, so that datasources scan their chunks again. They may have
        // placed chunks for a topology that only the lost log entries had.
        cluster.topology = recovery.index;
        put(&mut changes, &ClusterKey {}, &cluster);
        let key = GroupKey { group: GroupId::SYSTEM };
        let member = GroupMember {
            raft_id: recovery.to.0,
            node: recovery.node.0,
            role: MemberRole::Voter.into(),
        };
        let record = GroupRecord {
            generation: recovery.generation.0,
            members: vec![member],
            recovery: Some(GroupRecovery { from: recovery.from.0, to: recovery.to.0 }),
            ..read::expect(state, &key)?
        };
        put(&mut changes, &key, &record);
    }
    Ok(changes)
}

pub(super) fn put<K: StateKey>(changes: &mut Changes, key: &K, record: &K::Record) {
    changes.put(K::FAMILY, key.to_bytes(), Bytes::from(record.encode_to_vec()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::apply_batch;
    use crate::keys::NodeKey;
    use crate::state::ApplyPosition;
    use crate::store::{MemoryStore, StateStore};
    use crate::wire::meta::v1::{self as meta, ClusterRecord};
    use skep_placement::ids::DatasourceId;

    const RECOVERY: RecoveryPoint = RecoveryPoint {
        from: RaftId(3),
        to: RaftId(77),
        node: NodeId(4),
        index: LOST_ENTRIES_MAX + 9,
        generation: Generation(55),
        clock: 5_000,
    };

    #[test]
    fn a_recovered_datasource_skips_possibly_allocated_ids() {
        let store = MemoryStore::new();
        let mut given = Changes::new();
        put(&mut given, &CounterKey { which: Counter::Content }, &5);
        put(&mut given, &CounterKey { which: Counter::Administrators }, &1);
        put(&mut given, &CounterKey { which: Counter::Fence }, &7);
        store.commit(given).expect("memory does not fail");
        let kind = GroupKind::Datasource(DatasourceId(1));
        store
            .commit(
                changes(store.snapshot().as_ref(), kind, RECOVERY).expect("the state is readable"),
            )
            .expect("memory does not fail");
        let count = |which| {
            read::get(store.snapshot().as_ref(), &CounterKey { which })
                .expect("the state is readable")
        };
        assert_eq!(count(Counter::Content), Some(LOST_ENTRIES_MAX + 5), "content ids skip ahead");
        assert_eq!(
            count(Counter::Fence),
            Some(LOST_ENTRIES_MAX + 7),
            "fences of lost locks are not reused"
        );
        assert_eq!(count(Counter::Session), Some(LOST_ENTRIES_MAX), "an unset counter skips too");
        assert_eq!(count(Counter::Administrators), Some(1), "plain counts are unchanged");
        let index = read::get(store.snapshot().as_ref(), &AppliedIndexKey {})
            .expect("the state is readable");
        assert_eq!(index, Some(RECOVERY.index), "the index skips all lost entries");
        let horizon =
            read::get(store.snapshot().as_ref(), &HorizonKey {}).expect("the state is readable");
        assert_eq!(
            horizon,
            Some(RECOVERY.clock),
            "instances that a lost horizon let the sweep delete are refused"
        );
    }

    #[test]
    fn a_device_can_be_added_after_many_recoveries() {
        let (store, kind) = (MemoryStore::new(), GroupKind::System);
        let mut given = Changes::new();
        put(&mut given, &ClusterKey {}, &ClusterRecord::default());
        put(&mut given, &GroupKey { group: GroupId::SYSTEM }, &GroupRecord::default());
        let node =
            meta::NodeRecord { id: 1, state: meta::NodeState::Active.into(), ..Default::default() };
        put(&mut given, &NodeKey { node: NodeId(1) }, &node);
        store.commit(given).unwrap();
        for _ in 0..5 {
            let changed = changes(store.snapshot().as_ref(), kind, RECOVERY).unwrap();
            store.commit(changed).unwrap();
        }
        let device = Some(meta::DeviceRecord { node: 1, weight: 1, ..Default::default() });
        let add = meta::AddDevice { device, nonce: vec![1; 16].into() };
        let what = Some(meta::cluster_command::What::AddDevice(add));
        let what = Some(meta::command::What::Cluster(meta::ClusterCommand { what }));
        let command = Some(meta::Command { what, ..Default::default() });
        let proposals = vec![meta::Proposal { command, ..Default::default() }];
        let batch = meta::Batch { clock: RECOVERY.clock, proposals, ..Default::default() };
        let position = ApplyPosition { index: RECOVERY.index + 1, term: 1 };
        let (_, applied) = apply_batch(store.snapshot().as_ref(), kind, position, &batch).unwrap();
        let Some(meta::outcome::What::Done(done)) = &applied.outcomes[0].what else {
            panic!("{applied:?}")
        };
        assert_eq!(done.number, 5 * LOST_RECORDS_MAX, "the id is above the maximum device count");
    }

    #[test]
    fn a_recovered_system_group_has_one_member() {
        let store = MemoryStore::new();
        let mut given = Changes::new();
        let cluster = ClusterRecord { next_node: 4, next_raft_id: 9, ..ClusterRecord::default() };
        put(&mut given, &ClusterKey {}, &cluster);
        let key = GroupKey { group: GroupId::SYSTEM };
        put(
            &mut given,
            &key,
            &GroupRecord { generation: 1, bootstrap: 1, ..GroupRecord::default() },
        );
        store.commit(given).expect("memory does not fail");
        let changed = changes(store.snapshot().as_ref(), GroupKind::System, RECOVERY)
            .expect("the state is readable");
        store.commit(changed).expect("memory does not fail");
        let state = store.snapshot();
        let cluster = read::expect(state.as_ref(), &ClusterKey {}).expect("the record exists");
        assert_eq!(
            cluster.next_node,
            4 + LOST_RECORDS_MAX,
            "nodes that joined by a lost entry keep their ids"
        );
        assert!(cluster.next_raft_id > RECOVERY.to.0.max(LOST_PLACEMENTS_MAX), "Raft ids too");
        assert_eq!(cluster.topology, RECOVERY.index, "no lost topology is taken for current");
        let record = read::expect(state.as_ref(), &key).expect("the record exists");
        assert_eq!(
            (record.generation, record.bootstrap, record.members.len()),
            (55, 1, 1),
            "one member of a new generation"
        );
        assert_eq!(record.recovery, Some(GroupRecovery { from: 3, to: 77 }), "recovery is pending");
    }
}
