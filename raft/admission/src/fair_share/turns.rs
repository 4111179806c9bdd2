//! Lets the requests, streams and sockets of one account take turns on the runtime's threads.
//!
//! Pauses limit how much an account does in a second, but not how many of its tasks are runnable at
//! once. A newcomer's request would wait behind all of them at each of its steps.
//!
//! Invariant: either one poll of each of an account's tasks takes little time in all, or only a few
//! of them are runnable. A turn lasts for one poll, so a task that waits for something holds none.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::yield_now;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::ledger::AccountShare;
use super::{METER, Meter};
use crate::{Limit, limits};

/// The number of recent polls that mostly determine the mean length.
const MEAN_POLLS: u64 = 16;

/// The turns of one account.
#[derive(Debug)]
pub(super) struct TurnQueue {
    processors: usize,
    turns: Semaphore,
    /// The number of live [`LastingTask`] values.
    lasting: AtomicUsize,
    poll_nanos_mean: AtomicU64,
}

impl TurnQueue {
    pub(super) fn new(processors: usize) -> Self {
        let (lasting, poll_nanos_mean) = Default::default();
        Self { processors, turns: Semaphore::new(processors), lasting, poll_nanos_mean }
    }

    /// Updates the moving mean. Two threads may lose one of their updates, which does no harm.
    pub(super) fn note_poll(&self, nanos: u64) {
        let mean = self.poll_nanos_mean.load(Relaxed);
        self.poll_nanos_mean.store(mean - mean / MEAN_POLLS + nanos / MEAN_POLLS, Relaxed);
    }

    fn poll_mean(&self) -> Duration {
        Duration::from_nanos(self.poll_nanos_mean.load(Relaxed))
    }
}

/// Returns true if the account's tasks would delay others noticeably if all of them were runnable.
fn is_crowded(share: &AccountShare) -> bool {
    let queue = &share.turns;
    let tasks = share.requests.load(Relaxed) + queue.lasting.load(Relaxed);
    let others = u32::try_from(tasks.saturating_sub(1) / queue.processors.max(1));
    queue.poll_mean().saturating_mul(others.unwrap_or(u32::MAX)) > limits::ACCOUNT_ROUND_MAX
}

/// Ends the current poll if the request may have to take turns. Call this in a poll that may have
/// begun without a turn, such as after [`super::admit`].
///
/// Requests that ended in their first poll would never be in flight together, however many of them
/// are runnable. So this also yields if the account's polls are long, which gets them counted.
pub async fn wait_for_turn() {
    let is_heavy = |share: &Arc<AccountShare>| {
        share.turns.poll_mean() > limits::ACCOUNT_POLL_LONG || is_crowded(share)
    };
    if METER.try_with(|Meter(meter)| meter.share.get().is_some_and(is_heavy)) == Ok(true) {
        yield_now().await;
    }
}

/// Exempts the current request from turns until it is dropped. Hold it together with anything that
/// other accounts may wait for.
#[derive(Debug)]
pub struct Urgency(Option<Meter>);

impl Urgency {
    /// Begins the exemption. Outside of a request, it has no effect.
    #[must_use]
    pub fn begin() -> Self {
        let meter = METER.try_with(Meter::clone).ok();
        if let Some(Meter(meter)) = &meter {
            meter.urgencies.fetch_add(1, Relaxed);
        }
        Self(meter)
    }
}

impl Drop for Urgency {
    fn drop(&mut self) {
        if let Some(Meter(meter)) = &self.0 {
            meter.urgencies.fetch_sub(1, Relaxed);
        }
    }
}

/// A place in an account's queue. Dropping it ends the turn.
#[derive(Debug)]
pub(super) struct Turn {
    begun: oneshot::Receiver<()>,
    _holder: AbortOnDropHandle<()>,
}

impl Turn {
    /// Queues in a task, because a stream whose client has stalled may never be polled again.
    fn queue(share: Arc<AccountShare>) -> Self {
        Limit::AccountTurns.count_wait();
        let (begin, begun) = oneshot::channel();
        let holder = tokio::spawn(async move {
            let _permit = share.turns.turns.acquire().await;
            // This lets the runtime look at its sockets and timers between two turns.
            yield_now().await;
            let _abandoned = begin.send(());
            sleep(limits::ACCOUNT_TURN_MAX).await;
        });
        Self { begun, _holder: AbortOnDropHandle::new(holder) }
    }
}

impl Meter {
    /// Like [`Meter::measure`], but first waits for a turn if the account needs one.
    pub(super) fn poll_in_turn<T>(
        &self,
        turn: &mut Option<Turn>,
        context: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        if let Some(share) = self.0.share.get()
            && is_crowded(share)
            && self.0.urgencies.load(Relaxed) == 0
        {
            let turn = turn.get_or_insert_with(|| Turn::queue(Arc::clone(share)));
            let _shutting_down = ready!(turn.begun.poll_unpin(context));
        }
        let _turn = turn.take();
        self.measure(|| poll(context))
    }
}

/// Counts a stream or a socket as one of its account's tasks, although it is not in flight.
#[derive(Debug)]
pub(super) struct LastingTask(Arc<AccountShare>);

impl LastingTask {
    pub(super) fn new(share: &Arc<AccountShare>) -> Self {
        share.turns.lasting.fetch_add(1, Relaxed);
        Self(Arc::clone(share))
    }
}

