//! Begins and ends each kind of fault, and looks for evidence that it has taken effect.
//!
//! It is not enough that the command that injects a fault succeeds. The runner must also observe an
//! effect of the fault; the code says that the fault *bites*.

mod bit_flips;
mod gray;
mod lived_in;
mod lost_writes;
mod racks;

use std::fs;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rustix::process::Signal;
use serde_json::Value;

use super::plan::{Fault, FaultLayer};
use super::testbed::{DATASOURCE, Host, Testbed, device_of, named, rows};
use super::workload::{WITNESS, Workload};
use super::{eventually, require, slow_syncs, text};
use crate::power::Disk;
pub(super) use bit_flips::files_below;

/// A pause has taken effect once the paused node has kept a client waiting for this long.
const PAUSE_NOTICED: Duration = Duration::from_millis(500);
/// The jumps of a clock, in seconds. Forward jumps are short, because an orphaned shard that is
/// dated in the future is not collected until that time has come.
const CLOCK_JUMPS: [i64; 5] = [-86_400, -3_600, -15, 5, 15];
/// The words with which a starting node gives up its log.
pub(super) const LOG_REFUSED: &str = "the log is unusable";
const PROFILES: [&str; 3] = ["1+1", "1+2", "2+1"];

/// A fault of a run, and the state against which its effect is measured.
#[derive(Debug)]
pub(super) struct InjectedFault {
    pub(super) kind: Fault,
    pub(super) victim: usize,
    /// The other victim of a fault that hits two nodes.
    second_victim: usize,
    pub(super) bit_flips: u64,
    /// The index of the disk that fills up or fails.
    disk: usize,
    /// The profile to which the datasource changes.
    profile: &'static str,
    /// True if a one-way partition blocks the calls to the victim, and not those from it.
    blocks_incoming: bool,
    log_bytes_before: usize,
    device_before: Value,
}

impl InjectedFault {
    /// Injects a fault. `before` is the status from before all faults of the run.
    pub(super) async fn begin(
        kind: Fault,
        victim: usize,
        testbed: &mut Testbed,
        workload: &Workload,
        before: &Value,
        random: &mut StdRng,
    ) -> Result<Self, String> {
        let host = &testbed.hosts[victim];
        let mut fault = Self {
            kind,
            victim,
            second_victim: victim,
            bit_flips: 0,
            disk: random.random_range(0..2),
            profile: other_profile(before, random),
            blocks_incoming: false,
            log_bytes_before: host.log().len(),
            device_before: device_of(before, host).clone(),
        };
        fault.inject(testbed, workload, random).await?;
        Ok(fault)
    }

