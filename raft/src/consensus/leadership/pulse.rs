//! One timer for all groups of a node.
//!
//! openraft would send each group's heartbeats at a moment of its own. The pulse instead sends
//! those of all local leaders together, so that they share packets.

use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::consensus::context::Context;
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
    if replica.leads() {
        let _stopped = replica.raft.trigger().heartbeat().await;
    }
}
