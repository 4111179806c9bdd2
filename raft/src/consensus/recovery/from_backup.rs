//! Creates the metadata folders of a cluster that is restored from a backup. No node is running.
//!
//! The result is what a recovery from a lost quorum leaves: one node holds the only replica of
//! every group, and the others adopt the new generation when its leader reaches them.

use std::io;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::RaftLogStorage;
use skep_placement::ids::{Generation, GroupId, RaftId};

use super::adoption::{self, AdoptedPlacement};
use super::seed::{RecoverySeed, make_sole_member};
use crate::consensus::context::replica_folder;
use crate::consensus::integrity::log_opening::open_log;
use crate::consensus::replica::replica_state::ReplicaState;
use crate::options::MetadataOptions;
use crate::store::ReplicaStore;
use crate::types::{LogId, Vote};

/// The first replica of a restored group.
#[derive(Clone, Copy, Debug)]
pub struct RestoredReplica {
    /// The replica's group.
    pub group: GroupId,
    /// An unused Raft id.
    pub raft: RaftId,
    /// An unused generation.
    pub generation: Generation,
    /// A log index that the lost cluster may have reached. The new log starts far beyond it.
    pub used_index: u64,
}

/// Prepares a node's metadata folder so that the node starts with an empty system replica. The node
/// then waits until the restored leader assigns it a higher generation and Raft id. Blocks.
///
/// # Errors
/// The folder cannot be written.
pub fn await_adoption(folder: &Path, generation: Generation, raft: RaftId) -> io::Result<()> {
    adoption::write(folder, AdoptedPlacement { generation, raft })
}

/// Durably creates a group's only replica from a copy of `store`. Blocks its thread.
///
/// # Errors
/// The store is empty, or the folder of `options` cannot be written.
pub async fn seed(
    options: &MetadataOptions,
    replica: RestoredReplica,
    store: &dyn ReplicaStore,
) -> io::Result<()> {
    let RestoredReplica { group, raft, generation, used_index } = replica;
    let folder = replica_folder(&options.data_dir, group, raft);
    let state = ReplicaState::copy_of(store, folder, Arc::clone(&options.stores))?;
    let last = state.applied_position().last_log_id;
    let last = last.ok_or_else(|| io::Error::other(format!("group {group} is empty")))?;
    let (term, last) =
        (last.leader_id.term + 1, LogId { index: last.index.max(used_index), ..last });
    let seed = RecoverySeed { group, from: RaftId(0), to: raft, generation };
    make_sole_member(seed, options.node.into(), options.clock.now_micros(), &state, last, term)?;
    // Building a snapshot makes the state durable. Its files are not needed.
    state.build_snapshot()?;
    let log = open_log(options).await.map_err(io::Error::other)?;
    let voted = log.group(group, raft)?.save_vote(&Vote::new(term, raft.0)).await;
    log.close();
    voted
}
