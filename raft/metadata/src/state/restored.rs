//! Adjusts the state from a backup to the nodes, devices and shards that exist now. This module
//! does no I/O. Afterwards, the changes of [`super::recovered`] are applied too, as they are after
//! a lost quorum.
//!
//! Invariant: the restored cluster consists of exactly the nodes and devices that were found.

mod chunks;
mod losses;

use skep_placement::ids::{DeviceId, Generation, GroupId, NodeId, RaftId};

pub use self::chunks::{ChunkCounts, FoundShard, relocate};
pub use self::losses::{LostVersion, lost_versions};
pub(crate) use self::losses::{lost_kept_version, lost_version};
use super::read;
use super::recovered::put;
use crate::keys::{ClusterKey, DeviceKey, GroupKey, JoinTokenKey, NodeKey, StateKey};
use crate::level::{HOLD, Level};
use crate::store::{Changes, Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    DeviceRecord, DeviceState, GroupMember, GroupRecord, MemberRole, NodeRecord, NodeState,
};

/// The workers that read contents, and so are paused until an off-site backup has supplied them.
pub const WORKERS_AWAITING_CONTENTS: [&str; 3] = ["repair", "scrub", "search"];

/// The cluster that a backup is restored into.
#[derive(Clone, Debug, Default)]
pub struct RestoredCluster {
    /// The nodes that were found, including those that joined after the backup.
    pub nodes: Vec<NodeRecord>,
    /// The devices of those nodes.
    pub devices: Vec<DeviceRecord>,
    /// The highest node id that occurs in the ids of the shards that were found.
    pub last_writer: NodeId,
    /// The node that holds the first replica of every group.
    pub host: NodeId,
    /// The Raft id of each of those replicas.
    pub replicas: Vec<(GroupId, RaftId)>,
    /// The new generation of every group.
    pub generation: Generation,
    /// The names of the workers that start paused.
    pub paused_workers: Vec<String>,
}

/// Returns the changes to the system group.
///
/// # Errors
/// The store failed, or a record is corrupt.
pub fn system(state: &dyn ReadState, restored: &RestoredCluster) -> Result<Changes, StateError> {
    let mut changes = Changes::new();
    let mut cluster = read::expect(state, &ClusterKey {})?;
    for row in read::rows::<NodeKey>(state, &[], Direction::Forward) {
        let (key, node) = row?;
        let state = NodeState::Removed.into();
        put(&mut changes, &key, &NodeRecord { state, leaving_since: 0, replaced: false, ..node });
    }
    for row in read::rows::<DeviceKey>(state, &[], Direction::Forward) {
        let (key, device) = row?;
        let state = DeviceState::Lost.into();
        put(&mut changes, &key, &DeviceRecord { state, leaving_since: 0, ..device });
    }
    for node in &restored.nodes {
        put(&mut changes, &NodeKey { node: NodeId(node.id) }, node);
        cluster.next_node = cluster.next_node.max(node.id.max(restored.last_writer.0) + 1);
    }
    for device in &restored.devices {
        put(&mut changes, &DeviceKey { device: DeviceId(device.id) }, device);
        cluster.next_device = cluster.next_device.max(device.id + 1);
    }
    for &(group, RaftId(raft_id)) in &restored.replicas {
        let key = GroupKey { group };
        let member = GroupMember { raft_id, node: restored.host.0, role: MemberRole::Voter.into() };
        let (generation, members) = (restored.generation.0, vec![member]);
        let was = read::expect(state, &key)?;
        put(&mut changes, &key, &GroupRecord { generation, members, recovery: None, ..was });
        cluster.next_raft_id = cluster.next_raft_id.max(raft_id + 1);
    }
    // Invalidate the join tokens: each works only once, and any of them may have been used since
    // the backup.
    for row in read::rows::<JoinTokenKey>(state, &[], Direction::Forward) {
        changes.delete(JoinTokenKey::FAMILY, row?.0.to_bytes());
    }
    // The operator gave up other shards than those that this restore leaves without a datasource.
    if let Some(record) = &mut cluster.backup {
        record.unknown_freed_below = 0;
    }
    // A held cluster of such a level would never serve.
    if Level::of(state)?.check_served().is_err() {
        cluster.workers.remove(HOLD);
    }
    for name in &restored.paused_workers {
        cluster.workers.entry(name.clone()).or_default().paused = true;
    }
    put(&mut changes, &ClusterKey {}, &cluster);
    Ok(changes)
}
