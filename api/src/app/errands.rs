//! Background work that uses a user's rights without a request from that user: mailing inbox
//! notices, archiving the audit log, and synchronizing connectors. It also closes the copies that
//! earlier releases left beside restricted files.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_metadata::state::rights::Facts;
use skep_metadata::wire::meta::v1::UserRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;
use tokio_util::sync::CancellationToken;

use super::features::WithConnectors;
use super::{App, Caller};
use crate::auth::authenticator::SignedIn;
use crate::service::access::file_rules::old_copies;
use crate::service::activity::digest;
use crate::service::audit::archive;
use crate::service::jobs::worker::cluster_context;

impl App {
    /// Does all errands until `stop` is cancelled.
    pub async fn run_errands(self, interval: Duration, stop: CancellationToken) {
        self.run_errands_boxed(interval, stop).await;
    }

    /// Compiles the work in this crate. See [`out_of_line`].
    fn run_errands_boxed(
        self,
        interval: Duration,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        out_of_line::boxed(move || async move {
            let mails = Box::pin(self.repeat(WorkerName::Mail, interval, || self.mail_notices()));
            let days =
                Box::pin(self.repeat(WorkerName::AuditArchive, interval, || self.archive_audit()));
            let people =
                Box::pin(self.repeat(WorkerName::Connectors, interval, || self.sync_connectors()));
            let copies =
                Box::pin(self.repeat(WorkerName::Shares, interval, || self.close_old_copies()));
            tokio::join!(
                stop.run_until_cancelled(copies),
                stop.run_until_cancelled(mails),
                stop.run_until_cancelled(people),
                stop.run_until_cancelled(days)
            );
        })
    }

    /// Queues the mails about notices that are due.
    ///
    /// # Errors
    /// A group is unavailable, or the mail queue is full. The notices stay due.
    pub async fn mail_notices(&self) -> Result<(), Failure> {
        if self.service().metadata().worker(WorkerName::Mail).is_paused() {
            return Ok(());
        }
        digest::queue_due(self).await
    }

    /// Archives the audit lines of the days that have ended, if this node leads the system group.
    ///
    /// # Errors
    /// A file cannot be written. Its lines stay in the audit log until it can.
    pub async fn archive_audit(&self) -> Result<(), Failure> {
        let worker = self.service().metadata().worker(WorkerName::AuditArchive);
        while archive::write_next_day(self, &worker).await? {}
        Ok(())
    }

    /// Closes the copies beside restricted files, if that is due after an upgrade and this node
    /// leads the system group.
    ///
    /// # Errors
    /// A group is unavailable. The next call continues the work.
    pub async fn close_old_copies(&self) -> Result<(), Failure> {
        while Box::pin(old_copies::advance(self.service())).await? {}
        Ok(())
    }

    /// Synchronizes the connectors that are due, if this node leads the system group.
    ///
    /// # Errors
    /// A directory cannot be read, or unusually many people seem to have left it.
    pub async fn sync_connectors(&self) -> Result<(), Failure> {
        self.sync_due_connectors().await
    }

    /// Returns a caller that acts for a user outside a request, so it has no address and no client.
    /// A disabled or deleted user gets none.
    pub(crate) async fn absent_caller(
        &self,
        user: RecordId,
        purpose: &str,
    ) -> Result<Option<(Caller, UserRecord)>, Failure> {
        let context = cluster_context(purpose);
        let view = self.service().metadata().system(context.deadline()).await?;
        let Some(account) = view.user(user)?.filter(|user| !user.disabled) else { return Ok(None) };
        let now_micros = self.authenticator().now_micros(&view)?;
        let who = SignedIn::named(&view, &account.login)?
            .with_facts(Facts { now_micros, ..Facts::default() });
        Ok(Some((Caller::new(self.clone(), Arc::new(who), view, context), account)))
    }

    async fn repeat<F: Future<Output = Result<(), Failure>>>(
        &self,
        name: WorkerName,
        interval: Duration,
        errand: impl Fn() -> F,
    ) {
        let worker = self.service().metadata().worker(name);
        loop {
            tokio::time::sleep(interval).await;
            if let Err(failure) = errand().await {
                tracing::warn!(worker = name.as_str(), %failure, "the work will be tried again");
                worker.failed(failure);
            }
        }
    }
}
