//! Takes a snapshot when a replica's log has grown, and purges the log behind it.
//!
//! Invariant: **a sole voter purges only the entries that its spare covers.** The one exception is
//! a log that needs room while no device takes a spare, because a full log would also refuse the
//! deletions that free a device.
//!
//! A leader also keeps what a follower needs after its snapshot, unless the log needs room.

use std::sync::atomic::Ordering;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::types::LogId;

/// The compaction of one replica's log.
#[derive(Default)]
pub(super) struct LogCompaction {
    /// The applied index at the last request for a snapshot. A second one would be identical.
    asked_at: Option<u64>,
    /// True while the purge waits for a spare, so that another snapshot would free nothing.
    is_held_back: bool,
}

impl LogCompaction {
    /// Takes one step. `pinned` says that the replica keeps the oldest segment from being deleted.
    pub(super) async fn step(&mut self, context: &Context, replica: &Replica, pinned: bool) {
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
        if !pinned && let Some(limit) = limit_for_followers(replica, options.kept_entries) {
            allowed = allowed.min(limit);
        }
        if allowed > purged
            && let Err(fatal) = replica.raft.trigger().purge_log(allowed).await
        {
            tracing::debug!(group = %replica.group, %fatal, "the log cannot be purged");
        }
    }
}

/// Returns the highest index that no follower needs which is catching up from a snapshot.
fn limit_for_followers(replica: &Replica, kept_entries: u64) -> Option<u64> {
    let metrics = replica.raft.metrics();
    let metrics = metrics.borrow_watched();
    let followers = metrics.replication.as_ref()?;
    let matched = |member: u64| followers.get(&member).copied().map(index);
    let goal = index(metrics.last_applied).saturating_sub(kept_entries);
    replica.catch_ups.purge_limit(matched, goal, Instant::now())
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
