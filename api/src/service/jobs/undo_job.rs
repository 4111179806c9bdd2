//! Lends the machinery of jobs to the undo, which is in a higher layer.

use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Command, JobRecord, TreeBatch, tree_command};

pub(crate) use super::claimed_job::ClaimedJob;
pub(crate) use super::position::JobPosition;
use super::record::UNDO;
use super::steps::retried;
use crate::auth::rights::{Account, Authorized, ReadAccount, WriteTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::restrictions::confine_notes;
use crate::service::paths::place::Place;
use skep_ports::error_code::Failure;

/// The work of an undo job. The undo implements it for [`ClaimedJob`].
pub(crate) trait UndoWork {
    /// Runs or resumes the job.
    fn undo(&self) -> BoxFuture<'_, Result<(), Failure>>;
}

/// Public: it is a pure function.
pub(crate) fn is_undo(job: &JobRecord) -> bool {
    job.name == UNDO.name
}

/// Queues an undo for the proof's user, whose rights it checks at each step.
pub(crate) async fn queue(
    service: &Service,
    proof: Authorized<ReadAccount, Account>,
    label: String,
    parameters_json: String,
    context: &RequestContext,
) -> Result<JobRecord, Failure> {
    Ok(service.create_job(&proof, UNDO, label, parameters_json, context).await?.job)
}

/// Proposes a batch. `complete` sees the view that authorizes it.
pub(crate) async fn propose(
    service: &Service,
    proof: &Authorized<WriteTree, Place>,
    batch: TreeBatch,
    context: &RequestContext,
    complete: &(dyn Fn(&SystemView, &mut Command) -> Result<(), Failure> + Sync),
) -> Result<(), Failure> {
    let further = &|view: &SystemView, command: &mut Command| -> Result<(), Failure> {
        confine_notes(view, proof.subject(), command)?;
        complete(view, command)
    };
    let what = &tree_command::What::Batch(batch);
    let proposed = retried(context, |context| async move {
        service.propose_jointly(proof, what.clone(), &context.without_inheritance(), further).await
    });
    proposed.await.map(drop)
}
