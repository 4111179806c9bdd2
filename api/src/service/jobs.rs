//! Jobs are work that outlives a request. Each job is a record in the system group with an owner,
//! lease, state, progress and position, so that any node can resume it.

use bytes::Bytes;
use skep_metadata::state::rights::gate::Rules;
use skep_metadata::system_view::{JobFilter, SystemView};
use skep_metadata::wire::meta::v1::{
    CancelJob, CreateJob, JobCommand, JobRecord, JobState, RequestFacts, TokenKind, command,
    job_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::{Service, id_bytes};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{
    Account, Action, Administer, Authorized, ChangeJob, Cluster, Job, ReadAccount, ReadContent,
    ReadJob, Subject, WriteTree,
};
use crate::limits;
use crate::request::account;
use crate::request::context::RequestContext;
use crate::request::facts::for_job;
use crate::request::read_ids;
use crate::service::files::transfer::TransferRequest;
use crate::service::files::transfer::check_move;
use crate::service::history::restore::RestorePoint;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;
use crate::service::scan_turns::ScanKind;

mod backlog;
pub(crate) mod bin_job;
mod claimed_job;
pub(in crate::service) mod homes;
mod leases;
mod leftovers;
mod outcome;
mod plan;
mod position;
pub mod record;
mod recoveries;
mod repeat;
mod restore_job;
mod schedule;
pub(crate) mod scheduler;
mod steps;
mod submitted;
mod transfer;
pub(crate) mod undo_job;
mod unrestricted;
pub mod worker;

pub(crate) use homes::home_move::HomeMove;
pub(crate) use outcome::{failure_of, has_failed_cleanly, has_overwritten, has_skipped};
pub(crate) use plan::{StepState, plan_of};

use backlog::check_backlog;
use submitted::StoredConditions;

pub use record::{JobKind, RestoreParameters, TransferParameters, job_name, parse_job_name};
pub use transfer::switch_over::switch_overs;

/// The points at which a crash test can end the process while a home moves to another part.
pub const FAILPOINTS: &[&str] = &["home-closed", "home-before-removal", "home-before-switch"];

/// The message of a finished job that has nothing more to say.
const DONE: &str = "done";

/// The sources of a copy or move, each with its proof.
#[derive(Debug)]
pub enum TransferSources {
    /// Sources to copy, which requires read access to their contents.
    Copy(Vec<Authorized<ReadContent, Place>>),
    /// Sources to move, which requires write access.
    Move(Vec<Authorized<WriteTree, Place>>),
}

/// A job that a request has asked for.
#[derive(Debug)]
pub struct QueuedJob {
    /// The job as it was created.
    pub job: JobRecord,
    /// True if an earlier request with the same idempotency key created the job.
    pub is_replayed: bool,
}

impl TransferSources {
    fn kind(&self) -> JobKind {
        match self {
            Self::Copy(_) => JobKind::Copy,
            Self::Move(_) => JobKind::Move,
        }
    }

    fn places(&self) -> Vec<&Place> {
        match self {
            Self::Copy(proofs) => proofs.iter().map(Authorized::subject).collect(),
            Self::Move(proofs) => proofs.iter().map(Authorized::subject).collect(),
        }
    }

    fn paths(&self) -> Vec<String> {
        self.places().iter().map(|place| place.path().to_string()).collect()
    }
}

impl Service {
    /// Queues a copy or a move. When the job runs, it rechecks the user's rights for each item.
    /// Only `target_parent`, `target_folder` and `node_ids` are taken from `sent`.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] for no sources or too many; [`ErrorCode::Unavailable`],
    /// [`ErrorCode::Unknown`].
    pub async fn queue_transfer(
        &self,
        target: Authorized<WriteTree, Place>,
        sources: TransferSources,
        sent: TransferParameters,
        context: &RequestContext,
    ) -> Result<JobRecord, Failure> {
        let TransferParameters { target_parent, target_folder, node_ids, .. } = sent;
        if !node_ids.is_empty() && node_ids.len() != sources.places().len() {
            return Err(Failure::new(ErrorCode::BadRequest, "nodeIds: send one for each node"));
        }
        for id in node_ids.iter().chain([&target_folder]) {
            crate::service::files::tree::same_entry(id)?;
        }
        let parameters = TransferParameters {
            target_parent,
            target_folder,
            node_ids,
            ..TransferParameters::default()
        };
        Ok(self.queue(target, sources, parameters, context).await?.job)
    }

    /// Queues a conditional copy or move of one item to an exact path. With `overwrite`, an
    /// existing target is replaced atomically.
    ///
    /// # Errors
    /// As [`Service::queue_transfer`].
    pub async fn queue_one(
        &self,
        target: Authorized<WriteTree, Place>,
        source: TransferSources,
        request: TransferRequest,
        context: &RequestContext,
    ) -> Result<QueuedJob, Failure> {
        let parameters = TransferParameters {
            overwrite: request.overwrite,
            condition: request.condition.map(Into::into),
            target_condition: request.target_condition.map(Into::into),
            ..TransferParameters::default()
        };
        self.queue(target, source, parameters, context).await
    }

    async fn queue(
        &self,
        target: Authorized<WriteTree, Place>,
        sources: TransferSources,
        parameters: TransferParameters,
        context: &RequestContext,
    ) -> Result<QueuedJob, Failure> {
        let nodes = sources.paths();
        if nodes.is_empty() || nodes.len() > limits::PATHS_PER_REQUEST {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("nodes: name 1 to {} paths", limits::PATHS_PER_REQUEST),
            ));
        }
        if nodes.len() > 1 && !parameters.target_parent {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                "targetParent: must be true when there are several nodes",
            ));
        }
        let across = sources
            .places()
            .iter()
            .any(|place| place.datasource() != target.subject().datasource());
        if across && context.conditions.fence != 0 {
            let why = "X-Skep-Fence: a fencing number applies to one datasource, but this \
                       transfer involves two; send only X-Skep-Lock-Token";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let kind = sources.kind();
        if kind == JobKind::Move {
            sources
                .places()
                .into_iter()
                .filter(|from| from.is_share())
                .try_for_each(|from| check_move(from, target.subject()))?;
        }
        let label = transfer_label(kind, nodes.len());
        let mut submitted = StoredConditions::of(&context.conditions);
        submitted.keeps_version_ids = context.keeps_version_ids;
        submitted.inherits = true;
        let mut parameters = TransferParameters {
            nodes,
            target: target.subject().path().to_string(),
            submitted,
            ..parameters
        };
        self.pin_entries(&target, sources, &mut parameters, context).await?;
        self.create_job(&target, kind, label, parameters.to_json(), context).await
    }

    /// Records a job for a deletion or recycle bin restore that has already happened, for clients
    /// that expect a job to wait on.
    ///
    /// # Errors
    /// [`ErrorCode::Unavailable`], [`ErrorCode::Unknown`].
    pub async fn record_finished_job(
        &self,
        proof: Authorized<WriteTree, Place>,
        kind: JobKind,
        items: usize,
        context: &RequestContext,
    ) -> Result<JobRecord, Failure> {
        let verb = if kind == JobKind::Recycled { "Restoring" } else { "Deleting" };
        let label =
            if items == 1 { format!("{verb} 1 item") } else { format!("{verb} {items} items") };
        Ok(self.create_job(&proof, kind, label, String::new(), context).await?.job)
    }

    /// Queues a restore of a file or folder to the stamp `at`. The job rechecks the rights when it
    /// runs. `former` is the path that the entry had then, if it is another one.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] for an instant in the future; [`ErrorCode::Unavailable`],
    /// [`ErrorCode::Unknown`].
    pub async fn queue_restore(
        &self,
        proof: Authorized<WriteTree, Place>,
        former: Option<String>,
        RestorePoint { at, into_shares }: RestorePoint,
        context: &RequestContext,
    ) -> Result<JobRecord, Failure> {
        self.check_restore_instant(proof.subject(), at).await?;
        let path = proof.subject().path().to_string();
        let label = format!("Restoring {path} to {}", crate::service::paths::instant::show(at));
        let parameters = RestoreParameters {
            node: path,
            former,
            at,
            into_shares,
            home_of: None,
            by_operator: false,
            submitted: StoredConditions::of(&context.conditions),
        };
        let json = parameters.to_json();
        Ok(self.create_job(&proof, JobKind::Restore, label, json, context).await?.job)
    }

    /// Lists the jobs of an account, newest first.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn jobs_of(
        &self,
        proof: Authorized<ReadAccount, Account>,
        view: &SystemView,
        limit: usize,
    ) -> Result<Vec<JobRecord>, Failure> {
        newest_first(
            view,
            JobFilter {
                user: Some(proof.subject().0),
                states: Vec::new(),
                limit: limit.min(limits::JOBS_LISTED),
            },
        )
    }

    /// Lists everybody's jobs, newest first, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn all_jobs(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        limit: usize,
    ) -> Result<Vec<JobRecord>, Failure> {
        newest_first(
            view,
            JobFilter { user: None, states: Vec::new(), limit: limit.min(limits::JOBS_LISTED) },
        )
    }

    /// Returns one job.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if the job has been pruned.
    pub fn job(
        &self,
        proof: Authorized<ReadJob, Job>,
        view: &SystemView,
    ) -> Result<JobRecord, Failure> {
        let id = proof.subject().0;
        view.job(id)?.ok_or_else(|| Failure::not_found(&id.to_string()))
    }

    /// Cancels a job. Completed work is not undone.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::Conflict`] if it has already ended;
    /// [`ErrorCode::Unknown`].
    pub async fn cancel_job(
        &self,
        proof: Authorized<ChangeJob, Job>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let cancel = job_command::What::Cancel(CancelJob { job: id_bytes(proof.subject().0.0) });
        let what = command::What::Job(JobCommand { what: Some(cancel) });
        self.propose(&proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }

    /// Waits until a job ends or the deadline passes, and returns its latest record.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if the job has been pruned.
    pub async fn wait_for_job(
        &self,
        proof: Authorized<ReadJob, Job>,
        until: Instant,
    ) -> Result<JobRecord, Failure> {
        self.job_when_ended(proof.subject().0, until).await
    }

    async fn job_when_ended(&self, id: RecordId, until: Instant) -> Result<JobRecord, Failure> {
        let mut changed = self.metadata().watch_system();
        loop {
            read_ids::forget();
            changed.borrow_and_update();
            let job = self
                .metadata()
                .system_stale()
                .job(id)?
                .ok_or_else(|| Failure::not_found(&id.to_string()))?;
            if has_ended(&job) {
                return Ok(job);
            }
            match tokio::time::timeout_at(until, changed.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) | Err(_) => return Ok(job),
            }
        }
    }

    async fn create_job<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        kind: impl Into<record::NamedKind>,
        label: String,
        parameters_json: String,
        context: &RequestContext,
    ) -> Result<QueuedJob, Failure> {
        let record::NamedKind { kind, name } = kind.into();
        let identity = proof.who().identity();
        if identity.link {
            return Err(Failure::new(ErrorCode::Forbidden, "visitors of a link cannot start jobs"));
        }
        let mut token = Bytes::new();
        let request = &proof.who().facts().request;
        let mut facts = RequestFacts { cookies: String::new(), ..RequestFacts::clone(request) };
        let is_large = parameters_json.len() > limits::LARGE_JOB_BYTES;
        // The turn is held until the job is stored, so that the next job's check counts this one.
        let _turn = match kind.has_work() {
            true => Some(self.scan_turns().wait(ScanKind::JobBacklog).await?),
            false => None,
        };
        // The backlog must include the job of the previous turn.
        read_ids::forget();
        let (context, account) = (&context.continued(), account::bytes());
        if kind.has_work() {
            let view = self.metadata().system(context.deadline()).await?;
            token = binding_token(&view, proof.who())?;
            if Rules::of(&view)?.need_cookies_for_files() {
                facts.cookies.clone_from(&request.cookies);
            }
            account::run_blocking(move || check_backlog(&view, &account, kind, is_large)).await?;
        }
        let is_finished = !kind.has_work();
        let job = JobRecord {
            id: id_bytes(self.draw_id()),
            name: name.to_owned(),
            label,
            user: Bytes::copy_from_slice(&identity.user.0),
            login: identity.login.clone(),
            parameters_json,
            state: if is_finished { JobState::Finished } else { JobState::Queued }.into(),
            message: if is_finished { DONE.to_owned() } else { String::new() },
            rights_index: proof.index(),
            scopes: identity.scopes.clone(),
            facts: Some(for_job(facts, self.metadata().level())),
            token,
            user_revision: identity.revision,
            credential: proof.who().credential(),
            ..JobRecord::default()
        };
        let what = command::What::Job(JobCommand {
            what: Some(job_command::What::Create(CreateJob { job: Some(job.clone()) })),
        });
        let proposed = self.propose(proof, GroupId::SYSTEM, what, context).await?;
        Ok(QueuedJob { job: proposed.done.job.unwrap_or(job), is_replayed: proposed.done.replayed })
    }
}

