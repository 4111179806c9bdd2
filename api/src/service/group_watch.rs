//! The one watch that a node keeps on a datasource's group for all its sockets and change streams.
//!
//! After each change of the group, the watch reads which folders, chat rooms and inboxes are
//! affected. Only their followers then query the group, once for all with equal rights. A watch
//! ends with its last follower.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use skep_metadata::keys::SignalKey;
use skep_metadata::wire::meta::v1::{ChangesPage, answer, people_query, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use super::{Service, required};
use crate::limits;

pub(crate) mod applied;
mod shared_pages;
mod touched;

pub(in crate::service) use shared_pages::{FeedView, PageRequest, SharedPages};
pub(in crate::service) use touched::{LocatedRoot, RootNews, TouchedEntries};

/// A group's table of stamps. Every chat message or notice raises the stamp in one slot.
type SignalTable = BTreeMap<u32, u64>;

/// The watches of one node.
#[derive(Debug, Default)]
pub(super) struct GroupWatches(Mutex<BTreeMap<DatasourceId, Weak<GroupWatch>>>);

/// The watch on one group.
#[derive(Debug)]
pub(crate) struct GroupWatch {
    pub(in crate::service) touched: watch::Receiver<TouchedEntries>,
    pub(in crate::service) pages: Arc<SharedPages>,
    signals: watch::Receiver<SignalTable>,
    _task: AbortOnDropHandle<()>,
}

impl Service {
    /// Returns the node's watch on a group, and starts it if necessary.
    ///
    /// Public: a watch only wakes its followers, and no client sees what it has read.
    pub(crate) fn watch_group(&self, datasource: DatasourceId) -> Arc<GroupWatch> {
        let mut all = self.group_watches.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(running) = all.get(&datasource).and_then(Weak::upgrade) {
            return running;
        }
        let reader = GroupReader {
            service: self.clone(),
            datasource,
            touched: watch::Sender::default(),
            pages: Arc::default(),
            signals: watch::Sender::default(),
        };
        let started = Arc::new(GroupWatch {
            touched: reader.touched.subscribe(),
            pages: Arc::clone(&reader.pages),
            signals: reader.signals.subscribe(),
            // The task has no meter, so that no account's pause delays the sockets of the others.
            _task: AbortOnDropHandle::new(tokio::spawn(reader.run())),
        });
        all.insert(datasource, Arc::downgrade(&started));
        started
    }
}

impl GroupWatch {
    /// Waits until the stamp of a room or an inbox differs from `seen`, and returns it. Keeps
    /// waiting while the group has no leader.
    ///
    /// # Cancel safety
    /// No change is lost if the future is dropped.
    ///
    /// Public: it returns only a counter, which no client sees.
    pub(crate) async fn signal(&self, key: SignalKey, seen: u64) -> u64 {
        let (mut signals, slot) = (self.signals.clone(), u32::from(key.slot));
        let stamp_in = |table: &SignalTable| table.get(&slot).copied().unwrap_or(0);
        let _has_changed = signals.wait_for(|table| stamp_in(table) != seen).await.is_ok();
        sleep(limits::SIGNAL_PAUSE).await;
        stamp_in(&self.signals.borrow())
    }
}

/// The task behind a [`GroupWatch`].
struct GroupReader {
    service: Service,
    datasource: DatasourceId,
    touched: watch::Sender<TouchedEntries>,
    pages: Arc<SharedPages>,
    signals: watch::Sender<SignalTable>,
}

impl GroupReader {
    async fn run(self) {
        loop {
            let looked_at = Instant::now();
            self.pages.clear();
            let followers = u32::try_from(self.touched.receiver_count()).unwrap_or(u32::MAX);
            let last_change = self.touched.borrow().last_index();
            match self.read().await {
                Ok(None) => {}
                Ok(Some(index)) => {
                    let pause = applied::wait(&self.service, self.datasource.into(), index).await;
                    // The first change after a quiet period is read at once, and a burst together.
                    sleep_until(looked_at + pause).await;
                    if self.touched.borrow().last_index() != last_change {
                        let waking = limits::FEED_PAUSE_PER_FOLLOWER * followers;
                        sleep_until(looked_at + waking.min(limits::FEED_POLL_INTERVAL)).await;
                    }
                }
                Err(failure) => {
                    tracing::debug!(%failure, "a watched group did not answer");
                    self.touched.send_modify(TouchedEntries::mark_failed);
                    sleep(limits::FEED_POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Publishes the next changes. Returns the log index that they reach, or `None` if there are
    /// more.
    async fn read(&self) -> Result<Option<u64>, Failure> {
        let page = self.next_page().await?;
        self.touched.send_if_modified(|touched| touched.record(&page));
        // The table is read second, so it is at least as recent as the returned index.
        let question = people_query::What::Signals(true);
        let answer = self.service.query_people(self.datasource, question).await?;
        let table = SignalTable::from_iter(answer.signals);
        self.signals.send_if_modified(|known| std::mem::replace(known, table) != *known);
        Ok((!page.more).then_some(page.end_index))
    }

    async fn next_page(&self) -> Result<ChangesPage, Failure> {
        let question = query::What::Changes(self.touched.borrow().next_query());
        match self.service.query_as_cluster(self.datasource, question).await?.what {
            Some(answer::What::Changes(page)) => Ok(page),
            _other => required(None, "changes"),
        }
    }
}
