//! The ageing study: the same requests on a cluster with a long past, and on a new one.

mod history;

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde::Serialize;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::protocol::{ListingPage, Operation};
use crate::side::Side;
use crate::study::{RatioPlot, Study, StudyTable, verdict};
use crate::table::thousands;
use crate::workload::as_f64;
use crate::{output, processes, run};
use history::{content_of, file_in_use, old_file};

/// The name of each row, and the number of changes in its past.
const AGES: [(&str, u64); 3] = [("10k", 10_000), ("200k", 200_000), ("1m", 1_000_000)];
const NODES: u8 = 3;
const CLIENTS: usize = 64;
const RATIO_AIM: f64 = 0.85;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum AgedRequest {
    Stat,
    Get,
    List,
    /// A stat of any old file. The new cluster has none, and answers for its files in use.
    OldStat,
    Put,
}

impl AgedRequest {
    /// The writes come last, because they age the new cluster.
    const ALL: [Self; 5] = [Self::Stat, Self::Get, Self::List, Self::OldStat, Self::Put];

    fn label(self) -> &'static str {
        match self {
            Self::Stat => "stat",
            Self::Get => "2 KiB GET",
            Self::List => "listing of 100",
            Self::OldStat => "stat of any old file",
            Self::Put => "2 KiB PUT",
        }
    }

    /// Returns a request for a cluster whose past has the given number of changes.
    fn operation(self, number: u64, changes: u64) -> Operation {
        match self {
            Self::OldStat if changes > 0 => {
                Operation::Stat(old_file(number % (changes / history::CHANGES_PER_OLD_FILE)))
            }
            Self::Stat | Self::OldStat => Operation::Stat(file_in_use(number)),
            Self::Get => Operation::Get(file_in_use(number), content_of(number), None),
            Self::List => {
                let page = ListingPage { offset: 0, limit: history::FILES_PER_FOLDER, step: 1 };
                Operation::List(history::folder_in_use(number), page)
            }
            Self::Put => {
                Operation::Put(format!("{}-{number}", file_in_use(number)), content_of(number))
            }
        }
    }
}

/// The sums over the rounds of one cluster.
#[derive(Debug, Default, Serialize)]
struct RoundSums {
    requests: f64,
    seconds: f64,
    cpu_seconds: f64,
}

impl RoundSums {
    async fn add_round(
        &mut self,
        side: &Side,
        seconds: f64,
        operation_of: &impl Fn(u64) -> Operation,
    ) -> Result<(), Fault> {
        let before = processes::counters(&side.pids);
        let begun = Instant::now();
        let clients = (0..CLIENTS).map(|client| async move {
            let mut connection = side.connection(client);
            let mut sent = 0_u64;
            while begun.elapsed() < Duration::from_secs_f64(seconds) {
                side.client.perform(&mut connection, &operation_of(rand::random())).await?;
                sent += 1;
            }
            Ok::<_, Fault>(sent)
        });
        self.requests += as_f64(try_join_all(clients).await?.into_iter().sum());
        self.seconds += begun.elapsed().as_secs_f64();
        self.cpu_seconds += (processes::counters(&side.pids) - before).cpu_seconds;
        Ok(())
    }

    fn rate(&self) -> f64 {
        self.requests / self.seconds
    }

    fn cpu_micros(&self) -> f64 {
        1e6 * self.cpu_seconds / self.requests
    }
}

#[derive(Debug, Serialize)]
struct AgedPair {
    changes: u64,
    request: AgedRequest,
    new: RoundSums,
    used: RoundSums,
}

impl AgedPair {
    fn ratio(&self) -> f64 {
        self.used.rate() / self.new.rate()
    }

    fn label(&self) -> String {
        format!("{}: {}", thousands(as_f64(self.changes)), self.request.label())
    }

    fn line(&self) -> Vec<String> {
        let has_aim = self.request != AgedRequest::OldStat;
        let aim = if has_aim { verdict(self.ratio() >= RATIO_AIM) } else { "" };
        let figures =
            [self.new.rate(), self.used.rate(), self.new.cpu_micros(), self.used.cpu_micros()];
        let outcome = [format!("{:.2}", self.ratio()), aim.to_owned()];
        [self.label()].into_iter().chain(figures.map(thousands)).chain(outcome).collect()
    }
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    AGES.map(|(name, _changes)| name.to_owned()).to_vec()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let mut pairs = Vec::new();
    for (_name, changes) in AGES.into_iter().filter(|(name, _)| rows.iter().any(|it| it == name)) {
        let used_cluster = start(options, "used").await?;
        history::age(&used_cluster.side(), changes).await?;
        used_cluster.sign_in().await?;
        let new_cluster = start(options, "new").await?;
        let used = used_cluster.side();
        let new = new_cluster.side();
        read_everywhere(&used).await?;
        read_everywhere(&new).await?;
        for request in AgedRequest::ALL {
            let mut pair = AgedPair {
                changes,
                request,
                new: RoundSums::default(),
                used: RoundSums::default(),
            };
            output::progress(&pair.label());
            for _round in 0..options.rounds {
                pair.new.add_round(&new, options.seconds, &|it| request.operation(it, 0)).await?;
                pair.used
                    .add_round(&used, options.seconds, &|it| request.operation(it, changes))
                    .await?;
            }
            pairs.push(pair);
            findings(&pairs).store(&run::describe(options)?, options)?;
        }
    }
    Ok(findings(&pairs))
}

async fn start(options: &RunOptions, name: &str) -> Result<BenchCluster, Fault> {
    let cluster = BenchCluster::start(options.binary()?, name, &options.dir, NODES.into()).await?;
    history::furnish(&cluster.side()).await?;
    Ok(cluster)
}

/// Reads every file in use through every node, which fills the caches and the audit log.
async fn read_everywhere(side: &Side) -> Result<(), Fault> {
    let nodes = u64::from(NODES);
    let reads = |step| {
        [AgedRequest::Stat, AgedRequest::Get].map(|it| it.operation(step / nodes, 0)).to_vec()
    };
    history::perform_all(side, nodes * history::FILES_IN_USE, reads).await
}

fn findings(pairs: &[AgedPair]) -> Study {
    let title = "A used cluster's rate ÷ a new one's";
    let table = StudyTable {
        title,
        legend: "Requests per second, and all nodes' processor time per request. The aim is 0.85.",
        header: vec!["changes: request", "new", "used", "new, µs", "used, µs", "used ÷ new", "aim"],
        lines: pairs.iter().map(AgedPair::line).collect(),
    };
    let groups = pairs.iter().map(|pair| (pair.label(), vec![pair.ratio()])).collect();
    Study {
        name: "Ageing",
        tables: vec![table],
        plot: RatioPlot { title, series: vec!["used ÷ new"], groups },
        figures: serde_json::json!(pairs),
        failures: Vec::new(),
    }
}
