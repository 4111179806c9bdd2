//! Lets a node whose log is damaged rejoin its groups under new Raft ids.
//!
//! 1. The node asks a peer for a new placement (a membership under a new, higher Raft id) in the
//!    system group. The group first drops the old member, which it can do without that member's
//!    vote, and only then grants the placement. Until then the node changes nothing on its disk.
//! 2. The node records the new id as its *floor*, moves its log and states aside, and starts empty.
//! 3. It gives up each of its other placements, and the reconciler assigns new ones.
//! 4. When all groups have replaced the old members, it is ready, and deletes what it moved aside.
//!
//! Invariant: **no replica is created with a Raft id below the floor.** All groups draw their ids
//! from one counter, so this covers every id that can have voted in the damaged log.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::{fs, io};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, MemberRole, NodeState, PlaceMember, SetMemberRole, cluster_command,
    command,
};
use skep_placement::ids::{Generation, GroupId, NodeId, RaftId};
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::{blocking, diverged, remove_folder, state_files};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::directory::{Directory, MemberEntry};
use crate::consensus::placement::voter_count::voters_for_parity;
use crate::consensus::recovery::adoption::{self, AdoptedPlacement};
use crate::consensus::replica::replica_state;
use crate::consensus::replica::snapshot::sync_parent;
use crate::metrics as names;
use crate::options::{MetadataOptions, Peers};
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{Envelope, RejoinReply, RejoinRequest};

const FLOOR_FILE: &str = "raft-id-floor";
/// The folder for the logs and states that were moved aside.
pub(crate) const ABANDONED_FOLDER: &str = "abandoned";

/// Reads the lowest Raft id with which this node may create a replica, if it has ever rejoined.
pub(crate) async fn floor(options: &MetadataOptions) -> io::Result<Option<RaftId>> {
    let path = options.data_dir.join(FLOOR_FILE);
    Ok(blocking(move || adoption::read_file(&path)).await?.map(|placement| placement.raft))
}

/// Runs steps 1 and 2 of a rejoin. Returns false, with nothing changed, if the peers do not agree.
pub(crate) async fn abandon_log(options: &MetadataOptions, peers: &dyn Peers) -> io::Result<bool> {
    let Some(placement) = request_placement(options, peers).await else { return Ok(false) };
    let folder = options.data_dir.clone();
    blocking(move || move_aside(&folder, placement)).await?;
    tracing::warn!(id = %placement.raft, "abandoned the damaged log; rejoining under new Raft ids");
    metrics::counter!(names::LOGS_ABANDONED_TOTAL).increment(1);
    Ok(true)
}

async fn request_placement(
    options: &MetadataOptions,
    peers: &dyn Peers,
) -> Option<AdoptedPlacement> {
    let envelope = Envelope {
        cluster: Bytes::copy_from_slice(&options.cluster.0),
        from_node: options.node.0,
        from_boot: options.boot.0,
        ..Envelope::default()
    };
    let mut request = RejoinRequest { envelope: Some(envelope), raft_id_min: 0 };
    let mut nodes = peers.known();
    nodes.retain(|node| *node != options.node);
    let deadline = Instant::now() + limits::DAMAGED_START_DEADLINE;
    for node in nodes.into_iter().cycle() {
        if Instant::now() > deadline {
            break;
        }
        tokio::time::sleep(limits::REJOIN_PAUSE).await;
        let Ok(mut client) = peers.channel(node).map(MetadataClient::new) else { continue };
        let asked = timeout(limits::CHANGE_DEADLINE, client.rejoin(request.clone())).await;
        let Ok(Ok(reply)) = asked else { continue };
        let RejoinReply { raft_id_min, generation, raft_id } = reply.into_inner();
        if raft_id != 0 {
            let generation = Generation(generation);
            return Some(AdoptedPlacement { generation, raft: RaftId(raft_id) });
        }
        request.raft_id_min = raft_id_min;
    }
    None
}

/// Records the placement, and moves the states and the log aside. The log goes last, because if the
/// node crashes earlier, its next start must still find the damaged log and rejoin again. Blocks.
fn move_aside(folder: &Path, placement: AdoptedPlacement) -> io::Result<()> {
    adoption::write_file(&folder.join(FLOOR_FILE), placement)?;
    adoption::write(folder, placement)?;
    fail::fail_point!("rejoin-recorded");
    for replica in state_files::children(&folder.join("groups")) {
        if replica_state::is_diverged(&replica).unwrap_or(false) {
            diverged::set_aside(&replica)?;
        }
    }
    let aside = folder.join(ABANDONED_FOLDER).join(placement.raft.to_string());
    fs::create_dir_all(&aside)?;
    sync_parent(&aside)?;
    for name in ["groups", "log"] {
        let (from, to) = (folder.join(name), aside.join(name));
        if fs::exists(&from)? {
            fs::rename(&from, &to)?;
            sync_parent(&to)?;
            sync_parent(&from)?;
        }
    }
    fail::fail_point!("rejoin-moved");
    Ok(())
}

