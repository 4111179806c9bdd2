//! Times the request heads of one HTTP/1 connection with a single timer.
//!
//! hyper asks for a new timer for each head, and never holds two. Adding and removing a timer locks
//! the runtime's timer wheel, but postponing one does not.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};

/// The timer of one connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct HeadTimer(Arc<Mutex<Option<Pin<Box<tokio::time::Sleep>>>>>);

/// The wait for one head.
struct HeadWait {
    timer: HeadTimer,
    deadline: tokio::time::Instant,
}

impl Timer for HeadTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(Instant::now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        Box::pin(HeadWait { timer: self.clone(), deadline: deadline.into() })
    }
}

impl Sleep for HeadWait {}

impl Future for HeadWait {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut shared = self.timer.0.lock().unwrap_or_else(PoisonError::into_inner);
        let sleep = shared.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(self.deadline)));
        if sleep.deadline() != self.deadline {
            sleep.as_mut().reset(self.deadline);
        }
        sleep.as_mut().poll(context)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{Duration, HeadTimer, Timer};

    #[tokio::test]
    async fn each_wait_has_its_own_deadline() {
        let timer = HeadTimer::default();
        for _ in 0..2 {
            timer.sleep(Duration::ZERO).await;
            assert_eq!(timer.sleep(Duration::from_secs(3_600)).now_or_never(), None);
        }
    }
}
