//! Keeps a connection's timers and cancellation tokens out of its ordinary polls.
//!
//! `select!` polls all its branches whenever one of them wakes the task. A token takes two locks
//! for that, and all connections share the token for the node's shutdown.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// Waits for `event`, but polls it again only after it has woken the task itself.
pub(super) fn when_woken<F: Future>(event: F) -> WhenWoken<F> {
    WhenWoken { event: Box::pin(event), armed: None }
}

/// The future of [`when_woken`]. rustc cannot prove an `async fn` to be `Send` for borrowed events.
pub(super) struct WhenWoken<F> {
    event: Pin<Box<F>>,
    armed: Option<Arc<Alarm>>,
}

impl<F: Future> Future for WhenWoken<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let task = context.waker();
        if self.armed.as_ref().is_some_and(|alarm| alarm.is_waiting_for(task)) {
            return Poll::Pending;
        }
        let alarm = Arc::new(Alarm { has_rung: AtomicBool::new(false), task: task.clone() });
        self.armed = Some(Arc::clone(&alarm));
        self.event.as_mut().poll(&mut Context::from_waker(&Waker::from(alarm)))
    }
}

/// The waker of one poll.
struct Alarm {
    has_rung: AtomicBool,
    task: Waker,
}

impl Alarm {
    fn is_waiting_for(&self, task: &Waker) -> bool {
        !self.has_rung.load(Ordering::Acquire) && self.task.will_wake(task)
    }
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.has_rung.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures_util::FutureExt;
    use tokio::sync::oneshot;

    use super::when_woken;

    #[tokio::test]
    async fn an_event_is_polled_only_for_a_new_task_and_when_it_happens() {
        let ((sender, mut receiver), mut polls) = (oneshot::channel::<()>(), 0);
        let mut waiting = Box::pin(when_woken(poll_fn(move |context| {
            polls += 1;
            receiver.poll_unpin(context).map(|_sent| polls)
        })));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        let busy = async move {
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            sender.send(()).unwrap();
        };
        let task = tokio::spawn(futures_util::future::join(waiting, busy));
        assert_eq!(task.await.unwrap(), (3, ()));
    }
}