    async fn inject(
        &mut self,
        testbed: &mut Testbed,
        workload: &Workload,
        random: &mut StdRng,
    ) -> Result<(), String> {
        let victim = self.victim;
        let host = &mut testbed.hosts[victim];
        match self.kind {
            Fault::Kill => host.kill(),
            Fault::KillTwo => self.second_victim = kill_two(testbed, victim, random),
            Fault::ShortenLog => lost_writes::shorten_log(host, random)?,
            Fault::RollBackDisk => lost_writes::roll_back(host).await?,
            Fault::Pause => host.signal(Signal::STOP),
            Fault::PowerCut => cut_power(std::slice::from_mut(host))?,
            Fault::PowerCutAll => cut_power(&mut testbed.hosts)?,
            Fault::Partition => host.network()?.filter(["", ""])?,
            Fault::PartialPartition => separate_pair(testbed, victim, random)?,
            Fault::OneWayPartition => {
                self.blocks_incoming = random.random();
                block_one_way(host, self.blocks_incoming)?;
            }
            Fault::SlowLink => host.network()?.throttle(random.random_range(500..4_000))?,
            Fault::LossyLink => {
                let share = format!("numgen random mod 100 < {}", random.random_range(5..30));
                host.network()?.filter([&share, &share])?;
            }
            Fault::FullDisk => host.disks[self.disk].fill()?,
            Fault::FsyncError => host.disks[self.disk].fail_syncs()?,
            Fault::FlipSegment => self.bit_flips = bit_flips::in_segments(host, random)?,
            Fault::FlipLog => self.bit_flips = bit_flips::in_log(host, random)?,
            Fault::FlipRocksdb => self.bit_flips = bit_flips::in_rocksdb(host, random)?,
            Fault::WipeDisk => {
                host.kill();
                fs::remove_dir_all(host.device_folder()).map_err(text)?;
                fs::create_dir(host.device_folder()).map_err(text)?;
            }
            Fault::ClockJump => {
                host.set_clock_offset(*CLOCK_JUMPS.choose(random).expect("there are jumps"))?;
            }
            Fault::Drain => {
                let line = format!("node drain {} --yes", host.name);
                testbed.operate(&line).await?;
            }
            Fault::Join => {
                self.victim = testbed.hosts.len();
                testbed.add_node().await?;
            }
            Fault::ProfileChange => {
                let line = format!("datasource set-profile {DATASOURCE} {}", self.profile);
                testbed.operate(&line).await?;
            }
            Fault::ClosedPort => block_one_way(host, true)?,
            Fault::WrongMtu => gray::drop_large_packets(host)?,
            Fault::HungDisk => gray::freeze(host, 0)?,
            Fault::HungDevice => gray::freeze(host, 1)?,
            Fault::SlowSync => gray::delay_syncs(host, random)?,
            Fault::SilentNameServer => gray::restart_with_silent_name_server(host)?,
            Fault::SlowSnapshot => gray::delay_snapshots(testbed, victim).await?,
            Fault::ReplaceNode => lived_in::retire(testbed, victim).await?,
            Fault::LostIndex => lived_in::restart_without_index(host)?,
            Fault::PolicyChange => lived_in::change_policy(testbed).await?,
            Fault::LongAbsence => lived_in::return_late(host, workload).await?,
            Fault::ZonePowerCut => racks::cut_power(testbed, victim)?,
            Fault::ZonePartition => racks::cut_off(testbed, victim)?,
            Fault::SmallJoin => self.victim = racks::join_small_node(testbed, victim).await?,
            Fault::AddDisk => racks::add_disk(testbed, victim).await?,
        }
        Ok(())
    }

    /// Returns true if the victim certainly cannot vote, or not in time.
    pub(super) fn prevents_voting(&self, testbed: &mut Testbed) -> bool {
        match self.kind {
            // A replaced node is no member any more, and the others may vote at any moment.
            kind if kind.is_lived_in() => false,
            _ if !testbed.hosts[self.victim].is_running() => true,
            Fault::OneWayPartition => self.blocks_incoming,
            Fault::SilentNameServer | Fault::HungDevice => false,
            kind => {
                kind.is_gray()
                    || matches!(kind, Fault::Pause | Fault::Partition | Fault::ZonePartition)
            }
        }
    }

    /// Renews a fault that would wear off: collection and the purge of the log keep freeing space.
    pub(super) fn sustain(&self, testbed: &Testbed) -> Result<(), String> {
        if self.kind == Fault::FullDisk {
            testbed.hosts[self.victim].disks[self.disk].fill()?;
        }
        Ok(())
    }

    /// Returns true if the evidence appears only after the run's other faults have ended.
    pub(super) fn bites_late(&self) -> bool {
        matches!(
            self.kind,
            Fault::FlipSegment
                | Fault::FlipLog
                | Fault::FlipRocksdb
                | Fault::WipeDisk
                | Fault::ShortenLog
                | Fault::RollBackDisk
        ) || self.kind.layer() == FaultLayer::Topology
    }

    /// Waits for evidence that the fault has taken effect.
    pub(super) async fn wait_for_bite(
        &self,
        testbed: &Testbed,
        workload: &Workload,
    ) -> Result<(), String> {
        let what = format!("{} to bite", self.kind);
        eventually(&what, async || require(self.has_bitten(testbed, workload).await?, "no effect"))
            .await
    }

