//! Admin calls that restore files and folders to an earlier point in time.

use bytes::Bytes;
use skep_api::auth::rights::{Authorized, WriteTree};
use skep_api::error_code::ErrorCode;
use skep_api::service::cluster::freeze::refuse_frozen;
use skep_api::service::instant;
use skep_api::service::place::Place;
use skep_api::service::restore::RestorePoint;
use skep_metadata::wire::meta::v1::JobState;
use skep_placement::ids::RecordId;
use tonic::Status;

use super::wire::{JobProgressReply, JobProgressRequest, JobStage, RestoreReply, RestoreRequest};
use super::{AdminCall, AdminParts, status};

impl AdminParts {
    /// Restores a path with a single command. If too many entries differ for that, queues a job
    /// that runs as the given user.
    pub(super) async fn restore(
        &self,
        mut call: AdminCall,
        request: RestoreRequest,
    ) -> Result<RestoreReply, Status> {
        let at = instant::parse(&request.at).map_err(status)?;
        let point = RestorePoint { at, into_shares: request.into_shares };
        let path = || request.path.parse().map_err(status);
        let proof: Authorized<WriteTree, Place> =
            Authorized::operator_at(&call.view, path()?, &request.login).map_err(status)?;
        call.context.even_if_frozen = request.even_if_frozen;
        if !request.even_if_frozen && !request.only_say {
            refuse_frozen(&call.view, proof.subject().datasource()).map_err(|mut failure| {
                failure.detail += ", or pass --even-if-frozen";
                status(failure)
            })?;
        }
        let service = self.app.service();
        let (done, skipped_notes) =
            match service.restore_with_notes(proof, point, request.only_say, &call.context).await {
                Err(failure)
                    if failure.code == ErrorCode::TooLarge
                        && !request.only_say
                        && !request.login.is_empty() =>
                {
                    let proof = Authorized::operator_at(&call.view, path()?, &request.login)
                        .map_err(status)?;
                    let job = service
                        .queue_restore(proof, point, &call.context.continued())
                        .await
                        .map_err(status)?;
                    return Ok(RestoreReply {
                        at: instant::show(at),
                        job: job.id,
                        ..RestoreReply::default()
                    });
                }
                other => other.map_err(status)?,
            };
        Ok(RestoreReply {
            made: done.made,
            reverted: done.reverted,
            moved: done.moved,
            removed: done.removed,
            looked_at: done.looked_at,
            at: instant::show(at),
            job: Bytes::new(),
            skipped: done.skipped,
            skipped_notes,
        })
    }

    /// Returns the progress of a job.
    pub(super) async fn job_progress(
        &self,
        call: AdminCall,
        request: JobProgressRequest,
    ) -> Result<JobProgressReply, Status> {
        let unknown = || Status::not_found("the job does not exist or has expired");
        let id = RecordId::try_from(request.job.as_ref()).map_err(|_wrong_length| unknown())?;
        let job = call
            .view
            .job(id)
            .map_err(|error| Status::internal(error.to_string()))?
            .ok_or_else(unknown)?;
        let stage = match job.state() {
            JobState::Unspecified | JobState::Queued | JobState::Running => JobStage::GoesOn,
            JobState::Finished => JobStage::Finished,
            JobState::Failed => JobStage::Failed,
            JobState::Cancelled => JobStage::Cancelled,
        };
        Ok(JobProgressReply {
            stage: stage.into(),
            permille: job.progress_permille,
            message: job.message,
        })
    }
}