fn transfer_label(kind: JobKind, items: usize) -> String {
    let verb = if kind == JobKind::Copy { "Copying" } else { "Moving" };
    if items == 1 { format!("{verb} 1 item") } else { format!("{verb} {items} items") }
}

/// Returns the hash of the token whose expiry or revocation stops a new job, if any. A job outlives
/// the session that started it, so that people need not stay signed in. A new password or a first
/// second factor stops it.
fn binding_token(view: &SystemView, who: &SignedIn) -> Result<Bytes, Failure> {
    let Some(hash) = who.token_hash() else { return Ok(Bytes::new()) };
    let token = view.token_by_hash(&hash)?;
    let is_session =
        token.is_some_and(|token| matches!(token.kind(), TokenKind::Session | TokenKind::Access));
    Ok(if is_session { Bytes::new() } else { Bytes::copy_from_slice(&hash) })
}

fn newest_first(view: &SystemView, filter: JobFilter) -> Result<Vec<JobRecord>, Failure> {
    use JobState::{Cancelled, Failed, Finished, Queued, Running};
    let mut jobs = Vec::new();
    // Each state is read separately, so that old finished jobs do not hide a new failure.
    for state in [Running, Queued, Finished, Failed, Cancelled] {
        let (user, limit) = (filter.user, filter.limit);
        jobs.extend(view.jobs(&JobFilter { user, states: vec![state], limit })?);
    }
    jobs.sort_by_key(|job| (has_ended(job), std::cmp::Reverse(job.changed_at)));
    jobs.truncate(filter.limit);
    jobs.sort_by_key(|job| std::cmp::Reverse(job.created_at));
    Ok(jobs)
}

