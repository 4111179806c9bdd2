//! Judges a cluster while the fault of one node or zone lasts.
//!
//! Ending a fault also ends whatever outage it has caused, so the checks after a run cannot see
//! one. Here the fault stays until the rules of [`probes`] and [`status`] have been checked.

mod lived_in;
mod probes;
mod status;

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::Value;

use super::faults::InjectedFault;
use super::plan::Fault;
use super::racks::OldFiles;
use super::results::Outages;
use super::results::RunVerdict::{self, Failed, Invalid};
use super::testbed::{DATASOURCE, Host, Testbed, rows};
use super::workload::Workload;
use super::{eventually, require};
use crate::wait::{INTERVAL, try_wait_for};
pub(super) use probes::Probes;

/// The time from a fault's first effect until the status must show it.
const STATUS_LIMIT: Duration = Duration::from_secs(20);
/// Only a status from this last part of that time counts, so a passing warning is not enough.
const STATUS_WINDOW: Duration = Duration::from_secs(5);
const FURTHER_KILL_PROBABILITY: f64 = 0.7;
/// The least time for which a further node stays dead. It is longer than an election takes.
const FURTHER_KILL_HOLD: Duration = Duration::from_secs(5);
/// The entries by which a node that has caught up may trail under steady writes.
const CAUGHT_UP_LAG: u64 = 100;
/// The size of a file that each healthy node writes while a zone is down. It has two chunks.
const LARGE_FILE_BYTES: usize = (4 << 20) + probes::FILE_BYTES;

/// A run with a single faulty node, or with that node's whole zone.
pub(super) struct LivenessRun<'a> {
    pub(super) testbed: &'a mut Testbed,
    pub(super) workload: &'a Workload,
    pub(super) old_files: &'a OldFiles,
    pub(super) random: &'a mut StdRng,
    pub(super) outages: &'a mut Outages,
    pub(super) victim: usize,
}

/// Waits until a node writes and reads a file.
pub(super) async fn wait_until_serving(host: &Host) -> Result<(), String> {
    let what = format!("{} to serve", host.name);
    eventually(&what, async || {
        probes::write_and_read(&host.client, &host.name, probes::FILE_BYTES).await
    })
    .await
}

/// Checks that a node sees no replica that is far behind.
async fn check_caught_up(observer: &Host) -> Result<(), String> {
    let seen = observer.status().await?;
    rows(&seen, "groups").iter().try_for_each(|group| {
        let is_close = group["lag"].as_u64().is_some_and(|lag| lag <= CAUGHT_UP_LAG);
        require(is_close && !group["leader"].is_null(), group)
    })
}

