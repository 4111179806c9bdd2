//! The activity worker. For each datasource that its node leads, it turns changes into notices and
//! removes the rows of deleted cells, entries and users. On every node, it reports watched reads.
//!
//! Its progress is stored in the group, so a new leader simply continues.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{PutActivities, RoomId, people_query};
use skep_placement::ids::DatasourceId;
use skep_raft::workers::WorkerName;
use tokio::time::{Instant, sleep};

use crate::error_code::Failure;
use crate::limits;
use crate::service::Service;
use crate::service::people::identity::record_id;

/// Runs until the future is dropped.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn run(service: &Service) {
    let worker = service.metadata().worker(WorkerName::Activity);
    let notify = async {
        // A group is asked again only after its replica has applied another entry.
        let mut settled_at = BTreeMap::new();
        loop {
            let mut behind = 0;
            for datasource in led_datasources(service).await {
                let applied = service.metadata().watch_applied(datasource.into());
                let applied = applied.map(|index| *index.borrow());
                if settled_at.get(&datasource) == Some(&applied) {
                    continue;
                }
                match advance(service, datasource).await {
                    Ok(true) => behind += 1,
                    Ok(false) => {
                        settled_at.insert(datasource, applied);
                    }
                    Err(failure) => {
                        tracing::debug!(%failure, "watchers will be notified later");
                        worker.failed(failure);
                    }
                }
            }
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

/// Public: it tells only which groups this node leads.
pub(crate) async fn led_datasources(service: &Service) -> Vec<DatasourceId> {
    let all = service.metadata().system_stale().datasources().map_err(Failure::from);
    let mut led = Vec::new();
    for record in all.unwrap_or_default() {
        if service.metadata().is_leader(DatasourceId(record.id).into()).await {
            led.push(DatasourceId(record.id));
        }
    }
    led
}

/// Notifies the watchers of the next changes. Returns true if more changes are waiting.
async fn advance(service: &Service, datasource: DatasourceId) -> Result<bool, Failure> {
    if !service.query_people(datasource, people_query::What::ActivitiesDue(true)).await?.more {
        return Ok(false);
    }
    take_step(service, datasource, What::PutActivities(PutActivities {})).await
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
