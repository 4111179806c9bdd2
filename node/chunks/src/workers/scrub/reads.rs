//! Reads a page of chunks for the scrub, with one read in flight on each device.
//!
//! Invariant: the findings come in the order of the page, so a pass never moves past an unread
//! chunk.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId};
use skep_raft::workers::WorkerHandle;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::STEP_TIME_MAX;
use crate::chunk_io::{ChunkReadError, Chunks, DeviceTurns, ShardFindings};

/// The total length of the chunks that are being read. Their parity takes more.
const BYTES_IN_FLIGHT_MAX: u32 = 32 << 20;

/// A chunk that the scrub has read.
pub(crate) struct ScrubbedChunk {
    pub(crate) placed: meta::PlacedChunk,
    pub(crate) found: Result<ShardFindings, ChunkReadError>,
}

/// Reads the chunks that can be started within the time of one step, but at least one.
pub(crate) fn read_page(
    chunks: Chunks,
    worker: WorkerHandle,
    datasource: DatasourceId,
    page: Vec<meta::PlacedChunk>,
) -> BoxStream<'static, ScrubbedChunk> {
    let devices = page.iter().flat_map(|placed| &placed.record).flat_map(|it| it.device_ids());
    let turns: DeviceTurns = devices.map(|device| (device, Semaphore::new(1))).collect();
    let turns = Arc::new(turns);
    let chunks_at_once = turns.len().max(1);
    let memory = Arc::new(Semaphore::new(BYTES_IN_FLIGHT_MAX as usize));
    let end = Instant::now() + STEP_TIME_MAX;
    let timely = page.into_iter().enumerate();
    let timely = timely.take_while(move |(place, _)| *place == 0 || Instant::now() < end);
    let admitted = stream::iter(timely).then(move |(_, placed)| {
        let length = placed.record.as_ref().map_or(0, |record| record.length);
        let room = Arc::clone(&memory).acquire_many_owned(length.min(BYTES_IN_FLIGHT_MAX));
        let worker = worker.clone();
        async move {
            worker.admit(length.into()).await;
            (placed, room.await)
        }
    });
    let reads = admitted.map(move |(placed, room)| {
        let chunks = chunks.clone();
        let turns = Arc::clone(&turns);
        async move {
            let chunk = ChunkId(placed.chunk.unwrap_or_default().into());
            let found = match &placed.record {
                Some(record) => chunks.scrub(datasource, chunk, record, &turns).await,
                None => Ok(ShardFindings::default()),
            };
            drop(room);
            ScrubbedChunk { placed, found }
        }
    });
    reads.buffered(chunks_at_once).boxed()
}
