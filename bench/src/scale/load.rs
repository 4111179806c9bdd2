//! Loads two clusters at once, while each node has an equal share of a processor.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::busy::BusyGroups;
use super::catalog::{RequestMix, ScaleLoad};
use super::clients::LoadClients;
use super::shares::CpuShares;
use super::subject::ScaleSubject;
use crate::fault::Fault;
use crate::measure::median;
use crate::processes;
use crate::workload::as_f64;

// These times are those of the slowed clock.
/// The unmeasured start of a load, which opens the connections and fills the queues.
const WARM_UP: Duration = Duration::from_millis(500);
/// The sizes of files for which twelve nodes open thousands of shard connections.
const SHORT_FILE_BYTES: Range<u64> = 4097..128 << 10;
const WARM_UP_OF_POOLS: Duration = Duration::from_secs(3);
/// The longest wait for further requests, before and after the rounds.
const TURN_MAX: Duration = Duration::from_secs(1);

pub(super) const SENDS: &str = "sends";
pub(super) const CALLS: &str = "calls";
/// The other counts, and the metrics whose sum each is.
pub(super) const COUNTS: [(&str, &[&str]); 5] = [
    (CALLS, &["skep_peer_calls_total"]),
    ("forwards", &["skep_raft_forwarded_commands_count"]),
    ("applied", &["skep_raft_applied_entries_total"]),
    ("syncs", &["skep_log_syncs_total", "skep_device_fsyncs_total"]),
    ("audited", &["skep_api_audited_reads_total"]),
];

/// The same load on a cluster and on the one that it is compared with.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LoadPair {
    pub(super) scaled: LoadRates,
    pub(super) base: LoadRates,
    /// The part of a real core that the clients of both took.
    pub(super) generator_use: f64,
    /// The largest node's part of the whole search index, if there is one.
    pub(super) index_share: Option<f64>,
    /// The length of all rounds together, by the slowed clock.
    pub(super) seconds: Option<f64>,
}

/// The figures of one cluster. Times are those of the slowed clock.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LoadRates {
    /// The requests per second in each round.
    pub(super) rates: Vec<f64>,
    pub(super) median_ms: f64,
    /// The part of its share that each node used.
    pub(super) uses: Vec<f64>,
    /// The part of the requests that got 503.
    pub(super) refused: f64,
    /// The counts of all nodes, per request.
    pub(super) counts: BTreeMap<String, f64>,
    /// The mean number of a node's connections with its peers, after the load.
    pub(super) connections: Option<f64>,
    /// The most memory of any node after the load, without mapped files.
    pub(super) memory_bytes: Option<u64>,
    /// Missing unless the load writes to Skep.
    pub(super) busy: Option<BusyGroups>,
}

impl LoadRates {
    /// Returns the processor time that all nodes together spent on a request.
    pub(super) fn cpu_micros(&self) -> f64 {
        1e6 * self.uses.iter().sum::<f64>() / mean(&self.rates)
    }
}

impl LoadPair {
    pub(super) fn gain(&self) -> f64 {
        mean(&self.scaled.rates) / mean(&self.base.rates)
    }
}

pub(super) fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / count(values.len())
}

pub(super) fn count(length: usize) -> f64 {
    as_f64(u64::try_from(length).unwrap_or(u64::MAX))
}

/// The rounds of a load, which follow each other without a pause.
struct LoadWindow {
    time: Range<Instant>,
    rounds: u32,
    slowdown: u32,
    /// The part of a real core that each process used.
    uses: BTreeMap<u32, f64>,
    /// The sends of each cluster that counts them, by its first process.
    sends: BTreeMap<u32, f64>,
}

/// Measures rounds whose length is given by the slowed clock.
pub(super) async fn measure(
    shares: &CpuShares,
    subjects: [&ScaleSubject; 2],
    load: ScaleLoad,
    round: Duration,
    rounds: u32,
) -> Result<LoadPair, Fault> {
    let [scaled, base] = subjects.map(|subject| LoadClients::new(subject, load));
    let pids = subjects.map(|subject| subject.side.pids.as_slice()).concat();
    let slowdown = shares.slowdown;
    let set_slowdown = |slowdown| try_join_all(subjects.map(|it| it.set_slowdown(slowdown)));
    let statuses = || try_join_all(subjects.map(ScaleSubject::status));
    let before = statuses().await?;
    // The clocks are slow whenever the nodes are, or timeouts would expire. They are also slow
    // between the two readings of the counters, which would otherwise include much idle work.
    set_slowdown(slowdown).await?;
    let measured = async {
        let base_before = counters(base.subject).await?;
        let scaled_before = counters(scaled.subject).await?;
        let held = shares.hold(&pids)?;
        let steer = async {
            let fills_pools = SHORT_FILE_BYTES.contains(&load.file_bytes);
            sleep(slowdown * if fills_pools { WARM_UP_OF_POOLS } else { WARM_UP }).await;
            wait_for_turn([&scaled, &base], slowdown).await;
            let window = watch(subjects, &pids, round, rounds, slowdown).await?;
            // The last round's requests must end under the same conditions.
            wait_for_turn([&scaled, &base], slowdown).await;
            scaled.is_stopped.set(true);
            base.is_stopped.set(true);
            drop(held);
            Ok(window)
        };
        let (window, (), ()) = tokio::try_join!(steer, scaled.run(), base.run())?;
        Ok::<_, Fault>(LoadPair {
            scaled: rates(&scaled, &window, &scaled_before).await?,
            base: rates(&base, &window, &base_before).await?,
            generator_use: window.uses[&std::process::id()],
            index_share: None,
            seconds: Some(seconds(&window.time) / f64::from(slowdown)),
        })
    }
    .await;
    set_slowdown(1).await?;
    let mut pair = measured?;
    if !matches!(load.mix, RequestMix::Gets | RequestMix::FirstGets) {
        let after = statuses().await?;
        pair.scaled.busy = BusyGroups::between(&before[0], &after[0], pair.scaled.uses.len());
        pair.base.busy = BusyGroups::between(&before[1], &after[1], pair.base.uses.len());
    }
    Ok(pair)
}

