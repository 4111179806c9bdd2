//! Takes one cluster through its runs. The first run that does not pass ends the series.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use reqwest::Method;
use serde_json::{Value, json};

use super::faults::{InjectedFault, LOG_REFUSED};
use super::lived_in::{self, stock::Stock};
use super::liveness::{LivenessRun, Probes, wait_until_serving};
use super::options::{ChaosOptions, Goal};
use super::plan::{self, Fault, ScheduledRun};
use super::racks::{self, OldFiles};
use super::results::RunVerdict::{self, Failed, Invalid, Passed};
use super::results::{Outages, RunReport, SeriesReport};
use super::sandbox::Sandbox;
use super::testbed::{DATASOURCE, GROWTH, NODES_MAX, Testbed};
use super::workload::{self, SiteOwner, Workload};
use super::{WAIT_LIMIT, eventually, require, say, verdict};
use crate::wait::try_wait_for;

/// The time for which all faults of a run are in force. It is usually longer than an election
/// takes.
const HOLD_MILLISECONDS: std::ops::Range<u64> = 1_000..3_500;
const HOME_MOVE: &str = "/a/skep/spread/move";
/// A register has hundreds of versions, which a move copies one by one, and again to catch up.
const HOME_MOVE_LIMIT: Duration = Duration::from_secs(480);

struct Series<'a> {
    options: &'a ChaosOptions,
    testbed: Testbed,
    owners: Vec<SiteOwner>,
    workloads: Vec<Arc<Workload>>,
    /// The files that fill a cluster in racks. Other clusters have none.
    old_files: OldFiles,
}

/// Runs one series, and counts its runs towards the goal.
pub(super) async fn run(
    options: &ChaosOptions,
    sandbox: &Sandbox,
    seed: u64,
    goal: &mut Goal,
) -> SeriesReport {
    say(&format!("starting a cluster with seed {seed}"));
    let mut runs = Vec::new();
    let result = match Testbed::new(sandbox.for_series(options)) {
        Err(why) => Err(Invalid(why)),
        Ok(testbed) => {
            let mut series = Series {
                options,
                testbed,
                owners: Vec::new(),
                workloads: Vec::new(),
                old_files: OldFiles::default(),
            };
            let result = series.run_all(seed, goal, &mut runs).await;
            result.inspect_err(|_verdict| match series.save_evidence(seed) {
                Ok(folder) => say(&format!("logs and histories are in {}", folder.display())),
                Err(error) => say(&format!("the logs cannot be saved: {error}")),
            })
        }
    };
    if let Err(verdict) = result {
        let last = runs.pop().unwrap_or_else(|| {
            goal.count(&RunReport::new(&[]));
            RunReport::new(&[])
        });
        let last = RunReport { verdict, ..last };
        say(&format!("run {}: {last}", runs.len() + 1));
        runs.push(last);
    }
    let command = options.repeating_command(seed, runs.len());
    let lived_in_nodes = options.lived_in.then(|| options.node_count());
    SeriesReport { commit: options.commit.clone(), command, runs, lived_in_nodes }
}

