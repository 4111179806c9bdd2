//! Runs a failed or stopped job again, as a new job for the remaining items.
//!
//! Invariant: the new job has the user, scopes, token and conditions of the old one, so it may do
//! only what that user may do now. It does not get the rights of the administrator who repeats it.

use std::sync::Arc;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{CreateJob, JobCommand, JobRecord, command, job_command};
use skep_placement::ids::{EntryId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::position::JobPosition;
use super::transfer::staged_copy::staged_root;
use super::transfer::transfer_job::{copied_entry, was_made_as};
use super::{JobKind, TransferParameters, has_ended, job_id, transfer_label};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Administer, Authorized, Cluster, ReadTree};
use crate::request::context::RequestContext;
use crate::service::files::tree::{StatRequest, entry_id};
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

impl Service {
    /// Queues the work that a job has left undone, and returns the new job.
    ///
    /// # Errors
    /// [`ErrorCode::Conflict`] with the reason if the job cannot be run again;
    /// [`ErrorCode::Unavailable`], [`ErrorCode::Unknown`].
    pub(crate) async fn repeat_job(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        old: JobRecord,
        context: &RequestContext,
    ) -> Result<JobRecord, Failure> {
        if !old.can_be_repeated() {
            return Err(conflict(if has_ended(&old) {
                "the job has finished, was already run again, or had too many items"
            } else {
                "the job has not ended yet"
            }));
        }
        // Replace the authentication error. It is about the job's user, but would tell the
        // administrator to sign in again.
        let owner = SignedIn::of_job(view, &old).map_err(|_ended| {
            conflict("the job's account, password or token is no longer valid")
        })?;
        let mut job =
            JobRecord { id: id_bytes(self.draw_id()), repeats: old.id.clone(), ..old.clone() };
        if let Some(kind @ (JobKind::Copy | JobKind::Move)) = JobKind::of(&old) {
            // The old job's node may not have noticed a stop yet. Without its copy, it can link
            // nothing.
            Box::pin(super::leftovers::delete(self, job_id(&old))).await?;
            let rest =
                self.remaining_items(view, &Arc::new(owner), &old, &context.continued()).await?;
            if rest.nodes.is_empty() {
                return Err(conflict("all items of the job have already arrived"));
            }
            job.label = transfer_label(kind, rest.nodes.len());
            job.parameters_json = rest.to_json();
        }
        // The group takes only the description of the work from this record, and not its progress.
        let create = job_command::What::Create(CreateJob { job: Some(job.clone()) });
        let what = command::What::Job(JobCommand { what: Some(create) });
        let proposed = self.propose(&proof, GroupId::SYSTEM, what, &context.continued()).await?;
        Ok(proposed.done.job.unwrap_or(job))
    }

    /// Returns the parameters of a copy or move without the items that have already reached the
    /// target.
    async fn remaining_items(
        &self,
        view: &SystemView,
        owner: &Arc<SignedIn>,
        job: &JobRecord,
        context: &RequestContext,
    ) -> Result<TransferParameters, Failure> {
        let mut parameters = TransferParameters::from_json(&job.parameters_json)?;
        let position = JobPosition::parse(&job.position_json)
            .map_err(|_unknown| conflict("the job's position cannot be read"))?;
        let mut done = position.item;
        // A job saves its position before it works on an item, so it may have finished that item
        // before it stopped. Look at the target to find out.
        if let (Some(target), Some(node)) = (&position.target, parameters.nodes.get(done)) {
            let source = EntryId::try_from(position.source_bytes().as_ref()).unwrap_or_default();
            let is_copy = JobKind::of(job) == Some(JobKind::Copy);
            let copies = [copied_entry(job_id(job), done, source), staged_root(job, &position)];
            // Only a move brings the source itself. An entry's past has the same id as its present.
            let is_result = |there| {
                copies.iter().any(|copy| was_made_as(there, *copy)) || (!is_copy && there == source)
            };
            let there = self.entry_at(view, owner, target, context).await?;
            let has_arrived = there.is_some_and(is_result)
                && (is_copy || self.entry_at(view, owner, node, context).await? != Some(source));
            done += usize::from(has_arrived || position.taken);
        }
        parameters.nodes = parameters.nodes.into_iter().skip(done).collect();
        parameters.node_ids = parameters.node_ids.into_iter().skip(done).collect();
        Ok(parameters)
    }

    /// Returns the id of the entry that the job's user finds at a path.
    async fn entry_at(
        &self,
        view: &SystemView,
        owner: &Arc<SignedIn>,
        path: &str,
        context: &RequestContext,
    ) -> Result<Option<EntryId>, Failure> {
        let mut proof = Place::find(view, owner, path.parse()?)
            .and_then(|place| Authorized::<ReadTree, Place>::decide(view, Arc::clone(owner), place))
            .map_err(|_denied| conflict("the job's owner has lost access to its files"))?;
        let found = self.stat_if_exists(&mut proof, StatRequest::default(), context).await?;
        Ok(found.as_ref().map(entry_id))
    }
}

fn conflict(why: &str) -> Failure {
    Failure::new(ErrorCode::Conflict, why)
}
