//! The socket study: what many event sockets cost one node, and how soon a change reaches them all.

pub(crate) mod listeners;

use std::fs;
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::time::sleep;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::Operation;
use crate::scale::people::BenchUser;
use crate::side::{Side, counter};
use crate::study::{RatioPlot, Study, StudyTable};
use crate::table::thousands;
use crate::workload::as_f64;
use crate::{output, processes, run};
use listeners::EventListeners;

const SIZES: [u16; 3] = [100, 1_000, 10_000];
const SOCKETS_PER_USER: u16 = 50;
/// The limit on sockets that a node has by default.
const FEEDS_DEFAULT: u16 = 1_024;
/// The pause before a change, so that the node does not take it for part of a burst.
const QUIET: Duration = Duration::from_millis(1_500);

/// The delivery of one change. Times count from the start of its request.
#[derive(Debug, Serialize)]
struct ChangeDelivery {
    half_millis: f64,
    all_millis: f64,
    queries: Option<f64>,
}

#[derive(Debug, Serialize)]
struct SocketFigures {
    sockets: u16,
    opening_seconds: f64,
    bytes_before: u64,
    bytes_after: u64,
    /// Ordered by the time until all sockets had the change.
    changes: Vec<ChangeDelivery>,
}

impl SocketFigures {
    fn line(&self) -> Vec<String> {
        let median = &self.changes[self.changes.len() / 2];
        let grown = self.bytes_after.saturating_sub(self.bytes_before);
        vec![
            thousands(self.sockets.into()),
            format!("{:.1} s", self.opening_seconds),
            format!("{} MiB", self.bytes_after >> 20),
            format!("{:.0} KiB", as_f64(grown >> 10) / f64::from(self.sockets)),
            format!("{:.0} ms", median.half_millis),
            format!("{:.0} ms", median.all_millis),
            format!("{:.0} ms", self.changes.last().unwrap_or(median).all_millis),
            median.queries.map(thousands).unwrap_or_default(),
        ]
    }
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    SIZES.map(|sockets| sockets.to_string()).to_vec()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let mut all = Vec::new();
    for sockets in SIZES.into_iter().filter(|sockets| rows.contains(&sockets.to_string())) {
        all.push(measure(options, sockets).await?);
        findings(&all).store(&run::describe(options)?, options)?;
    }
    Ok(findings(&all))
}

async fn measure(options: &RunOptions, sockets: u16) -> Result<SocketFigures, Fault> {
    output::progress(&format!("{sockets}: creating users"));
    let mut cluster = BenchCluster::start(options.binary()?, "skep", &options.dir, 3).await?;
    let mut users = Vec::new();
    for number in 0..sockets / SOCKETS_PER_USER {
        users.push(BenchUser::create(&cluster, number.into()).await?);
    }
    let node = restart_with_room(&mut cluster, sockets).await?;
    let side = cluster.side();
    let bytes_before = processes::resident_bytes(&[side.pids[node]]);
    output::progress(&format!("{sockets}: opening sockets"));
    let begun = Instant::now();
    let tokens = users.iter().map(|user| user.token.as_str()).cycle().take(sockets.into());
    let mut listeners = EventListeners::open(side.addresses[node].socket, tokens).await?;
    let opening_seconds = begun.elapsed().as_secs_f64();
    let mut changes = Vec::new();
    for round in 0..options.rounds {
        sleep(QUIET).await;
        changes.push(deliver(&side, node, &mut listeners, &format!("news{round}")).await?);
    }
    changes.sort_by(|one, other| one.all_millis.total_cmp(&other.all_millis));
    let bytes_after = processes::resident_bytes(&[side.pids[node]]);
    Ok(SocketFigures { sockets, opening_seconds, bytes_before, bytes_after, changes })
}

/// Restarts a node with a limit that allows the sockets, and returns its place in the cluster.
async fn restart_with_room(cluster: &mut BenchCluster, sockets: u16) -> Result<usize, Fault> {
    let pids = cluster.side().pids;
    let killed = cluster.kill_leader().await?;
    if sockets > FEEDS_DEFAULT {
        // An account with many sockets must leave some slots free.
        let limits = format!("[limits]\nfeeds_max = {}", sockets + SOCKETS_PER_USER);
        fs::read_to_string(&killed.config)
            .and_then(|text| fs::write(&killed.config, text.replace("[limits]", &limits)))
            .map_err(|error| Fault::io("change", killed.config.display(), error))?;
    }
    cluster.restart(killed).await?;
    let side = cluster.side();
    side.wait_serving(2, Duration::from_secs(60)).await?;
    Ok(side.pids.iter().take_while(|pid| pids.contains(pid)).count())
}

/// Writes a file that all users can see, through another node than the one with the sockets.
async fn deliver(
    side: &Side,
    node: usize,
    listeners: &mut EventListeners,
    name: &str,
) -> Result<ChangeDelivery, Fault> {
    let queries = async || {
        side.get(node, "/metrics").await.map(|text| counter(&text, "skep_api_feed_queries_total"))
    };
    let before = queries().await?;
    let put = Operation::Put(name.to_owned(), Content { seed: 1, length: 2 << 10 });
    let mut connection = side.connection(node + 1);
    let begun = Instant::now();
    let (_written, times) =
        tokio::try_join!(side.client.perform(&mut connection, &put), listeners.hear_of(name))?;
    let millis = |place: usize| 1e3 * times[place].duration_since(begun).as_secs_f64();
    // A node keeps its rendered metrics for a moment.
    sleep(QUIET / 5).await;
    Ok(ChangeDelivery {
        half_millis: millis(times.len() / 2),
        all_millis: millis(times.len() - 1),
        queries: queries().await?.zip(before).map(|(after, before)| after - before),
    })
}

fn findings(all: &[SocketFigures]) -> Study {
    let title = "Sockets on one node";
    let table = StudyTable {
        title,
        legend: "The node's resident memory, and the time until a change has reached half and all \
                 of the\nsockets. Those times and the queries are the median round's.",
        header: vec![
            "sockets",
            "opening",
            "memory",
            "per socket",
            "half",
            "all",
            "all, at worst",
            "queries",
        ],
        lines: all.iter().map(SocketFigures::line).collect(),
    };
    Study {
        name: "Sockets",
        tables: vec![table],
        plot: RatioPlot { title, series: Vec::new(), groups: Vec::new() },
        figures: serde_json::json!(all),
        failures: Vec::new(),
    }
}
