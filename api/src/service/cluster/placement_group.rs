//! Finds the chunks of one placement group.
//!
//! Chunk records are not indexed by placement group, so this reads a bounded number of them. A
//! hash spreads the chunks evenly, which makes the average a good estimate for a large datasource.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, answer, query};
use skep_placement::chunk::PgCount;
use skep_placement::ids::{ChunkId, DatasourceId, PgId};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::limits::{PLACEMENT_RECORDS_PER_PAGE, PLACEMENT_RECORDS_READ};
use crate::service::Service;

/// The chunks of one placement group.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct PlacementContents {
    /// The number of chunks.
    chunks: u64,
    /// Their plaintext size.
    bytes: u64,
    /// True if `chunks` and `bytes` are partly averages, because there are too many records.
    is_estimate: bool,
    /// The number of chunks that wait for a repair or a move.
    queued_chunks: u64,
    /// The work that the next step of those chunks needs.
    queued_bytes: u64,
    /// True if the repair queues were only partly read, so that their figures are lower bounds.
    queue_at_least: bool,
    /// The devices outside the group's set on which queued chunks still list shards.
    earlier_devices: Vec<EarlierDevice>,
}

/// A device that a placement group has left.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct EarlierDevice {
    id: u64,
    /// The number of shards that have yet to be moved off it or rebuilt.
    shards: u64,
}

/// Builds the query for the page of chunk records after an id.
type PageQuery = fn(Option<meta::InstanceId>) -> query::What;
const ALL: PageQuery =
    |after| query::What::Placed(meta::PlacedQuery { after, limit: PLACEMENT_RECORDS_PER_PAGE });
const QUEUED: PageQuery =
    |after| query::What::Repair(meta::RepairQuery { after, limit: PLACEMENT_RECORDS_PER_PAGE });

/// A search for the chunks of one placement group, with a limit on the records that it reads.
struct GroupSearch<'a> {
    service: &'a Service,
    group: PgId,
    count: PgCount,
    query: PageQuery,
    records_left: u64,
    found: Vec<meta::ChunkRecord>,
}

impl Service {
    /// Returns the size, the queue and the earlier devices of a placement group.
    pub(crate) async fn placement_contents(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        group: PgId,
    ) -> Result<PlacementContents, Failure> {
        let missing = || Failure::not_found("the placement group");
        let pool = view.pool(group.pool)?.ok_or_else(missing)?;
        let count = PgCount::new(pool.placement_groups).map_err(|_invalid| missing())?;
        let mut sets = (0..).zip(view.pgs(group.pool)?);
        let (_, set) = sets.find(|(index, _)| *index == group.index).ok_or_else(missing)?;
        let search = |query| GroupSearch {
            service: self,
            group,
            count,
            query,
            records_left: PLACEMENT_RECORDS_READ,
            found: Vec::new(),
        };
        let (mut all, mut queued) = (search(ALL), search(QUEUED));
        let mut contents = PlacementContents::default();
        for datasource in view.serving_datasources()? {
            if datasource.pool != pool.id {
                continue;
            }
            let id = DatasourceId(datasource.id);
            let totals = query::What::Totals(meta::TotalsQuery {});
            let Some(answer::What::Totals(totals)) = self.query_as_cluster(id, totals).await?.what
            else {
                return Err(unexpected_answer());
            };
            if totals.chunks <= all.records_left {
                contents.is_estimate |= !all.read(id).await?;
            } else {
                contents.chunks += totals.chunks / u64::from(count.get());
                contents.bytes += totals.chunk_bytes / u64::from(count.get());
                contents.is_estimate = true;
            }
            contents.queue_at_least |= totals.repair_queue > 0 && !queued.read(id).await?;
        }
        contents.chunks += all.found.len() as u64;
        contents.bytes += all.found.iter().map(|chunk| u64::from(chunk.length)).sum::<u64>();
        contents.queued_chunks = queued.found.len() as u64;
        contents.queued_bytes = queued.found.iter().map(meta::ChunkRecord::repair_bytes).sum();
        contents.earlier_devices = earlier_devices(&queued.found, &set.acting);
        Ok(contents)
    }
}

impl GroupSearch<'_> {
    /// Searches a datasource. Returns false if the limit ended the search early.
    async fn read(&mut self, datasource: DatasourceId) -> Result<bool, Failure> {
        let mut after = None;
        while self.records_left > 0 {
            let answer = self.service.query_as_cluster(datasource, (self.query)(after)).await?;
            let Some(answer::What::Placed(page) | answer::What::Repair(page)) = answer.what else {
                return Err(unexpected_answer());
            };
            self.records_left = self.records_left.saturating_sub(page.chunks.len() as u64);
            after = page.chunks.last().and_then(|placed| placed.chunk);
            for placed in page.chunks {
                let chunk = ChunkId(placed.chunk.unwrap_or_default().into());
                if self.count.group_of(self.group.pool, &chunk) == self.group {
                    self.found.extend(placed.record);
                }
            }
            if !page.more {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn earlier_devices(chunks: &[meta::ChunkRecord], acting: &[u64]) -> Vec<EarlierDevice> {
    let mut shards = BTreeMap::<u64, u64>::new();
    let devices = chunks.iter().flat_map(|chunk| &chunk.devices);
    for device in devices.filter(|device| !acting.contains(device)) {
        *shards.entry(*device).or_default() += 1;
    }
    shards.into_iter().map(|(id, shards)| EarlierDevice { id, shards }).collect()
}

fn unexpected_answer() -> Failure {
    Failure::new(ErrorCode::Internal, "the group returned an unexpected reply type")
}