impl Series<'_> {
    async fn run_all(
        &mut self,
        seed: u64,
        goal: &mut Goal,
        runs: &mut Vec<RunReport>,
    ) -> Result<(), RunVerdict> {
        let options = self.options;
        self.testbed.is_spread = options.grow;
        self.testbed.is_encrypted = options.encrypt;
        self.testbed.delay = options.delay.map(Duration::from_millis);
        self.testbed.form(options.node_count()).await.map_err(Invalid)?;
        let client = &self.testbed.hosts[0].client;
        self.owners.push(workload::prepare_series(client).await.map_err(Invalid)?);
        if options.grow {
            self.owners.extend(SiteOwner::with_homes(client).await.map_err(Invalid)?);
        }
        let stock = if options.lived_in {
            Some(Stock::store(&self.testbed).await.map_err(Invalid)?)
        } else {
            None
        };
        let plans = plan::schedule(seed, options.faults.clone(), options.liveness);
        for (number, plan) in (1..=options.series_runs()).zip(plans) {
            if goal.is_reached() || self.would_outgrow(&plan) {
                break;
            }
            let mut faults = plan.faults.clone();
            if self.grows() {
                faults.insert(0, Fault::Join);
            }
            let (began, mut record) = (Instant::now(), RunReport::new(&faults));
            let result = self.run_one(&plan, &mut record).await;
            goal.count(&record);
            if result.is_ok() {
                record.verdict = Passed;
                say(&format!("run {number}: {record} in {:.1?}", began.elapsed()));
            }
            runs.push(record);
            result?;
        }
        let began = Instant::now();
        if let Some(stock) = stock {
            stock.check_and_delete(&self.testbed.hosts[0].client).await.map_err(Failed)?;
        } else if options.racks {
            let hosts: Vec<_> = self.testbed.hosts.iter().collect();
            self.old_files.check(&hosts, WAIT_LIMIT).await.map_err(Failed)?;
            self.old_files.delete(&hosts[0].client).await.map_err(Failed)?;
        } else {
            for workload in &self.workloads {
                verdict::clients_saw_one_order(workload, &self.testbed.clients()[..1]).await?;
            }
        }
        verdict::no_garbage_remains(&self.testbed, &self.owners).await.map_err(Failed)?;
        say(&format!("all files were intact, and left no garbage ({:.1?})", began.elapsed()));
        Ok(())
    }

    async fn run_one(
        &mut self,
        plan: &ScheduledRun,
        record: &mut RunReport,
    ) -> Result<(), RunVerdict> {
        if self.options.lived_in {
            if !self.workloads.is_empty() {
                lived_in::clear_last_run(&self.testbed).await.map_err(Failed)?;
            }
            record.lived_in = Some(lived_in::measure(&self.testbed).map_err(Invalid)?);
        }
        if self.options.racks {
            let client = &self.testbed.hosts[0].client;
            verdict::delete_folder(client, workload::ROOT).await.map_err(Failed)?;
            workload::prepare_series(client).await.map_err(Failed)?;
            self.old_files.top_up(&self.testbed).await.map_err(Failed)?;
        }
        let mut random = StdRng::seed_from_u64(plan.seed);
        let clients = self.testbed.clients();
        let workload = Workload::prepare(&clients[0], &self.owners, self.workloads.len() + 1);
        let workload = Arc::new(workload.await.map_err(Failed)?);
        self.workloads.push(Arc::clone(&workload));
        let refused_logs = self.refused_logs();
        let tasks = workload.start(&self.testbed, &mut random);
        let disturbed = self.disturb(plan, &workload, &mut random, record).await;
        workload.stop(tasks).await;
        (record.operations, record.unknown) = (workload.answered(), workload.unknown());
        // If the run was cut short, check the history anyway, because it may already show a bug in
        // Skep.
        let faults =
            disturbed.or_else(|stop| verdict::is_linearizable(&workload).and(Err(stop)))?;
        record.bit_flips = faults.iter().map(|fault| fault.bit_flips).sum();
        verdict::clients_saw_one_order(&workload, &self.testbed.clients()).await?;
        workload.abort_uploads(&clients[0]).await.map_err(Failed)?;
        if record.bit_flips > 0 {
            // Clients do not read parity shards, so only a scrub finds all damage.
            self.testbed.wait_until_settled().await.map_err(Failed)?;
            self.testbed.operate("scrub --wait").await.map_err(Failed)?;
        }
        verdict::cluster_is_whole(&self.testbed).await.map_err(Failed)?;
        for fault in faults.iter().filter(|fault| fault.bites_late() && fault.kind != Fault::Drain)
        {
            fault.wait_for_bite(&self.testbed, &workload).await.map_err(Invalid)?;
        }
        let harmful = [Fault::FlipLog, Fault::ShortenLog, Fault::RollBackDisk];
        let is_harmed = plan.faults.iter().any(|fault| harmful.contains(fault));
        require(
            is_harmed || self.refused_logs() == refused_logs,
            "a sound log was taken for damaged",
        )
        .map_err(Failed)
    }

    /// Returns true if a run would add a node to a cluster that has reached its largest size.
    fn would_outgrow(&self, plan: &ScheduledRun) -> bool {
        let nodes = self.testbed.hosts.len();
        (nodes == NODES_MAX && plan.faults.contains(&Fault::Join))
            || (nodes == racks::NODES_MAX && plan.faults.contains(&Fault::SmallJoin))
    }

    /// Returns true if a node joins in the next run, in addition to its faults.
    fn grows(&self) -> bool {
        self.options.grow && self.testbed.hosts.len() < *GROWTH.end()
    }

    fn refused_logs(&self) -> usize {
        self.testbed.hosts.iter().map(|host| host.log().matches(LOG_REFUSED).count()).sum()
    }

    /// Begins, holds and ends the faults, with work before and after them.
    async fn disturb(
        &mut self,
        plan: &ScheduledRun,
        workload: &Workload,
        random: &mut StdRng,
        record: &mut RunReport,
    ) -> Result<Vec<InjectedFault>, RunVerdict> {
        let work = async |count| {
            eventually("enough work", async || workload.has_done(count)).await.map_err(Invalid)
        };
        let operations = self.options.operations;
        work(operations / 3).await?;
        let before = self.testbed.status().await.map_err(Failed)?;
        let victims = self.victims(plan, &before, random);
        let judges_liveness = plan.judges_liveness && !self.grows();
        // The faults then hit while replicas and shards are moving to the new node.
        if self.grows() {
            self.testbed.add_node().await.map_err(Failed)?;
        }
        let home_move = if self.options.grow { self.begin_home_move().await? } else { None };
        let began = Instant::now();
        let faults = if judges_liveness {
            let outages = record.outages.insert(Outages::default());
            let testbed = &mut self.testbed;
            let old_files = &self.old_files;
            let run =
                LivenessRun { testbed, workload, old_files, random, outages, victim: victims[0] };
            vec![run.judge(plan.faults[0], &before).await?]
        } else {
            self.overlap(plan, victims, workload, &before, random).await?
        };
        self.testbed.wait_until_ready().await.map_err(Failed)?;
        if let Some(request) = home_move {
            self.finish_home_move(request).await.map_err(Failed)?;
        }
        self.judge_recovery(workload, began, record).await.map_err(Failed)?;
        if let Some(drain) = faults.iter().find(|fault| fault.kind == Fault::Drain) {
            drain.wait_for_bite(&self.testbed, workload).await.map_err(Invalid)?;
            let line = format!("node undrain {}", self.testbed.hosts[drain.victim].name);
            self.testbed.operate(&line).await.map_err(Failed)?;
        }
        work(operations.max(workload.answered() + operations / 10)).await?;
        Ok(faults)
    }

    /// Lets the home of one of the ordinary users begin to move, so that the faults hit its job.
    async fn begin_home_move(&self) -> Result<Option<Value>, RunVerdict> {
        let mut users = self.owners.iter().skip(1).cycle();
        let Some(user) = users.nth(self.workloads.len()) else { return Ok(None) };
        let client = self.owners[0].at(&self.testbed.hosts[0].client);
        // A move copies the home as it was at its start.
        let keep = "datasource set personal --history 10m --yes";
        self.testbed.operate(keep).await.map_err(Failed)?;
        let asked = json!({"Datasource": "personal", "Login": user.login, "Again": true});
        let plan = workload::call(&client, Method::POST, "/a/skep/spread/plan", &asked).await;
        let request = json!({"Login": user.login, "To": plan.map_err(Failed)?["Moves"][0]["To"]});
        // The answer would come only when the job has ended, or after seconds.
        let begun = workload::call(&client, Method::POST, HOME_MOVE, &request);
        let _still_moving = tokio::time::timeout(Duration::from_millis(300), begun).await;
        Ok(Some(request))
    }

    /// Asks for the move until the home is in its new part. Faults and writes can make a job fail.
    async fn finish_home_move(&self, mut request: Value) -> Result<(), String> {
        request["CloseFirst"] = true.into();
        let client = self.owners[0].at(&self.testbed.hosts[0].client);
        try_wait_for("the move of a home", HOME_MOVE_LIMIT, async || {
            let state = workload::call(&client, Method::POST, HOME_MOVE, &request).await?;
            require(state["Job"] == "", state)
        })
        .await?;
        self.testbed.operate("datasource set personal --history 1s --yes").await.map(drop)
    }

    /// Checks that a filled cluster recovers from the faults that `began`, while clients work.
    async fn judge_recovery(
        &self,
        workload: &Workload,
        began: Instant,
        record: &mut RunReport,
    ) -> Result<(), String> {
        if self.options.racks {
            let is_settled = async || {
                tokio::time::sleep(lived_in::STATUS_PAUSE).await;
                self.testbed.check_settled().await
            };
            let what = "full redundancy while the writes go on";
            try_wait_for(what, lived_in::RECOVERY_LIMIT, is_settled).await?;
            let is_excused = record.faults.contains(&Fault::FullDisk);
            return require(is_excused || !workload.has_lacked_room(), "an upload got 507");
        }
        let Some(figures) = &mut record.lived_in else { return Ok(()) };
        let probes = record.outages.as_mut().map(|it| (Probes::start(&self.testbed, &[]), it));
        lived_in::wait_for_redundancy(&self.testbed, workload).await?;
        figures.recovery_ms = u32::try_from(began.elapsed().as_millis()).ok();
        if let Some((probes, outages)) = probes {
            probes.finish(&mut outages.alone_ms).await?;
        }
        if record.faults.contains(&Fault::FullDisk) {
            return Ok(());
        }
        lived_in::check_room(&self.testbed, workload)
    }

    /// Begins all faults of a run, holds them briefly, and ends them.
    async fn overlap(
        &mut self,
        plan: &ScheduledRun,
        victims: Vec<usize>,
        workload: &Workload,
        before: &Value,
        random: &mut StdRng,
    ) -> Result<Vec<InjectedFault>, RunVerdict> {
        let hold = Duration::from_millis(random.random_range(HOLD_MILLISECONDS));
        let mut faults = Vec::new();
        for (kind, victim) in plan.faults.iter().zip(victims) {
            let fault =
                InjectedFault::begin(*kind, victim, &mut self.testbed, workload, before, random);
            let fault = fault.await.map_err(Invalid)?;
            if !fault.bites_late() {
                fault.wait_for_bite(&self.testbed, workload).await.map_err(Invalid)?;
            }
            faults.push(fault);
        }
        if plan.faults == [Fault::KillTwo] {
            for host in &mut self.testbed.hosts {
                if host.is_running() {
                    wait_until_serving(host).await.map_err(Failed)?;
                }
            }
        }
        // Nothing happens while all nodes are without power.
        if !plan.faults.contains(&Fault::PowerCutAll) {
            tokio::time::sleep(hold).await;
        }
        for fault in faults.iter().rev() {
            fault.end(&mut self.testbed).await.map_err(Invalid)?;
        }
        Ok(faults)
    }

    /// Chooses a different node for each fault, so that no fault masks another. Leaders are
    /// preferred.
    fn victims(&self, plan: &ScheduledRun, status: &Value, random: &mut StdRng) -> Vec<usize> {
        let mut victims: Vec<usize> = (0..self.testbed.hosts.len()).collect();
        victims.shuffle(random);
        let groups: &[Option<&str>] = match plan.faults[..] {
            // Only a member of the busy group falls far enough behind.
            [Fault::SlowSnapshot | Fault::LongAbsence] => &[Some(DATASOURCE)],
            [Fault::ClosedPort] => &[Some(DATASOURCE), Some("system")],
            _ => &[Some(DATASOURCE), Some("system"), None],
        };
        let group = groups.choose(random).copied().flatten();
        let leader = group.and_then(|group| self.testbed.leader(status, group));
        victims.sort_by_key(|victim| Some(*victim) != leader);
        victims.truncate(plan.faults.len());
        victims.shuffle(random);
        if victims.len() < plan.faults.len() {
            // Of four faults on three nodes, the first changes the profile and needs no victim.
            victims.insert(0, 0);
        }
        victims
    }

    fn save_evidence(&self, seed: u64) -> std::io::Result<PathBuf> {
        let prefix = format!("skep-chaos-seed-{seed}-");
        let folder = tempfile::Builder::new().prefix(&prefix).tempdir()?.keep();
        for host in &self.testbed.hosts {
            fs::write(folder.join(format!("{}.log", host.name)), host.log())?;
        }
        let mut lines = String::new();
        for workload in &self.workloads {
            for key in &workload.keys {
                for operation in key.history().iter() {
                    lines += &format!("{}/{} {operation:?}\n", workload.folder, key.name);
                }
            }
        }
        fs::write(folder.join("history.txt"), lines).map(|()| folder)
    }
}
