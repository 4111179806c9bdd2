//! Proposes the commands of a job, and retries them while the cluster is unavailable.

use std::time::Duration;

use skep_metadata::wire::meta::v1::tree_command;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Proposed;
use tokio::time::Instant;

use super::claimed_job::ClaimedJob;
use super::transfer::endpoints::TransferEndpoints;
use crate::auth::rights::{Action, Authorized};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;

/// Proposes one command of a job, retrying while the cluster is unavailable. The command must be
/// idempotent.
pub(super) async fn step<A: Action>(
    running: &ClaimedJob,
    proof: &Authorized<A, Place>,
    what: tree_command::What,
) -> Result<Proposed, Failure> {
    let context = &running.context().without_inheritance();
    let (service, what) = (running.service(), &what);
    retried(
        context,
        |context| async move { service.propose_tree(proof, what.clone(), &context).await },
    )
    .await
}

/// Like [`step`], for a command that takes something from the source to the target.
pub(super) async fn transfer_step(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    what: tree_command::What,
    context: &RequestContext,
) -> Result<Proposed, Failure> {
    let (service, to, what) = (running.service(), &endpoints.target, &what);
    retried(context, |context| async move {
        match &endpoints.removal {
            Some(from) => service.propose_transfer(from, to, what.clone(), &context).await,
            None => service.propose_transfer(&endpoints.source, to, what.clone(), &context).await,
        }
    })
    .await
}

pub(super) async fn retried<F: Future<Output = Result<Proposed, Failure>>>(
    context: &RequestContext,
    propose: impl Fn(RequestContext) -> F,
) -> Result<Proposed, Failure> {
    let mut tries = 0;
    loop {
        match propose(context.until(Instant::now() + limits::JOB_STEP_WAIT)).await {
            Err(failure)
                if matches!(failure.code, ErrorCode::Unavailable | ErrorCode::TooBusy)
                    && tries < limits::JOB_TRIES =>
            {
                tries += 1;
            }
            other => return other.map_err(without_batch),
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Removes the words about a batch from a failure, because the job's user never sent one.
fn without_batch(mut failure: Failure) -> Failure {
    if let Some(said) = failure.detail.strip_suffix("; the batch was not applied") {
        failure.detail = said.replacen("step 1: ", "", 1).replacen("step 2: ", "", 1);
    }
    failure
}
