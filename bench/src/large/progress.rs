//! Waits for long work, and shows that it goes on.

use std::pin::pin;
use std::time::{Duration, Instant};

use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::output;

/// The time between two lines of progress.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(15);
/// The time after which a row counts as hung.
const ROW_TIME_MAX: Duration = Duration::from_secs(6 * 3_600);
/// The time for which the reason for a wait may stay the same.
const STALL_MAX: Duration = Duration::from_secs(1_800);

/// Does the work of a row, and reports the time that it has taken so far.
pub(super) async fn announced<T>(
    label: &str,
    work: impl Future<Output = Result<T, Fault>>,
) -> Result<T, Fault> {
    output::progress(label);
    let begun = Instant::now();
    let mut work = pin!(work);
    while begun.elapsed() < ROW_TIME_MAX {
        if let Ok(outcome) = timeout(4 * REPORT_INTERVAL, &mut work).await {
            return outcome;
        }
        output::progress(&format!("{label}: {} min so far", begun.elapsed().as_secs() / 60));
    }
    Err(Fault::new(format!("it has not ended after {ROW_TIME_MAX:?}")))
}

/// Waits until `reason` finds nothing to wait for in the status.
pub(super) async fn wait_while(
    cluster: &BenchCluster,
    reason: fn(&Value) -> Option<String>,
) -> Result<(), Fault> {
    let begun = Instant::now();
    let mut reported_at = begun;
    let mut changed_at = begun;
    let mut last = String::new();
    loop {
        let status = cluster.status().await;
        let why = status.map_or_else(|fault| Some(fault.to_string()), |status| reason(&status));
        let Some(why) = why else { return Ok(()) };
        if why != last {
            last = why;
            changed_at = Instant::now();
        } else if changed_at.elapsed() > STALL_MAX {
            return Err(Fault::new(format!("no progress in {STALL_MAX:?}: {last}")));
        }
        if reported_at.elapsed() > REPORT_INTERVAL {
            reported_at = Instant::now();
            output::progress(&format!("  {}: {last}", cluster.side().name));
        }
        // A status takes processor time, so a long wait asks for fewer.
        sleep((begun.elapsed() / 50).clamp(Duration::from_millis(250), REPORT_INTERVAL)).await;
    }
}

/// Describes a replica that is behind.
pub(super) fn lagging(status: &Value) -> Option<String> {
    let group = status["groups"].as_array()?.iter().find(|group| group["lag"] != 0)?;
    Some(format!("a replica of {} lacks {} entries", group["name"], group["lag"]))
}

/// Describes a cluster whose shards or replicas are not all in place.
pub(super) fn unsettled(status: &Value) -> Option<String> {
    (status["settled"] != true)
        .then(|| format!("not settled, with {} chunks to repair", status["repair_queue"]))
}

/// Describes background work that would distort a measurement. Frequent sweeps may never all rest.
pub(super) fn busy(status: &Value) -> Option<String> {
    let is_busy = |worker: &&Value| {
        (worker["state"] == "running" && worker["name"] != "sweep")
            || (worker["name"] == "search" && worker["queue"] != 0)
    };
    unsettled(status).or_else(|| {
        let it = status["workers"].as_array()?.iter().find(is_busy)?;
        Some(format!("waiting for {}: {} done, {} queued", it["name"], it["done"], it["queue"]))
    })
}
