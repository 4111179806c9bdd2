//! The operations of Cells' scheduler that have a meaning in Skep.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{DismissJob, JobCommand, JobRecord, command, job_command};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::Failure;

use super::JobKind;
use crate::app::Caller;

/// Takes an ended job off the lists.
pub(crate) async fn dismiss(caller: &Caller, job: RecordId) -> Result<(), Failure> {
    let proof = caller.administer()?;
    let dismiss = job_command::What::Dismiss(DismissJob { job: Bytes::copy_from_slice(&job.0) });
    let what = command::What::Job(JobCommand { what: Some(dismiss) });
    caller.service().propose(&proof, GroupId::SYSTEM, what, caller.context()).await.map(drop)
}

/// Records a job without work. The metadata is the only index, so there is nothing to compare.
pub(crate) async fn record_resync(caller: &Caller, datasource: &str) -> Result<JobRecord, Failure> {
    let proof = caller.administer()?;
    caller.view().datasource_by_name(datasource)?.ok_or_else(|| Failure::not_found(datasource))?;
    let label = format!("The datasource {datasource} needs no resync");
    let (service, context) = (caller.service(), caller.context());
    Ok(service.create_job(&proof, JobKind::Resync, label, String::new(), context).await?.job)
}
