//! Replaces the states of this node's damaged replicas, one at a time.
//!
//! Invariant: **a state is replaced only by a durable, fully readable copy that leaves no gap
//! before the replica's own log.** The replica therefore forgets no entry that it has acknowledged.
//! Without such a copy, the replica keeps its state and serves whatever is still readable.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::system_view::SystemView;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::Instant;

use super::damage::{DamageAlarm, Severity};
use super::{blocking, diverged, log_alignment, rows, state_copy};
use crate::consensus::context::Context;
use crate::consensus::leadership::hand_over::hand_over;
use crate::consensus::limits;
use crate::consensus::placement::groups;
use crate::consensus::replica::replica_state;
use crate::consensus::replica::snapshot::BuiltSnapshot;
use crate::errors::StartError;
use crate::log::{GroupKey, GroupLog};
use crate::metrics as names;
use crate::wire::raft::v1::ElectionReason;
use crate::workers::WorkerName;

/// Rebuilds damaged replicas until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let (mut damaged, mut stop) = (context.damaged.subscribe(), context.stop.subscribe());
    // The time of each replica's next attempt, and the pause before it. The pause doubles even
    // after a successful rebuild, because a log entry that cannot be applied would break every new
    // state.
    let mut retries: BTreeMap<GroupKey, (Instant, Duration)> = BTreeMap::new();
    while context.sleep_until(Instant::now() + limits::RETRY_PAUSE).await {
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            _ = damaged.wait_for(|damaged| !damaged.is_empty()) => {}
        }
        retries.retain(|_, (due, pause)| due.elapsed() < *pause);
        let keys: Vec<GroupKey> = damaged.borrow().keys().copied().collect();
        for key in keys {
            let alarm = context.alarm(key.group, key.raft);
            halt_if_unusable(&context, &alarm).await;
            let pause = match retries.get(&key) {
                Some((due, _)) if *due > Instant::now() => continue,
                Some((_, pause)) => (*pause * 2).min(limits::REBUILD_PAUSE_MAX),
                None => limits::REBUILD_PAUSE_MIN,
            };
            let started = Instant::now();
            attempt(&context, &alarm).await;
            retries.insert(key, (Instant::now() + pause.max(started.elapsed()), pause));
        }
    }
}

/// Starts the system replica. A node cannot start without the system group's rows, so damage is
/// repaired first.
pub(crate) async fn start_system(context: &Arc<Context>, id: RaftId) -> Result<(), StartError> {
    let alarm = context.alarm(GroupId::SYSTEM, id);
    let started = groups::start(context, GroupId::SYSTEM, id).await;
    if let Some(replica) = context.replica(GroupId::SYSTEM) {
        let read = move || rows::read_system(&*replica.state.snapshot()).map_err(io::Error::other);
        if let Err(error) = blocking(read).await {
            alarm.raise(Severity::Unreadable, error);
        }
    }
    let deadline = Instant::now() + limits::DAMAGED_START_DEADLINE;
    while alarm.damage().is_some() {
        attempt(context, &alarm).await;
        let is_hopeless = Instant::now() > deadline || sources(context, GroupId::SYSTEM).is_empty();
        if alarm.damage().is_none() || is_hopeless {
            break;
        }
        tokio::time::sleep(limits::REBUILD_PAUSE_MIN).await;
    }
    if context.replica(GroupId::SYSTEM).is_some() { Ok(()) } else { started }
}

/// Stops a replica's Raft instance if the damage is so severe that it must not serve.
async fn halt_if_unusable(context: &Context, alarm: &DamageAlarm) {
    if alarm.is_halted()
        && let Some(replica) = context.running(alarm.key).filter(|replica| replica.is_in_raft())
    {
        step_down(context, alarm.key).await;
        if let Err(error) = replica.raft.shutdown().await {
            tracing::debug!(%error, "a damaged replica did not shut down cleanly");
        }
    }
}

/// Transfers the group's leadership, so that clients need not wait for an election.
async fn step_down(context: &Context, key: GroupKey) {
    if let Some(replica) = context.running(key).filter(|replica| replica.leads()) {
        hand_over(&replica, ElectionReason::Damage, |successor| successor.behind.is_some()).await;
    }
}

async fn attempt(context: &Arc<Context>, alarm: &DamageAlarm) {
    let (key, worker) = (alarm.key, context.workers.get(WorkerName::ReplicaCheck));
    let Some(damage) = alarm.damage() else { return };
    let Some(log) = current_log(context, key) else { return alarm.clear(Severity::Diverged) };
    let _busy = worker.busy();
    if damage.severity == Severity::Unreadable && is_readable(context, key).await {
        tracing::warn!(%key, "every row of the replica can be read, so it is kept");
        return alarm.clear(Severity::Unreadable);
    }
    worker.failed(format!("the replica of group {} was damaged: {}", key.group, damage.cause));
    let mut stop = context.stop.subscribe();
    let copy = tokio::select! {
        _ = stop.wait_for(|stop| *stop) => return,
        copy = find_copy(context, &log) => copy,
    };
    let copy = copy.inspect_err(|error| {
        tracing::warn!(%key, %error, "a damaged replica cannot be rebuilt yet, so it is kept");
    });
    // If no peer has provided a copy, restart a halted replica on its own state, because the
    // failure may have been temporary.
    if copy.is_ok() || damage.severity == Severity::Halted {
        step_down(context, key).await;
        restart(context, alarm, copy.ok()).await;
    }
}