/// Returns the unfinished jobs that restore or copy from the past. They may need the contents of
/// deleted files.
///
/// Public: it reveals only the ids of jobs.
///
/// # Errors
/// [`ErrorCode::Internal`] for a damaged record.
pub fn readers_of_the_past(view: &SystemView) -> Result<Vec<RecordId>, Failure> {
    let mut readers = Vec::new();
    let states = vec![JobState::Queued, JobState::Running];
    for job in view.jobs(&JobFilter { user: None, states, limit: 0 })? {
        let reads_the_past = match JobKind::of(&job) {
            Some(JobKind::Restore) => true,
            Some(JobKind::Copy) => {
                let whole = view.job(job_id(&job))?.unwrap_or_default();
                let is_past = |node: &String| {
                    node.split('/').next().is_some_and(|workspace| workspace.contains('@'))
                };
                TransferParameters::from_json(&whole.parameters_json)?.nodes.iter().any(is_past)
            }
            Some(JobKind::Move | JobKind::Delete | JobKind::Recycled | JobKind::Resync) | None => {
                false
            }
        };
        if reads_the_past {
            readers.push(job_id(&job));
        }
    }
    Ok(readers)
}

pub(crate) fn has_ended(job: &JobRecord) -> bool {
    matches!(job.state(), JobState::Finished | JobState::Failed | JobState::Cancelled)
}

pub(crate) fn job_id(job: &JobRecord) -> RecordId {
    record_id(&job.id)
}
