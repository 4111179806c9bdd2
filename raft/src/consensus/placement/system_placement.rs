//! Chooses this node's placement in the system group, and replaces it after a lost quorum.
//!
//! A *placement* assigns a group to a node under a Raft id. For the system group, the group's
//! record cannot decide the placement, because that record is stored in the system group itself.
//! Instead, the task that starts and stops replicas executes two kinds of order:
//!
//! - *Recover*: the local replica seeds a new generation as its only member (see [`seed`]).
//! - *Adopt*: the node starts an empty placement in a generation that was recovered elsewhere.
//!
//! Raft ids only increase, so the highest local id is the current one. Older placements are kept,
//! stopped, until the group's record shows that the recovery is finished.

use std::io;
use std::sync::Arc;

use skep_placement::ids::{Generation, GroupId, RaftId};
use tokio::time::Instant;

use crate::consensus::context::{Context, Leadership};
use crate::consensus::integrity::rebuild;
use crate::consensus::limits;
use crate::consensus::recovery::adoption::{self, AdoptedPlacement};
use crate::consensus::recovery::order::RecoveryOrder;
use crate::consensus::recovery::seed::{self, RecoverySeed};
use crate::consensus::recovery::survey;
use crate::consensus::replica::start::start_replica;
use crate::errors::StartError;
use crate::format::raft_types::decode_log_id;
use crate::recovery::SurveyPosition;

/// Starts the replica of the system group.
pub(crate) async fn start(context: &Arc<Context>) -> Result<(), StartError> {
    let folder = context.options.data_dir.clone();
    let shown = folder.display().to_string();
    let read = tokio::task::spawn_blocking(move || adoption::read(&folder))
        .await
        .map_err(io::Error::other)
        .flatten();
    let adopted = read.map_err(|error| StartError::Replica {
        group: GroupId::SYSTEM,
        folder: shown,
        problem: error.to_string(),
    })?;
    let logged = context
        .log
        .groups()
        .into_iter()
        .filter(|key| key.group == GroupId::SYSTEM)
        .map(|key| key.raft)
        .next_back();
    let id = match (context.options.system_raft_id, logged, adopted) {
        // Take the higher id. If the log has a higher one than the adoption file, this node has
        // itself recovered the group since it wrote that file.
        (_, _, Some(adopted)) => logged.unwrap_or_default().max(adopted.raft),
        (Some(configured), Some(found), None) if configured > found => {
            return Err(StartError::OtherSystemReplica { expected: configured.0, found: found.0 });
        }
        (_, Some(found), None) => found,
        (Some(configured), None, None) => configured,
        (None, None, None) => return Err(StartError::NoSystemReplica),
    };
    context.raise_system_generation(adopted.map(|adopted| adopted.generation).unwrap_or_default());
    rebuild::start_system(context, id).await?;
    context.reload_directory();
    Ok(())
}

/// Executes a recovery order.
pub(crate) async fn execute(context: &Arc<Context>, order: RecoveryOrder) {
    match order {
        RecoveryOrder::Recover { from, last, answer } => {
            let done = recover(context, from, last).await;
            if let Err(why) = &done {
                tracing::error!(%why, "cannot recover the system group from this node");
            }
            // The caller may have stopped waiting. A retry will find the result.
            let _gone = answer.send(done);
        }
        RecoveryOrder::Adopt(adopted) => {
            if let Err(error) = adopt(context, adopted).await {
                // The recovered group will send the order again.
                tracing::error!(%error, "cannot adopt the recovered system group");
            }
        }
    }
}