impl LivenessRun<'_> {
    /// Begins a fault, checks the rules, and ends it. The first rule also covers the node's return.
    pub(super) async fn judge(
        mut self,
        kind: Fault,
        before: &Value,
    ) -> Result<InjectedFault, RunVerdict> {
        let faulty = self.faulty(kind);
        let probes = Probes::start(self.testbed, &faulty);
        let fault = match self.begin(kind, before).await {
            Ok(fault) => fault,
            Err(why) => {
                // An outage can be the reason why the fault had no effect.
                probes.finish(&mut self.outages.alone_ms).await.map_err(Failed)?;
                return Err(Invalid(why));
            }
        };
        let judged = self.check_rules(&fault, probes).await;
        let probes = Probes::start(self.testbed, &faulty);
        let judged = match judged {
            Ok(()) => self.wait_for_return_despite(kind).await,
            broken => broken,
        };
        // End the fault in any case, or the victim's clients would hang.
        let ended = fault.end(self.testbed).await;
        let Host { name, zone, .. } = &self.testbed.hosts[self.victim];
        judged.map_err(|why| match faulty.len() {
            0 => Failed(why),
            1 => Failed(format!("while {name} was faulty, {why}")),
            _ => Failed(format!("while zone {zone} was down, {why}")),
        })?;
        ended.map_err(Invalid)?;
        self.testbed.wait_until_ready().await.map_err(Failed)?;
        probes.finish(&mut self.outages.alone_ms).await.map_err(Failed)?;
        Ok(fault)
    }

    /// Returns the indexes of the hosts that a fault excuses from the rules.
    fn faulty(&self, kind: Fault) -> Vec<usize> {
        match kind {
            Fault::PolicyChange => Vec::new(),
            _ if kind.hits_zone() => self.testbed.zone_of(self.victim),
            _ => vec![self.victim],
        }
    }

    /// Returns the indexes of the hosts that are neither faulty nor the victim.
    fn healthy(&self, kind: Fault) -> Vec<usize> {
        let faulty = self.faulty(kind);
        let others = (0..self.testbed.hosts.len()).filter(|index| *index != self.victim);
        others.filter(|index| !faulty.contains(index)).collect()
    }

    async fn begin(&mut self, kind: Fault, before: &Value) -> Result<InjectedFault, String> {
        let fault = InjectedFault::begin(
            kind,
            self.victim,
            self.testbed,
            self.workload,
            before,
            self.random,
        )
        .await?;
        if !fault.bites_late() {
            fault.wait_for_bite(self.testbed, self.workload).await?;
        }
        Ok(fault)
    }

    async fn check_rules(&mut self, fault: &InjectedFault, probes: Probes) -> Result<(), String> {
        let began = Instant::now();
        let coped = lived_in::check(fault.kind, self.victim, self.testbed, self.workload).await;
        self.hold(fault, began + STATUS_LIMIT - STATUS_WINDOW).await?;
        let admitted = if fault.prevents_voting(self.testbed) {
            self.check_statuses(fault.kind).await
        } else {
            Ok(())
        };
        self.hold(fault, began + STATUS_LIMIT).await?;
        let served = probes.finish(&mut self.outages.alone_ms).await;
        let kept = if fault.kind.hits_zone() { self.check_files(fault.kind).await } else { Ok(()) };
        let broken: Vec<String> =
            [served, admitted, coped, kept].into_iter().filter_map(Result::err).collect();
        require(broken.is_empty(), broken.join("; and "))?;
        if self.random.random_bool(FURTHER_KILL_PROBABILITY) {
            self.kill_if_one_can_fail(fault).await?;
        }
        Ok(())
    }

    async fn hold(&self, fault: &InjectedFault, until: Instant) -> Result<(), String> {
        while Instant::now() < until {
            fault.sustain(self.testbed)?;
            tokio::time::sleep(INTERVAL).await;
        }
        Ok(())
    }

    /// Checks that the healthy nodes read every old file, and that each writes a large one.
    async fn check_files(&self, kind: Fault) -> Result<(), String> {
        let healthy: Vec<&Host> =
            self.healthy(kind).into_iter().map(|index| &self.testbed.hosts[index]).collect();
        let limit = Duration::from_secs(probes::OUTAGE_SECONDS_MAX);
        self.old_files.check(&healthy, limit).await?;
        for host in healthy {
            let what = format!("{} to write and read a large file", host.name);
            try_wait_for(&what, limit, async || {
                probes::write_and_read(&host.client, "large", LARGE_FILE_BYTES).await
            })
            .await?;
        }
        Ok(())
    }

    /// Checks the status of every healthy node.
    async fn check_statuses(&self, kind: Fault) -> Result<(), String> {
        let hosts = &self.testbed.hosts;
        let faulty = &self.faulty(kind);
        let checks = self.healthy(kind).into_iter().map(|index| async move {
            let host = &hosts[index];
            let what =
                format!("a true status on {}, up to {STATUS_LIMIT:?} after the fault", host.name);
            try_wait_for(&what, STATUS_WINDOW, async || {
                let seen = host.status().await?;
                faulty
                    .iter()
                    .try_for_each(|lost| status::admits_loss_of(&seen, &hosts[*lost].name))
                    .map_err(|why| format!("{why}: {}", status::summary(&seen)))
            })
            .await
        });
        try_join_all(checks).await.map(drop)
    }

    /// Takes the status at its word, preferably by killing a leader, and starts that node again.
    async fn kill_if_one_can_fail(&mut self, fault: &InjectedFault) -> Result<(), String> {
        let healthy = self.healthy(fault.kind);
        let any = *healthy.choose(self.random).ok_or("no node is healthy")?;
        let seen = self.testbed.hosts[any].status().await?;
        if status::can_fail(&seen).unwrap_or(0) == 0 {
            return Ok(());
        }
        let group = [Some(DATASOURCE), Some("system"), None].choose(self.random).copied().flatten();
        let leader = group.and_then(|group| self.testbed.leader(&seen, group));
        let further = leader.filter(|leader| healthy.contains(leader)).unwrap_or(any);
        self.testbed.hosts[further].kill();
        let faulty = [self.faulty(fault.kind), vec![further]].concat();
        let probes = Probes::start(self.testbed, &faulty);
        self.hold(fault, Instant::now() + FURTHER_KILL_HOLD).await?;
        let served = probes.finish(self.outages.after_kill_ms.insert(0)).await;
        let host = &mut self.testbed.hosts[further];
        host.start()?;
        served.map_err(|why| {
            format!("the status said {}, but without {}, {why}", status::summary(&seen), host.name)
        })?;
        host.wait_until_ready().await
    }

    /// Waits until the victim works again, if its fault may only delay that.
    async fn wait_for_return_despite(&mut self, kind: Fault) -> Result<(), String> {
        if !matches!(kind, Fault::SilentNameServer | Fault::SlowSnapshot) {
            return Ok(());
        }
        let observer = self.testbed.neighbour(self.victim);
        eventually("it to catch up", async || check_caught_up(observer).await).await?;
        let host = &mut self.testbed.hosts[self.victim];
        host.wait_until_ready().await?;
        wait_until_serving(host).await
    }
}
