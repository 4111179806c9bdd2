//! Adds nodes to a running cluster, and waits until it has rearranged itself.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{BenchCluster, BenchNodeEntry, KilledNode, free_ports};
use crate::child;
use crate::fault::Fault;
use crate::http_client::Address;

/// The time for which no voter or leader may move before a cluster counts as calm.
const CALM: Duration = Duration::from_secs(12);
/// The longest wait for leaders after the last voter has moved. A busy machine keeps them moving.
const LEADERS_WAIT_MAX: Duration = Duration::from_secs(90);
const CALM_WAIT_MAX: Duration = Duration::from_secs(900);

impl BenchCluster {
    /// Runs a `skep` command with the first node's configuration, and returns its output.
    pub(crate) async fn command(&self, words: &[&str]) -> Result<String, Fault> {
        self.command_of(&self.file.nodes[0].config, words).await
    }

    async fn command_of(&self, config: &Path, words: &[&str]) -> Result<String, Fault> {
        let config = config.display().to_string();
        child::output_of(&self.binary, &[words, &["--config", &config]].concat()).await
    }

    /// Returns the status. It needs no session, which a long wait could outlast.
    pub(crate) async fn status(&self) -> Result<Value, Fault> {
        let text = self.command(&["status", "--json"]).await?;
        serde_json::from_str(&text).map_err(|error| Fault::io("parse", "the status", error))
    }

    /// Returns the folder of each node.
    pub(crate) fn node_folders(&self) -> Vec<PathBuf> {
        self.file.nodes.iter().map(|node| node.config.with_file_name("")).collect()
    }

    /// Joins and starts nodes that are configured like the first, until there are `count`.
    pub(crate) async fn grow_to(&mut self, count: usize) -> Result<(), Fault> {
        let added = self.file.nodes.len()..count;
        for place in added.clone() {
            self.join_and_launch(format!("n{}", place + 1)).await?;
        }
        for place in added {
            self.wait_node_ready(place).await?;
        }
        Ok(())
    }

    pub(super) async fn add_named_node(&mut self, name: String) -> Result<(), Fault> {
        self.join_and_launch(name).await?;
        self.wait_node_ready(self.file.nodes.len() - 1).await
    }

    async fn join_and_launch(&mut self, name: String) -> Result<(), Fault> {
        let place = self.file.nodes.len();
        let folder = self.folder.path().join("c").join(&name);
        let cannot = |error| Fault::io("configure", &name, error);
        let (first_port, port) = (self.side.addresses[0].socket.port(), free_ports(2)?);
        if let Some(preload) = &self.preload {
            preload.add_peer(port + 1)?;
        }
        let text = fs::read_to_string(&self.file.nodes[0].config)
            .map_err(cannot)?
            .replace("\"n1\"", &format!("\"{name}\""))
            .replace("/c/n1/", &format!("/c/{name}/"))
            .replace(&format!(":{first_port}\""), &format!(":{port}\""))
            .replace(&format!(":{}\"", first_port + 100), &format!(":{}\"", port + 1));
        let config = folder.join("skep.toml");
        fs::create_dir_all(folder.join("d1")).map_err(cannot)?;
        // Only a node that has joined has a `skep.toml`, which a kept cluster relies on.
        let joining = folder.join("joining.toml");
        fs::write(&joining, text).map_err(cannot)?;
        let token = self.command(&["join-token"]).await?;
        self.command_of(&joining, &["join", "--token", token.trim()]).await?;
        fs::rename(&joining, &config).map_err(cannot)?;
        let address = Address::on_loopback(&name, port)?;
        let api = format!("http://{}", address.socket);
        self.launch(KilledNode { place, address, config: config.clone() }, &[])?;
        let (id, pid) = (self.file.nodes[place - 1].id + 1, self.side.pids[place]);
        self.file.nodes.push(BenchNodeEntry { id, name, api, pid, config });
        Ok(())
    }

    /// Waits until no data, voter or leader moves and the search has caught up. Returns the status.
    pub(crate) async fn wait_calm(&self) -> Result<Value, Fault> {
        let begun = Instant::now();
        let mut voters = Vec::new();
        let mut leaders = Vec::new();
        let mut placed_at = begun;
        let mut led_at = begun;
        loop {
            let status = self.status().await?;
            let list = |name: &str| status[name].as_array().into_iter().flatten();
            let column = |name: &str| -> Vec<String> {
                list("groups").map(|group| group[name].to_string()).collect()
            };
            let has_work =
                |name: &str| list("workers").any(|it| it["name"] == name && it["queue"] != 0);
            let is_busy = has_work("membership") || has_work("search") || status["settled"] != true;
            if is_busy || column("voters") != voters {
                voters = column("voters");
                placed_at = Instant::now();
            }
            if has_work("leaders") || column("leader") != leaders {
                leaders = column("leader");
                led_at = Instant::now();
            }
            if placed_at.max(led_at).elapsed() > CALM || placed_at.elapsed() > LEADERS_WAIT_MAX {
                return Ok(status);
            }
            if begun.elapsed() > CALM_WAIT_MAX {
                return Err(Fault::new(format!(
                    "the cluster is not calm after {CALM_WAIT_MAX:?}: {voters:?} {}",
                    status["warnings"]
                )));
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    }
}
