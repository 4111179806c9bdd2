//! Monitors the free space of the data folder, and hands leadership over when it runs low.
//!
//! A leader below the free-space floor rejects every command that grows the state, so one full disk
//! would block writes to the whole group. The leader therefore hands over to a voter that has
//! caught up and has recently reported free space and an accurate clock. If there is none, it keeps
//! leading. Followers below the floor still accept entries, using the reserved space.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;

use super::resignation::{Resignations, Shortcoming};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::membership;

/// Monitors free space until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let mut resignations = Resignations::default();
    // Reserve the space at once: the disk could fill up at any time.
    let mut next = Instant::now();
    while context.sleep_until(next).await {
        next = Instant::now() + limits::SPACE_INTERVAL;
        let measuring = Arc::clone(&context);
        let measured = tokio::task::spawn_blocking(move || {
            measuring.space.measure();
            measuring.log.adjust_space()
        });
        match measured.await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, "cannot reserve space for the metadata"),
            Err(_panicked) => return,
        }
        update_quorum_rooms(&context);
        if !context.space.is_low() {
            continue;
        }
        for replica in context.replicas() {
            resignations.begin(&context, replica, Shortcoming::DiskFull);
        }
    }
}

/// Finds the room of each group's roomiest quorum, among the voters that answer.
fn update_quorum_rooms(context: &Context) {
    let mut of_nodes = context.clocks.peer_rooms();
    of_nodes.insert(context.options.node, context.space.room_bytes());
    for replica in context.replicas() {
        let members = membership::leader_view(&replica.raft, replica.id.0).membership;
        let room_of = |voter| of_nodes.get(&members.get_node(&voter)?.node()).copied();
        let mut rooms: Vec<u64> = members.voter_ids().filter_map(room_of).collect();
        rooms.sort_unstable();
        let quorum = members.voter_ids().count() / 2 + 1;
        let least = rooms.into_iter().rev().take(quorum).min();
        replica.quorum_room_bytes.store(least.unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}
