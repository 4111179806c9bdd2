//! Measures the time that a connection spends outside of its requests, such as on TLS, parsing and
//! framing.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use skep_placement::ids::RecordId;

use super::METERED_NANOS;
use super::ledger::{AccountShare, FairShares, StrangerWork, WorkKind};

/// The bits that turn an account's id into that of its connections. The result is not a valid UUID.
const CONNECTIONS_MASK: u8 = 0x55;

/// The meter of one connection. Clones charge the same share.
#[derive(Clone, Debug)]
pub struct ConnectionMeter {
    shares: FairShares,
    share: Arc<AccountShare>,
    kind: WorkKind,
}

impl ConnectionMeter {
    /// Creates the meter of a stranger's connection.
    #[must_use]
    pub fn of_network(shares: &FairShares, network: RecordId, work: StrangerWork) -> Self {
        let share = shares.of_network(network, work);
        Self { shares: shares.clone(), share, kind: WorkKind::Stranger }
    }

    /// Creates the meter of a user's connection. An account's connections have a share of their
    /// own, so that its expensive requests do not stop other users' requests on one of them.
    #[must_use]
    pub fn of_account(shares: &FairShares, account: RecordId) -> Self {
        let share = shares.of(RecordId(account.0.map(|byte| byte ^ CONNECTIONS_MASK)));
        Self { shares: shares.clone(), share, kind: WorkKind::Frames }
    }

    /// Runs one poll, and charges it before any other connection gets this thread. The time of
    /// requests within the poll is left out, because they have their own meters.
    pub fn measure<T>(&self, poll: impl FnOnce() -> T) -> T {
        let (started, metered) = (self.shares.now(), METERED_NANOS.get());
        let polled = poll();
        self.shares.charge(&self.share, started + (METERED_NANOS.get() - metered), self.kind);
        polled
    }

    /// Runs a future, and settles any debt before each of its polls.
    pub async fn pace<F: Future>(&self, work: F) -> F::Output {
        let mut work = pin!(work);
        loop {
            self.clone().settle().await;
            let mut is_woken = false;
            let polled = poll_fn(|context| match std::mem::replace(&mut is_woken, true) {
                false => self.measure(|| work.as_mut().poll(context)).map(Some),
                true => Poll::Ready(None),
            });
            if let Some(output) = polled.await {
                return output;
            }
        }
    }

    /// Charges an upper bound for work that cannot be measured.
    pub fn charge(&self, work: Duration) {
        let nanos = u64::try_from(work.as_nanos()).unwrap_or(u64::MAX);
        let now = self.shares.now();
        self.shares.charge_length(&self.share, nanos, now..now, self.kind);
    }

    /// Returns true if more than the share has been used.
    #[must_use]
    pub fn is_in_debt(&self) -> bool {
        !self.shares.debt(&self.share).is_zero()
    }

    /// Waits for the whole debt, however long this connection has been in the queue. It has no
    /// deadline, and could otherwise outrun its share.
    pub async fn settle(self) {
        drop(self.shares.pause(&self.share, None).await);
    }
}
