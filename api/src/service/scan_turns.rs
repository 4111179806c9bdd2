//! Makes each user's expensive reads wait for each other, so that many requests or sockets take
//! no more threads and memory than one.

use skep_placement::ids::{DatasourceId, RecordId};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::Instrument;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::turns::{Turn, Turns};

/// A kind of expensive read. Reads of different kinds do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ScanKind {
    Search,
    Activity,
    RecentChanges,
    JobBacklog,
    SocketAccount,
    SocketFeed(DatasourceId),
}

/// The queues of one node.
#[derive(Debug)]
pub(crate) struct ScanTurns {
    /// These reads can wait for a silent group, so users do not compete for slots.
    reads: Turns<(RecordId, ScanKind)>,
    jobs: Turns<RecordId>,
}

impl Default for ScanTurns {
    fn default() -> Self {
        Self { reads: Turns::new(Semaphore::MAX_PERMITS), jobs: Turns::new(limits::JOB_SCANS) }
    }
}

impl ScanTurns {
    /// Waits until the user's earlier reads of this kind have ended.
    pub(crate) async fn wait(&self, user: RecordId, kind: ScanKind) -> Result<Turn, Failure> {
        timeout(limits::SCAN_WAIT, self.reads.wait((user, kind))).await.map_err(|_elapsed| busy())
    }

    /// Reads jobs on a blocking thread, because other users decide how large their records are.
    pub(crate) async fn read_jobs<T: Send + 'static>(
        &self,
        user: RecordId,
        read: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let turn = timeout(limits::SCAN_WAIT, self.jobs.wait(user)).await;
        let turn = turn.map_err(|_elapsed| busy())?;
        let (jobs, _turn) = read_blocking(turn, read).await?;
        Ok(jobs)
    }
}

/// Reads on a blocking thread, which keeps the turn meanwhile and then gives it back.
pub(crate) async fn read_blocking<T: Send + 'static>(
    turn: Turn,
    read: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<(T, Turn), Failure> {
    let task = tokio::task::spawn_blocking(move || read().map(|found| (found, turn)));
    task.await.map_err(|_panic| crashed())?
}

/// Keeps the turn until a scan has ended, even if its request is cancelled. Dropping the scan would
/// not stop its blocking thread.
pub(crate) async fn run_to_end<T: Send + 'static>(
    turn: Turn,
    scan: impl Future<Output = T> + Send + 'static,
) -> Result<T, Failure> {
    let task = async move {
        let _turn = turn;
        scan.await
    };
    tokio::spawn(task.in_current_span()).await.map_err(|_panic| crashed())
}

fn crashed() -> Failure {
    Failure::new(ErrorCode::Internal, "the read ended unexpectedly")
}

fn busy() -> Failure {
    Failure::new(ErrorCode::TooBusy, "too many requests of this kind are waiting; try again")
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::{RecordId, ScanKind, ScanTurns, run_to_end};

    #[tokio::test]
    async fn a_cancelled_request_keeps_its_turn_until_the_scan_ends() {
        let turns = ScanTurns::default();
        let wait = || turns.wait(RecordId([1; 16]), ScanKind::Search);
        let (end, scan) = tokio::sync::oneshot::channel::<()>();
        let turn = wait().await.expect("the turn is free");
        assert!(run_to_end(turn, scan).now_or_never().is_none());
        assert!(wait().now_or_never().is_none());
        end.send(()).expect("the scan still runs");
        assert!(wait().await.is_ok());
    }

    #[tokio::test]
    async fn a_scan_waits_only_for_the_same_user_and_kind() {
        let turns = ScanTurns::default();
        let start =
            |user: u8, kind: ScanKind| turns.wait(RecordId([user; 16]), kind).now_or_never();
        let first = start(1, ScanKind::Search);
        assert!(start(1, ScanKind::Search).is_none());
        assert!(start(1, ScanKind::Activity).is_some());
        assert!(start(2, ScanKind::Search).is_some());
        drop(first);
        assert!(start(1, ScanKind::Search).is_some());
    }
}
