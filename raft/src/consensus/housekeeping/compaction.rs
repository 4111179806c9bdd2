//! Takes a snapshot when a replica's log has grown, and purges the log behind it.
//!
//! Invariant: **a sole voter purges only the entries that its spare covers.** The one exception is
//! a log that needs room while no device takes a spare, because a full log would also refuse the
//! deletions that free a device.
//!
//! A replica also keeps the entries that other members lack. When the log needs room, it gives up
//! only the oldest of those.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::types::LogId;

/// Runs until the replica stops. It proposes nothing, so a full log cannot hold it up.
pub(crate) async fn run(context: Arc<Context>, replica: Arc<Replica>) {
    let mut pressure = context.log.pressure();
    let mut compaction = LogCompaction::default();
    loop {
        let wake = context.next_multiple_of(limits::UPKEEP_INTERVAL);
        tokio::select! {
            woken = context.sleep_until(wake) => if !woken { return },
            changed = pressure.changed() => if changed.is_err() { return },
        }
        let pinned = pressure.borrow_and_update().pinning.contains(&replica.log.key());
        // Avoid compacting a damaged replica's log: it must keep the entries that follow the state
        // being fetched from a peer.
        if (pinned || replica.alarm.damage().is_none())
            && replica.state.store().background_failure().is_none()
        {
            compaction.step(&context, &replica, pinned).await;
        }
    }
}

/// The compaction of one replica's log.
#[derive(Default)]
struct LogCompaction {
    /// The applied index at the last request for a snapshot. A second one would be identical.
    asked_at: Option<u64>,
    /// True while the purge waits for a spare, so that another snapshot would free nothing.
    is_held_back: bool,
}

impl LogCompaction {
    /// Takes one step. `pinned` says that the replica keeps the oldest segment from being deleted.
    async fn step(&mut self, context: &Context, replica: &Replica, pinned: bool) {
        let (options, state) = (&context.options, &replica.state);
        let [applied, snapshot, _] = indexes(replica);
        let grown = state.bytes.load(Ordering::Relaxed) >= options.snapshot_log_bytes
            || state.commands.load(Ordering::Relaxed) >= options.snapshot_commands;
        let is_pressed = pinned && applied > snapshot && !self.is_held_back;
        if (grown || is_pressed) && self.asked_at != Some(applied) {
            self.asked_at = Some(applied);
            if let Err(fatal) = replica.raft.trigger().snapshot().await {
                tracing::debug!(group = %replica.group, %fatal, "cannot trigger a snapshot");
            }
            let wait = replica.raft.wait(Some(limits::UPKEEP_INTERVAL));
            let _or_at_next_step =
                wait.metrics(|now| index(now.snapshot) >= applied, "a snapshot").await;
        }
        let [_, snapshot, purged] = indexes(replica);
        // A tail is kept for followers that lag slightly, unless it pins the oldest segment.
        let wanted = snapshot.saturating_sub(if pinned { 0 } else { options.kept_entries });
        let mut allowed = wanted;
        if options.device_folders.is_some() && replica.votes_alone() {
            replica.spare.wanted_index.store(wanted, Ordering::Release);
            let covered = replica.spare.index.load(Ordering::Acquire);
            let is_hopeless = match replica.alarm.damage() {
                Some(_) => covered < purged && context.log.pressure().borrow().full,
                None => replica.spare.has_failed.load(Ordering::Acquire),
            };
            if !(pinned && is_hopeless) {
                allowed = wanted.min(covered);
            }
            assert!(allowed <= covered || is_hopeless, "the purge would pass the spare");
        }
        assert!(allowed <= snapshot, "the purge would pass the snapshot");
        self.is_held_back = allowed < wanted;
        let excess = context.log.excess_index(replica.log.key());
        if let Some(limit) = limit_for_others(replica, options.kept_entries) {
            let limit = limit.max(excess);
            allowed = allowed.min(limit);
        }
        if allowed > purged
            && let Err(fatal) = replica.raft.trigger().purge_log(allowed).await
        {
            tracing::debug!(group = %replica.group, %fatal, "the log cannot be purged");
        }
        let kept_bytes = context.log.pressure().borrow().kept_bytes;
        if kept_bytes >= options.log_kept_bytes / 100 * limits::LOG_URGENT_PERCENT {
            replica.catch_ups.withdraw(allowed.min(excess));
        }
    }
}

/// Returns the highest index that no other member needs, if one can still catch up from the log.
fn limit_for_others(replica: &Replica, kept_entries: u64) -> Option<u64> {
    let fitness = replica.fitness.view();
    let metrics = replica.raft.metrics();
    let metrics = metrics.borrow_watched();
    let purged = index(metrics.purged);
    let matched = |member: u64| Some(metrics.replication.as_ref()?.get(&member)?.as_ref()?.index);
    let members = metrics.membership_config.membership().nodes();
    // A follower does not know what an absent member has, but may lead when that member returns.
    let needs = members.filter_map(|(member, node)| match matched(*member) {
        Some(reached) => (reached >= purged).then_some(reached),
        None => (metrics.replication.is_some() || fitness.is_absent(node.node())).then_some(purged),
    });
    let goal = index(metrics.last_applied).saturating_sub(kept_entries);
    needs.chain(replica.catch_ups.purge_limit(matched, goal, Instant::now())).min()
}

/// Returns the last indexes that are applied, in a snapshot, and purged.
fn indexes(replica: &Replica) -> [u64; 3] {
    let metrics = replica.raft.metrics();
    let metrics = metrics.borrow_watched();
    [metrics.last_applied, metrics.snapshot, metrics.purged].map(index)
}

fn index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}
