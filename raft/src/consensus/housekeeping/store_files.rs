//! Keeps the files of a node's stores few, and divides the open ones among the stores by size.

use std::sync::Arc;

use rustix::process::{Resource, getrlimit};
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
    let sizes: Vec<(GroupId, u64)> =
        context.replicas().iter().map(|it| (it.group, it.state.store().size_bytes())).collect();
    let total_bytes: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let bytes_per_file = total_bytes.div_ceil(limit.div_ceil(limits::STORE_FILES_DIVISOR)).max(1);
    for (group, bytes) in sizes {
        for _ in 0..limits::STORE_MERGES_MAX {
            let Some(replica) = context.replica(group) else { break };
            if context.is_stopping() || context.space.is_low() || replica.alarm.damage().is_some() {
                break;
            }
            let store = replica.state.store();
            // A follower that catches up would have to receive the merged tables again.
            let merge = |()| Ok(replica.catch_ups.is_empty() && store.merge_small_files()?);
            match store.allow_open_files(bytes / bytes_per_file).and_then(merge) {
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
