//! Starts, stops and removes local replicas to match the placements in the system group. A
//! *placement* assigns a group to a node under a Raft id.
//!
//! The local copy of the system group may be stale, especially after a restart. It is good enough
//! to restart an existing replica. Creating an empty replica or removing one requires a
//! linearizable read, because a member that came back empty could vote twice.
//!
//! Recovery from a lost quorum adds three rules:
//!
//! - Replicas that are no longer placed are stopped but kept. They may be all that is left if the
//!   replica chosen for the recovery is lost too.
//! - If this node has several placements of a group, only the highest Raft id may run.
//! - Nothing is removed while the system group is being recovered. Its records may be older than
//!   the groups' actual memberships, and the reconciler must first make the two agree.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use skep_placement::ids::{GroupId, RaftId};
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use super::directory::{Directory, GroupEntry};
use super::system_placement;
use crate::consensus::context::{Context, Leadership};
use crate::consensus::integrity::damage::Severity;
use crate::consensus::integrity::diverged;
use crate::consensus::limits;
use crate::consensus::recovery::seed::{self, RecoverySeed};
use crate::consensus::replica::Replica;
use crate::consensus::replica::start::start_replica;
use crate::errors::StartError;
use crate::log::LogError;
use crate::types::MemberNode;

/// Removes the folders of replicas that have no log, because they were being removed or never
/// voted.
fn remove_orphaned_folders(groups: &Path, existing: &BTreeSet<PathBuf>) -> io::Result<()> {
    let folders = match fs::read_dir(groups) {
        Ok(folders) => folders,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    for found in folders {
        let path = found?.path();
        if !existing.contains(&path) {
            tracing::info!(folder = %path.display(), "removing an orphaned replica folder");
            diverged::remove_or_set_aside(&path)?;
        }
    }
    Ok(())
}

/// Restarts the existing replicas that the local copy of the system group places on this node.
pub(crate) async fn start_known(context: &Arc<Context>) -> Result<(), StartError> {
    let groups = context.options.data_dir.join("groups");
    let mut existing: BTreeSet<PathBuf> = context
        .log
        .groups()
        .into_iter()
        .map(|key| context.replica_folder(key.group, key.raft))
        .collect();
    existing.extend(
        context.replicas().iter().map(|replica| context.replica_folder(replica.group, replica.id)),
    );
    let shown = groups.display().to_string();
    let removed = tokio::task::spawn_blocking(move || remove_orphaned_folders(&groups, &existing))
        .await
        .map_err(io::Error::other)
        .flatten();
    removed.map_err(|error| StartError::Replica {
        group: GroupId::SYSTEM,
        folder: shown,
        problem: error.to_string(),
    })?;
    let directory = context.directory();
    let here = local_placements(context, &directory);
    let newest: BTreeMap<GroupId, RaftId> =
        context.log.groups().into_iter().map(|key| (key.group, key.raft)).collect();
    for (group, id) in newest.into_iter().filter(|(group, _)| *group != GroupId::SYSTEM) {
        let unsettled =
            directory.recovery(GroupId::SYSTEM).is_some() && directory.recovery(group).is_none();
        if unsettled || here.contains(&(group, id)) {
            try_start(context, group, id).await;
        }
    }
    Ok(())
}

/// Starts a replica, or records it as damaged.
pub(crate) async fn start(
    context: &Arc<Context>,
    group: GroupId,
    id: RaftId,
) -> Result<(), StartError> {
    let replica = start_replica(context, group, id)
        .await
        .inspect_err(|error| context.alarm(group, id).raise(Severity::Halted, error))?;
    if group != GroupId::SYSTEM {
        bootstrap(context, &replica).await;
    }
    context.add_replica(replica);
    Ok(())
}

/// Initializes a group with its first replica as the only member, unless others are already placed.
async fn bootstrap(context: &Context, replica: &Replica) {
    let alone = |entry: &GroupEntry| entry.bootstrap == replica.id && entry.members.len() == 1;
    if !context.directory().groups.get(&replica.group).is_some_and(alone) {
        return;
    }
    if let Err(fatal) = replica.initialize(MemberNode::from(context.options.node)).await {
        tracing::error!(group = %replica.group, %fatal, "cannot initialize the group");
    }
}

/// Watches the system group and starts and removes replicas, until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(mut orders) = context.take_orders() else { return };
    let mut stop = context.stop.subscribe();
    loop {
        let alone = context.lifecycle.lock().await;
        // Do not hold on to the system replica: a recovery or a rebuild may replace it.
        let system = context.replica(GroupId::SYSTEM).map(|system| system.state.applied());
        let mut applied = system.unwrap_or_else(|| watch::channel(0).1);
        let index = *applied.borrow_and_update();
        if index > 0 {
            context.keep_system_view(None);
            context.reload_directory();
            context.system_applied.send_replace(index);
        }
        let unfinished = sync_replicas(&context).await;
        drop(alone);
        let rest = Instant::now()
            + if unfinished { limits::UPKEEP_INTERVAL } else { limits::DIRECTORY_INTERVAL };
        if !context.sleep_until(rest).await {
            return;
        }
        let order = tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            order = orders.recv() => order,
            Ok(()) = applied.changed(), if !unfinished => None,
            () = context.replicas_changed.notified() => None,
            () = std::future::ready(()), if unfinished => None,
        };
        if let Some(order) = order {
            let _alone = context.lifecycle.lock().await;
            system_placement::execute(&context, order).await;
        }
    }
}

