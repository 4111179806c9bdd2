//! The kept clusters of both sizes: fills them, starts them and measures them in turn.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};

use super::caller::PatientCaller;
use super::findings::{CostUnit, SizeCost};
use super::progress::{self, REPORT_INTERVAL};
use super::{crowd, files, journal, people, requests, undo};
use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::table::thousands;
use crate::workload::as_f64;
use crate::{output, work_folder};

/// The room for a file or person in three replicas, with compactions and a backup.
const ROOM_BYTES_EACH: u64 = 10_000;
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the folder of all that is kept.
pub(super) fn root(options: &RunOptions) -> PathBuf {
    options.dir.join("large")
}

/// The thing of which a cluster has many.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stock {
    Files,
    /// Files in a single folder.
    Members,
    People,
    /// Files that are each changed once before an undo.
    Changes,
}

impl Stock {
    /// Returns the size of the larger cluster, as a multiple of the smaller one's.
    fn factor(self) -> u64 {
        if self == Self::Members { 100 } else { 10 }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Files => "files",
            Self::Members => "members",
            Self::People => "people",
            Self::Changes => "changes",
        }
    }
}

/// The stored progress of filling a cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SiteFilling {
    stock: Stock,
    size: u64,
    /// All files or people with a lower number exist.
    pub(super) done: u64,
    pub(super) seconds: f64,
    pub(super) commits: BTreeSet<String>,
}

impl SiteFilling {
    pub(super) fn label(&self) -> String {
        format!("{} {}", thousands(as_f64(self.size)), self.stock.word())
    }

    fn report(&self) {
        let left = self.seconds * as_f64(self.size - self.done) / as_f64(self.done);
        let done = thousands(as_f64(self.done));
        output::progress(&format!("  {done} of {}; about {left:.0} s left", self.label()));
    }
}

/// A running cluster.
pub(super) struct KeptSite {
    pub(super) cluster: BenchCluster,
    /// The number of files that requests choose from.
    pub(super) files: u64,
}

/// The smaller and the larger cluster.
pub(super) struct SitePair<'a> {
    pub(super) options: &'a RunOptions,
    pub(super) stock: Stock,
    pub(super) smaller_size: u64,
    running: Vec<KeptSite>,
    settings: Vec<String>,
}

impl<'a> SitePair<'a> {
    pub(super) fn new(options: &'a RunOptions, stock: Stock, smaller_size: u64) -> Self {
        Self { options, stock, smaller_size, running: Vec::new(), settings: Vec::new() }
    }

    fn folder(&self, size: u64) -> PathBuf {
        root(self.options).join(format!("{}-{size}", self.stock.word()))
    }

    fn filling_file(&self, size: u64) -> PathBuf {
        self.folder(size).join("filling.json")
    }

    pub(super) fn fillings(&self) -> Result<[SiteFilling; 2], Fault> {
        let load = |size| {
            let empty = SiteFilling {
                stock: self.stock,
                size,
                done: 0,
                seconds: 0.0,
                commits: BTreeSet::new(),
            };
            journal::load(&self.filling_file(size)).map(|stored| stored.unwrap_or(empty))
        };
        Ok([load(self.smaller_size)?, load(self.stock.factor() * self.smaller_size)?])
    }

    /// Adds what the clusters lack. Each runs alone meanwhile, because the import is timed.
    pub(super) async fn fill(&self) -> Result<(), Fault> {
        let fillings = self.fillings()?;
        let lacking: u64 = fillings.iter().map(|it| it.size - it.done).sum();
        work_folder::check_free(&self.options.dir, lacking * ROOM_BYTES_EACH)?;
        for filling in fillings.into_iter().filter(|it| it.done < it.size) {
            output::progress(&format!("filling in {}, from {}", filling.label(), filling.done));
            let site = self.open(&filling).await?;
            let filled = self.fill_one(&site.cluster, filling).await;
            filled.map_err(|fault| fault.advise("The same command continues the filling"))?;
        }
        Ok(())
    }

