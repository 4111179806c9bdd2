//! One timer for all groups of a node.
//!
//! openraft wakes each replica five times per heartbeat, each at a moment of its own. The pulse
//! instead sends the heartbeats of all local leaders together, so that they share packets. A
//! replica's own timer runs only while it hears from no leader, and then starts elections as usual.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let interval = context.options.heartbeat;
    while context.sleep_until(context.next_multiple_of(interval)).await {
        // A replica whose queue is full must not cost the others their next heartbeat.
        let _skipped =
            timeout(interval / 2, join_all(context.replicas().into_iter().map(beat))).await;
    }
}

async fn beat(replica: Arc<Replica>) {
    let quiet_pulses = replica.quiet_pulses.fetch_add(1, Ordering::Relaxed);
    let leads = replica.leads();
    replica.raft.runtime_config().tick(!leads && quiet_pulses >= limits::QUIET_PULSES_MAX);
    if leads {
        let _stopped = replica.raft.trigger().heartbeat().await;
    }
}
