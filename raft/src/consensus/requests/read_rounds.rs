//! Confirms the read ids of all groups that a node's readers wait for, in one round trip.
//!
//! A *round* asks the leader and enough voters of each group for their [`super::standing`],
//! with one call per node. Groups share nodes, so it takes few calls. One round is in flight, or
//! several if peers are distant. A reader always waits for a round that has not begun, because one
//! in flight may predate its request. Rounds share no answers, so they may end in any order.
//!
//! A round never retries. After an election, during a change of members, or if a node is slow or
//! runs release 0.1.0, it passes that group's readers on, so that other groups are not held up.

mod avoided_nodes;
mod holders;
mod quorum;
mod round;

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use self::round::PeerRounds;
use super::read_id::WaitingReader;
use crate::consensus::context::Context;
use crate::consensus::limits;

/// Serves readers until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let Some(queue) = context.readers.take() else { return };
    let mut stop = context.stop.subscribe();
    let rounds = PeerRounds::new(context);
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = serve(rounds, queue) => {}
    }
}

/// The rounds that serve a queue. They never see the queue, so no reader can join one late.
trait Rounds {
    /// Takes all `readers`, and returns the number of calls that their round has made.
    fn run(&self, readers: &mut Vec<WaitingReader>) -> BoxFuture<'_, usize>;

    /// Returns the network's round-trip time, if it is long enough for rounds to overlap.
    fn delay(&self) -> Option<Duration>;
}

/// The rounds in flight on a slow network.
#[derive(Default)]
struct Overlapping<'a>(FuturesUnordered<BoxFuture<'a, usize>>);

impl Overlapping<'_> {
    /// Drives the rounds until at most `count` are left.
    async fn reduce_to(&mut self, count: u8) {
        while self.0.len() > usize::from(count) {
            self.0.next().await;
        }
    }

    /// Drives the rounds until `work` is done.
    async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        tokio::select! {
            biased;
            () = self.reduce_to(0) => work.await,
            done = &mut work => done,
        }
    }
}

async fn serve(rounds: impl Rounds, mut queue: mpsc::Receiver<WaitingReader>) {
    let mut readers = Vec::new();
    let mut overlapping = Overlapping::default();
    while overlapping.during(gather_burst(&mut queue, &mut readers)).await {
        if let Some(delay) = rounds.delay() {
            overlapping.0.push(rounds.run(&mut readers));
            let spacing = delay / u32::from(limits::ROUNDS_IN_FLIGHT_MAX);
            let _still_running = timeout(spacing, overlapping.reduce_to(0)).await;
            overlapping.reduce_to(limits::ROUNDS_IN_FLIGHT_MAX - 1).await;
            continue;
        }
        overlapping.reduce_to(0).await;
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

/// Waits for a reader, and then yields while more keep arriving, so that they share a round.
/// Returns false if the queue is closed.
async fn gather_burst(
    queue: &mut mpsc::Receiver<WaitingReader>,
    readers: &mut Vec<WaitingReader>,
) -> bool {
    let is_open = gather(queue, readers, 1).await;
    for _turn in 0..limits::READERS_TURNS_MAX {
        tokio::task::yield_now().await;
        if queue.is_empty() {
            break;
        }
        queue.recv_many(readers, limits::ROUND_READERS_MAX).await;
    }
    is_open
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
    use tokio::sync::oneshot;

    use super::*;
    use crate::consensus::requests::read_id::{PendingReadId, ReadId};

    /// Rounds that end when the test gives them an index.
    struct HeldRounds {
        began: mpsc::Sender<oneshot::Sender<u64>>,
        delay: Option<Duration>,
    }

    impl Rounds for HeldRounds {
        fn run(&self, readers: &mut Vec<WaitingReader>) -> BoxFuture<'_, usize> {
            let readers = std::mem::take(readers);
            let (end, ended) = oneshot::channel();
            self.began.try_send(end).unwrap();
            Box::pin(async move {
                let Ok(index) = ended.await else { return 0 };
                for reader in readers {
                    reader.answer.send(Ok(ReadId { index, holder: None })).unwrap();
                }
                1
            })
        }

        fn delay(&self) -> Option<Duration> {
            self.delay
        }
    }

    /// Checks that `count` rounds begin before any ends, and that ten more readers share the next.
    async fn check_rounds_in_flight(delay: Option<Duration>, count: u64) {
        let (readers, queue) = mpsc::channel(16);
        let (began, mut beginnings) = mpsc::channel(16);
        tokio::spawn(serve(HeldRounds { began, delay }, queue));
        let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
        let read = || PendingReadId::queue(&readers, GroupId::SYSTEM, None, deadline);
        let mut next_round =
            async || tokio::time::timeout_at(deadline, beginnings.recv()).await.unwrap().unwrap();
        let mut early = Vec::new();
        for index in 0..count {
            early.push((index, read(), next_round().await));
        }
        let mut late = Vec::new();
        for _ in 0..10 {
            late.push(read());
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        for (index, reader, round) in early.into_iter().rev() {
            round.send(index).unwrap();
            assert_eq!(reader.wait(deadline).await.unwrap().index, index);
        }
        next_round().await.send(count).unwrap();
        for reader in late {
            assert_eq!(reader.wait(deadline).await.unwrap().index, count);
        }
    }

    #[tokio::test]
    async fn a_reader_that_arrives_during_a_round_waits_for_the_next() {
        check_rounds_in_flight(None, 1).await;
    }

    #[tokio::test]
    async fn four_rounds_overlap_and_each_answers_only_its_own_readers() {
        check_rounds_in_flight(Some(Duration::ZERO), 4).await;
    }
}