/// A placement: the group and its Raft id.
type Placement = (GroupId, RaftId);

/// Starts and removes replicas. Returns true if some of the work must be retried.
async fn sync_replicas(context: &Arc<Context>) -> bool {
    let directory = context.directory();
    let here = local_placements(context, &directory);
    let existing: BTreeSet<Placement> =
        context.log.groups().into_iter().map(|key| (key.group, key.raft)).collect();
    let running: BTreeSet<Placement> =
        context.replicas().iter().map(|replica| (replica.group, replica.id)).collect();
    let mut failed = false;
    // A replica of an older generation must not serve a group that is being recovered.
    for (group, id) in running.iter().filter(|key| {
        !here.contains(key) && directory.recovery(key.0).is_some() && key.0 != GroupId::SYSTEM
    }) {
        stop(context, *group, *id).await;
    }
    // If this node has two placements of a group, the one with the lower Raft id is obsolete, even
    // if a stale map still lists it.
    let newest: BTreeMap<GroupId, RaftId> = existing.iter().copied().collect();
    for (group, id) in here
        .intersection(&existing)
        .filter(|key| !running.contains(key) && newest.get(&key.0) == Some(&key.1))
    {
        failed |= !try_start(context, *group, *id).await;
    }
    let obsolete = |directory: &Directory, here: &BTreeSet<Placement>| {
        let ended = |key: &Placement| is_obsolete(context, directory, here, key.0, key.1);
        existing.union(&running).copied().filter(ended).collect::<Vec<Placement>>()
    };
    // A Raft id below `raft_id_floor` may have voted in a damaged log that this node has discarded,
    // so it must never be used again.
    let is_unused = |key: &Placement| Some(key.1) >= context.raft_id_floor;
    let to_create: Vec<_> = here.difference(&existing).copied().filter(is_unused).collect();
    if to_create.is_empty() && obsolete(&directory, &here).is_empty() {
        return failed;
    }
    let Ok(view) = context.system(Instant::now() + limits::DEFAULT_DEADLINE).await else {
        return true;
    };
    let Ok(fresh) = Directory::read(&view) else { return true };
    drop(view);
    let here = local_placements(context, &fresh);
    for (group, id) in obsolete(&fresh, &here) {
        if let Err(error) = remove(context, group, id).await {
            tracing::error!(%group, %id, %error, "a replica cannot be removed");
            failed = true;
        }
    }
    let recoveries = fresh.clone();
    context.set_directory(fresh);
    for (group, id) in to_create.into_iter().filter(|key| here.contains(key)) {
        failed |= !try_create(context, &recoveries, group, id).await;
    }
    failed
}

