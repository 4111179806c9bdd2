//! The progress and the lease of a job that this node has claimed, which means that it took the
//! lease in order to run the job.
//!
//! Invariant: work continues only while the lease is held. If the lease is lost or cannot be
//! renewed in time, the work is abandoned immediately. This is safe because every step is
//! idempotent.

use std::sync::Mutex;
use std::time::Duration;

use skep_metadata::wire::meta::v1::{
    Actor, JobCommand, JobRecord, JobState, ReportJob, command, job_command,
};
use skep_placement::ids::{GroupId, NodeId, RecordId};
use skep_ports::error_code::Failure;
use skep_raft::errors::ProposeError;
use tokio::time::Instant;

use super::position::JobPosition;
use super::record::JobKind;
use super::submitted::StoredConditions;
use super::transfer::work::ItemProgress;
use super::{Service, job_id};
use crate::app::remote_or_unspecified;
use crate::limits;
use crate::request::context::RequestContext;
use crate::request::facts;
use crate::service::{command_of, id_bytes};

/// The progress to include in the next report.
#[derive(Clone, Debug, Default)]
struct ReportedProgress {
    position: JobPosition,
    permille: u64,
    /// The current item's share of the whole job, in permille.
    share: u64,
    message: String,
}

/// A job whose lease this node holds.
#[derive(Debug)]
pub(crate) struct ClaimedJob {
    service: Service,
    node: NodeId,
    /// The job record at the time of the claim.
    pub(crate) job: JobRecord,
    submitted: StoredConditions,
    progress: Mutex<ReportedProgress>,
    work: ItemProgress,
}

/// The reason why this node abandoned an unfinished job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AbandonReason {
    /// The job was cancelled, or claimed by another node.
    LeaseLost,
    /// The lease could not be renewed in time.
    LeaseEnded,
}

/// Public: these change only the job's own record, under its lease.
impl ClaimedJob {
    pub(crate) fn new(
        service: Service,
        node: NodeId,
        job: JobRecord,
        position: JobPosition,
    ) -> Self {
        let progress = ReportedProgress {
            position,
            permille: job.progress_permille,
            share: 0,
            message: job.message.clone(),
        };
        let submitted = StoredConditions::in_parameters(&job.parameters_json);
        Self {
            service,
            node,
            job,
            submitted,
            progress: Mutex::new(progress),
            work: ItemProgress::default(),
        }
    }

    pub(crate) fn service(&self) -> &Service {
        &self.service
    }

    pub(crate) fn id(&self) -> RecordId {
        job_id(&self.job)
    }

    pub(crate) fn position(&self) -> JobPosition {
        self.progress.lock().expect("no holder of this lock panics").position.clone()
    }

    /// Updates the position in memory. The next report persists it.
    pub(crate) fn set_position(&self, position: JobPosition) {
        self.progress.lock().expect("no holder of this lock panics").position = position;
    }

    /// Sets the progress and message that users see.
    pub(crate) fn show(&self, permille: u64, message: String) {
        let mut progress = self.progress.lock().expect("no holder of this lock panics");
        (progress.permille, progress.share) = (permille.min(1_000), 0);
        progress.message = message;
    }

    /// Starts reporting on an item that begins at `permille` and makes up `share` permille of the
    /// job.
    pub(crate) fn show_item(&self, permille: u64, share: u64, message: String) {
        self.show(permille, message);
        self.work.begin(0, 0);
        self.progress.lock().expect("no holder of this lock panics").share = share;
    }

    /// Returns the current item's progress counter.
    pub(super) fn work(&self) -> &ItemProgress {
        &self.work
    }

    /// Returns the completion message, if the job set one.
    fn final_message(&self) -> Option<String> {
        let progress = self.progress.lock().expect("no holder of this lock panics");
        (progress.permille == 1_000 && !progress.message.is_empty())
            .then(|| progress.message.clone())
    }

    /// Returns a context for one step's commands, with the original request's address and lock
    /// tokens.
    pub(crate) fn context(&self) -> RequestContext {
        let id = format!("job-{}", self.id());
        let remote = remote_or_unspecified(self.job.from.parse().ok());
        RequestContext::with_facts(id.into(), remote, facts::of_job(&self.job))
            .with_conditions(self.submitted.tokens_only())
            .waiting(limits::JOB_READ_WAIT)
    }

    /// Returns true if copied files keep their ETags.
    pub(super) fn keeps_version_ids(&self) -> bool {
        self.submitted.keeps_version_ids
    }

