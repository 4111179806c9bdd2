//! The cluster of one series, set up with the commands that an operator would use.

mod host;

use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::name_servers::NameServers;
use super::network::Bridge;
use super::racks::RackMachine;
use super::sandbox::Sandbox;
use super::{eventually, require, text};
use crate::client::Client;
use crate::cluster::PASSWORD;
pub(super) use host::{Host, LOG_ENTRIES_MAX};

/// With four nodes, data has somewhere to move, and one gateway has no replica of the datasource's
/// Raft group.
pub(super) const NODES: usize = 4;
/// The size beyond which a cluster does not grow. At this size, the profile `auto` becomes 4+2.
pub(super) const NODES_MAX: usize = 6;
/// The sizes through which a spread cluster grows.
pub(super) const GROWTH: RangeInclusive<usize> = 3..=7;
/// The datasource that the workloads use.
pub(super) const DATASOURCE: &str = "pydiods1";

/// A cluster. The fields must drop in order: processes and mounts, the bridge, the images.
#[derive(Debug)]
pub(super) struct Testbed {
    pub(super) hosts: Vec<Host>,
    /// True if the homes are spread over Raft groups, and the workloads use them too.
    pub(super) is_spread: bool,
    pub(super) is_encrypted: bool,
    /// The round-trip time that is added between nodes.
    pub(super) delay: Option<Duration>,
    _name_servers: Option<NameServers>,
    bridge: Option<Bridge>,
    sandbox: Sandbox,
    _folder: TempDir,
}

impl Testbed {
    /// Creates a testbed without nodes.
    pub(super) fn new(mut sandbox: Sandbox) -> Result<Self, String> {
        let folder = TempDir::with_prefix_in("series-", &sandbox.folder).map_err(text)?;
        folder.path().clone_into(&mut sandbox.folder);
        let bridge = sandbox.has_network.then(Bridge::create).transpose()?;
        let names = sandbox.has_names.then(|| NameServers::start(folder.path())).transpose()?;
        Ok(Self {
            hosts: Vec::new(),
            is_spread: false,
            is_encrypted: false,
            delay: None,
            _name_servers: names,
            bridge,
            sandbox,
            _folder: folder,
        })
    }

    /// Starts the nodes, and makes the cluster forget deleted files at once.
    pub(super) async fn form(&mut self, nodes: usize) -> Result<(), String> {
        for _ in 0..nodes {
            self.add_node().await?;
        }
        self.wait_until_settled().await?;
        self.operate(&format!("datasource set {DATASOURCE} --history 1s --policy none --yes"))
            .await?;
        self.operate("workspace set common-files --skip-recycle true").await?;
        if self.is_spread {
            self.operate("datasource set personal --history 1s --policy none --yes").await?;
            self.operate("workspace set personal-files --skip-recycle true").await?;
        }
        self.operate("workspace create guarded").await?;
        self.operate("workspace grant guarded --user admin --permission rw").await.map(drop)
    }

    pub(super) async fn add_node(&mut self) -> Result<(), String> {
        self.add_machine(self.sandbox.has_racks.then(|| RackMachine::at(self.hosts.len()))).await
    }

    /// Adds a node in a rack, or else one with a single device and no zone.
    pub(super) async fn add_machine(&mut self, rack: Option<RackMachine>) -> Result<(), String> {
        let mut host = Host::create(
            &self.sandbox,
            self.bridge.as_ref(),
            self.hosts.len() + 1,
            self.delay,
            rack,
        )?;
        if self.hosts.is_empty() {
            host.write("password", PASSWORD)?;
            let encrypt = if self.is_encrypted { " --encrypt --throwaway" } else { "" };
            let spread = if self.is_spread { " --spread" } else { "" };
            host.skep(&format!("init --admin-password-file password{spread}{encrypt}")).await?;
        } else {
            self.join(&host).await?;
        }
        host.start()?;
        self.hosts.push(host);
        self.wait_until_ready().await
    }

