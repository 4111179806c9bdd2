//! The node's side of off-site backups. These calls are too frequent to be logged.

use bytes::Bytes;
use prost::Message;
use skep_chunks::chunk_io::instance_id;
use skep_chunks::chunk_io::limits::BACKGROUND_DEADLINE;
use skep_chunks::clock::cluster_now;
use skep_cluster::admin_wire::offsite_request::What;
use skep_cluster::admin_wire::{OffsiteReply, OffsiteRequest};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId, GroupId};
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use tonic::{Request, Status};

use super::{AdminParts, PeerIdentity, status};
use crate::backup::offsite::scheduler::check_folders;

impl AdminParts {
    pub(super) async fn offsite(
        &self,
        request: Request<OffsiteRequest>,
    ) -> Result<OffsiteReply, Status> {
        if request.extensions().get::<PeerIdentity>().is_none() {
            return Err(Status::unauthenticated("only cluster nodes can make this call"));
        }
        let OffsiteRequest { datasource, what, contents } = request.into_inner();
        let datasource = DatasourceId(datasource);
        let body = match what.ok_or_else(unknown)? {
            What::Command(command) => {
                let mut what = decode::<meta::BackupCommand>(command)?.what.ok_or_else(unknown)?;
                if let meta::backup_command::What::End(end) = &mut what {
                    end.ended_at = cluster_now(&self.metadata);
                }
                if let meta::backup_command::What::Schedule(set) = &what
                    && let Some(schedule) = set.schedule.clone()
                {
                    let checked = spawn_blocking(move || check_folders(&schedule)).await;
                    checked.map_err(unavailable)?.map_err(|error| {
                        Status::failed_precondition(format!("the schedule is unchanged: {error}"))
                    })?;
                }
                self.actions.propose(what.into()).await.map_err(status)?;
                None
            }
            What::Read(placed) => {
                let placed: meta::PlacedChunk = decode(placed)?;
                let (chunk, record) = placed.chunk.zip(placed.record).ok_or_else(unknown)?;
                let chunk = ChunkId(instance_id(&chunk));
                self.chunks.read_whole(datasource, chunk, &record).await.map_err(unavailable)?
            }
            What::Refill(chunk) => {
                let chunk = ChunkId(instance_id(&decode::<meta::InstanceId>(chunk)?));
                let refill = Box::pin(self.chunks.refill(datasource, chunk, contents));
                refill.await.map_err(unavailable)?;
                None
            }
            What::RepairQueue(query) => Some(self.repair_queue(datasource, decode(query)?).await?),
        };
        Ok(OffsiteReply { body })
    }

    async fn repair_queue(
        &self,
        datasource: DatasourceId,
        query: meta::RepairQuery,
    ) -> Result<Bytes, Status> {
        if query.after.is_none() {
            self.require_scanned(datasource).await?;
        }
        match self.ask_group(datasource, meta::query::What::Repair(query)).await? {
            Some(meta::answer::What::Repair(page)) => Ok(page.encode_to_vec().into()),
            _other => Err(Status::internal("the group returned an unexpected reply type")),
        }
    }

    /// Fails until the repair queue has the chunks of devices that were just removed.
    async fn require_scanned(&self, datasource: DatasourceId) -> Result<(), Status> {
        self.maps.refresh(&self.metadata).map_err(unavailable)?;
        let totals = meta::query::What::Totals(meta::TotalsQuery::default());
        match self.ask_group(datasource, totals).await? {
            Some(meta::answer::What::Totals(it)) if self.maps.current().is_scanned(&it) => Ok(()),
            _other => Err(Status::unavailable(
                "the worker `placement` has not yet caught up with the nodes; try again later",
            )),
        }
    }

    async fn ask_group(
        &self,
        datasource: DatasourceId,
        what: meta::query::What,
    ) -> Result<Option<meta::answer::What>, Status> {
        let query = meta::Query { what: Some(what), ..meta::Query::default() };
        let deadline = Instant::now() + BACKGROUND_DEADLINE;
        let answer = self.metadata.query(GroupId::from(datasource), query, deadline).await;
        Ok(answer.map_err(unavailable)?.what)
    }
}

fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    M::decode(bytes).map_err(|_malformed| unknown())
}

fn unknown() -> Status {
    Status::invalid_argument("the node does not understand this request")
}

fn unavailable(error: impl std::error::Error) -> Status {
    Status::unavailable(error.to_string())
}
