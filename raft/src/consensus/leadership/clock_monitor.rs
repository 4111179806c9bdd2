//! Polls the peers' clocks, and hands leadership over when this node's clock is off.
//!
//! A peer's refusal of this poll also tells a node that it has been removed. **The node keeps
//! refusing after a restart**, because removed nodes can be a majority of their last voters.
//!
//! A reading is dated to the midpoint of its round trip, and slow replies are discarded. A leader
//! whose clock is too far from its peers' median hands over to a voter that has caught up and has
//! an accurate clock and free space. If there is none, it logs a warning and keeps leading: half of
//! the nodes may be wrong, and a group whose leadership keeps bouncing serves no requests.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Once};
use std::time::Duration;

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::clocks::{ClockReading, difference};
use super::resignation::{Resignations, Shortcoming};
use crate::consensus::context::Context;
use crate::consensus::integrity::rollback::write_mark;
use crate::consensus::limits;
use crate::consensus::placement::directory::Directory;
use crate::errors::{REMOVED, RemovedNode, SUPERSEDED};
use crate::metrics as names;
use crate::wire::raft::v1::ClockRequest;

/// The file that marks the folder of a removed node.
const REMOVAL_MARK: &str = "removed";

/// Polls the peers' clocks until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let mut resignations = Resignations::default();
    let mut pause = Duration::ZERO;
    while context.sleep_until(Instant::now() + pause).await {
        measure(&context).await;
        let is_known = context.clocks.now().is_some();
        pause = if is_known {
            context.options.clock_interval
        } else {
            context.options.clock_interval.min(limits::FIRST_CLOCK_INTERVAL)
        };
        let offsets = context.clocks.offsets();
        let millis = i32::try_from(offsets.own().unwrap_or(0) / 1_000).unwrap_or(i32::MAX);
        metrics::gauge!(names::CLOCK_OFFSET_SECONDS).set(f64::from(millis) / 1e3);
        if offsets.leader_is_off() {
            for replica in context.replicas() {
                resignations.begin(&context, replica, Shortcoming::Clock);
            }
        }
    }
}

/// Reads all peers' clocks concurrently and updates the cluster time.
async fn measure(context: &Arc<Context>) {
    let directory = context.directory();
    let others = others(context.options.node, &directory);
    // If the map does not list this node, the map has not been replicated here yet.
    let mut alone = others.is_empty() && directory.nodes.contains_key(&context.options.node);
    let mut asked = JoinSet::new();
    for node in others {
        let context = Arc::clone(context);
        asked.spawn(async move {
            if let Some(reading) = read_peer_clock(&context, node).await {
                context.clocks.record(node, reading);
            }
        });
    }
    while asked.join_next().await.is_some() {
        record_removal(context).await;
    }
    // The survivor of a recovery serves requests by itself, so it must trust its own clock.
    if !alone
        && context.clocks.offsets().own().is_none()
        && let Some(system) = context.replica(GroupId::SYSTEM)
    {
        alone = system.is_only_voter().await;
    }
    context.clocks.follow(alone);
}

/// Returns the other nodes of the cluster.
pub(super) fn others(own: NodeId, directory: &Directory) -> Vec<NodeId> {
    let others =
        directory.nodes.iter().filter(|(id, node)| **id != own && node.state != NodeState::Removed);
    others.map(|(id, _)| *id).collect()
}

/// Reads a peer's clock, or returns `None` if the peer does not answer promptly.
async fn read_peer_clock(context: &Context, node: NodeId) -> Option<ClockReading> {
    let envelope = Some(context.envelope(GroupId::SYSTEM, RaftId(0), RaftId(0)));
    let request = ClockRequest { envelope, progress: Some(context.lines.progress.own()) };
    let sent = context.clocks.monotonic();
    let reply = tokio::time::timeout(limits::CLOCK_DEADLINE, context.lines.clock(node, request))
        .await
        .ok()?
        .inspect_err(|status| note_removal(context, node, status))
        .ok()?;
    context.lines.progress.accept_reply(reply.replies_seen).ok()?;
    let round_trip = context.clocks.monotonic().saturating_sub(sent);
    let here = sent.saturating_add(round_trip / 2);
    // Ignore a difference that is within the measurement's error. Otherwise slow replies would move
    // the cluster time away from clocks that agree.
    let (measured, own) = (difference(reply.micros, here)?, context.clocks.own_ahead());
    Some(ClockReading {
        ahead: if measured.abs_diff(own) <= round_trip / 2 { own } else { measured },
        time_ahead: if reply.time == 0 { None } else { difference(reply.time, here) },
        low_on_space: reply.low_on_space,
        room_bytes: reply.room_bytes,
        at: Instant::now(),
    })
}

/// Takes this node out of service if an earlier process has learned of its removal.
pub(crate) fn recall_removal(context: &Context) -> io::Result<()> {
    if context.options.data_dir.join(REMOVAL_MARK).try_exists()? {
        refuse_as_removed(context, "its data folder records");
    }
    Ok(())
}

/// Writes the mark of a removed node. A failure is retried after the next poll.
async fn record_removal(context: &Context) {
    if !context.is_removed.load(Ordering::Acquire) {
        return;
    }
    let mark = context.options.data_dir.join(REMOVAL_MARK);
    let write = move || if mark.exists() { Ok(()) } else { write_mark(&mark) };
    if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
        tracing::error!(%error, "cannot record this node's removal");
    }
}

fn refuse_as_removed(context: &Context, source: &str) {
    context.is_removed.store(true, Ordering::Release);
    let why = format!("{source} that this node {REMOVED}; shut it down");
    if context.removal.set(why.clone()).is_ok() {
        let mark = context.options.data_dir.join(REMOVAL_MARK);
        tracing::error!("{why}. If that was a mistake, then delete {}", mark.display());
    }
}

/// Takes this node out of service if `peer` has refused it as removed. Also explains, once, a
/// refusal as an older process.
fn note_removal(context: &Context, peer: NodeId, status: &tonic::Status) {
    static EXPLAINED: Once = Once::new();
    if RemovedNode::of(status) == Some(RemovedNode::Caller) {
        refuse_as_removed(context, &format!("node {peer} says"));
    } else if status.message() == SUPERSEDED {
        EXPLAINED.call_once(|| {
            tracing::error!(
                "node {peer} knows a later start of this node, so this is an old copy or snapshot; \
                 shut it down, and replace the node if no other copy runs"
            );
        });
    }
}