    async fn has_bitten(&self, testbed: &Testbed, workload: &Workload) -> Result<bool, String> {
        let host = &testbed.hosts[self.victim];
        let has_logged = |words: &[&str]| {
            let log = host.log();
            let new = log.get(self.log_bytes_before..).unwrap_or(&log);
            words.iter().any(|word| new.contains(word))
        };
        let device = async || host.status().await.map(|status| device_of(&status, host).clone());
        let shards = |device: &Value| device["shards"].as_u64().unwrap_or(0);
        Ok(match self.kind {
            Fault::Kill | Fault::PowerCut | Fault::PowerCutAll | Fault::ZonePowerCut => {
                workload.was_cut_off_from(self.victim)
            }
            Fault::KillTwo => {
                [self.victim, self.second_victim].iter().all(|it| workload.was_cut_off_from(*it))
            }
            Fault::ShortenLog | Fault::RollBackDisk => has_logged(&[LOG_REFUSED]),
            Fault::Pause => {
                tokio::time::timeout(PAUSE_NOTICED, host.client.open("/healthz")).await.is_err()
            }
            Fault::Partition
            | Fault::PartialPartition
            | Fault::OneWayPartition
            | Fault::LossyLink
            | Fault::ClosedPort
            | Fault::SilentNameServer
            | Fault::WrongMtu
            | Fault::ZonePartition => host.network()?.dropped_packets()? > 0,
            Fault::SlowLink => host.network()?.delayed_packets()? > 0,
            Fault::FullDisk => {
                self.sustain(testbed)?;
                has_logged(&["No space left", "is full", "nearly full"])
                    || device().await?["state"] == "full"
            }
            Fault::FsyncError => has_logged(&["Input/output error", "Read-only file system"]),
            Fault::FlipSegment if !bit_flips::has_checked_crcs(testbed).await => false,
            Fault::FlipSegment | Fault::FlipLog | Fault::FlipRocksdb => {
                self.bit_flips > 0 && has_logged(&["damaged", "corrupt", "Corruption"])
            }
            Fault::WipeDisk => device().await?["id"].as_u64() > self.device_before["id"].as_u64(),
            Fault::ClockJump => {
                let status = host.status().await?;
                let offset = named(&status, "nodes", &host.name)["clock_offset_ms"].as_i64();
                offset.is_some_and(|milliseconds| milliseconds.abs() > 2_000)
            }
            Fault::Drain => {
                let device = device().await?;
                device["state"] != "silent" && 2 * shards(&device) < shards(&self.device_before)
            }
            Fault::Join | Fault::SmallJoin => shards(&device().await?) > 0,
            Fault::AddDisk => racks::uses_newest_disk(&host.status().await?, host),
            Fault::ProfileChange => {
                let chunk = host.skep(&format!("debug chunk --path {WITNESS}")).await?;
                chunk.contains(&format!("in code {}", self.profile))
            }
            Fault::HungDisk | Fault::HungDevice => gray::waits_for_disk(host).await?,
            Fault::SlowSync | Fault::SlowSnapshot | Fault::LostIndex => {
                slow_syncs::has_delayed_one(host)
            }
            Fault::ReplaceNode => named(&testbed.status().await?, "nodes", &host.name).is_null(),
            Fault::PolicyChange => {
                named(&testbed.status().await?, "datasources", DATASOURCE)["policy"] == "Keep all"
            }
            Fault::LongAbsence => lived_in::receives_snapshot(host),
        })
    }

