//! Opens a replica and spawns its tasks.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use skep_metadata::state::GroupKind;
use skep_placement::ids::{GroupId, RaftId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::Replica;
use super::batcher::{Packer, Stamps, batcher};
use super::brief_apply::BriefApply;
use super::config::config;
use super::kept_tables::KeptTables;
use super::replica_state::ReplicaState;
use super::spare_progress::SpareProgress;
use super::state_machine::{LatestSnapshot, StateMachine};
use super::timeline::ReplicaTimeline;
use crate::consensus::context::{Context, Leadership};
use crate::consensus::housekeeping::{compaction, upkeep};
use crate::consensus::integrity::damage::Severity;
use crate::consensus::integrity::{comparison, log_alignment};
use crate::consensus::limits;
use crate::consensus::requests::read::wait_until_fresh;
use crate::consensus::requests::read_id_fetcher::{ReadIdFetcher, read_ids};
use crate::consensus::transport::commit_notices::CommitNotices;
use crate::consensus::transport::network::Network;
use crate::errors::StartError;
use crate::metrics as names;
use crate::types::Raft;

/// Opens and starts a replica, creating an empty one if it does not exist.
pub(crate) async fn start_replica(
    context: &Arc<Context>,
    group: GroupId,
    id: RaftId,
) -> Result<Arc<Replica>, StartError> {
    let folder = context.replica_folder(group, id);
    let wrong = |problem: String| StartError::Replica {
        group,
        folder: folder.display().to_string(),
        problem,
    };
    let label: Arc<str> = group.to_string().into();
    let state = open_state(context, folder.clone()).await.map_err(wrong)?;
    let (latest, log) = (Arc::new(LatestSnapshot::default()), context.log.group(group, id)?);
    let applied = state.applied_position().last_log_id.map(Into::into);
    log_alignment::align(&log, applied).map_err(|error| wrong(error.to_string()))?;
    let machine = StateMachine {
        state: Arc::clone(&state),
        kind: GroupKind::from(group),
        log: log.clone(),
        label: Arc::clone(&label),
        on_fatal: Arc::clone(&context.options.on_fatal),
        alarm: context.alarm(group, id),
        latest: Arc::clone(&latest),
        writes: context.space.recent_writes.clone(),
        brief: BriefApply::default(),
        applied_entries: None,
    };
    let config = config(&context.options, group).map_err(|error| wrong(error.to_string()))?;
    let network = Network::new(Arc::clone(context), group, id);
    let announced_commit = Arc::clone(&network.announced);
    let catch_ups = Arc::clone(&network.catch_ups);
    let built = Raft::build(id.0, config, network, log.clone(), machine).await;
    let raft = built.map_err(|error| wrong(error.to_string()))?;
    let stamps = Stamps { clocks: Arc::clone(&context.clocks), state: Arc::clone(&state) };
    let (batcher, packer) =
        batcher(raft.clone(), stamps, &context.shares, &context.lines, Arc::clone(&label));
    let (read_ids, fetcher) = read_ids(Arc::clone(context), group, raft.clone(), &label);
    let replica = Arc::new(Replica {
        group,
        id,
        kind: GroupKind::from(group),
        label,
        raft,
        state,
        log,
        latest,
        catch_ups,
        kept_tables: Arc::new(KeptTables::new(folder)),
        batcher,
        waits: 0.into(),
        read_ids,
        announced_commit,
        commit_notices: CommitNotices::default(),
        alarm: context.alarm(group, id),
        fitness: Arc::clone(&context.fitness),
        timeline: ReplicaTimeline::default(),
        spare: SpareProgress::default(),
        hash: Mutex::new(None),
        quorum_room_bytes: u64::MAX.into(),
        receiving: AtomicBool::new(false),
        changing: AtomicBool::new(false),
        ready: AtomicBool::new(false),
        transfer_at: Mutex::new(None),
        led: Mutex::new(None),
        tasks: Mutex::new(JoinSet::new()),
    });
    spawn_tasks(context, &replica, packer, fetcher);
    replica.elect_alone().await;
    tracing::info!(%group, %id, "started a replica");
    Ok(replica)
}

async fn open_state(context: &Context, folder: PathBuf) -> Result<Arc<ReplicaState>, String> {
    let stores = Arc::clone(&context.options.stores);
    let opened = tokio::task::spawn_blocking(move || ReplicaState::open(folder, stores)).await;
    let opened = opened.map_err(|panicked| panicked.to_string())?;
    opened.map(Arc::new).map_err(|error| error.to_string())
}

fn spawn_tasks(
    context: &Arc<Context>,
    replica: &Arc<Replica>,
    packer: Packer,
    fetcher: ReadIdFetcher,
) {
    let mut tasks = replica.tasks.lock().unwrap_or_else(PoisonError::into_inner);
    tasks.spawn(packer.run(context.stop.subscribe()));
    tasks.spawn(fetcher.run());
    tasks.spawn(follow_leadership(Arc::clone(context), Arc::clone(replica)));
    tasks.spawn(mark_ready_when_caught_up(Arc::clone(replica)));
    tasks.spawn(comparison::run(Arc::clone(context), Arc::clone(replica)));
    tasks.spawn(compaction::run(Arc::clone(context), Arc::clone(replica)));
    tasks.spawn(upkeep::run(Arc::clone(context), Arc::clone(replica)));
    replica.latest.run();
    replica.raft.run();
}

/// Publishes changes of leadership, and reports failures of Raft. A panic stops the process.
async fn follow_leadership(context: Arc<Context>, replica: Arc<Replica>) {
    let published = context.leadership(replica.group);
    let leads = metrics::gauge!(names::LEADS, "group" => replica.label.to_string());
    let mut metrics = replica.raft.metrics();
    loop {
        let (now, failure) = {
            let metrics = metrics.borrow_and_update();
            replica.timeline.observe(&metrics);
            let failure = match &metrics.running_state {
                Ok(()) | Err(Fatal::Stopped) => None,
                Err(Fatal::StorageError(error)) => {
                    replica.alarm.raise(Severity::Halted, error);
                    None
                }
                Err(fatal) => Some(fatal.to_string()),
            };
            (
                Leadership {
                    leads: metrics.state == ServerState::Leader,
                    term: metrics.current_term,
                },
                failure,
            )
        };
        if let Some(failure) = failure {
            (context.options.on_fatal)(&format!(
                "the consensus of group {} has failed: {failure}",
                replica.group
            ));
        }
        if now.leads {
            replica.record_leading(now.term);
        }
        leads.set(if now.leads { 1.0 } else { 0.0 });
        published.send_if_modified(|old| {
            // A new term matters to subscribers only if this node leads in it.
            let changed = old.leads != now.leads || (now.leads && old.term != now.term);
            *old = now;
            changed
        });
        if metrics.changed().await.is_err() {
            // A core that panics publishes no failure.
            if matches!(replica.raft.is_initialized().await, Err(Fatal::Panicked)) {
                let group = replica.group;
                (context.options.on_fatal)(&format!("the consensus of group {group} has panicked"));
            }
            return;
        }
    }
}

/// Marks the replica as ready once it can serve a linearizable read. Until then, queries go to
/// other replicas, so that they need not wait for this one to catch up.
async fn mark_ready_when_caught_up(replica: Arc<Replica>) {
    while wait_until_fresh(&replica, Instant::now() + limits::DEFAULT_DEADLINE).await.is_err() {
        tokio::time::sleep(limits::RETRY_PAUSE).await;
    }
    replica.ready.store(true, Ordering::Release);
}
