//! A network namespace for each node, joined by a bridge in the runner's own namespace.
//!
//! Packet filters never block the runner's address, so clients still reach a node that is cut off
//! from its peers. That matters because such a node is the most likely to give a stale answer.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::text;
use crate::processes::run_tool;

/// The address of the runner. Source: RFC 2544 reserves this range for tests.
pub(super) const RUNNER_ADDRESS: &str = "198.18.0.254";
/// A further address of the runner, at which the nodes look up names first.
pub(super) const FIRST_NAME_SERVER: &str = "198.18.0.253";

/// The bridge between the runner and all nodes. Dropping it deletes it.
#[derive(Debug)]
pub(super) struct Bridge;

/// A node's namespace and its link to the bridge. Dropping it deletes both.
#[derive(Debug)]
pub(super) struct NodeNetwork {
    pub(super) address: String,
    namespace: PathBuf,
    link: String,
}

impl Bridge {
    pub(super) fn create() -> Result<Self, String> {
        // Without a fixed address, a bridge changes its MAC address whenever a node joins.
        run_tool(&mut ip("link add bridge0 address 02:00:00:00:00:01 up type bridge"))?;
        let bridge = Self;
        run_tool(&mut ip(&format!("address add {RUNNER_ADDRESS}/24 dev bridge0")))?;
        run_tool(&mut ip(&format!("address add {FIRST_NAME_SERVER}/24 dev bridge0")))?;
        Ok(bridge)
    }

    pub(super) fn connect(&self, folder: &Path, number: usize) -> Result<NodeNetwork, String> {
        let network = NodeNetwork {
            address: node_address(number).ok_or("too many nodes")?.to_string(),
            namespace: folder.join("network"),
            link: format!("node{number}"),
        };
        std::fs::write(&network.namespace, "").map_err(text)?;
        run_tool(Command::new("unshare").arg(network.option()).arg("true"))?;
        let pair =
            format!("link add node{number} up master bridge0 type veth peer name eth0 netns");
        run_tool(ip(&pair).arg(&network.namespace))?;
        network.run(&format!("ip address add {}/24 dev eth0", network.address))?;
        network.run("ip link set eth0 up")?;
        network.run("ip link set lo up")?;
        Ok(network)
    }
}

impl NodeNetwork {
    /// Returns a command that runs its arguments in the namespace, under the same process id.
    pub(super) fn enter(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(self.option());
        command
    }

    /// Drops the packets from and to other nodes that match the `nft` expressions.
    pub(super) fn filter(&self, [incoming, outgoing]: [&str; 2]) -> Result<(), String> {
        let spared = format!("{{ {RUNNER_ADDRESS}, {FIRST_NAME_SERVER}, {} }}", self.address);
        self.run(&format!(
            "nft table ip chaos {{ \
             chain incoming {{ type filter hook input priority 0; \
             ip saddr != {spared} {incoming} counter drop; }}; \
             chain outgoing {{ type filter hook output priority 0; \
             ip daddr != {spared} {outgoing} counter drop; }}; }}"
        ))
        .map(drop)
    }

    /// Drops the answers of the first name server. A dropped query would fail at once instead.
    pub(super) fn silence_first_name_server(&self) -> Result<(), String> {
        self.run(&format!(
            "nft table ip chaos {{ chain incoming {{ type filter hook input priority 0; \
             ip saddr {FIRST_NAME_SERVER} udp sport 53 counter drop; }}; }}"
        ))
        .map(drop)
    }

    pub(super) fn dropped_packets(&self) -> Result<u64, String> {
        Ok(sum_after("packets ", &self.run("nft list table ip chaos")?))
    }

    pub(super) fn remove_filter(&self) -> Result<(), String> {
        self.run("nft delete table ip chaos").map(drop)
    }

    /// Limits the rate at which the node sends. The limit also applies to its traffic to clients.
    pub(super) fn throttle(&self, kilobits_per_second: u32) -> Result<(), String> {
        let bucket = format!("tbf rate {kilobits_per_second}kbit burst 8kb latency 600ms");
        self.run(&format!("tc qdisc add dev eth0 root {bucket}")).map(drop)
    }

    pub(super) fn delayed_packets(&self) -> Result<u64, String> {
        Ok(sum_after("overlimits ", &self.run("tc -s qdisc show dev eth0")?))
    }

    pub(super) fn remove_throttle(&self) -> Result<(), String> {
        self.run("tc qdisc delete dev eth0 root").map(drop)
    }

    /// Limits the rate at which the node receives, with only a short queue.
    pub(super) fn throttle_incoming(&self, kilobits_per_second: u32) -> Result<(), String> {
        let bucket = format!("tbf rate {kilobits_per_second}kbit burst 128kb latency 50ms");
        tc(&format!("qdisc add dev {} root {bucket}", self.link)).map(drop)
    }

    pub(super) fn throttled_incoming_bytes(&self) -> Result<u64, String> {
        Ok(sum_after("Sent ", &tc(&format!("-s qdisc show dev {}", self.link))?))
    }

    pub(super) fn remove_incoming_throttle(&self) -> Result<(), String> {
        tc(&format!("qdisc delete dev {} root", self.link)).map(drop)
    }

    fn run(&self, line: &str) -> Result<String, String> {
        run_tool(self.enter().args(line.split(' ')))
    }

    fn option(&self) -> String {
        format!("--net={}", self.namespace.display())
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        let _ends_with_the_sandbox = run_tool(&mut ip("link delete bridge0"));
    }
}

impl Drop for NodeNetwork {
    fn drop(&mut self) {
        let _ends_with_the_sandbox = run_tool(ip("link delete").arg(&self.link));
        let _ends_with_the_sandbox = run_tool(Command::new("umount").arg(&self.namespace));
    }
}

pub(super) fn node_address(number: usize) -> Option<Ipv4Addr> {
    Some(Ipv4Addr::new(198, 18, 0, number.try_into().ok()?))
}

fn ip(line: &str) -> Command {
    let mut command = Command::new("ip");
    command.args(line.split(' '));
    command
}

fn tc(line: &str) -> Result<String, String> {
    run_tool(Command::new("tc").args(line.split(' ')))
}

/// Adds up the numbers that follow a label in a tool's output.
fn sum_after(label: &str, output: &str) -> u64 {
    output.split(label).skip(1).filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok()).sum()
}