/// Waits until both clusters have served two more requests for each client.
async fn wait_for_turn(loads: [&LoadClients<'_>; 2], slowdown: u32) {
    let begun = Instant::now();
    let served = |load: &LoadClients<'_>| load.served.borrow().len();
    for (load, goal) in loads.map(|load| (load, served(load) + 2 * load.count())) {
        while served(load) < goal && begun.elapsed() < TURN_MAX * slowdown {
            sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn watch(
    subjects: [&ScaleSubject; 2],
    nodes: &[u32],
    round: Duration,
    rounds: u32,
    slowdown: u32,
) -> Result<LoadWindow, Fault> {
    let preloads =
        || subjects.iter().filter_map(|it| Some((it.side.pids[0], it.preload.as_ref()?)));
    let sends_before: Vec<_> = preloads().map(|(_pid, preload)| preload.sends()).collect();
    let pids = [nodes, &[std::process::id()]].concat();
    let before = processes::cpu_seconds_of_each(&pids);
    let begun = Instant::now();
    sleep(round * rounds * slowdown).await;
    let after = processes::cpu_seconds_of_each(&pids);
    let time = begun..Instant::now();
    let mut sends = BTreeMap::new();
    for ((pid, preload), before) in preloads().zip(sends_before) {
        sends.insert(pid, as_f64(preload.sends()?) - as_f64(before?));
    }
    let uses = after.iter().zip(before).map(|(after, before)| (after - before) / seconds(&time));
    let uses = pids.into_iter().zip(uses).collect();
    Ok(LoadWindow { time, rounds, slowdown, uses, sends })
}

pub(super) async fn counters(subject: &ScaleSubject) -> Result<BTreeMap<String, f64>, Fault> {
    let mut found = BTreeMap::new();
    for node in (0..subject.side.pids.len()).filter(|_node| subject.is_skep()) {
        let text = subject.side.get(node, "/metrics").await?;
        for (name, metrics) in COUNTS {
            for value in metrics.iter().filter_map(|metric| crate::side::counter(&text, metric)) {
                *found.entry(name.to_owned()).or_default() += value;
            }
        }
    }
    Ok(found)
}

async fn rates(
    clients: &LoadClients<'_>,
    window: &LoadWindow,
    before: &BTreeMap<String, f64>,
) -> Result<LoadRates, Fault> {
    let slowdown = f64::from(window.slowdown);
    let side = &clients.subject.side;
    let served = clients.served.take();
    let mut counts = counters(clients.subject).await?;
    for (name, value) in &mut counts {
        *value = (*value - before.get(name).unwrap_or(&0.0)) / count(served.len());
    }
    if let Some(sends) = window.sends.get(&side.pids[0]) {
        counts
            .insert(SENDS.to_owned(), sends / seconds(&window.time) / rate(&served, &window.time));
    }
    let measured = served.iter().filter(|request| window.time.contains(&request.end));
    let mut waits: Vec<f64> = measured.map(seconds).collect();
    waits.sort_by(f64::total_cmp);
    let wait = median(&waits).ok_or_else(|| {
        Fault::new("no request ended within the rounds").at(&side.name).advise("Raise --seconds")
    })?;
    let round = (window.time.end - window.time.start) / window.rounds;
    let starts = (0..window.rounds).map(|number| window.time.start + round * number);
    let refused = as_f64(clients.refused.get());
    Ok(LoadRates {
        rates: starts.map(|start| slowdown * rate(&served, &(start..start + round))).collect(),
        median_ms: 1e3 * wait / slowdown,
        uses: side.pids.iter().map(|pid| slowdown * window.uses[pid]).collect(),
        refused: refused / (refused + count(served.len())),
        counts,
        connections: clients.subject.peer_connections()?,
        memory_bytes: Some(processes::anonymous_bytes(&side.pids)),
        busy: None,
    })
}

/// Returns the requests per real second. Each counts by the part of its time that lies within the
/// round, because large files are few, and batches end together.
fn rate(served: &[Range<Instant>], round: &Range<Instant>) -> f64 {
    let part = |request: &Range<Instant>| {
        seconds(&(request.start.max(round.start)..request.end.min(round.end))) / seconds(request)
    };
    served.iter().map(part).sum::<f64>() / seconds(round)
}

fn seconds(time: &Range<Instant>) -> f64 {
    time.end.saturating_duration_since(time.start).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    #[test]
    fn a_request_counts_by_its_part_within_the_round() {
        let zero = Instant::now();
        let time = |from, to| zero + Duration::from_secs(from)..zero + Duration::from_secs(to);
        let served = [time(0, 1), time(1, 3), time(3, 4), time(0, 8), time(7, 9)];
        assert_eq!(super::rate(&served, &time(2, 6)), (0.5 + 1.0 + 0.5) / 4.0);
    }
}