    pub(super) fn inherits(&self) -> bool {
        self.submitted.inherits
    }

    /// Returns the context for the command that makes the result visible. It carries all conditions
    /// of the original request.
    pub(crate) fn commit_context(&self) -> RequestContext {
        let mut context = self.context().with_conditions(self.submitted.whole());
        context.keeps_version_ids = self.keeps_version_ids();
        // A restore that runs twice would undo whatever users wrote after the first run, so it must
        // be applied at most once.
        let is_restore = JobKind::of(&self.job) == Some(JobKind::Restore);
        if is_restore { context.at_most_once(self.id()) } else { context }
    }

    /// Persists the position now. Call this before a step that must be known to any node that
    /// resumes the job. It fails if the job was stopped or has another owner.
    pub(crate) async fn save(&self) -> Result<(), Failure> {
        self.report_with_retries(self.report_of(JobState::Running, None))
            .await
            .map_err(Failure::from)
    }

    /// Renews the lease until it is lost.
    pub(crate) async fn keep_lease(&self) -> AbandonReason {
        let mut expires = Instant::now() + limits::JOB_LEASE;
        loop {
            tokio::time::sleep(limits::JOB_REPORT).await;
            let asked = Instant::now();
            match self.report(self.report_of(JobState::Running, None)).await {
                Ok(()) => expires = asked + limits::JOB_LEASE,
                Err(ProposeError::Rejected(_)) => return AbandonReason::LeaseLost,
                // Stop before the lease expires, so that no other node claims the job while this
                // one is still working.
                Err(_) if Instant::now() + limits::JOB_REPORT >= expires => {
                    return AbandonReason::LeaseEnded;
                }
                Err(_) => {}
            }
        }
    }

    /// Records the job's result, retrying while the cluster is unavailable.
    pub(crate) async fn end(&self, result: &Result<(), Failure>) -> Result<(), ProposeError> {
        let report = match result {
            Ok(()) => self.report_of(
                JobState::Finished,
                Some(self.final_message().unwrap_or_else(|| super::DONE.to_owned())),
            ),
            Err(failure) => {
                let report = self.report_of(JobState::Failed, Some(failure.to_string()));
                ReportJob { failure: failure.code.name().to_owned(), ..report }
            }
        };
        self.report_with_retries(report).await
    }

    async fn report_with_retries(&self, report: ReportJob) -> Result<(), ProposeError> {
        let mut tries = 0;
        loop {
            match self.report(report.clone()).await {
                Err(
                    ProposeError::Unavailable { .. }
                    | ProposeError::TooBusy
                    | ProposeError::Unknown { .. },
                ) if tries < limits::JOB_TRIES => {
                    tries += 1;
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                other => return other,
            }
        }
    }

    /// Requeues the job, so that another node can resume it.
    pub(crate) async fn release(&self) {
        if let Err(error) = self.report(self.report_of(JobState::Queued, None)).await {
            tracing::info!(
                job = %self.id(),
                %error,
                "could not release a job; its lease will expire"
            );
        }
    }

    fn report_of(&self, state: JobState, message: Option<String>) -> ReportJob {
        let mut progress = self.progress.lock().expect("no holder of this lock panics").clone();
        if matches!(state, JobState::Finished | JobState::Failed) {
            // Only resuming needs this path. It can be long, and every listing reads the record.
            progress.position.after.clear();
        }
        let mut message = message.unwrap_or(progress.message);
        message.truncate(message.floor_char_boundary(limits::JOB_MESSAGE_BYTES));
        ReportJob {
            job: id_bytes(self.id().0),
            node: self.node.0,
            lease_number: self.job.lease_number,
            lease_seconds: limits::JOB_LEASE.as_secs(),
            state: state.into(),
            progress_permille: if state == JobState::Finished {
                1_000
            } else {
                (progress.permille + self.work.part_of(progress.share)).min(999)
            },
            message,
            position_json: progress.position.to_json(),
            failure: String::new(),
        }
    }

    async fn report(&self, report: ReportJob) -> Result<(), ProposeError> {
        let what = command::What::Job(JobCommand { what: Some(job_command::What::Report(report)) });
        let command = command_of(Actor::default(), 0, what, &self.context());
        let deadline = Instant::now() + limits::METADATA_WAIT;
        self.service.metadata().propose(GroupId::SYSTEM, command, deadline).await.map(|_done| ())
    }
}