/// Returns true if a local placement is permanently obsolete and no recovery can still need it. The
/// answer is reliable only if `directory` is fresh.
fn is_obsolete(
    context: &Context,
    directory: &Directory,
    here: &BTreeSet<Placement>,
    group: GroupId,
    id: RaftId,
) -> bool {
    let recovered =
        directory.recovery(GroupId::SYSTEM).is_some() || directory.recovery(group).is_some();
    if group != GroupId::SYSTEM {
        return !recovered && !here.contains(&(group, id));
    }
    let current = context.replica(GroupId::SYSTEM).map(|replica| replica.id);
    let is_member = directory
        .groups
        .get(&group)
        .is_some_and(|entry| current.is_some_and(|current| entry.member(current).is_some()));
    !recovered && is_member && current.is_some_and(|current| id < current)
}

/// Returns the placements of datasource groups on this node.
fn local_placements(context: &Context, directory: &Directory) -> BTreeSet<(GroupId, RaftId)> {
    let placed = |(group, entry): (&GroupId, &GroupEntry)| {
        entry.on(context.options.node).map(|member| (*group, member.raft))
    };
    directory
        .groups
        .iter()
        .filter_map(placed)
        .filter(|(group, _)| *group != GroupId::SYSTEM)
        .collect()
}

async fn try_start(context: &Arc<Context>, group: GroupId, id: RaftId) -> bool {
    // The previous placement must have stopped first, and a damaged one waits for its rebuild.
    context.replica(group).is_none()
        && !context.alarm(group, id).is_halted()
        && start(context, group, id).await.is_ok()
}

/// Creates and starts a new placement: empty, or seeded from a local replica during a recovery.
async fn try_create(
    context: &Arc<Context>,
    directory: &Directory,
    group: GroupId,
    id: RaftId,
) -> bool {
    let recovery = directory.recovery(group).filter(|recovery| recovery.to == id);
    let Some(recovery) = recovery else { return try_start(context, group, id).await };
    stop(context, group, recovery.from).await;
    let generation = context.generation(group).unwrap_or_default();
    match seed::create(context, RecoverySeed { group, from: recovery.from, to: id, generation })
        .await
    {
        Ok(()) => try_start(context, group, id).await,
        Err(error) => {
            tracing::error!(
                %group, from = %recovery.from, to = %id, %error,
                "cannot recover the group from the local replica"
            );
            false
        }
    }
}

/// Stops a replica if it is running, and keeps its data.
pub(crate) async fn stop(context: &Context, group: GroupId, id: RaftId) {
    if context.replica(group).is_some_and(|replica| replica.id == id)
        && let Some(replica) = context.take_replica(group)
    {
        replica.stop().await;
        context.leadership(group).send_replace(Leadership::default());
    }
}

/// Removes a placement permanently: first its log, so that it can never vote again, then its state.
async fn remove(context: &Arc<Context>, group: GroupId, id: RaftId) -> io::Result<()> {
    assert!(
        group != GroupId::SYSTEM || context.replica(group).is_none_or(|current| current.id != id),
        "the running system replica {id} must never be removed"
    );
    stop(context, group, id).await;
    let (done, removed) = oneshot::channel();
    let on_removed = Box::new(move |result: Result<(), LogError>| {
        let _gone = done.send(result);
    });
    match context.log.remove(group, id, on_removed) {
        Ok(()) => removed.await.map_err(io::Error::other)??,
        Err(LogError::Removed { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    let folder = context.replica_folder(group, id);
    tracing::info!(%group, %id, "removing a replica");
    let removed = tokio::task::spawn_blocking(move || diverged::remove_or_set_aside(&folder))
        .await
        .map_err(io::Error::other)?;
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