impl Drop for LastingTask {
    fn drop(&mut self) {
        self.0.turns.lasting.fetch_sub(1, Relaxed);
    }
}

/// A stream that is polled under a [`Meter`], in turns with the other tasks of its account.
#[derive(Debug)]
pub struct MeteredStream<S> {
    stream: S,
    meter: Meter,
    _counted: Option<LastingTask>,
    turn: Option<Turn>,
}

impl<S> MeteredStream<S> {
    /// Counts the stream as one of the account's tasks until it is dropped.
    #[must_use]
    pub fn new(meter: Meter, stream: S) -> Self {
        let counted = meter.0.share.get().map(LastingTask::new);
        Self { stream, meter, _counted: counted, turn: None }
    }
}

impl<S: Stream + Unpin> Stream for MeteredStream<S> {
    type Item = S::Item;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let Self { stream, meter, turn, .. } = self.get_mut();
        meter.poll_in_turn(turn, context, |context| stream.poll_next_unpin(context))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use futures_util::stream;
    use skep_placement::ids::RecordId;
    use tokio::task::JoinHandle;
    use tokio::time::Instant;

    use super::*;
    use crate::fair_share::{FairShares, admit, leave_flight};

    const EVE: RecordId = RecordId([1; 16]);

    fn stream_of_eve<S>(shares: &FairShares, stream: S) -> MeteredStream<S> {
        MeteredStream::new(Meter::of_account(shares, EVE), stream)
    }

    /// Does one expensive step, and counts it.
    fn work(steps: &AtomicUsize) {
        std::thread::sleep(Duration::from_millis(4));
        steps.fetch_add(1, Relaxed);
    }

    /// Returns the most steps that the tasks did during one step of a newcomer.
    async fn longest_wait(steps: &AtomicUsize, tasks: Vec<JoinHandle<()>>) -> usize {
        let mut longest = 0;
        while !tasks.iter().all(JoinHandle::is_finished) {
            let before = steps.load(Relaxed);
            tokio::spawn(yield_now()).await.unwrap();
            longest = longest.max(steps.load(Relaxed) - before);
        }
        assert!(join_all(tasks).await.iter().all(Result::is_ok));
        longest
    }

    #[tokio::test]
    async fn a_newcomer_waits_for_only_a_few_of_many_streams() {
        let (shares, steps) = (FairShares::for_processors(1, 0), Arc::<AtomicUsize>::default());
        let read = |_| {
            let steps = Arc::clone(&steps);
            let pieces = stream::iter(0..2).map(move |_| work(&steps));
            tokio::spawn(stream_of_eve(&shares, pieces).collect())
        };
        let longest = longest_wait(&steps, (0..200).map(read).collect()).await;
        assert!(longest < 50 && steps.load(Relaxed) == 400, "{longest}");
    }

    #[tokio::test]
    async fn a_newcomer_waits_for_only_a_few_of_many_requests() {
        let (shares, steps) = (FairShares::for_processors(1, 0), Arc::<AtomicUsize>::default());
        let send = |_| {
            let (meter, steps) = (Meter::new(&shares), Arc::clone(&steps));
            let request = async move {
                admit(EVE).unwrap();
                wait_for_turn().await;
                work(&steps);
            };
            tokio::spawn(async move { meter.run_while_it_fits(request).await.unwrap() })
        };
        let longest = longest_wait(&steps, (0..200).map(send).collect()).await;
        assert!(longest < 50 && steps.load(Relaxed) == 200, "{longest}");
    }

    #[test]
    fn sockets_count_until_they_close() {
        let shares = FairShares::for_processors(1, 0);
        let open = |_| {
            let meter = Meter::of_socket(&shares);
            meter.measure(|| admit(EVE).map(|()| leave_flight())).unwrap();
            meter
        };
        let sockets: Vec<_> = (0..3).map(open).collect();
        shares.of(EVE).turns.note_poll(u64::MAX);
        assert!(is_crowded(&shares.of(EVE)));
        drop(sockets);
        assert!(!is_crowded(&shares.of(EVE)));
    }

    #[tokio::test]
    async fn idle_and_urgent_tasks_need_no_turn_and_stalled_ones_lose_theirs() {
        let (shares, started) = (FairShares::for_processors(1, 0), Instant::now());
        shares.of(EVE).turns.note_poll(u64::MAX);
        for _ in 0..20 {
            tokio::spawn(stream_of_eve(&shares, stream::pending::<()>()).count());
        }
        assert_eq!(stream_of_eve(&shares, stream::iter(0..3)).count().await, 3);

        let mut stalled = stream_of_eve(&shares, stream::iter(0..3));
        assert!(stalled.next().now_or_never().is_none());
        let meter = Meter::of_account(&shares, EVE);
        let urgency = meter.measure(Urgency::begin);
        assert!(meter.run_while_it_fits(async {}).now_or_never().is_some());
        drop(urgency);
        assert!(started.elapsed() < limits::ACCOUNT_TURN_MAX);

        meter.run_while_it_fits(async {}).await.unwrap();
        assert!(started.elapsed() >= limits::ACCOUNT_TURN_MAX);
        assert_eq!(stalled.count().await, 3);
    }
}
