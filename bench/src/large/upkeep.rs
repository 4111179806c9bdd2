//! Measures restarts, rebuilds, scrubs and sweeps.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::caller::{PatientCaller, signed_in};
use super::findings::{CostUnit, SizeCost};
use super::progress::{busy, lagging, unsettled, wait_while};
use super::requests::CLIENTS;
use super::site::{KeptSite, SitePair};
use super::{CONSTANT_AIM, LINEAR_AIM, NO_CHANGE_AIM, files};
use crate::content::Content;
use crate::fault::Fault;
use crate::processes;
use crate::protocol::Operation;
use crate::side::{Side, counter};
use crate::table::thousands;
use crate::workload::as_f64;

const MISSED_WRITES: u64 = 5_000;
/// After this time, a node calls itself ready although it has not caught up.
const READY_ANYWAY: Duration = Duration::from_secs(60);
/// The shortest pause between sweeps that a node accepts.
const SWEEP_PAUSE: Duration = Duration::from_secs(10);
const SWEEP_POLL: Duration = Duration::from_millis(500);
/// The sweeps after which the last shard has become old enough, and has been looked up.
const SWEEPS_TO_SETTLE: u32 = 2;

pub(super) async fn restart(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    let writes = MISSED_WRITES.min(pair.smaller_size / 10);
    let round = async |site: &mut KeptSite| {
        site.cluster.sign_in().await?;
        let killed = site.cluster.kill(1);
        let side = &site.cluster.side();
        let files = site.files;
        try_join_all((0..CLIENTS).map(|client| async move {
            let mut caller = PatientCaller::new(side, client);
            for _write in (0..writes).filter(|write| write % CLIENTS == client) {
                caller.perform(&files::overwrite(rand::random::<u64>() % files)).await?;
            }
            Ok::<_, Fault>(())
        }))
        .await?;
        let begun = Instant::now();
        if site.cluster.restart(killed).await? >= READY_ANYWAY {
            wait_while(&site.cluster, lagging).await?;
        }
        seconds_then_rest(begun, site).await
    };
    pair.start(&[]).await?;
    let rounds = pair.alternate(pair.options.rounds, round).await?;
    let work = format!("restart after {} writes", thousands(as_f64(writes)));
    Ok(pair.cost(&work, CostUnit::Seconds, CONSTANT_AIM, rounds))
}

pub(super) async fn rebuild(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    let round = async |site: &mut KeptSite| {
        site.cluster.lose_last_node().await?;
        let begun = Instant::now();
        site.cluster.replace_lost_nodes().await?;
        wait_while(&site.cluster, unsettled).await?;
        seconds_then_rest(begun, site).await
    };
    pair.start(&[]).await?;
    let rounds = pair.alternate(1, round).await?;
    Ok(pair.cost("rebuild of a lost node", CostUnit::Seconds, LINEAR_AIM, rounds))
}

pub(super) async fn scrub(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    let round = async |site: &mut KeptSite| {
        let begun = Instant::now();
        site.cluster.command(&["scrub", "--wait"]).await?;
        seconds_then_rest(begun, site).await
    };
    pair.start(&[]).await?;
    let rounds = pair.alternate(1, round).await?;
    Ok(pair.cost("scrub", CostUnit::Seconds, LINEAR_AIM, rounds))
}

/// Stops the clock, and waits for the work that would otherwise slow the other cluster's round.
async fn seconds_then_rest(begun: Instant, site: &KeptSite) -> Result<f64, Fault> {
    let seconds = begun.elapsed().as_secs_f64();
    wait_while(&site.cluster, busy).await.map(|()| seconds)
}

pub(super) async fn sweep(pair: &mut SitePair<'_>) -> Result<Vec<SizeCost>, Fault> {
    pair.start(&[format!("collection.orphan_seconds={}", SWEEP_PAUSE.as_secs())]).await?;
    // Both clusters sweep by their own timers, so they are watched at the same time.
    let watch = |index: usize| sweeps(&pair.sites()[index], pair.options.rounds);
    let (smaller, larger) = tokio::try_join!(watch(0), watch(1))?;
    let cost = |work, unit, part: fn(&SweepWork) -> f64| {
        let rounds = [&smaller, &larger].map(|rounds| rounds.iter().map(part).collect());
        pair.cost(work, unit, NO_CHANGE_AIM, rounds)
    };
    Ok(vec![
        cost("shards that a sweep looks up", CostUnit::Count, |it| it.shards),
        cost("sweep and its pause", CostUnit::CpuSeconds, |it| it.cpu_seconds),
    ])
}

#[derive(Default)]
struct SweepWork {
    shards: f64,
    errors: f64,
    cpu_seconds: f64,
}

async fn sweeps(site: &KeptSite, rounds: u32) -> Result<Vec<SweepWork>, Fault> {
    let side = signed_in(&site.cluster, "admin").await?;
    // Every sweep must look up a new shard, which tells a cheap one from one that never runs.
    let probe = Content { seed: rand::random(), length: 5 << 10 };
    PatientCaller::new(&side, 0).perform(&Operation::Put("swept".to_owned(), probe)).await?;
    let nodes = (0..side.pids.len()).map(|node| readings(&side, node, SWEEPS_TO_SETTLE + rounds));
    let nodes = try_join_all(nodes).await?;
    if nodes.iter().flatten().all(|reading| reading.shards == 0.0) {
        return Err(Fault::new("no sweep has looked up a shard").at(&side.name));
    }
    let mut sums: Vec<SweepWork> = (0..rounds).map(|_| SweepWork::default()).collect();
    for node in &nodes {
        for (sum, ends) in sums.iter_mut().zip(node.windows(2).rev()) {
            sum.shards += ends[1].shards - ends[0].shards;
            sum.errors += ends[1].errors - ends[0].errors;
            sum.cpu_seconds += ends[1].cpu_seconds - ends[0].cpu_seconds;
        }
    }
    if sums.iter().any(|sum| sum.errors > 0.0) {
        return Err(Fault::new("a sweep has failed, so it did too little").at(&side.name));
    }
    Ok(sums)
}

/// Returns a node's totals before and after each of its next sweeps. A sweep can be too short to be
/// seen, but exactly one begins within a pause of any moment at which none runs.
async fn readings(side: &Side, node: usize, sweeps: u32) -> Result<Vec<SweepWork>, Fault> {
    let mut readings = vec![reading_at_rest(side, node).await?];
    for _sweep in 0..sweeps {
        sleep(SWEEP_PAUSE).await;
        readings.push(reading_at_rest(side, node).await?);
    }
    Ok(readings)
}

async fn reading_at_rest(side: &Side, node: usize) -> Result<SweepWork, Fault> {
    loop {
        let text = side.get(node, "/metrics").await?;
        let metric = |name: &str| {
            let name = format!("skep_worker_{name}{{worker=\"sweep\"}}");
            counter(&text, &name).ok_or_else(|| Fault::new(format!("/metrics lacks {name}")))
        };
        if metric("state")? == 0.0 {
            return Ok(SweepWork {
                shards: metric("done_total")?,
                errors: metric("errors_total")?,
                cpu_seconds: processes::counters(&[side.pids[node]]).cpu_seconds,
            });
        }
        sleep(SWEEP_POLL).await;
    }
}