    /// Makes an empty host a member, without starting it.
    pub(super) async fn join(&self, host: &Host) -> Result<(), String> {
        host.write("token", &self.operate("join-token").await?)?;
        eventually("a join", async || host.skep("join --token-file token").await).await.map(drop)
    }

    pub(super) fn is_lived_in(&self) -> bool {
        self.sandbox.is_lived_in
    }

    /// Returns true if clients at full speed would fill the disks.
    pub(super) fn has_small_disks(&self) -> bool {
        self.sandbox.is_lived_in || self.sandbox.has_racks
    }

    /// Returns the indexes of all hosts in the zone of this one.
    pub(super) fn zone_of(&self, index: usize) -> Vec<usize> {
        let zone = self.hosts[index].zone;
        (0..self.hosts.len()).filter(|other| self.hosts[*other].zone == zone).collect()
    }

    /// Returns the host on which the operator works: the first that has not been killed.
    fn console(&self) -> &Host {
        self.hosts.iter().find(|host| host.process_id().is_some()).unwrap_or_else(|| &self.hosts[0])
    }

    /// Repeats an operator's command until it succeeds.
    pub(super) async fn operate(&self, line: &str) -> Result<String, String> {
        eventually("a command", async || self.console().skep(line).await).await
    }

    pub(super) async fn status(&self) -> Result<Value, String> {
        eventually("the status", async || self.console().status().await).await
    }

    /// Returns a host other than this one.
    pub(super) fn neighbour(&self, index: usize) -> &Host {
        &self.hosts[(index + 1) % self.hosts.len()]
    }

    pub(super) fn clients(&self) -> Vec<Client> {
        self.hosts.iter().map(|host| host.client.clone()).collect()
    }

    /// Waits until every node is ready. Fails at once if one has exited.
    pub(super) async fn wait_until_ready(&mut self) -> Result<(), String> {
        for host in &mut self.hosts {
            host.wait_until_ready().await?;
        }
        Ok(())
    }

    /// Waits for full redundancy of data and metadata, with nothing left to move.
    pub(super) async fn wait_until_settled(&self) -> Result<(), String> {
        eventually("full redundancy", async || self.check_settled().await).await
    }

    pub(super) async fn check_settled(&self) -> Result<(), String> {
        let status = self.hosts[0].status().await?;
        for group in rows(&status, "groups") {
            let (voters, learners) = (rows(group, "voters").len(), rows(group, "learners").len());
            let members = if group["name"] == "system" { self.hosts.len() } else { voters };
            require(voters >= 3 && voters % 2 == 1 && voters + learners == members, group)?;
        }
        for device in rows(&status, "devices") {
            require(device["state"] == "active", device)?;
        }
        require(status["settled"] == true, &status["warnings"])
    }

    /// Returns the index of the host that leads a group.
    pub(super) fn leader(&self, status: &Value, group: &str) -> Option<usize> {
        let leader = &named(status, "groups", group)["leader"];
        self.hosts.iter().position(|host| named(status, "nodes", &host.name)["id"] == *leader)
    }
}

/// Returns one of the lists of a status.
pub(super) fn rows<'a>(status: &'a Value, list: &str) -> &'a [Value] {
    status[list].as_array().map_or(&[], Vec::as_slice)
}

/// Returns the row with this name from a list of a status, or `Null`.
pub(super) fn named<'a>(status: &'a Value, list: &str, name: &str) -> &'a Value {
    rows(status, list).iter().find(|row| row["name"] == name).unwrap_or(&Value::Null)
}

/// Returns the row of a host's first device from a status, or `Null`.
pub(super) fn device_of<'a>(status: &'a Value, host: &Host) -> &'a Value {
    let node = &named(status, "nodes", &host.name)["id"];
    let is_first = |row: &Value| row["label"].as_str().is_some_and(|it| it.ends_with(host::DEVICE));
    rows(status, "devices")
        .iter()
        .rfind(|row| row["node"] == *node && is_first(row))
        .unwrap_or(&Value::Null)
}