/// Handles a peer's request for a new placement in the system group. Each call takes one step, so
/// the peer repeats the request until it gets the placement.
pub(crate) async fn serve(
    context: &Arc<Context>,
    node: NodeId,
    raft_id_min: u64,
) -> Result<RejoinReply, Status> {
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    let view = context.system(deadline).await.map_err(io::Error::other)?;
    let cluster = view.cluster().map_err(io::Error::other)?;
    let mut directory = Directory::read(&view).map_err(io::Error::other)?;
    let (Some(cluster), Some(system)) = (cluster, directory.groups.remove(&GroupId::SYSTEM)) else {
        return Err(Status::unavailable("the cluster is not initialized"));
    };
    let raft_id_min = if raft_id_min == 0 { cluster.next_raft_id } else { raft_id_min };
    let mut reply = RejoinReply { raft_id_min, generation: system.generation.0, raft_id: 0 };
    match system.on(node) {
        Some(member) if member.raft.0 >= raft_id_min => reply.raft_id = member.raft.0,
        Some(member) => give_up(context, GroupId::SYSTEM, member).await,
        None => {
            let role = MemberRole::Learner.into();
            let place = PlaceMember { group: GroupId::SYSTEM.0, node: node.0, role };
            propose(context, cluster_command::What::PlaceMember(place)).await;
        }
    }
    Ok(reply)
}

/// Runs steps 3 and 4 of a rejoin, if this node has ever rejoined. It keeps watching, because a
/// recovery of the system group can bring old placements back.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(floor) = context.raft_id_floor else { return };
    let mut abandoned =
        Some(context.options.data_dir.join(ABANDONED_FOLDER)).filter(|it| it.exists());
    context.is_rejoining.store(abandoned.is_some(), Ordering::Release);
    while context.sleep_until(Instant::now() + context.options.reconcile_interval).await {
        let directory = context.directory();
        let own = directory.groups.iter();
        let mut lost: BTreeMap<GroupId, MemberEntry> = own
            .filter_map(|(group, entry)| Some((*group, entry.on(context.options.node)?)))
            .collect();
        // A cluster map that lacks the new system placement is stale.
        if lost.get(&GroupId::SYSTEM).is_none_or(|member| member.raft < floor) {
            continue;
        }
        lost.retain(|group, member| {
            member.raft < floor && context.log.existing(*group, member.raft).is_none()
        });
        let is_done = abandoned.is_some() && lost.is_empty() && votes_again(&context, &directory);
        context.is_rejoining.fetch_and(!is_done, Ordering::AcqRel);
        if is_done
            && directory.groups.values().all(|entry| entry.recovery.is_none())
            && let Some(folder) = abandoned.take()
            && let Err(error) = blocking(move || remove_folder(&folder)).await
        {
            tracing::warn!(%error, "cannot remove an abandoned log");
        }
        for (group, member) in lost {
            give_up(&context, group, member).await;
        }
    }
}

/// Returns true if, in every group, this node votes or the group has enough voters without it.
fn votes_again(context: &Context, directory: &Directory) -> bool {
    let active = directory.nodes.values().filter(|node| node.state == NodeState::Active).count();
    directory.groups.iter().all(|(group, entry)| {
        let is_voter = |member: &MemberEntry| member.role == MemberRole::Voter;
        let Some(own) = entry.on(context.options.node).filter(is_voter) else {
            let voters = entry.members.iter().copied().filter(is_voter).count();
            return voters >= voters_for_parity(*group, active, entry.parity);
        };
        context.replica(*group).is_some_and(|replica| {
            let applied = replica.state.applied_position().last_membership;
            let configs = applied.membership().get_joint_config();
            matches!(&configs[..], [all] if all.contains(&own.raft.0))
        })
    })
}

async fn give_up(context: &Arc<Context>, group: GroupId, member: MemberEntry) {
    if member.role != MemberRole::Leaving {
        let role = MemberRole::Leaving.into();
        let leave = SetMemberRole { group: group.0, raft_id: member.raft.0, role };
        propose(context, cluster_command::What::SetMemberRole(leave)).await;
    }
}

/// Proposes an idempotent step. The callers read the cluster map again to see whether the step took
/// effect.
async fn propose(context: &Arc<Context>, what: cluster_command::What) {
    let what = Some(command::What::Cluster(ClusterCommand { what: Some(what) }));
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    let command = Command { what, ..Command::default() };
    let outcome = context.propose(GroupId::SYSTEM, command, deadline).await;
    tracing::debug!(?outcome, "proposed a step of a rejoin");
}
