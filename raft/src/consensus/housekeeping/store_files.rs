//! Merges the small files of a node's stores, one store at a time.

use std::sync::Arc;

use skep_placement::ids::GroupId;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::limits;

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let mut stop = context.stop.subscribe();
    while context.sleep_until(Instant::now() + limits::STORE_FILES_INTERVAL).await {
        let context = Arc::clone(&context);
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            _ = spawn_blocking(move || round(&context)) => {}
        }
    }
}

/// Looks after each store. It holds only one replica at a time, so that others can stop. Blocks.
fn round(context: &Context) {
    let groups: Vec<GroupId> = context.replicas().iter().map(|replica| replica.group).collect();
    for group in groups {
        for _ in 0..limits::STORE_MERGES_MAX {
            let Some(replica) = context.replica(group) else { break };
            if context.is_stopping() || context.space.is_low() || replica.alarm.damage().is_some() {
                break;
            }
            // A follower that catches up would have to receive the merged tables again.
            if !replica.catch_ups.is_empty() {
                break;
            }
            match replica.state.store().merge_small_files() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => {
                    tracing::warn!(%group, %error, "cannot tidy the files of a state");
                    break;
                }
            }
        }
    }
}