    async fn fill_one(
        &self,
        cluster: &BenchCluster,
        mut filling: SiteFilling,
    ) -> Result<(), Fault> {
        let side = &cluster.side();
        progress::wait_while(cluster, progress::unsettled).await?;
        people::add_user(&mut PatientCaller::new(side, 0), requests::LOGIN).await?;
        let (per_step, at_once) = match self.stock {
            Stock::Files | Stock::Changes => (files::PER_FOLDER, 24),
            Stock::Members => {
                crowd::prepare(side).await?;
                // Each step is a single batch, and more of them would only wait for each other.
                (files::PER_FOLDER, 6)
            }
            Stock::People => {
                files::add_folder(side, 0).await?;
                // Each change of rights makes the others in flight start again.
                (people::PER_TEAM, 2)
            }
        };
        let add = |step| async move {
            match self.stock {
                Stock::Files => files::add_folder(side, step).await,
                Stock::Members => crowd::add_files(side, step).await,
                Stock::Changes => undo::add_folder(side, step).await,
                Stock::People => people::add_team(cluster, step).await,
            }
        };
        // The steps are yielded in order, so `done` never passes one that is unfinished.
        let mut steps = stream::iter(filling.done / per_step..filling.size / per_step)
            .map(add)
            .buffered(at_once);
        filling.commits.insert(self.options.commit.clone());
        let mut saved_at = Instant::now();
        let mut reported_at = saved_at;
        while steps.try_next().await?.is_some() {
            filling.done += per_step;
            if saved_at.elapsed() > SAVE_INTERVAL || filling.done == filling.size {
                filling.seconds += saved_at.elapsed().as_secs_f64();
                saved_at = Instant::now();
                journal::store(&self.filling_file(filling.size), &filling)?;
            }
            if reported_at.elapsed() > REPORT_INTERVAL {
                reported_at = Instant::now();
                filling.report();
                // If a busy cluster refuses this, the session lasts until the next attempt.
                let _refused = cluster.sign_in().await;
            }
        }
        Ok(())
    }

    async fn open(&self, filling: &SiteFilling) -> Result<KeptSite, Fault> {
        let folder = self.folder(filling.size);
        let binary = self.options.binary()?;
        let opened =
            BenchCluster::open_kept(binary, &filling.label(), &folder, &self.settings).await;
        let advice = format!("The logs are in {}; delete it to start afresh", folder.display());
        let files = if self.stock == Stock::People { files::PER_FOLDER } else { filling.size };
        Ok(KeptSite { cluster: opened.map_err(|fault| fault.advise(advice))?, files })
    }

    /// Makes both clusters run with these settings, and waits until they rest.
    pub(super) async fn start(&mut self, settings: &[String]) -> Result<(), Fault> {
        if self.running.is_empty() || self.settings != settings {
            self.stop();
            self.settings = settings.to_vec();
            let [smaller, larger] = self.fillings()?;
            let (smaller, larger) = tokio::try_join!(self.open(&smaller), self.open(&larger))?;
            self.running = vec![smaller, larger];
        }
        for site in &self.running {
            progress::wait_while(&site.cluster, progress::busy).await?;
        }
        Ok(())
    }

    pub(super) fn stop(&mut self) {
        self.running.clear();
    }

    pub(super) fn sites(&self) -> &[KeptSite] {
        &self.running
    }

    /// Measures the started clusters in turn, and lets each go first in every other round.
    pub(super) async fn alternate<T>(
        &mut self,
        rounds: u32,
        round: impl AsyncFn(&mut KeptSite) -> Result<T, Fault>,
    ) -> Result<[Vec<T>; 2], Fault> {
        let mut found = [Vec::new(), Vec::new()];
        for number in 0..rounds {
            for index in if number.is_multiple_of(2) { [0, 1] } else { [1, 0] } {
                let site = &mut self.running[index];
                found[index].push(round(site).await.map_err(|it| it.at(site.cluster.side().name))?);
            }
        }
        Ok(found)
    }

    pub(super) fn cost(
        &self,
        work: &str,
        unit: CostUnit,
        ratio_max: f64,
        [smaller, larger]: [Vec<f64>; 2],
    ) -> SizeCost {
        SizeCost {
            work: format!("{}: {work}", self.stock.word()),
            unit,
            ratio_max,
            smaller,
            larger,
        }
    }
}
