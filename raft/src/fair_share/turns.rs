//! Lets the streamed responses of one account take turns on the runtime's threads.
//!
//! An account that is alone is rarely in debt, so pauses do not keep hundreds of its streams from
//! filling the run queue. A newcomer's request would wait behind all of them at each of its steps.
//!
//! Invariant: only a few of an account's streams are runnable at a time. A turn lasts for one poll,
//! so a stream that waits for something holds none.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use futures_util::{FutureExt, Stream, StreamExt};
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::Meter;
use super::ledger::AccountShare;
use crate::consensus::limits;

/// A stream that is polled under a [`Meter`], in turns with the other streams of its account.
#[derive(Debug)]
pub struct MeteredStream<S> {
    stream: S,
    meter: Meter,
    share: Option<Arc<AccountShare>>,
    turn: Option<StreamTurn>,
}

/// A place in the queue of an account's streams. Dropping it ends the turn.
#[derive(Debug)]
struct StreamTurn {
    begun: oneshot::Receiver<()>,
    _holder: AbortOnDropHandle<()>,
}

impl<S> MeteredStream<S> {
    /// Counts the stream as open until it is dropped. Without an account, it takes no turns.
    #[must_use]
    pub fn new(meter: Meter, stream: S) -> Self {
        let share = meter.0.share.get().cloned();
        if let Some(share) = &share {
            share.streams.fetch_add(1, Relaxed);
        }
        Self { stream, meter, share, turn: None }
    }
}

impl<S: Stream + Unpin> Stream for MeteredStream<S> {
    type Item = S::Item;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let Self { stream, meter, share, turn } = self.get_mut();
        let has_many =
            |it: &&Arc<AccountShare>| it.streams.load(Relaxed) > limits::ACCOUNT_STREAMS_FREE;
        if let Some(share) = share.as_ref().filter(has_many) {
            let turn = turn.get_or_insert_with(|| StreamTurn::queue(Arc::clone(share)));
            let _shutting_down = ready!(turn.begun.poll_unpin(context));
        }
        let _turn = turn.take();
        meter.measure(|| stream.poll_next_unpin(context))
    }
}

impl<S> Drop for MeteredStream<S> {
    fn drop(&mut self) {
        if let Some(share) = &self.share {
            share.streams.fetch_sub(1, Relaxed);
        }
    }
}

impl StreamTurn {
    /// Queues in a task, because a stream whose client has stalled may never be polled again.
    fn queue(share: Arc<AccountShare>) -> Self {
        let (begin, begun) = oneshot::channel();
        let holder = tokio::spawn(async move {
            let _permit = share.stream_turns.acquire().await;
            // This lets the runtime look at its sockets and timers between two turns.
            yield_now().await;
            let _abandoned = begin.send(());
            sleep(limits::ACCOUNT_STREAM_TURN_MAX).await;
        });
        Self { begun, _holder: AbortOnDropHandle::new(holder) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use futures_util::stream;
    use skep_placement::ids::RecordId;
    use tokio::time::Instant;

    use super::*;
    use crate::fair_share::FairShares;

    fn of_eve<S>(shares: &FairShares, stream: S) -> MeteredStream<S> {
        MeteredStream::new(Meter::of_account(shares, RecordId([1; 16])), stream)
    }

    #[tokio::test]
    async fn a_newcomer_waits_for_only_a_few_of_many_streams() {
        let shares = FairShares::for_processors(2, 0);
        let pieces = Arc::new(AtomicUsize::new(0));
        let read = |_| {
            let pieces = Arc::clone(&pieces);
            let stream = stream::iter(0..10).map(move |_| pieces.fetch_add(1, Relaxed));
            tokio::spawn(of_eve(&shares, stream).count())
        };
        let readers: Vec<_> = (0..200).map(read).collect();
        for _step in 0..5 {
            let before = pieces.load(Relaxed);
            tokio::spawn(async {}).await.unwrap();
            assert!(pieces.load(Relaxed) - before <= 4);
        }
        for reader in readers {
            assert_eq!(reader.await.unwrap(), 10);
        }
    }

    #[tokio::test]
    async fn idle_streams_hold_no_turn_and_stalled_ones_lose_theirs() {
        let (shares, started) = (FairShares::for_processors(1, 0), Instant::now());
        for _ in 0..20 {
            tokio::spawn(of_eve(&shares, stream::pending::<()>()).count());
        }
        assert_eq!(of_eve(&shares, stream::iter(0..3)).count().await, 3);
        assert!(started.elapsed() < limits::ACCOUNT_STREAM_TURN_MAX);

        let mut stalled = of_eve(&shares, stream::iter(0..3));
        assert!(stalled.next().now_or_never().is_none());
        assert_eq!(of_eve(&shares, stream::iter(0..3)).count().await, 3);
        assert!(started.elapsed() >= limits::ACCOUNT_STREAM_TURN_MAX);
        assert_eq!(stalled.count().await, 3);
    }
}
