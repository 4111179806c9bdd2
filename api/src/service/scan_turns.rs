//! Runs each account's expensive reads one at a time, so that many requests or sockets use no more
//! memory for results than a single one does.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};

use skep_admission::Limit;
use skep_admission::fair_queue::{FairQueue, Turn};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until, timeout};

use crate::limits;
use crate::request::account;
use crate::request::read_ids;

/// A kind of expensive read. Reads of different kinds do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ScanKind {
    Search,
    Activity,
    RecentChanges,
    Usage,
    Bins,
    JobBacklog,
    Tags,
    Text,
    UploadCheck,
    SocketAccount,
    SocketFeed(DatasourceId),
    SocketInbox(DatasourceId),
}

/// The queues of one node. Each account has its own and there is no shared limit, because a read
/// that waits for an unresponsive group would otherwise block other accounts.
#[derive(Debug)]
pub(crate) struct ScanTurns {
    of_accounts: FairQueue<(RecordId, ScanKind)>,
    /// The queries that all sockets together run on each datasource's feed.
    of_feeds: Mutex<BTreeMap<DatasourceId, Arc<Semaphore>>>,
    /// The queue for [`ScanTurns::update_socket`].
    of_updates: FairQueue<RecordId>,
    /// The time until which the updates so far have used up their share.
    updates_paid_at: Mutex<Instant>,
}

impl Default for ScanTurns {
    fn default() -> Self {
        Self {
            of_accounts: FairQueue::per_holder(Limit::Scans),
            of_feeds: Mutex::default(),
            of_updates: FairQueue::new(Limit::SocketUpdates, 1),
            updates_paid_at: Mutex::new(Instant::now()),
        }
    }
}

/// Public: these only delay their caller.
impl ScanTurns {
    /// Runs a socket's query on a datasource's feed, once there are fewer of them than processors.
    /// One change wakes the sockets of all accounts, and together they must not crowd out requests.
    /// A slow query stops counting after a while, because it may only be waiting.
    pub(crate) async fn query_feed<T>(
        &self,
        datasource: DatasourceId,
        query: impl Future<Output = T>,
    ) -> T {
        skep_admission::fair_share::pause().await;
        let queries = {
            let processors =
                || std::thread::available_parallelism().map_or(2, |it| it.get().max(2));
            let mut all = self.of_feeds.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(
                all.entry(datasource).or_insert_with(|| Arc::new(Semaphore::new(processors()))),
            )
        };
        let waiting = Limit::SocketUpdates.wait_for(queries.acquire());
        let (permit, mut query) = (timeout(limits::SCAN_WAIT, waiting).await, pin!(query));
        if let Ok(answer) = timeout(limits::FEED_TURN_MAX, &mut query).await {
            return answer;
        }
        drop(permit);
        query.await
    }

    /// Runs the work with which a socket follows a change of the system group. One user's change
    /// can make it expensive for all sockets, and is not charged for that. So accounts take turns,
    /// and together get a third of one thread.
    pub(crate) async fn update_socket<T>(&self, work: impl FnOnce() -> T) -> T {
        // No turn waits for anything but its pause, so this wait needs no timeout.
        let _turn = self.of_updates.wait(account::id()).await;
        let paid_at = || self.updates_paid_at.lock().unwrap_or_else(PoisonError::into_inner);
        let due = *paid_at();
        if due > Instant::now() + limits::SOCKET_UPDATES_BURST {
            Limit::SocketUpdates.count_wait();
            sleep_until(due).await;
        }
        let started = Instant::now();
        let result = work();
        // The process may have been suspended during the work.
        *paid_at() = due.max(started) + 3 * started.elapsed().min(limits::FEED_TURN_MAX);
        result
    }

    /// Waits until the account's earlier reads of this kind have ended.
    pub(crate) async fn wait(&self, kind: ScanKind) -> Result<Turn, Failure> {
        let turn = pin!(self.of_accounts.wait((account::id(), kind)));
        timeout(limits::SCAN_WAIT, read_ids::forget_if_pending(turn)).await.map_err(|_elapsed| {
            Failure::overloaded(
                Limit::Scans,
                "too many requests of this kind are waiting; try again",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use skep_admission::fair_share::{FairShares, Meter};

    use super::{RecordId, ScanKind, ScanTurns};

    #[tokio::test]
    async fn an_expensive_update_delays_those_of_all_sockets() {
        let (turns, shares) = (ScanTurns::default(), FairShares::default());
        let update = |account: u8| {
            let work = || std::thread::sleep(crate::limits::FEED_TURN_MAX / 2);
            Meter::of_account(&shares, RecordId([account; 16])).run(turns.update_socket(work))
        };
        assert!(update(1).now_or_never().is_some());
        assert!(update(2).now_or_never().is_none());
    }

    #[tokio::test]
    async fn a_scan_waits_only_for_the_same_account_and_kind() {
        let (turns, shares) = (ScanTurns::default(), FairShares::default());
        let start = |account: u8, kind: ScanKind| {
            Meter::of_account(&shares, RecordId([account; 16])).run(turns.wait(kind)).now_or_never()
        };
        let first = start(1, ScanKind::Search);
        assert!(start(1, ScanKind::Search).is_none());
        assert!(start(1, ScanKind::Activity).is_some());
        assert!(start(2, ScanKind::Search).is_some());
        drop(first);
        assert!(start(1, ScanKind::Search).is_some());
    }
}
