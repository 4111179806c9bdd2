//! The life cycle of jobs: create, claim under a lease, report progress, finish and prune.
//!
//! Invariant: each claim increments the lease number, and only the holder of the highest number can
//! update the job. If two nodes believe that they own a job, one is rejected.

use skep_placement::ids::{GroupId, Stamp};

use crate::keys::{GroupKey, JobByStateKey, JobKey};
use crate::level::Level;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    CancelJob, ClaimJob, CreateJob, DismissJob, Done, JobEvent, JobEventKind, JobRecord, JobState,
    PruneJobs, RejectionCode, ReportJob,
};

/// The terminal states of a job.
const ENDED: [JobState; 3] = [JobState::Finished, JobState::Failed, JobState::Cancelled];

/// The name of the jobs that only record a deletion.
const DELETION: &str = "delete";

impl JobRecord {
    /// Returns true if the job can be run again: it has ended early, still has its parameters, and
    /// has not been repeated yet.
    #[must_use]
    pub fn can_be_repeated(&self) -> bool {
        matches!(self.state(), JobState::Failed | JobState::Cancelled)
            && !self.parameters_json.is_empty()
            && self.log.last().is_none_or(|event| event.kind() != JobEventKind::Repeated)
    }

    /// Returns the job's key in the index by state.
    pub(crate) fn by_state(&self, key: &JobKey) -> JobByStateKey {
        let since = if ENDED.contains(&state(self)) { self.changed_at } else { self.created_at };
        JobByStateKey {
            state: JobByStateKey::number(state(self)),
            since: Stamp(since),
            job: key.job,
        }
    }
}

/// Creates a job in the queued state, or the record of a change that is already finished.
pub(super) fn create(transaction: &mut Transaction<'_>, command: &CreateJob) -> Result<Done, Stop> {
    let given = required(command.job.as_ref(), "job")?;
    let key = JobKey { job: id(&given.id, "job id")? };
    if given.name.is_empty() {
        return Err(invalid("a job needs a name"));
    }
    text(&given.name, "name", limits::NAME_BYTES_MAX)?;
    text(&given.label, "label", limits::TEXT_BYTES_MAX)?;
    text(&given.login, "login", limits::NAME_BYTES_MAX)?;
    text(&given.parameters_json, "parameters", limits::JOB_TEXT_BYTES_MAX)?;
    if !matches!(given.user.len(), 0 | 16) {
        return Err(invalid("the user id is malformed"));
    }
    if transaction.get(&key)?.is_some() {
        return Err(refuse(
            RejectionCode::AlreadyExists,
            format!("a job {} already exists", key.job),
        ));
    }
    if !given.repeats.is_empty() {
        mark_repeated(transaction, &given.repeats)?;
    }
    let stamp = transaction.stamp();
    let system = transaction.get(&GroupKey { group: GroupId::SYSTEM })?;
    let mut job = JobRecord {
        id: given.id.clone(),
        name: given.name.clone(),
        label: given.label.clone(),
        user: given.user.clone(),
        login: given.login.clone(),
        parameters_json: given.parameters_json.clone(),
        state: JobState::Queued.into(),
        created_at: stamp,
        changed_at: stamp,
        rights_index: transaction.rights_index(),
        from: transaction.client_address().to_owned(),
        scopes: given.scopes.clone(),
        facts: given.facts.clone(),
        token: given.token.clone(),
        credential: given.credential,
        user_revision: given.user_revision,
        account: transaction.account_bytes(),
        repeats: given.repeats.clone(),
        generation: system.map_or(0, |system| system.generation),
        ..JobRecord::default()
    };
    log(transaction, &mut job, JobEventKind::Queued);
    if given.state() == JobState::Finished && transaction.level() >= Level::THREE {
        text(&given.message, "message", limits::JOB_TEXT_BYTES_MAX)?;
        job.message.clone_from(&given.message);
        job.progress_permille = 1_000;
        give_up(transaction, &mut job, JobState::Finished);
    }
    write(transaction, &key, None, &job);
    // The result may be stored for a day, and the caller knows the parameters.
    job.parameters_json.clear();
    Ok(Done { created: true, job: Some(job), ..Done::default() })
}

/// Records that a job is run again. This works only once, so that no item is copied twice.
fn mark_repeated(transaction: &mut Transaction<'_>, job: &[u8]) -> Result<(), Stop> {
    let (key, mut job) = existing(transaction, job)?;
    if !job.can_be_repeated() {
        return Err(refuse(RejectionCode::Stale, "the job cannot be run again"));
    }
    log(transaction, &mut job, JobEventKind::Repeated);
    transaction.put(&key, &job);
    Ok(())
}

