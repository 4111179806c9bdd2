//! Tracks the followers that catch up from a snapshot, so that the leader keeps the log after it.
//!
//! Otherwise a transfer that outlasts the next snapshot would be followed by another, for as long
//! as the writes go on.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::sync::watch;
use tokio::time::Instant;

use super::table_hashes::TableHashes;
use crate::consensus::limits;

/// The followers of one replica that are catching up, by Raft id.
#[derive(Debug, Default)]
pub(crate) struct CatchUps {
    followers: Mutex<BTreeMap<u64, CatchUp>>,
    /// The index before which no entry is sent any more.
    sent_from: watch::Sender<u64>,
    /// The hashes of this replica's tables, which all transfers share.
    pub(crate) hashes: Arc<Mutex<TableHashes>>,
}

#[derive(Debug)]
struct CatchUp {
    /// The last index that the follower has, or will have after the transfer.
    index: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    /// The snapshot is on its way for as long as the sender keeps its token.
    Receiving(Weak<()>),
    /// The follower gets the entries after the snapshot.
    Replaying { advanced_at: Instant },
}

impl CatchUps {
    /// Runs the `transfer` of a snapshot that ends at `index`. If it fails or is dropped, no log is
    /// kept for it, because the next attempt takes the newest snapshot.
    pub(crate) async fn track<T, E>(
        &self,
        member: u64,
        index: u64,
        transfer: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let token = Arc::new(());
        let stage = Stage::Receiving(Arc::downgrade(&token));
        self.lock().insert(member, CatchUp { index, stage });
        let reply = transfer.await?;
        let stage = Stage::Replaying { advanced_at: Instant::now() };
        self.lock().insert(member, CatchUp { index, stage });
        Ok(reply)
    }

    /// Returns the highest index that may be purged, if a follower sets one. Forgets those whose
    /// `matched` index has reached `goal`, or has stopped growing.
    pub(crate) fn purge_limit(
        &self,
        matched: impl Fn(u64) -> Option<u64>,
        goal: u64,
        now: Instant,
    ) -> Option<u64> {
        let mut followers = self.lock();
        followers.retain(|member, CatchUp { index, stage }| match stage {
            Stage::Receiving(token) => token.strong_count() > 0,
            Stage::Replaying { advanced_at } => {
                if let Some(reached) = matched(*member).filter(|reached| *reached > *index) {
                    *index = reached;
                    *advanced_at = now;
                }
                *index < goal && now < *advanced_at + limits::CATCH_UP_STALL_MAX
            }
        });
        followers.values().map(|follower| follower.index).min()
    }

    /// Returns true if no follower is catching up.
    pub(crate) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Ends the appends of entries up to `index`. openraft purges nothing that it is sending, so a
    /// slow or hung follower would otherwise fill the leader's log.
    pub(crate) fn withdraw(&self, index: u64) {
        if index > 0 {
            self.sent_from.send_modify(|from| *from = (index + 1).max(*from));
        }
    }

    /// Returns true if the entry at `index` must not be sent.
    pub(crate) fn is_withdrawn(&self, index: u64) -> bool {
        index < *self.sent_from.borrow()
    }

    /// Waits until [`Self::is_withdrawn`].
    pub(crate) async fn withdrawn(&self, index: u64) {
        let mut sent_from = self.sent_from.subscribe();
        let _never_closed = sent_from.wait_for(|from| index < *from).await;
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, CatchUp>> {
        self.followers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;

    use super::*;

    /// Returns the limit after a number of the longest stalls, with the goal 100.
    fn limit(followers: &CatchUps, matched: u64, stalls: u32) -> Option<u64> {
        let now = Instant::now() + limits::CATCH_UP_STALL_MAX * stalls;
        followers.purge_limit(|_member| Some(matched), 100, now)
    }

    #[tokio::test]
    async fn a_transfer_keeps_the_log_until_it_is_dropped_or_fails() {
        let followers = CatchUps::default();
        let mut transfer = Box::pin(followers.track(2, 10, pending::<Result<(), ()>>()));
        assert_eq!(transfer.as_mut().now_or_never(), None);
        assert_eq!(limit(&followers, 0, 9), Some(10));
        drop(transfer);
        assert_eq!(limit(&followers, 0, 0), None);
        followers.track(2, 10, ready(Err::<(), ()>(()))).await.unwrap_err();
        assert_eq!(limit(&followers, 0, 0), None);
    }

    #[tokio::test]
    async fn a_follower_keeps_the_log_until_it_stalls_or_has_caught_up() {
        let followers = CatchUps::default();
        for last in [50, 100] {
            followers.track(2, 10, ready(Ok::<(), ()>(()))).await.unwrap();
            assert_eq!(limit(&followers, 0, 0), Some(10), "the metrics lag");
            assert_eq!(limit(&followers, 50, 1), Some(50));
            assert_eq!(limit(&followers, last, 2), None);
        }
    }
}
