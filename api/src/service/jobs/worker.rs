//! The job worker, which finds unclaimed jobs, claims them and runs them. Every node has one.

use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_admission::fair_share::Meter;
use skep_admission::out_of_line;
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    Actor, ClaimJob, ExpireTokens, IdentityCommand, JobCommand, JobRecord, JobState, PruneJobs,
    command, identity_command, job_command,
};
use skep_placement::ids::{GroupId, NodeId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::scanning::ContentScanner;
use skep_raft::workers::WorkerName;
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::claimed_job::{AbandonReason, ClaimedJob};
use super::leases::JobLeases;
use super::position::JobPosition;
use super::record::JobKind;
use super::schedule::JobSchedule;
use super::transfer::transfer_job;
use super::undo_job::{UndoWork, is_undo};
use super::{Service, job_id, leftovers, restore_job};
use crate::request::context::RequestContext;
use crate::service::command_of;
use crate::{limits, metrics};

/// The minimum interval between scans for jobs, however often the system group changes.
const SCAN_INTERVAL_MIN: Duration = Duration::from_millis(200);

/// Runs jobs on one node.
#[derive(Debug)]
pub struct Worker {
    service: Service,
    node: NodeId,
}

impl Worker {
    /// Creates a node's worker.
    ///
    /// Public: it reads and changes nothing.
    #[must_use]
    pub fn new(service: Service, node: NodeId) -> Self {
        Self { service, node }
    }

    /// Runs jobs until `stop` is cancelled, then releases unfinished jobs for other nodes to
    /// resume. The activity worker runs beside them.
    ///
    /// Public: each step of a job is authorized as the user who started the job.
    pub async fn run(self, stop: CancellationToken) {
        self.run_boxed(stop).await;
    }

    /// Compiles the work in this crate. See [`out_of_line`].
    fn run_boxed(self, stop: CancellationToken) -> BoxFuture<'static, ()> {
        out_of_line::boxed(move || async move {
            let activities = Box::pin(crate::service::activity::worker::run(&self.service));
            let shares = Box::pin(crate::service::sharing::sweep::run(&self.service));
            tokio::join!(
                self.run_jobs(stop.clone()),
                stop.run_until_cancelled(Box::pin(self.keep_sweeping())),
                stop.run_until_cancelled(activities),
                stop.run_until_cancelled(self.service.keep_scanning()),
                stop.run_until_cancelled(shares)
            );
        })
    }

    async fn run_jobs(&self, stop: CancellationToken) {
        let mut changed = self.service.metadata().watch_system();
        let mut running: JoinSet<RecordId> = JoinSet::new();
        let (mut schedule, mut leases) = (JobSchedule::default(), JobLeases::default());

        while !stop.is_cancelled() {
            changed.borrow_and_update();
            while let Some(ended) = running.try_join_next() {
                free_slot(&mut schedule, ended);
            }
            self.start_jobs(&mut running, &mut schedule, &mut leases, &stop).await;
            tokio::time::sleep(SCAN_INTERVAL_MIN).await;
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep(limits::JOB_SEARCH) => {}
                Ok(()) = changed.changed() => {}
                Some(ended) = running.join_next(), if !running.is_empty() => {
                    free_slot(&mut schedule, ended);
                }
            }
        }
        while running.join_next().await.is_some() {}
    }

    async fn start_jobs(
        &self,
        running: &mut JoinSet<RecordId>,
        schedule: &mut JobSchedule,
        leases: &mut JobLeases,
        stop: &CancellationToken,
    ) {
        // Interrupted jobs come first and then the oldest, so that new jobs cannot starve them.
        let filter =
            JobFilter { user: None, states: vec![JobState::Running, JobState::Queued], limit: 0 };
        let mut jobs = match self.service.metadata().system_stale().oldest_jobs(&filter) {
            Ok(jobs) => jobs,
            Err(error) => {
                tracing::error!(%error, "the jobs cannot be read");
                return;
            }
        };
        let worker = self.service.metadata().worker(WorkerName::Jobs);
        leases.retain_free(&mut jobs, self.service.now_micros(), Instant::now());
        worker.set_queue(jobs.len() as u64);
        while running.len() < limits::JOBS_AT_ONCE
            && !stop.is_cancelled()
            && let Some(job) = schedule.take_next(&mut jobs)
            && worker.try_admit(1)
        {
            let id = job_id(&job);
            let Some(claimed) = self.claim(&job).await else { continue };
            schedule.started(&job);
            let (service, node, stop) = (self.service.clone(), self.node, stop.clone());
            running.spawn(async move {
                work(service.clone(), node, claimed, stop.clone()).await;
                if let Some(Err(failure)) =
                    stop.run_until_cancelled(leftovers::delete(&service, id)).await
                {
                    tracing::info!(job = %id, %failure, "a job's leftovers will be deleted later");
                }
                id
            });
        }
    }

    async fn claim(&self, job: &JobRecord) -> Option<JobRecord> {
        let claim = ClaimJob {
            job: job.id.clone(),
            node: self.node.0,
            lease_seconds: limits::JOB_LEASE.as_secs(),
        };
        let what = command::What::Job(JobCommand { what: Some(job_command::What::Claim(claim)) });
        let command = command_of(Actor::default(), 0, what, &cluster_context("job-claim"));
        let deadline = Instant::now() + limits::METADATA_WAIT;
        match self.service.metadata().propose(GroupId::SYSTEM, command, deadline).await {
            Ok(proposed) => proposed.done.job,
            Err(error) => {
                // Another node was faster, or the cluster is unavailable. The next scan checks
                // again.
                tracing::debug!(job = %job_id(job), %error, "a job was not claimed");
                None
            }
        }
    }

    async fn keep_sweeping(&self) {
        let mut swept_until = 0;
        let mut applied = self.service.metadata().watch_system();
        loop {
            // Each deletion through REST leaves a job, so a busy group is swept sooner.
            let busy_at = *applied.borrow() + limits::HOUSEKEEPING_ENTRIES;
            let is_busy = async { applied.wait_for(|index| *index >= busy_at).await.is_ok() };
            tokio::select! {
                () = tokio::time::sleep(limits::HOUSEKEEPING) => {}
                true = is_busy => {}
            }
            self.sweep(&mut swept_until).await;
        }
    }

    /// Deletes leftovers, old jobs and expired tokens. Runs only on the system group's leader.
    async fn sweep(&self, swept_until: &mut u64) {
        if !self.service.metadata().is_leader(GroupId::SYSTEM).await {
            return;
        }
        if let Err(failure) = leftovers::sweep(&self.service, swept_until).await {
            tracing::info!(%failure, "the leftovers of jobs were not deleted; will retry later");
        }
        let prune = PruneJobs {
            retention_seconds: limits::JOB_RETENTION.as_secs(),
            limit: limits::HOUSEKEEPING_STEP,
        };
        let expire = ExpireTokens { limit: limits::HOUSEKEEPING_STEP };
        let sweeps = [
            command::What::Job(JobCommand { what: Some(job_command::What::Prune(prune)) }),
            command::What::Identity(IdentityCommand {
                what: Some(identity_command::What::ExpireTokens(expire)),
            }),
        ];
        for what in sweeps {
            // Repeat while each command deletes a full batch, until the deadline. After an upgrade,
            // the commands also drive the backfill of indexes, which an idle group would not end.
            let context = cluster_context("sweep");
            while Instant::now() < context.deadline() {
                let command = command_of(Actor::default(), 0, what.clone(), &context);
                let deadline = Instant::now() + limits::METADATA_WAIT;
                match self.service.metadata().propose(GroupId::SYSTEM, command, deadline).await {
                    Ok(step) if step.done.count >= u64::from(limits::HOUSEKEEPING_STEP) => {}
                    Ok(_)
                        if self.service.metadata().system_stale().is_backfilling() == Ok(true) => {}
                    Ok(_) => break,
                    Err(error) => {
                        tracing::info!(%error, "old jobs and tokens will be deleted later");
                        break;
                    }
                }
            }
        }
    }
}

