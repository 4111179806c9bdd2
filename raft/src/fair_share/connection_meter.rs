//! Measures the time that a connection spends on its frames, which belongs to no request.

use std::sync::Arc;

use skep_placement::ids::RecordId;

use super::ledger::{AccountShare, FairShares, WorkKind};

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
    /// Creates the meter of a stranger's connection. It has the same share as the requests from
    /// that network which have no account.
    #[must_use]
    pub fn of_network(shares: &FairShares, network: RecordId) -> Self {
        Self { shares: shares.clone(), share: shares.of(network), kind: WorkKind::Stranger }
    }

    /// Creates the meter of a user's connection. An account's connections have a share of their
    /// own, so that its expensive requests do not stop other users' requests on one of them.
    #[must_use]
    pub fn of_account(shares: &FairShares, account: RecordId) -> Self {
        let share = shares.of(RecordId(account.0.map(|byte| byte ^ CONNECTIONS_MASK)));
        Self { shares: shares.clone(), share, kind: WorkKind::Frames }
    }

    /// Runs one poll, and charges it before any other connection gets this thread.
    pub fn measure<T>(&self, poll: impl FnOnce() -> T) -> T {
        let started = self.shares.now();
        let polled = poll();
        self.shares.charge(&self.share, started, self.kind);
        polled
    }

    /// Charges an estimate, for work that cannot be measured.
    pub fn charge(&self, nanos: u64) {
        self.shares.charge(&self.share, self.shares.now().saturating_sub(nanos), self.kind);
    }

    /// Returns true if more than the share has been used.
    #[must_use]
    pub fn is_in_debt(&self) -> bool {
        !self.shares.debt(&self.share).is_zero()
    }

    /// Waits for the whole debt, however long this connection has been in the queue. It has no
    /// deadline, and could otherwise outrun its share.
    pub async fn settle(self) {
        self.shares.pause(&self.share, None).await;
    }
}