/// Claims a job that is queued or whose lease has expired.
pub(super) fn claim(transaction: &mut Transaction<'_>, command: &ClaimJob) -> Result<Done, Stop> {
    let (key, was) = existing(transaction, &command.job)?;
    check_lease(command.lease_seconds)?;
    if command.node == 0 {
        return Err(invalid("claiming a job requires a node id"));
    }
    let stamp = transaction.stamp();
    let free = match state(&was) {
        JobState::Queued => true,
        JobState::Running => was.lease_until <= stamp,
        JobState::Unspecified | JobState::Finished | JobState::Failed | JobState::Cancelled => {
            false
        }
    };
    if !free {
        let detail = format!(
            "the job is {:?}, owned by node {} until {}",
            state(&was),
            was.owner_node,
            was.lease_until
        );
        return Err(refuse(RejectionCode::Stale, detail));
    }
    let mut job = JobRecord {
        state: JobState::Running.into(),
        owner_node: command.node,
        lease_until: transaction.stamp_in(command.lease_seconds),
        lease_number: was.lease_number + 1,
        changed_at: stamp,
        ..was.clone()
    };
    let was_queued = state(&was) == JobState::Queued;
    let kind = if was_queued { JobEventKind::Started } else { JobEventKind::TakenOver };
    log(transaction, &mut job, kind);
    write(transaction, &key, Some(&was), &job);
    Ok(Done { number: job.lease_number, job: Some(job), ..Done::default() })
}

/// Records the owner's progress. Renews the lease if the job is still running.
pub(super) fn report(transaction: &mut Transaction<'_>, command: &ReportJob) -> Result<Done, Stop> {
    let (key, was) = existing(transaction, &command.job)?;
    if state(&was) != JobState::Running
        || was.lease_number != command.lease_number
        || was.owner_node != command.node
    {
        let detail = format!(
            "the job is {:?} under lease {} of node {}",
            state(&was),
            was.lease_number,
            was.owner_node
        );
        return Err(refuse(RejectionCode::LeaseLost, detail));
    }
    text(&command.message, "message", limits::JOB_TEXT_BYTES_MAX)?;
    text(&command.position_json, "position", limits::JOB_TEXT_BYTES_MAX)?;
    text(&command.failure, "failure", limits::NAME_BYTES_MAX)?;
    let mut job = JobRecord {
        progress_permille: command.progress_permille.min(1_000),
        message: command.message.clone(),
        position_json: command.position_json.clone(),
        failure: command.failure.clone(),
        changed_at: transaction.stamp(),
        ..was.clone()
    };
    match JobState::try_from(command.state).unwrap_or_default() {
        JobState::Unspecified | JobState::Running => {
            check_lease(command.lease_seconds)?;
            job.lease_until = transaction.stamp_in(command.lease_seconds);
        }
        next @ (JobState::Queued | JobState::Finished | JobState::Failed | JobState::Cancelled) => {
            give_up(transaction, &mut job, next);
        }
    }
    write(transaction, &key, Some(&was), &job);
    Ok(Done { job: Some(job), ..Done::default() })
}

/// Cancels an unfinished job. The owner finds out when its next report is rejected.
pub(super) fn cancel(transaction: &mut Transaction<'_>, command: &CancelJob) -> Result<Done, Stop> {
    let (key, was) = existing(transaction, &command.job)?;
    let mut job = was.clone();
    if !ENDED.contains(&state(&was)) {
        give_up(transaction, &mut job, JobState::Cancelled);
        job.changed_at = transaction.stamp();
        write(transaction, &key, Some(&was), &job);
    }
    Ok(Done { job: Some(job), ..Done::default() })
}

pub(super) fn dismiss(
    transaction: &mut Transaction<'_>,
    command: &DismissJob,
) -> Result<Done, Stop> {
    let (key, job) = existing(transaction, &command.job)?;
    if !ENDED.contains(&state(&job)) {
        return Err(invalid("the job has not ended; stop it first"));
    }
    transaction.put(&key, &JobRecord { is_dismissed: true, ..job });
    Ok(Done::default())
}

fn give_up(transaction: &Transaction<'_>, job: &mut JobRecord, next: JobState) {
    let kind = match next {
        JobState::Finished => JobEventKind::Finished,
        JobState::Failed => JobEventKind::Failed,
        JobState::Cancelled => JobEventKind::Stopped,
        JobState::Unspecified | JobState::Queued | JobState::Running => JobEventKind::Released,
    };
    log(transaction, job, kind);
    job.state = next.into();
    job.owner_node = 0;
    job.lease_until = 0;
    // Drop large parameters once the job has ended, because the record is kept for a long time and
    // every listing of jobs reads it.
    if ENDED.contains(&next) && job.parameters_json.len() > limits::ENDED_JOB_PARAMETERS_BYTES_MAX {
        job.parameters_json.clear();
    }
}

