//! Holds back the appends that only tell a follower of a commit.
//!
//! Such a *notice* follows every entry, which doubles the messages of a write. The next append says
//! the same, so a notice waits briefly for one to replace it. It is sent at once if a reader on the
//! follower needs it.
//!
//! Invariant: no entry is delayed or dropped, and no reply is invented.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, Fuse};
use futures_util::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use skep_placement::ids::NodeId;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::consensus::limits;
use crate::types::TypeConfig;

type Append = AppendEntriesRequest<TypeConfig>;

/// The round trips that a notice to a distant follower waits. Once sent, it holds up the next entry
/// for one, and a client's next write arrives within this many.
const WAITED_ROUND_TRIPS: u32 = 4;
/// The longest that a notice waits.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// The highest read id that a leader has given to each node.
#[derive(Debug, Default)]
pub(crate) struct CommitNotices(Mutex<BTreeMap<NodeId, watch::Sender<u64>>>);

impl CommitNotices {
    /// Records that readers on `node` wait until its replica has applied `index`.
    pub(crate) fn demand(&self, node: NodeId, index: u64) {
        self.of(node).send_if_modified(|known| {
            let is_higher = index > *known;
            *known = index.max(*known);
            is_higher
        });
    }

    /// Returns the appends for `node` without the notices that a later append has replaced.
    /// `delay` returns the round-trip time to the node, if it is distant.
    pub(super) fn thin_out<S>(
        &self,
        node: NodeId,
        appends: S,
        delay: impl Fn() -> Option<Duration> + Send + 'static,
    ) -> BoxStream<'static, Append>
    where
        S: Stream<Item = Append> + Send + Unpin + 'static,
    {
        let demanded = self.of(node).subscribe();
        let queue =
            AppendQueue { appends: appends.fuse(), demanded, told: None, delay: Box::new(delay) };
        Box::pin(stream::unfold(queue, |mut queue| async move {
            let append = queue.next_to_send().await?;
            queue.told = append.leader_commit.map(|committed| committed.index);
            Some((append, queue))
        }))
    }

    fn of(&self, node: NodeId) -> watch::Sender<u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(node).or_default().clone()
    }
}

/// The appends of one replication stream.
struct AppendQueue<S> {
    appends: Fuse<S>,
    demanded: watch::Receiver<u64>,
    /// The commit index in the last append that was sent.
    told: Option<u64>,
    delay: Box<dyn Fn() -> Option<Duration> + Send>,
}

impl<S: Stream<Item = Append> + Unpin> AppendQueue<S> {
    async fn next_to_send(&mut self) -> Option<Append> {
        let mut append = self.appends.next().await?;
        // The first append of a stream is a heartbeat or a probe, whose reply the leader needs.
        let Some(told) = self.told else { return Some(append) };
        let wait = (self.delay)().unwrap_or_default() * WAITED_ROUND_TRIPS;
        let until = Instant::now() + wait.clamp(limits::COMMIT_NOTICE_DELAY, WAIT_MAX);
        while append.entries.is_empty() {
            let later = tokio::select! {
                biased;
                later = self.appends.next() => later,
                _ = self.demanded.wait_for(move |index| *index > told) => None,
                () = sleep_until(until) => None,
            };
            let Some(later) = later else { break };
            append = later;
        }
        Some(append)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use openraft::EntryPayload;

    use super::*;
    use crate::log::LogPosition;
    use crate::types::{Entry, LogId, Vote};

    const NODE: NodeId = NodeId(2);

    fn append(committed: u64, entries: u64) -> Append {
        let id = |index| LogId::from(LogPosition { term: 1, leader: 1, index });
        let entry = |offset| Entry { log_id: id(committed + offset), payload: EntryPayload::Blank };
        Append {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(committed)),
            leader_commit: Some(id(committed)),
            entries: (1..=entries).map(entry).collect(),
        }
    }

    #[tokio::test]
    async fn a_notice_is_replaced_by_entries_or_sent_for_a_reader() {
        let notices = CommitNotices::default();
        let appends = [append(1, 0), append(1, 1), append(2, 0), append(2, 1), append(3, 0)];
        let mut sent =
            notices.thin_out(NODE, stream::iter(appends).chain(stream::pending()), || None);
        let mut next = || Some(sent.next().now_or_never()??.entries.len());
        assert_eq!([next(), next(), next(), next()], [Some(0), Some(1), Some(1), None]);
        notices.demand(NODE, 2);
        notices.demand(NodeId(3), 3);
        assert_eq!(next(), None, "the node knows all that its readers need");
        notices.demand(NODE, 3);
        assert_eq!(next(), Some(0));
    }

    #[tokio::test]
    async fn the_last_notice_is_sent_without_a_reader() {
        let notices = CommitNotices::default();
        let appends = stream::iter([append(1, 1), append(2, 0)]).chain(stream::pending());
        let last = notices.thin_out(NODE, appends, || None).skip(1).next().await.unwrap();
        assert_eq!(last.leader_commit.unwrap().index, 2);
    }
}
