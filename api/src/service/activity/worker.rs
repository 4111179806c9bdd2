//! The activity worker. For each datasource that its node leads, it turns changes into notices and
//! removes the rows of deleted cells, entries and users. On every node, it reports watched reads.
//!
//! Its progress is stored in the group, so a new leader simply continues.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{PutActivities, RoomId, people_query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep};

use crate::limits;
use crate::service::Service;
use crate::service::cluster::led_groups::{LedGroups, WorkLeft, led_datasources};
use crate::service::people::identity::record_id;

/// Runs until the future is dropped.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn run(service: &Service) {
    let worker = service.metadata().worker(WorkerName::Activity);
    let notify = async {
        let mut groups = LedGroups::default();
        loop {
            let behind =
                groups.advance(service, WorkerName::Activity, |it| advance(service, it)).await;
            worker.set_queue(behind);
            sleep(if behind > 0 { limits::SIGNAL_PAUSE } else { limits::ACTIVITY_INTERVAL }).await;
        }
    };
    let sweep = async {
        loop {
            for datasource in led_datasources(service).await {
                if let Err(failure) = sweep(service, datasource).await {
                    tracing::info!(%failure, "orphaned chats and inboxes will be deleted later");
                    worker.failed(failure);
                }
            }
            sleep(limits::HOUSEKEEPING).await;
        }
    };
    let count = Box::pin(super::mass_change::run(service));
    let ((), (), (), ()) = tokio::join!(notify, sweep, count, super::reads::run(service));
}

/// Notifies the watchers of the next changes.
async fn advance(service: &Service, datasource: DatasourceId) -> Result<WorkLeft, Failure> {
    if !service.query_people(datasource, people_query::What::ActivitiesDue(true)).await?.more {
        return Ok(WorkLeft::Settled);
    }
    let more = take_step(service, datasource, What::PutActivities(PutActivities {})).await?;
    Ok(if more { WorkLeft::Behind } else { WorkLeft::Settled })
}

/// Proposes one step once the worker's pause and rate limit allow it. Returns true if more steps
/// are needed.
async fn take_step(
    service: &Service,
    datasource: DatasourceId,
    step: What,
) -> Result<bool, Failure> {
    let worker = service.metadata().worker(WorkerName::Activity);
    worker.admit(1).await;
    let done = service.propose_upkeep(datasource, step).await?;
    worker.done(1);
    Ok(!done.cursor.is_empty())
}

/// Removes the rows of deleted objects. The system view is read after the rows, so that a new
/// object is not mistaken for a deleted one.
async fn sweep(service: &Service, datasource: DatasourceId) -> Result<(), Failure> {
    let fresh_view = || service.metadata().system(Instant::now() + limits::METADATA_WAIT);
    let mut after = Some(RoomId::default());
    while let Some(last) = after.take() {
        let page = service.query_people(datasource, people_query::What::RoomsAfter(last)).await?;
        let view = fresh_view().await?;
        for found in page.rooms {
            let room = found.room.unwrap_or_default();
            let is_gone = room.is_cell && view.workspace(record_id(&room.object))?.is_none();
            if is_gone || found.is_orphaned {
                finish(service, datasource, What::DeleteRoom(room.clone())).await?;
            }
            after = Some(room);
        }
    }
    let mut after = Some(Bytes::new());
    while let Some(last) = after.take() {
        let question = people_query::What::ParticipantsAfter(last);
        let page = service.query_people(datasource, question).await?;
        let view = fresh_view().await?;
        for user in page.ids {
            if view.user(record_id(&user))?.is_none() {
                finish(service, datasource, What::ForgetParticipant(user.clone())).await?;
            }
            after = Some(user);
        }
    }
    Ok(())
}

async fn finish(service: &Service, datasource: DatasourceId, step: What) -> Result<(), Failure> {
    while take_step(service, datasource, step.clone()).await? {}
    Ok(())
}