/// Makes the local replica the only member of a new generation.
async fn recover(
    context: &Arc<Context>,
    from: RaftId,
    last: Option<SurveyPosition>,
) -> Result<RaftId, String> {
    let current = context.replica(GroupId::SYSTEM).map(|replica| replica.id);
    if current != Some(from) {
        return Err(format!("the node's replica of the system group is {current:?}, not {from}"));
    }
    let found =
        survey::survey(context, GroupId::SYSTEM).await.map_err(|error| error.to_string())?;
    let here = found
        .iter()
        .find(|replica| replica.raft_id == from.0)
        .ok_or("the replica does not exist")?;
    let has = decode_log_id(&here.last_log_id)
        .map_err(|error| error.to_string())?
        .map(SurveyPosition::from);
    if has < last {
        return Err("the replica's log is shorter than the survey reported".to_owned());
    }
    let known = context.generation(GroupId::SYSTEM).unwrap_or_default();
    let generation = Generation(context.options.clock.now_micros().max(known.0.saturating_add(1)));
    let to = survey::unused_raft_id(context)
        .map_err(|error| error.to_string())?
        .max(RaftId(generation.0));
    stop_current(context).await;
    let seed = RecoverySeed { group: GroupId::SYSTEM, from, to, generation };
    let made = seed::create(context, seed).await;
    // The new placement exists as soon as its first vote is in the log, even if seeding then
    // reported an error. So ask the log which placement to start.
    let exists =
        context.log.groups().iter().any(|key| key.group == GroupId::SYSTEM && key.raft == to);
    let id = if exists { to } else { from };
    if exists {
        context.raise_system_generation(generation);
    }
    start_placement(context, id).await;
    made.map(|()| to).map_err(|error| error.to_string())
}

/// Durably records a placement in a generation that was recovered elsewhere, and then starts it.
async fn adopt(context: &Arc<Context>, adopted: AdoptedPlacement) -> io::Result<()> {
    if !is_newer(context, adopted) {
        return Ok(());
    }
    let folder = context.options.data_dir.clone();
    tokio::task::spawn_blocking(move || adoption::write(&folder, adopted))
        .await
        .map_err(io::Error::other)??;
    fail::fail_point!("adoption-noted", |_| Err(io::Error::other(
        "simulated crash after recording the adoption"
    )));
    context.raise_system_generation(adopted.generation);
    tracing::warn!(
        generation = %adopted.generation, id = %adopted.raft,
        "the system group was recovered elsewhere; starting a new local replica"
    );
    stop_current(context).await;
    start_placement(context, adopted.raft).await;
    Ok(())
}

/// Returns true if a placement has a higher Raft id than the local replica, in the same or a later
/// generation.
pub(crate) fn is_newer(context: &Context, adopted: AdoptedPlacement) -> bool {
    let generation = context.generation(GroupId::SYSTEM).unwrap_or_default();
    // Ask the log, because it also lists a replica that is stopped for a rebuild.
    let newest = context.log.groups().into_iter().rfind(|key| key.group == GroupId::SYSTEM);
    let raft = newest.map(|key| key.raft).unwrap_or_default();
    adopted > AdoptedPlacement { generation, raft } && adopted.raft > raft
}

/// Stops the local system replica. Its last view stays in use until its successor has data.
async fn stop_current(context: &Context) {
    let Some(replica) = context.replica(GroupId::SYSTEM) else { return };
    let has_data = replica.state.applied_position().last_log_id.is_some();
    drop(replica);
    if has_data {
        keep_view(context);
    }
    if let Some(replica) = context.take_replica(GroupId::SYSTEM) {
        replica.stop().await;
        context.leadership(GroupId::SYSTEM).send_replace(Leadership::default());
        context.set_leader_hint(GroupId::SYSTEM, None);
    }
}

/// Copies the current view into memory. A view that reads from the store would keep it open, and
/// the store could then not be opened again.
fn keep_view(context: &Context) {
    match context.system_stale().copy() {
        Ok(view) => context.keep_system_view(Some(view)),
        Err(error) => (context.options.on_fatal)(&format!(
            "cannot read the state of the system group: {error}"
        )),
    }
}

/// Starts a placement. Failure is fatal, because a node needs its system replica; a restart picks
/// up the durable state.
async fn start_placement(context: &Arc<Context>, id: RaftId) {
    let limit = Instant::now() + limits::RELEASE_DEADLINE;
    loop {
        match start_replica(context, GroupId::SYSTEM, id).await {
            Ok(replica) => {
                context.add_replica(replica);
                context.reload_directory();
                return;
            }
            // Remaining readers may keep the store locked for a moment.
            Err(_in_use) if Instant::now() < limit => tokio::time::sleep(limits::RETRY_PAUSE).await,
            Err(error) => return (context.options.on_fatal)(&error.to_string()),
        }
    }
}
