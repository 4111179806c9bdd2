//! Delivers the messages of one hook, one at a time, and stores its progress.
//!
//! Invariant: the progress is written only if it differs from the stored one. A hook that is idle,
//! or that keeps failing in the same way, therefore writes nothing.

use std::time::Duration;

use skep_metadata::wire::meta::v1::webhook_command::What;
use skep_metadata::wire::meta::v1::{Actor, WebhookProgress, WebhookRecord};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::outside::OutsideServer;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep};

use super::feed::{FeedStretch, FolderFeed, WebhookFault};
use super::message::WebhookMessage;
use super::receiver::WebhookReceiver;
use super::{command_for, limits};
use crate::app::App;
use crate::service::command_of;
use crate::service::history::feed::FeedPosition;
use crate::service::jobs::worker::cluster_context;
use crate::service::people::identity::record_id;

/// The state of a hook on the node that delivers it.
pub(super) struct WebhookDelivery {
    app: App,
    worker: WorkerHandle,
    record: WebhookRecord,
    progress: WebhookProgress,
    /// It is `None` unless it stands at the position of `progress`.
    feed: Option<FolderFeed>,
    receiver: Option<WebhookReceiver>,
    /// The end of the stretch that the receiver has not accepted.
    failed_end: Option<FeedPosition>,
    /// The most changes in the next message. It shrinks until the receiver can cope with one.
    changes_max: usize,
    reported_at: Option<Instant>,
}

impl WebhookDelivery {
    pub(super) fn new(app: App, record: WebhookRecord) -> Self {
        let progress = record.progress.clone().unwrap_or_default();
        Self {
            worker: app.service().metadata().worker(WorkerName::Webhooks),
            app,
            record,
            progress,
            feed: None,
            receiver: None,
            failed_end: None,
            changes_max: limits::MESSAGE_CHANGES as usize,
            reported_at: None,
        }
    }

    /// Runs until the future is dropped.
    pub(super) async fn run(mut self) {
        let mut pause = Duration::ZERO;
        loop {
            let retry_at = self.stored().map(|stored| stored.retry_at);
            let Err(fault) = Box::pin(self.deliver_next()).await else {
                pause = Duration::ZERO;
                self.report_if_due().await;
                continue;
            };
            let pause_max = match fault {
                WebhookFault::Refused(_) | WebhookFault::Unanswered(_) => {
                    OutsideServer::Webhook.count_failure();
                    limits::RETRY_PAUSE_MAX
                }
                WebhookFault::NoUser | WebhookFault::Unreadable(_) | WebhookFault::Sealed => {
                    limits::READ_PAUSE_MAX
                }
            };
            self.note(&fault);
            pause = (pause * 2).clamp(limits::RETRY_PAUSE_MIN, pause_max);
            let until = Instant::now() + pause;
            while Instant::now() < until && self.stored().map(|it| it.retry_at) == retry_at {
                self.report_if_due().await;
                sleep(limits::LOOK_INTERVAL).await;
            }
        }
    }

