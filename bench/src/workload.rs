//! The clients that run a row's workload for one round against one side (a system being measured).

mod across;
mod data;
mod feed;
mod history_data;
mod job;
mod meter;
mod own_files;
mod restore;
pub(crate) mod s3;
mod steps;

use std::sync::Arc;
use std::time::Instant;

use futures_util::future::try_join_all;

pub use data::{PreparedData, list_whole, prepare};
pub(crate) use data::{create_folders, fresh_seed, write_set};
pub(crate) use history_data::instant_now;
use meter::Meter;
pub(crate) use restore::restore;
use steps::Steps;

use crate::fault::Fault;
use crate::measure::{Latencies, Round};
use crate::row::{Row, Workload};
use crate::side::Side;

/// A round ends early when it has written this much for each second of its planned length, so
/// that a faster machine does not need a larger disk. This is nearly 2 GiB in a default round.
const WRITTEN_BYTES_PER_SECOND_MAX: f64 = 1.4e9;

/// One client's measurements for a round.
#[derive(Debug, Default)]
struct ClientTotals {
    latencies: Latencies,
    units: f64,
    logical_written_bytes: f64,
}

/// Measures one round of a row on one side.
///
/// # Errors
/// Returns the error of the first failed request. The round then has no result.
pub async fn round(
    side: &Side,
    row: &Row,
    data: &mut PreparedData,
    seconds: f64,
) -> Result<Round, Fault> {
    prepare(side, row, data).await?;
    let folder = data.next_round();
    match row.work {
        Workload::CopyAcross(_) | Workload::MoveAcross(_) => {
            across::round(side, row.work, data, folder, seconds).await
        }
        Workload::Feed(_) | Workload::SeenElsewhere(_) => {
            feed::round(side, row.work, row.clients, folder, seconds).await
        }
        _requests => requests(side, Steps::new(row.work, row.clients, folder, data), seconds).await,
    }
}

/// Runs a round in which each client sends requests back to back.
async fn requests(side: &Side, mut steps: Steps, seconds: f64) -> Result<Round, Fault> {
    steps.set_up(side).await?;
    let steps = Arc::new(steps);
    let mut connections: Vec<_> =
        (0..steps.clients()).map(|client| side.connection(client)).collect();
    try_join_all(connections.iter_mut().map(|connection| connection.open_now())).await?;
    if steps.are_cold() {
        drop_page_cache()?;
    }
    let meter = Meter::start(side).await;
    let until = meter.end_after(seconds);
    let client_bytes_max = WRITTEN_BYTES_PER_SECOND_MAX * seconds / steps.clients() as f64;
    let running = connections.into_iter().enumerate().map(|(client, mut connection)| {
        let (side, steps) = (side.clone(), Arc::clone(&steps));
        let task = tokio::spawn(async move {
            let mut done = ClientTotals::default();
            let mut state = steps.client(client);
            while Instant::now() < until
                && done.logical_written_bytes < client_bytes_max
                && let Some(step) = steps.next(&mut state)
            {
                let sent = Instant::now();
                let mut bytes = 0;
                for operation in &step.operations {
                    bytes += side
                        .client
                        .perform_holding(&mut connection, operation, &mut state.held)
                        .await?;
                }
                done.latencies.record(sent.elapsed());
                done.units += step.units(bytes);
                done.logical_written_bytes += step.written(bytes);
            }
            Ok::<_, Fault>((done, state))
        });
        async move { task.await.map_err(|error| Fault::new(error.to_string()))? }
    });
    let all = try_join_all(running).await?;
    let mut round = meter.stop(side).await;
    let mut states = Vec::with_capacity(all.len());
    for (done, state) in all {
        round.latencies.merge(&done.latencies);
        round.units += done.units;
        round.logical_written_bytes += done.logical_written_bytes;
        states.push(state);
    }
    steps.tear_down(side, round.latencies.count(), &states).await?;
    if round.latencies.count() == 0 {
        return Err(Fault::new("the round finished without sending any request")
            .advise("Use a longer --seconds"));
    }
    Ok(round)
}

/// Returns whether this process may drop the page cache.
pub fn can_drop_page_cache() -> bool {
    std::fs::File::options().write(true).open("/proc/sys/vm/drop_caches").is_ok()
}

fn drop_page_cache() -> Result<(), Fault> {
    rustix::fs::sync();
    std::fs::write("/proc/sys/vm/drop_caches", "1")
        .map_err(|error| Fault::io("drop", "the page cache", error).advise("It needs root"))
}

/// Converts a count to a float. The result is exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
pub(crate) fn as_f64(number: u64) -> f64 {
    number as f64
}

/// Returns whether a side's protocol supports a workload.
pub fn supports(side: &Side, work: Workload) -> bool {
    steps::supports(side, work)
}
