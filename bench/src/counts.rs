//! The study that counts the instructions and allocations of whole requests in a real node.
//!
//! Timers also run while requests are counted. So the idle node's work per second is subtracted,
//! and the median of the rounds leaves out tasks that run only now and then.

mod callgrind;
mod clients;
mod tables;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::measure::median;
use crate::results::SKEP;
use crate::study::Study;
use crate::workload::as_f64;
use crate::{child, output};
use callgrind::CountedNode;
use clients::{CountedClients, CountedRequest, REQUESTS};

/// The name, request and number of clients of each row. Writes come last, because they leave work
/// for later.
const ROWS: [(&str, CountedRequest, usize); 6] = [
    ("get/4k/c1", CountedRequest::Get, 1),
    ("get/4k/c16", CountedRequest::Get, 16),
    ("stat/c1", CountedRequest::Stat, 1),
    ("stat/c16", CountedRequest::Stat, 16),
    ("put/4k/c1", CountedRequest::Put, 1),
    ("put/4k/c16", CountedRequest::Put, 16),
];
/// The length of a round without requests.
const IDLE: Duration = Duration::from_secs(1);
/// The number of such rounds. A node has other work in its first seconds. If that reached the
/// median, too much would be subtracted from every request.
const IDLE_ROUNDS: u32 = 15;

/// The work of all threads of a node, in total, per second or per request.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
struct WorkCounts {
    instructions: f64,
    allocations: f64,
}

/// The work per request, by row.
type CountsByRow = BTreeMap<&'static str, WorkCounts>;

impl WorkCounts {
    fn per(self, divisor: f64) -> Self {
        Self { instructions: self.instructions / divisor, allocations: self.allocations / divisor }
    }

    fn without(self, each_second: Self, seconds: f64) -> Self {
        Self {
            instructions: self.instructions - each_second.instructions * seconds,
            allocations: self.allocations - each_second.allocations * seconds,
        }
    }

    fn median_of(rounds: &[Self]) -> Self {
        let middle = |count: fn(&Self) -> f64| {
            let mut counts: Vec<f64> = rounds.iter().map(count).collect();
            counts.sort_by(f64::total_cmp);
            median(&counts).unwrap_or_default().round()
        };
        Self {
            instructions: middle(|round| round.instructions),
            allocations: middle(|round| round.allocations),
        }
    }
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.iter().map(|(name, ..)| (*name).to_owned()).collect()
}

/// Counts the named rows, also in the binary of `--before`.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let found = child::output_of(Path::new("valgrind"), &["--version"]).await;
    found.map_err(|fault| fault.advise("Install it: sudo apt-get install valgrind"))?;
    let now = count(options, options.binary()?, SKEP, rows).await?;
    let name = options.before_name.as_deref().unwrap_or("before");
    let before = match &options.before {
        Some(binary) => count(options, binary, name, rows).await?,
        None => CountsByRow::new(),
    };
    Ok(tables::study(&now, &before, name))
}

async fn count(
    options: &RunOptions,
    binary: &Path,
    name: &str,
    rows: &[String],
) -> Result<CountsByRow, Fault> {
    output::progress(&format!("{name}: starting a node under callgrind"));
    let mut cluster = BenchCluster::start(binary, name, &options.dir, 1).await?;
    let mut clients = CountedClients::prepare(&cluster).await?;
    let mut node = CountedNode::restart(&mut cluster, binary).await?;
    // Valgrind translates code when it first runs, which would delay the idle node's timers.
    clients.round(CountedRequest::Get).await?;
    let mut rounds = Vec::new();
    for _round in 0..IDLE_ROUNDS {
        let rest = async {
            tokio::time::sleep(IDLE).await;
            Ok(())
        };
        let (counts, seconds) = node.count(rest).await?;
        rounds.push(counts.per(seconds));
    }
    let idle = WorkCounts::median_of(&rounds);
    let mut found = CountsByRow::new();
    for (row, request, connections) in ROWS {
        if !rows.iter().any(|wanted| wanted == row) {
            continue;
        }
        output::progress(&format!("{name}: counting {row}"));
        clients.use_connections(connections);
        // The first round opens the connections and fills the caches.
        clients.round(request).await?;
        rounds.clear();
        for _round in 0..options.rounds {
            let (counts, seconds) = node.count(clients.round(request)).await?;
            rounds.push(counts.without(idle, seconds).per(as_f64(REQUESTS)));
        }
        found.insert(row, WorkCounts::median_of(&rounds));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::WorkCounts;

    #[test]
    fn neither_slow_rounds_nor_a_rare_task_change_the_count() {
        let work = |allocations: f64| WorkCounts { instructions: 9.0 * allocations, allocations };
        let rounds = [(1_010.0, 1.0), (5_000.0, 1.0), (1_300.0, 30.0)]
            .map(|(total, seconds)| work(total).without(work(10.0), seconds).per(10.0));
        assert_eq!(WorkCounts::median_of(&rounds), work(100.0));
    }
}