/// Adds a line to a job's log. A full log keeps its first and its latest lines.
fn log(transaction: &Transaction<'_>, job: &mut JobRecord, kind: JobEventKind) {
    if job.log.len() >= limits::JOB_EVENTS_MAX {
        job.log.remove(limits::JOB_EVENTS_MAX / 2);
    }
    job.log.push(JobEvent {
        stamp: transaction.stamp(),
        kind: kind.into(),
        node: job.owner_node,
        login: transaction.actor().login.clone(),
    });
}

/// Deletes terminated jobs after the retention period, or earlier if there are too many. The oldest
/// of each state come first, but the records of deletions never push out other jobs.
pub(super) fn prune(transaction: &mut Transaction<'_>, command: &PruneJobs) -> Result<Done, Stop> {
    let most = usize::try_from(command.limit).unwrap_or(usize::MAX).clamp(1, limits::PAGE_MAX);
    let until =
        transaction.clock().saturating_sub(command.retention_seconds.saturating_mul(1_000_000));
    let spares_work = transaction.level() >= Level::FOUR;
    let mut old = Vec::new();
    for state in ENDED {
        let number = JobByStateKey::number(state);
        let rows =
            |direction| read::rows::<JobByStateKey>(transaction.state(), &[&number], direction);
        let surplus = if state == JobState::Finished && spares_work {
            None
        } else {
            rows(Direction::Backward).nth(limits::ENDED_JOBS_KEPT_MAX).transpose()?
        };
        let until = surplus.map_or(until, |(key, ())| key.since.0.max(until));
        let rows = rows(Direction::Forward)
            .take_while(|row| row.as_ref().map_or(true, |(key, ())| key.since.0 <= until))
            .take(most - old.len());
        old.extend(rows.collect::<Result<Vec<_>, StateError>>()?);
    }
    old.iter().for_each(|(key, ())| delete(transaction, key));
    let mut count = old.len();
    if spares_work && count < most {
        let surplus = surplus_of_finished(transaction, most - count)?;
        surplus.iter().for_each(|key| delete(transaction, key));
        count += surplus.len();
    }
    Ok(Done { count: u64::try_from(count).unwrap_or(u64::MAX), ..Done::default() })
}

/// Chooses up to `most` finished jobs beyond the cap: the oldest deletions, then the oldest others.
fn surplus_of_finished(
    transaction: &Transaction<'_>,
    most: usize,
) -> Result<Vec<JobByStateKey>, StateError> {
    let finished = JobByStateKey::number(JobState::Finished);
    let keys = read::rows::<JobByStateKey>(transaction.state(), &[&finished], Direction::Forward)
        .take(limits::ENDED_JOBS_KEPT_MAX + most)
        .collect::<Result<Vec<_>, StateError>>()?;
    let surplus = keys.len().saturating_sub(limits::ENDED_JOBS_KEPT_MAX);
    let mut deletions = Vec::new();
    let mut others = Vec::new();
    for (key, ()) in keys {
        // Large records must not make the command fail, or no job would ever be deleted.
        if deletions.len() == surplus || transaction.reads() > limits::READS_WITHOUT_PAUSE {
            break;
        }
        if read::expect(transaction.state(), &JobKey { job: key.job })?.name == DELETION {
            deletions.push(key);
        } else {
            others.push(key);
        }
    }
    others.truncate(surplus - deletions.len());
    let until = transaction.stamp().saturating_sub(limits::DELETION_JOB_SECONDS_MIN * 1_000_000);
    Ok(deletions.into_iter().filter(|key| key.since.0 <= until).chain(others).collect())
}

fn delete(transaction: &mut Transaction<'_>, key: &JobByStateKey) {
    transaction.delete(&JobKey { job: key.job });
    transaction.delete(key);
}

fn existing(transaction: &Transaction<'_>, job: &[u8]) -> Result<(JobKey, JobRecord), Stop> {
    let key = JobKey { job: id(job, "job id")? };
    let record = transaction
        .get(&key)?
        .ok_or_else(|| refuse(RejectionCode::NotFound, format!("there is no job {}", key.job)))?;
    Ok((key, record))
}

fn write(
    transaction: &mut Transaction<'_>,
    key: &JobKey,
    was: Option<&JobRecord>,
    job: &JobRecord,
) {
    if let Some(was) = was {
        transaction.delete(&was.by_state(key));
    }
    transaction.put(&job.by_state(key), &());
    transaction.put(key, job);
}

fn state(job: &JobRecord) -> JobState {
    JobState::try_from(job.state).unwrap_or_default()
}

fn check_lease(seconds: u64) -> Result<(), Stop> {
    if (1..=limits::LEASE_SECONDS_MAX).contains(&seconds) {
        return Ok(());
    }
    Err(invalid(format!(
        "invalid lease of {seconds} seconds; it must be 1 to {}",
        limits::LEASE_SECONDS_MAX
    )))
}
