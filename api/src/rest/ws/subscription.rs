//! A socket's subscription to all workspaces that its user may read.
//!
//! Each root of a workspace is followed by a separate task, and all tasks feed one event queue.
//!
//! Invariant: the task of a share is charged to the account for all that it holds. That includes
//! the share's record as it was when the task began, which may be long out of date.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use skep_admission::budget::BudgetPermit;
use skep_admission::fair_share::inherit;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::account_events::{event, forward, forward_account, forward_inbox};
use super::idle_checks::aligned;
use super::unsent::UnsentMessage;
use crate::app::{App, Caller};
use crate::auth::rights::{Authorized, ReadAccount, ReadTree};
use crate::limits;
use crate::rest::files::changes::{IdPlacement, message};
use crate::service::activity::concerned;
use crate::service::history::feed::{FeedPoll, Follower};
use crate::service::paths::place::Place;

/// A message from a workspace task to the socket.
pub(super) enum SubscriptionEvent {
    /// An event, serialized as JSON.
    Event(UnsentMessage),
    /// The set of workspaces that the user can open has changed.
    WorkspacesChanged,
    /// The user's credentials are no longer valid, or too many events are unread.
    Ended(Failure),
}

/// The workspaces that one socket follows. Dropping it stops their tasks.
pub(super) struct Subscription {
    caller: Caller,
    tasks: JoinSet<()>,
    /// The tasks by workspace, group and root entry.
    followed: BTreeMap<(RecordId, DatasourceId, Bytes), FollowedRoot>,
    inboxes: BTreeSet<DatasourceId>,
    /// The index of the system group at which `inboxes` was last completed.
    inboxes_found_at: u64,
    /// The time of the subscription in microseconds.
    subscribed_at: u64,
    events: mpsc::Receiver<SubscriptionEvent>,
    to_events: mpsc::Sender<SubscriptionEvent>,
    refreshed_at: Instant,
}

/// The task that follows one root. Dropping this stops it.
struct FollowedRoot {
    task: JoinHandle<()>,
    _stop: DropGuard,
    place: Place,
    memory: Option<ShareMemory>,
}

/// The charges for following one root of a share.
struct ShareMemory {
    _own: BudgetPermit<RecordId>,
    /// The charge for the record, which all roots with the same copy of it share.
    record: Arc<BudgetPermit<RecordId>>,
}

impl Subscription {
    /// Subscribes to all future changes.
    pub(super) async fn start(caller: Caller) -> Result<Self, Failure> {
        let (to_events, events) = mpsc::channel(limits::SOCKET_EVENTS);
        let (tasks, followed) = (JoinSet::new(), BTreeMap::new());
        let mut subscription = Self {
            subscribed_at: caller.facts().now_micros,
            caller: caller.for_socket(),
            inboxes_found_at: 0,
            tasks,
            followed,
            inboxes: BTreeSet::new(),
            events,
            to_events,
            refreshed_at: Instant::now(),
        };
        subscription.follow_all(subscription.caller.roots()?).await?;
        let account = forward_account(subscription.caller.clone(), subscription.to_events.clone());
        subscription.tasks.spawn(inherit(account));
        Ok(subscription)
    }

    /// Waits for the next message.
    ///
    /// # Cancel safety
    /// No message is lost if the future is dropped.
    pub(super) async fn next_event(&mut self) -> SubscriptionEvent {
        // The channel never closes, because `self` holds a sender.
        self.events.recv().await.unwrap_or_else(|| {
            SubscriptionEvent::Ended(Failure::new(
                ErrorCode::Internal,
                "the event queue was closed",
            ))
        })
    }

    /// Refreshes the set of workspaces that the user may read, if a refresh is due.
    pub(super) async fn refresh(&mut self) -> Result<(), Failure> {
        while self.tasks.try_join_next().is_some() {}
        if self.refreshed_at.elapsed() < limits::STREAM_RIGHTS_CHECK {
            return Ok(());
        }
        self.refresh_now().await
    }

    /// Refreshes the set of workspaces that the user may read.
    pub(super) async fn refresh_now(&mut self) -> Result<(), Failure> {
        match self.caller.refreshed(&self.caller.context().continued()).await {
            Ok(caller) => self.caller = caller,
            // Skipping the refresh is safe: each follower rechecks its own rights, and delivers
            // nothing while it cannot.
            Err(failure) if failure.code == ErrorCode::Unavailable => return Ok(()),
            Err(failure) => return Err(failure),
        }
        self.refreshed_at = Instant::now();
        let caller = &self.caller;
        let roots = caller.service().scan_turns().update_socket(|| caller.roots()).await?;
        self.caller = caller.continued();
        self.follow_all(roots).await
    }

