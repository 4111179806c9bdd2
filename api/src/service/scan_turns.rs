//! Runs each account's expensive reads one at a time, so that many requests or sockets use no more
//! memory for results than a single one does.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use skep_placement::ids::{DatasourceId, RecordId};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::error_code::{ErrorCode, Failure};
use crate::turns::{Turn, Turns};
use crate::{account, limits};

/// The longest time for which one query of a feed keeps those of other accounts waiting.
const FEED_TURN_MAX: Duration = Duration::from_millis(500);

/// A kind of expensive read. Reads of different kinds do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ScanKind {
    Search,
    Activity,
    RecentChanges,
    Usage,
    JobBacklog,
    Tags,
    SocketAccount,
    SocketFeed(DatasourceId),
}

/// The queues of one node. Each account has its own and there is no shared limit, because a read
/// that waits for an unresponsive group would otherwise block other accounts.
#[derive(Debug)]
pub(crate) struct ScanTurns {
    of_accounts: Turns<(RecordId, ScanKind)>,
    /// The queries that all sockets together run on each datasource's feed.
    of_feeds: Mutex<BTreeMap<DatasourceId, Arc<Semaphore>>>,
}

impl Default for ScanTurns {
    fn default() -> Self {
        Self { of_accounts: Turns::new(Semaphore::MAX_PERMITS), of_feeds: Mutex::default() }
    }
}

impl ScanTurns {
    /// Runs a socket's query on a datasource's feed, once there are fewer of them than processors.
    /// One change wakes the sockets of all accounts, and together they must not crowd out requests.
    /// A slow query stops counting after a while, because it may only be waiting.
    pub(crate) async fn query_feed<T>(
        &self,
        datasource: DatasourceId,
        query: impl Future<Output = T>,
    ) -> T {
        skep_raft::fair_share::pause().await;
        let queries = {
            let processors =
                || std::thread::available_parallelism().map_or(2, |it| it.get().max(2));
            let mut all = self.of_feeds.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(
                all.entry(datasource).or_insert_with(|| Arc::new(Semaphore::new(processors()))),
            )
        };
        let (permit, mut query) = (queries.acquire().await, pin!(query));
        if let Ok(answer) = timeout(FEED_TURN_MAX, &mut query).await {
            return answer;
        }
        drop(permit);
        query.await
    }

    /// Waits until the account's earlier reads of this kind have ended.
    pub(crate) async fn wait(&self, kind: ScanKind) -> Result<Turn, Failure> {
        timeout(limits::SCAN_WAIT, self.of_accounts.wait((account::id(), kind))).await.map_err(
            |_elapsed| {
                Failure::new(
                    ErrorCode::TooBusy,
                    "too many requests of this kind are waiting; try again",
                )
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use skep_raft::fair_share::{FairShares, Meter};

    use super::{RecordId, ScanKind, ScanTurns};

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