fn free_slot(schedule: &mut JobSchedule, ended: Result<RecordId, JoinError>) {
    match ended {
        Ok(id) => schedule.ended(id),
        // The job's lease will expire, and any node, including this one, can claim it again.
        Err(error) => {
            tracing::error!(%error, "a job panicked");
            *schedule = JobSchedule::default();
        }
    }
}

/// Returns a context for commands that the cluster issues in its own name.
pub(crate) fn cluster_context(what: &str) -> RequestContext {
    RequestContext::new(what.into(), std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST))
}

/// Works on a claimed job until it ends, its lease is lost or the node stops.
async fn work(service: Service, node: NodeId, job: JobRecord, stop: CancellationToken) {
    let _counted = metrics::RunningJob::new();
    let worker = service.metadata().worker(WorkerName::Jobs);
    let _busy = worker.busy();
    let shares = service.metadata().shares();
    let meter = RecordId::try_from(job.account.as_ref())
        .map_or_else(|_no_account| Meter::new(shares), |id| Meter::of_account(shares, id));
    let position = JobPosition::parse(&job.position_json);
    let running =
        ClaimedJob::new(service, node, job, position.as_ref().cloned().unwrap_or_default());
    let result = tokio::select! {
        result = meter.run(Box::pin(steps(&running, position.is_ok()))) => result,
        dropped = running.keep_lease() => {
            let why = match dropped {
                AbandonReason::LeaseLost => "cancelled or claimed by another node",
                AbandonReason::LeaseEnded => "its lease could not be renewed",
            };
            tracing::info!(job = %running.id(), why, "abandoning a job on this node");
            return;
        }
        () = stop.cancelled() => return running.release().await,
    };
    metrics::job_ended(if result.is_ok() { "finished" } else { "failed" });
    worker.done(1);
    if let Err(failure) = &result {
        // The detail may name files that administrators cannot see.
        worker.failed(format_args!("job {} failed: {}", running.id(), failure.code.name()));
        tracing::warn!(job = %running.id(), %failure, "a job failed");
    }
    if let Err(error) = running.end(&result).await {
        tracing::warn!(
            job = %running.id(),
            %error,
            "could not record a job's result; another node will resume it"
        );
    }
}

async fn steps(running: &ClaimedJob, position_is_good: bool) -> Result<(), Failure> {
    if !position_is_good {
        return Err(Failure::new(
            ErrorCode::Internal,
            "the job's position cannot be read; it was written by a later version",
        ));
    }
    match JobKind::of(&running.job) {
        Some(JobKind::Copy) => transfer_job::run(running, JobKind::Copy).await,
        Some(JobKind::Move) => transfer_job::run(running, JobKind::Move).await,
        // These took effect before the job was created and must not be repeated.
        Some(JobKind::Delete | JobKind::Recycled | JobKind::Resync) => Ok(()),
        Some(JobKind::Restore) if is_undo(&running.job) => running.undo().await,
        Some(JobKind::Restore) if running.job.name == super::record::FROM_BIN.name => {
            super::bin_job::run(running).await
        }
        Some(JobKind::Restore) => restore_job::run(running).await,
        None => Err(Failure::new(
            ErrorCode::Unsupported,
            format!("this version does not know jobs named {}", running.job.name),
        )),
    }
}
