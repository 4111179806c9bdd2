//! A cluster of three nodes whose folder outlives the run.
//!
//! `skep dev` only forms it, because it would not know a node's successor. Invariant: the nodes are
//! the folders with a `skep.toml`, and every other member is lost. So an interrupted replacement
//! needs no further state.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Instant;

use tempfile::TempDir;
use time::OffsetDateTime;

use super::{BenchCluster, BenchNodeEntry, KilledNode, PAUSE, START_MAX};
use crate::fault::Fault;
use crate::http_client::Address;

const NODES: usize = 3;

/// The folder of a cluster.
#[derive(Debug)]
pub(super) enum BenchFolder {
    Temporary(TempDir),
    Kept(PathBuf),
}

impl BenchFolder {
    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Temporary(folder) => folder.path(),
            Self::Kept(folder) => folder,
        }
    }
}

impl BenchCluster {
    /// Starts the cluster in `folder`, which is formed if there is none. The settings last until a
    /// node stops.
    pub(crate) async fn open_kept(
        binary: &Path,
        name: &str,
        folder: &Path,
        settings: &[String],
    ) -> Result<Self, Fault> {
        let cannot = |error| Fault::io("use", folder.display(), error);
        let kept = || BenchFolder::Kept(folder.to_owned());
        let formed = folder.join("formed");
        if !formed.try_exists().map_err(cannot)? {
            if folder.exists() {
                fs::remove_dir_all(folder).map_err(cannot)?;
            }
            fs::create_dir_all(folder).map_err(cannot)?;
            drop(Self::form(binary, name, kept(), NODES, &[], None).await?);
            fs::write(&formed, "").map_err(cannot)?;
        }
        let mut cluster = Self::without_nodes(binary, name, kept());
        let entries = fs::read_dir(folder.join("c")).map_err(cannot)?.flatten();
        let mut nodes: Vec<PathBuf> =
            entries.map(|it| it.path()).filter(|it| it.is_dir()).collect();
        nodes.sort();
        for node in nodes {
            if node.join("skep.toml").try_exists().map_err(cannot)? {
                cluster.launch_kept(&node, settings).await?;
            } else {
                fs::remove_dir_all(node).map_err(cannot)?;
            }
        }
        if cluster.file.nodes.len() < NODES - 1 {
            return Err(Fault::io("use", folder.display(), "its nodes are missing"));
        }
        for place in 0..cluster.file.nodes.len() {
            cluster.wait_node_ready(place).await?;
        }
        retried(async || cluster.sign_in().await).await?;
        cluster.replace_lost_nodes().await?;
        Ok(cluster)
    }

    async fn launch_kept(&mut self, folder: &Path, settings: &[String]) -> Result<(), Fault> {
        let config = folder.join("skep.toml");
        let text = fs::read_to_string(&config)
            .map_err(|error| Fault::io("read", config.display(), error))?;
        // A copy's configuration would start the nodes of the original.
        if !folder.canonicalize().is_ok_and(|path| text.contains(&*path.to_string_lossy())) {
            return Err(Fault::io("use", folder.display(), "it was moved or copied"));
        }
        let port = api_port(&text)
            .ok_or_else(|| Fault::io("use", config.display(), "it has no port on loopback"))?;
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let address = Address::on_loopback(&format!("{} {name}", self.side.name), port)?;
        let socket = address.socket;
        // The node's last process may still be stopping.
        retried(async || {
            TcpListener::bind(socket)
                .map(drop)
                .map_err(|error| Fault::io("listen on", socket, error))
        })
        .await?;
        let place = self.file.nodes.len();
        self.launch(KilledNode { place, address, config: config.clone() }, settings)?;
        let api = format!("http://{socket}");
        // The id is only known once the cluster answers.
        self.file.nodes.push(BenchNodeEntry {
            id: 0,
            name,
            api,
            pid: self.side.pids[place],
            config,
        });
        Ok(())
    }

    /// Kills the last node, deletes its folder, and waits until the others take it for dead.
    pub(crate) async fn lose_last_node(&mut self) -> Result<(), Fault> {
        let config = self.kill(NODES - 1).config;
        let name = self.file.nodes.remove(NODES - 1).name;
        let cannot = |error| Fault::io("remove the node", &name, error);
        fs::remove_file(&config).map_err(cannot)?;
        retried(async || self.command(&["node", "lost", &name, "--dry-run"]).await).await?;
        fs::remove_dir_all(config.with_file_name("")).map_err(cannot)
    }

    /// Adds a successor and only then removes the lost members, so that the profile stays.
    pub(crate) async fn replace_lost_nodes(&mut self) -> Result<(), Fault> {
        if self.file.nodes.len() < NODES {
            let now = OffsetDateTime::now_utc().unix_timestamp();
            self.add_named_node(format!("successor-{now}")).await?;
        }
        let status = retried(async || self.status().await).await?;
        for member in status["nodes"].as_array().into_iter().flatten() {
            let name = member["name"].as_str().unwrap_or_default();
            if let Some(node) = self.file.nodes.iter_mut().find(|node| node.name == name) {
                node.id = member["id"].as_u64().unwrap_or_default();
            } else if member["state"] == "active" {
                retried(async || self.command(&["node", "lost", name, "--yes"]).await).await?;
            }
        }
        Ok(())
    }
}

fn api_port(config: &str) -> Option<u16> {
    config.split_once("[api]\nlisten = \"127.0.0.1:")?.1.split_once('"')?.0.parse().ok()
}

/// Repeats a step that fails for a while after a node has started or died.
async fn retried<T>(step: impl AsyncFn() -> Result<T, Fault>) -> Result<T, Fault> {
    let begun = Instant::now();
    loop {
        match step().await {
            Err(_early) if begun.elapsed() < START_MAX / 3 => tokio::time::sleep(5 * PAUSE).await,
            outcome => return outcome,
        }
    }
}
