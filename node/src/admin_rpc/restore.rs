//! Admin calls that restore files and folders to an earlier point in time.

use bytes::Bytes;
use skep_api::service::history::restore::RestorePoint;
use skep_api::service::history::restore::operator::{OperatorRestore, RestoreOutcome};
use skep_api::service::paths::instant;
use skep_cluster::admin_wire::{
    JobProgressReply, JobProgressRequest, JobStage, RestoreReply, RestoreRequest,
};
use skep_metadata::wire::meta::v1::JobState;
use skep_placement::ids::RecordId;
use tonic::Status;

use super::{AdminCall, AdminParts, status};

impl AdminParts {
    /// Restores a path with a single command. If too many entries differ for that, queues a job.
    pub(super) async fn restore(
        &self,
        mut call: AdminCall,
        request: RestoreRequest,
    ) -> Result<RestoreReply, Status> {
        let at = instant::parse(&request.at).map_err(status)?;
        let point = RestorePoint { at, into_shares: request.into_shares };
        let path = request.path.parse().map_err(status)?;
        let mut wanted = OperatorRestore::new(path, &request.login, point);
        wanted.dry_run = request.only_say;
        call.context.even_if_frozen = request.even_if_frozen;
        let service = self.app.service();
        let RestoreOutcome { done, skipped_notes, job, destination, .. } = service
            .restore_as_operator(call.proof()?, &call.view, wanted, &call.context)
            .await
            .map_err(status)?;
        let mut reply = RestoreReply {
            made: done.made,
            reverted: done.reverted,
            moved: done.moved,
            removed: done.removed,
            looked_at: done.looked_at,
            at: instant::show(at),
            job: job.map(|job| Bytes::copy_from_slice(&job.0)).unwrap_or_default(),
            skipped: done.skipped,
            skipped_notes,
            ..RestoreReply::default()
        };
        if let Some(destination) = destination {
            reply.destination = destination.path;
            reply.destination_user = destination.user;
            reply.is_copy = destination.is_copy;
        }
        Ok(reply)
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