    async fn deliver_next(&mut self) -> Result<(), WebhookFault> {
        // A paused hook still looks for its first waiting change, so that its lag shows.
        if !self.worker.is_paused() {
            // Wait before the read, because the user's rights may end while a message waits.
            self.worker.admit(0).await;
        } else if self.progress.waiting_since != 0 {
            self.feed = None;
            sleep(limits::LOOK_INTERVAL).await;
            return Ok(());
        }
        let (feed, stretch) = self.read().await?;
        if let Some(message) = &stretch.message {
            // The worker is about to end this task if the hook is gone, or is another node's.
            let leads = self.app.service().metadata().is_leader(GroupId::SYSTEM).await;
            if !leads || self.stored().is_none() {
                sleep(limits::LOOK_INTERVAL).await;
                return Ok(());
            }
            self.note_waiting(message);
            if !self.worker.try_admit(1) {
                return Ok(());
            }
            let _busy = self.worker.busy();
            self.failed_end = Some(stretch.end);
            self.post(message).await?;
            self.worker.done(1);
        }
        self.failed_end = None;
        self.progress.is_failing = false;
        feed.name().clone_into(&mut self.progress.feed);
        self.progress.position = stretch.end.to_string();
        self.feed = feed.continues_at(stretch.end).then_some(feed);
        if !stretch.more {
            self.progress.waiting_since = 0;
            sleep(limits::GATHER_PAUSE).await;
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<(FolderFeed, FeedStretch), WebhookFault> {
        // An open follower also fails if the account or the workspace has merely changed.
        if let Some(mut feed) = self.feed.take()
            && let Ok(stretch) = feed.next(None, self.changes_max).await
        {
            return Ok((feed, stretch));
        }
        let reader = self.app.absent_caller(record_id(&self.record.user), "webhook").await?;
        let (reader, _account) = reader.ok_or(WebhookFault::NoUser)?;
        let mut feed = FolderFeed::open(&reader, &self.record, Some(&self.progress)).await?;
        drop(reader);
        let stretch = feed.next(self.failed_end, self.changes_max).await;
        let stretch = stretch.inspect_err(|failure: &Failure| {
            // The position is ahead of a datasource that was put back. The next attempt resyncs.
            if failure.code == ErrorCode::BadRequest {
                self.progress.position.clear();
            }
        })?;
        Ok((feed, stretch))
    }

    fn note_waiting(&mut self, message: &WebhookMessage) {
        match message.changes().first() {
            Some(oldest) => self.progress.waiting_since = oldest.stamp,
            None if self.progress.waiting_since == 0 => {
                self.progress.waiting_since = self.app.service().now_micros();
            }
            None => {}
        }
    }

    async fn post(&mut self, message: &WebhookMessage) -> Result<(), WebhookFault> {
        let service = self.app.service();
        let receiver =
            self.receiver.take().map_or_else(|| WebhookReceiver::of(service, &self.record), Ok)?;
        let begun = Instant::now();
        let posted = receiver.post(service, &self.record, message).await;
        let sent = message.changes().len();
        if posted.is_err() && sent > 0 {
            self.changes_max = sent.div_ceil(2);
        } else if sent == self.changes_max && begun.elapsed() < limits::GROWTH_ANSWER_MAX {
            self.changes_max = (sent + sent.div_ceil(2)).min(limits::MESSAGE_CHANGES as usize);
        }
        posted?;
        self.receiver = Some(receiver);
        self.progress.delivered_at = service.now_micros();
        Ok(())
    }

    fn note(&mut self, fault: &WebhookFault) {
        let error = fault.to_string();
        self.worker.failed(&error);
        if self.progress.is_failing && self.progress.last_error == error {
            return;
        }
        tracing::warn!(webhook = %record_id(&self.record.id), ?fault, "a webhook is failing");
        self.progress.is_failing = true;
        self.progress.last_error = error;
        self.progress.failed_at = self.app.service().now_micros();
    }

    async fn report_if_due(&mut self) {
        let Some(stored) = self.stored().and_then(|record| record.progress) else { return };
        if stored == self.progress {
            return;
        }
        let moved = WebhookProgress { position: self.progress.position.clone(), ..stored };
        let is_quiet = moved == self.progress;
        let interval =
            if is_quiet { limits::QUIET_REPORT_INTERVAL } else { limits::REPORT_INTERVAL };
        if self.reported_at.is_some_and(|at| at.elapsed() < interval) {
            return;
        }
        self.reported_at = Some(Instant::now());
        let context = cluster_context("webhook");
        let what = command_for(record_id(&self.record.id), What::Report(self.progress.clone()));
        let command = command_of(Actor::default(), 0, what, &context);
        let metadata = self.app.service().metadata();
        let reported = metadata.propose(GroupId::SYSTEM, command, context.deadline());
        if let Err(error) = Box::pin(reported).await {
            tracing::debug!(%error, "a webhook's progress will be stored later");
        }
    }

    fn stored(&self) -> Option<WebhookRecord> {
        let view = self.app.service().metadata().system_stale();
        view.webhook(record_id(&self.record.id)).ok().flatten()
    }
}