    /// Ends the fault as a technician would: it restores power, links and space, and starts the
    /// node. It never repairs data. A change of the topology continues.
    pub(super) async fn end(&self, testbed: &mut Testbed) -> Result<(), String> {
        let host = &mut testbed.hosts[self.victim];
        match self.kind {
            Fault::Kill
            | Fault::ShortenLog
            | Fault::RollBackDisk
            | Fault::FlipLog
            | Fault::FlipRocksdb
            | Fault::WipeDisk => {
                host.start()?;
            }
            Fault::KillTwo => {
                host.start()?;
                testbed.hosts[self.second_victim].start()?;
            }
            Fault::Pause => host.signal(Signal::CONT),
            Fault::PowerCut | Fault::FsyncError => host.reboot().await?,
            Fault::PowerCutAll => {
                for host in &mut testbed.hosts {
                    host.reboot().await?;
                }
            }
            Fault::Partition
            | Fault::PartialPartition
            | Fault::OneWayPartition
            | Fault::LossyLink
            | Fault::ClosedPort
            | Fault::SilentNameServer
            | Fault::WrongMtu => host.network()?.remove_filter()?,
            Fault::SlowLink => host.network()?.remove_throttle()?,
            Fault::FullDisk => {
                host.disks[self.disk].remove_ballast()?;
                // A write that failed for lack of space may have stopped the node or its device.
                if host.log().split_off(self.log_bytes_before).contains("No space left") {
                    host.kill();
                }
                host.start()?;
            }
            Fault::ClockJump => host.set_clock_offset(0)?,
            Fault::HungDisk | Fault::HungDevice => host.frozen_disk = None,
            Fault::SlowSync | Fault::SlowSnapshot => slow_syncs::end(host)?,
            Fault::ReplaceNode => lived_in::start_successor(testbed, self.victim).await?,
            Fault::LostIndex => slow_syncs::end_reads(host)?,
            Fault::PolicyChange => lived_in::restore_policy(testbed).await?,
            Fault::LongAbsence => host.network()?.remove_incoming_throttle()?,
            Fault::ZonePowerCut => racks::restore_power(testbed, self.victim).await?,
            Fault::ZonePartition => racks::reconnect(testbed, self.victim)?,
            Fault::FlipSegment
            | Fault::Drain
            | Fault::Join
            | Fault::ProfileChange
            | Fault::SmallJoin
            | Fault::AddDisk => {}
        }
        Ok(())
    }
}

/// Stops the processes first, because a machine without power cannot react to its failing disk.
fn cut_power(hosts: &mut [Host]) -> Result<(), String> {
    hosts.iter_mut().for_each(|host| host.signal(Signal::STOP));
    Disk::cut_all(hosts.iter().flat_map(|host| &host.disks))?;
    hosts.iter_mut().for_each(Host::kill);
    Ok(())
}

/// Kills the victim and one other node, whose index it returns.
fn kill_two(testbed: &mut Testbed, victim: usize, random: &mut StdRng) -> usize {
    let count = testbed.hosts.len();
    let other = (victim + random.random_range(1..count)) % count;
    testbed.hosts[other].signal(Signal::KILL);
    testbed.hosts[victim].kill();
    testbed.hosts[other].kill();
    other
}

fn separate_pair(testbed: &Testbed, victim: usize, random: &mut StdRng) -> Result<(), String> {
    let count = testbed.hosts.len();
    let other = &testbed.hosts[(victim + random.random_range(1..count)) % count].network()?.address;
    testbed.hosts[victim]
        .network()?
        .filter([&format!("ip saddr {other}"), &format!("ip daddr {other}")])
}

/// Blocks the connections that are opened in one direction. Blocking all packets in one direction
/// would instead stall TCP both ways, like a symmetric partition.
fn block_one_way(host: &Host, incoming: bool) -> Result<(), String> {
    let [calls, answers] = ["dport", "sport"].map(|end| format!("tcp {end} {}", host.rpc_port));
    host.network()?.filter(if incoming { [&calls, &answers] } else { [&answers, &calls] })
}

fn other_profile(status: &Value, random: &mut StdRng) -> &'static str {
    let pool = &named(status, "datasources", DATASOURCE)["pool"];
    let is_used =
        |code| rows(status, "pools").iter().any(|row| row["id"] == *pool && row["code"] == code);
    // With 1+2, an upload needs three nodes, so a cluster of three could spare none.
    let fits = |code: &str| code != "1+2" || rows(status, "nodes").len() > 3;
    let others: Vec<&str> =
        PROFILES.into_iter().filter(|code| !is_used(*code) && fits(code)).collect();
    others.choose(random).expect("only one profile is in use")
}