/// Returns a replica's log, unless the replica has been removed or replaced by a newer one.
fn current_log(context: &Context, key: GroupKey) -> Option<GroupLog> {
    let newest = context.log.groups().into_iter().rfind(|other| other.group == key.group);
    context.log.existing(key.group, key.raft).filter(|_| newest == Some(key))
}

async fn is_readable(context: &Context, key: GroupKey) -> bool {
    let Some(replica) = context.running(key) else { return false };
    match blocking(move || replica.state.build_snapshot()).await {
        Ok(built) => rows::hash(context, built.folder).await.is_ok(),
        Err(_damaged) => false,
    }
}

/// Returns the other nodes that may have a replica of a group.
fn sources(context: &Context, group: GroupId) -> BTreeSet<NodeId> {
    let mut nodes = BTreeSet::from_iter(context.directory().holders(group, context.options.node));
    if group == GroupId::SYSTEM {
        nodes.extend(context.peers.known());
    }
    nodes.remove(&context.options.node);
    nodes
}

/// Finds a copy of the state that leaves no gap before the local log.
async fn find_copy(context: &Context, log: &GroupLog) -> io::Result<BuiltSnapshot> {
    if context.space.is_low() {
        return Err(io::Error::other("the data folder has no room for a copy"));
    }
    let (key, reader) = (log.key(), log.clone());
    let folder = context.replica_folder(key.group, key.raft);
    // A log that a leader has contradicted is as useless as an unreadable one.
    let readable_from = blocking(move || {
        Ok(log_alignment::readable_from(&reader)?.max(replica_state::contradicted_before(&folder)))
    })
    .await?;
    let mut reasons = vec!["no other node has a usable copy".to_owned()];
    for node in sources(context, key.group) {
        match state_copy::fetch(context, key, node, readable_from).await {
            Ok(copy) => return Ok(copy),
            Err(status) => reasons.push(format!("node {node}: {}", status.message())),
        }
    }
    match state_copy::from_spare(context, log.clone(), readable_from).await {
        Ok(copy) => return Ok(copy),
        Err(error) => reasons.push(format!("spare copy: {error}")),
    }
    if readable_from == 0 && log.position(0)?.is_some() {
        return state_copy::empty(context).await;
    }
    Err(io::Error::other(reasons.join("; ")))
}

/// Stops the replica and starts it again, with the copy as its state if there is one.
async fn restart(context: &Arc<Context>, alarm: &DamageAlarm, copy: Option<BuiltSnapshot>) {
    let _alone = context.lifecycle.lock().await;
    let key @ GroupKey { group, raft } = alarm.key;
    let Some(log) = current_log(context, key) else { return };
    if group == GroupId::SYSTEM {
        keep_system_view(context, copy.as_ref()).await;
    }
    groups::stop(context, group, raft).await;
    if let Some(copy) = copy {
        match replace_state(context, log, copy).await {
            Ok(()) => {
                tracing::warn!(%key, "the state of a damaged replica was rebuilt");
                metrics::counter!(names::REPLICAS_REBUILT_TOTAL, "group" => group.to_string())
                    .increment(1);
                alarm.clear(Severity::Diverged);
            }
            Err(error) => tracing::error!(%key, %error, "cannot replace a damaged state"),
        }
    }
    alarm.clear(Severity::Halted);
    // Start only the system replica here. A datasource's replica is left to the task that starts
    // replicas, which knows whether it still belongs on this node.
    if group == GroupId::SYSTEM && !alarm.is_halted() {
        let _raises_the_alarm = groups::start(context, group, raft).await;
    }
    context.replicas_changed.notify_one();
}

/// Keeps a cluster map in memory while the system replica is stopped.
async fn keep_system_view(context: &Context, copy: Option<&BuiltSnapshot>) {
    let (own, stores) = (context.system_stale(), Arc::clone(&context.options.stores));
    let folder = copy.map(|copy| Arc::clone(&copy.folder));
    let kept = blocking(move || {
        let copied = folder.and_then(|folder| stores.peek(folder.path()).ok());
        let view = copied.map_or(own, SystemView::new);
        view.copy().map_err(io::Error::other)
    });
    if let Ok(view) = kept.await {
        context.keep_system_view(Some(view));
    }
}

async fn replace_state(context: &Context, log: GroupLog, copy: BuiltSnapshot) -> io::Result<()> {
    let GroupKey { group, raft } = log.key();
    let folder = context.replica_folder(group, raft);
    let is_diverged = context.alarm(group, raft).is_diverged();
    // Readers may still have the old store open, so the new one must not get its path.
    let number = context.options.clock.now_micros();
    blocking(move || {
        if log.bounds()?.0.is_some_and(|at| at.index >= state_copy::next_index(&copy.meta)) {
            return Err(io::Error::other("the log was purged while the state was copied"));
        }
        if (is_diverged && folder.exists()) || replica_state::is_diverged(&folder)? {
            diverged::set_aside(&folder)?;
        }
        fail::fail_point!("rebuild-copied");
        replica_state::replace(&folder, number, &copy.folder)?;
        fail::fail_point!("rebuild-replaced");
        copy.meta.last_log_id.map_or(Ok(()), |last| log_alignment::purge_up_to(&log, last.into()))
    })
    .await
}
