//! A socket's subscription to all workspaces that its user may read.
//!
//! Each root of a workspace is followed by a separate task, and all tasks feed one event queue.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, RecordId};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::account_events::{forward_account, forward_inbox};
use crate::app::Caller;
use crate::auth::rights::{ReadAccount, ReadTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::rest::changes::{IdPlacement, message};
use crate::service::feed::{FeedPoll, Follower};

/// A message from a workspace task to the socket.
pub(super) enum SubscriptionEvent {
    /// An event, serialized as JSON.
    Event(String),
    /// The user can open other workspaces than before.
    WorkspacesChanged,
    /// The user's credentials are no longer valid.
    Ended(Failure),
}

/// The workspaces that one socket follows. Dropping it aborts their tasks.
pub(super) struct Subscription {
    caller: Caller,
    tasks: JoinSet<()>,
    /// The tasks by workspace and root entry.
    followed: BTreeMap<(RecordId, Bytes), AbortHandle>,
    inboxes: BTreeSet<DatasourceId>,
    events: mpsc::Receiver<SubscriptionEvent>,
    to_events: mpsc::Sender<SubscriptionEvent>,
    refreshed_at: Instant,
}

impl Subscription {
    /// Subscribes to all future changes.
    pub(super) async fn start(caller: Caller) -> Result<Self, Failure> {
        let (to_events, events) = mpsc::channel(limits::SOCKET_EVENTS);
        let (tasks, followed) = (JoinSet::new(), BTreeMap::new());
        let mut subscription = Self {
            caller,
            tasks,
            followed,
            inboxes: BTreeSet::new(),
            events,
            to_events,
            refreshed_at: Instant::now(),
        };
        subscription.follow_all().await?;
        let account = forward_account(subscription.caller.clone(), subscription.to_events.clone());
        subscription.tasks.spawn(account);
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
        self.follow_all().await
    }

    async fn follow_all(&mut self) -> Result<(), Failure> {
        let _may_read_inbox = self.caller.own::<ReadAccount>()?;
        for datasource in self.caller.view().datasources()? {
            let id = DatasourceId(datasource.id);
            if self.inboxes.insert(id) {
                self.tasks.spawn(forward_inbox(self.caller.clone(), id, self.to_events.clone()));
            }
        }
        self.followed.retain(|_, task| !task.is_finished());
        for root in self.caller.roots::<ReadTree>()?.into_iter().take(limits::SOCKET_WORKSPACES) {
            let key = (root.subject().id(), root.subject().root().base);
            if self.followed.contains_key(&key) {
                continue;
            }
            match self.caller.service().follow(root, None, self.caller.context()).await {
                Ok(follower) => {
                    let task = self.tasks.spawn(forward_changes(follower, self.to_events.clone()));
                    self.followed.insert(key, task);
                }
                // Retry this root at the next refresh, and follow the others in the meantime.
                Err(failure) => {
                    tracing::debug!(workspace = %key.0, %failure, "cannot follow a root");
                }
            }
        }
        Ok(())
    }
}

/// Forwards a workspace's changes until the user loses access or the receiver is dropped.
async fn forward_changes(mut follower: Follower, to: mpsc::Sender<SubscriptionEvent>) {
    loop {
        match follower.next(limits::FEED_CHANGES_DEFAULT, limits::FEED_HEARTBEAT).await {
            Ok(FeedPoll::Changes { changes, .. }) => {
                // Moves can make paths longer than clients may send. They would bloat the queue.
                for change in changes.iter().filter(|it| it.paths_bytes() <= 2 * limits::PATH_BYTES)
                {
                    let message = message(follower.place(), change, IdPlacement::Each);
                    let text =
                        serde_json::to_string(&message).expect("the message is serializable");
                    if to.send(SubscriptionEvent::Event(text)).await.is_err() {
                        return;
                    }
                }
            }
            // Events have no positions, so the client sees missed changes in its next listing.
            Ok(FeedPoll::ResyncRequired) => {}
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
