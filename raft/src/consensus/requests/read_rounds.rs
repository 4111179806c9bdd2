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
    let rounds = PeerRounds { context: Arc::clone(&context), avoided: AvoidedNodes::default() };
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = serve(rounds, queue) => {}
    }
}

/// The rounds that serve a queue. They never see the queue, so no reader can join one late.
trait Rounds {
    /// Takes all `readers`, and returns the number of calls that their round has made.
    async fn run(&mut self, readers: &mut Vec<WaitingReader>) -> usize;
}

struct PeerRounds {
    context: Arc<Context>,
    avoided: AvoidedNodes,
}

impl Rounds for PeerRounds {
    async fn run(&mut self, readers: &mut Vec<WaitingReader>) -> usize {
        round::run(&self.context, readers, &mut self.avoided).await
    }
}

async fn serve(mut rounds: impl Rounds, mut queue: mpsc::Receiver<WaitingReader>) {
    let mut readers = Vec::new();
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
        let calls = rounds.run(&mut readers).await;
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

#[cfg(test)]
mod tests {
    use skep_placement::ids::GroupId;

    use super::*;
    use crate::consensus::requests::read_id::{PendingReadId, ReadId};

    /// Rounds that each confirm a higher index, and end only when the test lets them.
    struct HeldRounds {
        index: u64,
        began: mpsc::Sender<()>,
        may_end: mpsc::Receiver<()>,
    }

    impl Rounds for HeldRounds {
        async fn run(&mut self, readers: &mut Vec<WaitingReader>) -> usize {
            self.index += 1;
            self.began.send(()).await.unwrap();
            self.may_end.recv().await;
            for reader in readers.drain(..) {
                reader.answer.send(Ok(ReadId { index: self.index, holder: None })).unwrap();
            }
            1
        }
    }

    #[tokio::test]
    async fn a_reader_that_arrives_during_a_round_waits_for_the_next() {
        let (readers, queue) = mpsc::channel(2);
        let (began, mut beginnings) = mpsc::channel(2);
        let (hold, may_end) = mpsc::channel(1);
        tokio::spawn(serve(HeldRounds { index: 0, began, may_end }, queue));
        let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
        let read = || PendingReadId::queue(&readers, GroupId::SYSTEM, None, deadline);
        let early = read();
        beginnings.recv().await.unwrap();
        let late = read();
        drop(hold);
        assert_eq!(early.wait(deadline).await.unwrap().index, 1);
        assert_eq!(late.wait(deadline).await.unwrap().index, 2);
    }
}
