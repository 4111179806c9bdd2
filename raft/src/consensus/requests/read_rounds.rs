//! Confirms the read ids of all groups that a node's readers wait for, in one round trip.
//!
//! A *round* asks the leader and enough voters of each group for their [`super::standing`],
//! with one call per node. Groups share nodes, so it takes few calls. Only one round is in flight.
//! A reader that arrives meanwhile waits for the next, because this one may predate its request.
//!
//! A round never retries. After an election, during a change of members, or if a node is slow or
//! runs release 0.1.0, it passes that group's readers on, so that other groups are not held up.

mod avoided_nodes;
mod quorum;
mod round;

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use self::avoided_nodes::AvoidedNodes;
use super::read_id::WaitingReader;
use crate::consensus::context::Context;
use crate::consensus::limits;

/// Serves readers until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(queue) = context.readers.take() else { return };
    let mut stop = context.stop.subscribe();
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = serve(&context, queue) => {}
    }
}

async fn serve(context: &Context, mut queue: mpsc::Receiver<WaitingReader>) {
    let (mut readers, mut avoided) = (Vec::new(), AvoidedNodes::default());
    while gather(&mut queue, &mut readers, 1).await {
        // Yield while more readers keep arriving, so that they share this round.
        for _turn in 0..limits::READERS_TURNS_MAX {
            tokio::task::yield_now().await;
            if queue.is_empty() {
                break;
            }
            queue.recv_many(&mut readers, limits::ROUND_READERS_MAX).await;
        }
        let (began, served) = (Instant::now(), readers.len());
        let calls = round::run(context, &mut readers, &mut avoided).await;
        // After a costly round, the next waits briefly for as many readers as are active now.
        // Rounds get slower as nodes get busier, so a cluster with time to spare barely pauses.
        let active = served + queue.len();
        if calls >= limits::PACED_CALLS_MIN && active >= limits::PACED_READERS_MIN {
            let pause = (began.elapsed() * limits::ROUND_PAUSE_FACTOR).min(limits::ROUND_PAUSE_MAX);
            let _fewer = timeout(pause, gather(&mut queue, &mut readers, active)).await;
        }
    }
}

/// Waits until there are `count` readers. Returns false if the queue is closed.
async fn gather(
    queue: &mut mpsc::Receiver<WaitingReader>,
    readers: &mut Vec<WaitingReader>,
    count: usize,
) -> bool {
    while readers.len() < count.min(limits::ROUND_READERS_MAX) {
        if queue.recv_many(readers, limits::ROUND_READERS_MAX).await == 0 {
            return false;
        }
    }
    true
}