    async fn follow_all(
        &mut self,
        mut roots: Vec<Authorized<ReadTree, Place>>,
    ) -> Result<(), Failure> {
        let _may_read_inbox = self.caller.own::<ReadAccount>()?;
        // Anybody can add the user to cells, and those must not crowd out the other workspaces.
        roots.sort_by_key(|root| root.subject().is_share());
        let slug_of = |root: &Authorized<ReadTree, Place>| root.subject().workspace().slug.clone();
        let mut unfollowed: BTreeSet<_> =
            roots.iter().skip(limits::SOCKET_WORKSPACES).map(slug_of).collect();
        roots.truncate(limits::SOCKET_WORKSPACES);
        roots.shrink_to_fit();
        let wanted: BTreeSet<_> = roots.iter().map(|root| key_of(root.subject())).collect();
        self.followed.retain(|key, root| wanted.contains(key) && !root.task.is_finished());
        // The socket delivers nothing meanwhile, so it waits only once for each silent group.
        let mut silent = BTreeSet::<DatasourceId>::new();
        for root in roots {
            let key = key_of(root.subject());
            if self.followed.contains_key(&key) {
                continue;
            }
            let slug = slug_of(&root);
            if silent.contains(&key.1) {
                unfollowed.insert(slug);
                continue;
            }
            match self.follow(root).await {
                Ok(followed) => {
                    self.followed.insert(key, followed);
                }
                // Retry this root at the next refresh, and follow the others in the meantime.
                Err(failure) => {
                    tracing::debug!(workspace = %key.0, %failure, "cannot follow a root");
                    if failure.code == ErrorCode::Unavailable {
                        silent.insert(key.1);
                    }
                    unfollowed.insert(slug);
                }
            }
        }
        if !unfollowed.is_empty() {
            let message = serde_json::json!({"@type": "resync", "Unfollowed": unfollowed});
            // If the queue is full, the next refresh says it again.
            let _queued = self.to_events.try_send(event(self.caller.app(), &message)?);
        }
        self.follow_inboxes().await
    }

    /// Follows the inbox in each group that has begun to concern the user. The notice about a new
    /// share can be there before the socket learns of the share.
    async fn follow_inboxes(&mut self) -> Result<(), Failure> {
        let (caller, index) = (&self.caller, self.caller.view().index()?);
        let mut groups: BTreeSet<_> =
            self.followed.values().map(|root| root.place.datasource()).collect();
        if std::mem::replace(&mut self.inboxes_found_at, index) != index {
            let turns = caller.service().scan_turns();
            groups.extend(turns.update_socket(|| concerned::groups_of(caller)).await?);
        }
        for id in groups {
            if self.inboxes.insert(id) {
                let to = self.to_events.clone();
                self.tasks.spawn(inherit(forward_inbox(
                    caller.clone(),
                    id,
                    self.subscribed_at,
                    to,
                )));
            }
        }
        Ok(())
    }

    async fn follow(&self, root: Authorized<ReadTree, Place>) -> Result<FollowedRoot, Failure> {
        let (place, stop) = (root.subject().clone(), CancellationToken::new());
        // Only administrators create the other workspaces, and those must work even without room.
        let memory = place.is_share().then(|| self.charge(&root)).transpose()?;
        let follower = self.caller.service().follow(root, None, self.caller.context()).await?;
        let (app, follower) = (self.caller.app().clone(), follower.taking_turns(stop.clone()));
        let task = tokio::spawn(inherit(forward_changes(app, follower, self.to_events.clone())));
        Ok(FollowedRoot { task, _stop: stop.drop_guard(), place, memory })
    }

    fn charge(&self, root: &Authorized<ReadTree, Place>) -> Result<ShareMemory, Failure> {
        let (app, place) = (self.caller.app(), root.subject());
        let sibling = self.followed.values().find(|other| other.place.shares_workspace(place));
        let record = match sibling.and_then(|sibling| sibling.memory.as_ref()) {
            Some(memory) => Arc::clone(&memory.record),
            None => Arc::new(app.hold_for_socket(place.workspace().memory_bytes())?),
        };
        let own = app.hold_for_socket(limits::SOCKET_FOLLOWER_BYTES + root.reach_bytes())?;
        Ok(ShareMemory { _own: own, record })
    }
}

fn key_of(root: &Place) -> (RecordId, DatasourceId, Bytes) {
    (root.id(), root.datasource(), root.root().base)
}

/// Forwards a workspace's changes until the user loses access or the follower is stopped.
async fn forward_changes(app: App, mut follower: Follower, to: mpsc::Sender<SubscriptionEvent>) {
    loop {
        match follower
            .next(limits::FEED_CHANGES_DEFAULT, aligned(limits::STREAM_RIGHTS_CHECK))
            .await
        {
            Ok(FeedPoll::Changes { changes, .. }) => {
                // Moves can make paths longer than the limit for paths that clients send. Skip such
                // changes, because they would take too much memory in the queue.
                let events = changes
                    .into_iter()
                    .filter(|change| change.paths_bytes() <= 2 * limits::PATH_BYTES)
                    .map(|change| {
                        event(&app, &message(follower.place(), &change, IdPlacement::Each))
                    })
                    .collect();
                if !forward(events, &to).await {
                    return;
                }
            }
            // Some changes have expired, so the client must list its folders again.
            Ok(FeedPoll::ResyncRequired) => {
                let resync = event(&app, &serde_json::json!({"@type": "resync"}));
                if !forward(resync.map(|it| vec![it]), &to).await {
                    return;
                }
            }
            Err(failure) if super::is_transient(&failure) => {
                tokio::time::sleep(limits::FEED_POLL_INTERVAL).await;
            }
            Err(failure) if failure.code == ErrorCode::Unauthorized => {
                let _nobody_listens = to.send(SubscriptionEvent::Ended(failure)).await;
                return;
            }
            Err(failure) => {
                tracing::debug!(%failure, "stopped following a workspace");
                return;
            }
        }
    }
}
