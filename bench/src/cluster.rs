//! A cluster started by `skep dev` and driven only through its public interfaces.

mod growth;
mod kept;
mod loss;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, Request};
use serde::Deserialize;
use serde_json::{Value, json};

use self::kept::BenchFolder;
use crate::child;
use crate::fault::Fault;
use crate::http_client::{Address, BodyHandling, SendBody};
use crate::preload::Preload;
use crate::processes;
use crate::protocol::{Protocol, ProtocolClient};
use crate::rivals::LoopbackCertificate;
use crate::side::Side;
use crate::work_folder::cluster_folder;

/// How long a cluster may take to form.
const START_MAX: Duration = Duration::from_secs(300);
const PAUSE: Duration = Duration::from_millis(50);
/// The admin password. These clusters listen only on loopback.
pub(crate) const PASSWORD: &str = "only for the benchmark";

#[derive(Clone, Debug, Deserialize)]
struct BenchClusterFile {
    nodes: Vec<BenchNodeEntry>,
}

#[derive(Clone, Debug, Deserialize)]
struct BenchNodeEntry {
    id: u64,
    name: String,
    api: String,
    pid: u32,
    config: PathBuf,
}

/// A running cluster. Dropping it kills all nodes.
#[derive(Debug)]
pub struct BenchCluster {
    binary: PathBuf,
    folder: BenchFolder,
    /// The process of `skep dev`, or `None` if the benchmark started all nodes itself.
    dev: Option<Child>,
    file: BenchClusterFile,
    /// Nodes that the benchmark restarted itself.
    own: Vec<Child>,
    side: Side,
    preload: Option<Arc<Preload>>,
}

/// The role of a node in a Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeRole {
    Leader,
    Follower,
    NoReplica,
}

/// Returns the first of `count` consecutive free ports.
///
/// # Errors
/// If no such range is found.
pub fn free_ports(count: u16) -> Result<u16, Fault> {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = 21_000 + u16::try_from(std::process::id() % 300).unwrap_or(0) * 30;
    for _attempt in 0..200 {
        let port = start + NEXT.fetch_add(count, Ordering::Relaxed) % 9_000;
        if (port..port + count).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok()) {
            return Ok(port);
        }
    }
    Err(Fault::new(format!("there are no {count} free ports in a row on 127.0.0.1")))
}

impl BenchCluster {
    /// Starts a cluster under the folder `below`. Waits until every node is ready, every group has
    /// its voters and every placement group has its devices.
    ///
    /// # Errors
    /// If the cluster does not form in time.
    pub async fn start(
        binary: &Path,
        name: &str,
        below: &Path,
        nodes: usize,
    ) -> Result<Self, Fault> {
        Self::start_with(binary, name, below, nodes, &[]).await
    }

    /// Like [`BenchCluster::start`], with further flags for `skep dev`.
    pub(crate) async fn start_with(
        binary: &Path,
        name: &str,
        below: &Path,
        nodes: usize,
        flags: &[&str],
    ) -> Result<Self, Fault> {
        Self::start_preloaded(binary, name, below, nodes, flags, None).await
    }

    /// Like [`BenchCluster::start_with`], with a library that all nodes load.
    pub(crate) async fn start_preloaded(
        binary: &Path,
        name: &str,
        below: &Path,
        nodes: usize,
        flags: &[&str],
        preload: Option<Arc<Preload>>,
    ) -> Result<Self, Fault> {
        let folder = BenchFolder::Temporary(cluster_folder(below)?);
        Self::form(binary, name, folder, nodes, flags, preload).await
    }

    fn without_nodes(binary: &Path, name: &str, folder: BenchFolder) -> Self {
        let client = Arc::new(ProtocolClient::new(Protocol::Skep));
        Self {
            binary: binary.to_path_buf(),
            folder,
            dev: None,
            file: BenchClusterFile { nodes: Vec::new() },
            own: Vec::new(),
            side: Side { name: name.to_owned(), client, addresses: Vec::new(), pids: Vec::new() },
            preload: None,
        }
    }

    async fn form(
        binary: &Path,
        name: &str,
        folder: BenchFolder,
        nodes: usize,
        flags: &[&str],
        preload: Option<Arc<Preload>>,
    ) -> Result<Self, Fault> {
        // Each node's RPC port is its API port plus 100.
        let port = free_ports(124)?;
        if let Some(preload) = &preload {
            (port + 100..).take(nodes).try_for_each(|port| preload.add_peer(port))?;
        }
        let dir = folder.path().join("c").display().to_string();
        let words = [
            "dev",
            "--nodes",
            &nodes.to_string(),
            "--dir",
            &dir,
            "--port",
            &port.to_string(),
            "--admin-password",
            PASSWORD,
        ];
        let words: Vec<String> = words.iter().chain(flags).map(|it| (*it).to_owned()).collect();
        let environment = preload.as_deref().map(Preload::environment).unwrap_or_default();
        let dev = child::start_with(binary, &words, &environment, &folder.path().join("dev.log"))?;
        let mut cluster = Self::without_nodes(binary, name, folder);
        cluster.dev = Some(dev);
        cluster.preload = preload;
        let begun = Instant::now();
        cluster.wait_ready(begun).await.map_err(|fault| cluster.with_log(fault))?;
        if cluster.preload.is_some() {
            cluster.side.pids.iter().copied().try_for_each(Preload::check_loaded)?;
        }
        cluster.sign_in().await?;
        cluster.wait_formed(begun).await.map_err(|fault| cluster.with_log(fault))?;
        cluster.side.wait_serving(1, START_MAX).await?;
        Ok(cluster)
    }

    fn with_log(&self, fault: Fault) -> Fault {
        let log = std::fs::read_to_string(self.folder.path().join("dev.log")).unwrap_or_default();
        let tail: Vec<&str> = log.lines().rev().take(5).collect();
        fault.advise(format!(
            "Last output of skep dev: {}",
            tail.into_iter().rev().collect::<Vec<_>>().join(" | ")
        ))
    }

    async fn wait_ready(&mut self, begun: Instant) -> Result<(), Fault> {
        let path = self.folder.path().join("c/cluster.json");
        loop {
            if let Some(file) = std::fs::read(&path)
                .ok()
                .and_then(|text| serde_json::from_slice::<BenchClusterFile>(&text).ok())
            {
                self.file = file;
                break;
            }
            if let Some(Ok(Some(status))) = self.dev.as_mut().map(Child::try_wait) {
                return Err(Fault::new(format!("skep dev exited with {status}")));
            }
            if begun.elapsed() > START_MAX {
                return Err(Fault::new(format!("the cluster is not ready after {START_MAX:?}")));
            }
            tokio::time::sleep(PAUSE).await;
        }
        for node in &self.file.nodes {
            let bad = || Fault::new(format!("cluster.json: invalid API address {}", node.api));
            let authority = node.api.strip_prefix("http://").ok_or_else(bad)?;
            let socket: SocketAddr = authority.parse().map_err(|_not_one| bad())?;
            let host = HeaderValue::from_str(authority).map_err(|_not_one| bad())?;
            self.side.addresses.push(Arc::new(Address {
                name: format!("{} {}", self.side.name, node.name),
                socket,
                host,
                tls: None,
            }));
            self.side.pids.push(node.pid);
        }
        Ok(())
    }

    /// Opens a session. Sessions expire after an hour, so a new one is opened for each benchmark
    /// row (workload).
    ///
    /// # Errors
    /// If the sign-in is rejected.
    pub async fn sign_in(&self) -> Result<(), Fault> {
        self.side.client.authorize(&format!("Bearer {}", self.token_of("admin").await?));
        Ok(())
    }

    /// Opens a session of a user who has the benchmark's password.
    pub(crate) async fn token_of(&self, login: &str) -> Result<String, Fault> {
        let body =
            json!({"AuthInfo": {"type": "credentials", "login": login, "password": PASSWORD}})
                .to_string();
        let request = Request::builder()
            .method(Method::POST)
            .uri("/a/frontend/session")
            .header(CONTENT_TYPE, "application/json");
        let request = request
            .body(SendBody::Full(Bytes::from(body)))
            .map_err(|error| Fault::new(error.to_string()))?;
        let answer = self.side.connection(0).request(request, BodyHandling::Keep).await?;
        let token = serde_json::from_slice::<Value>(&answer.body)
            .ok()
            .and_then(|answer| Some(answer["JWT"].as_str()?.to_owned()));
        token.ok_or_else(|| {
            Fault::new(format!("sign-in failed: {} {}", answer.status, answer.shown()))
        })
    }

    async fn wait_formed(&self, begun: Instant) -> Result<(), Fault> {
        let nodes = self.file.nodes.len();
        loop {
            let status = self.side.get(0, "/a/skep/status").await;
            let why = match status.map(|text| serde_json::from_str::<Value>(&text)) {
                Ok(Ok(status)) if is_formed(&status, nodes) => return Ok(()),
                Ok(Ok(status)) => format!("groups {} pools {}", status["groups"], status["pools"]),
                Ok(Err(error)) => error.to_string(),
                Err(fault) => fault.to_string(),
            };
            if begun.elapsed() > START_MAX {
                return Err(Fault::new(format!(
                    "the cluster has not fully formed after {START_MAX:?}: {why}"
                )));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns the handle through which workloads use this cluster.
    pub fn side(&self) -> Side {
        self.side.clone()
    }

    async fn api_status(&self) -> Result<Value, Fault> {
        let text = self.side.get(0, "/a/skep/status").await?;
        serde_json::from_str(&text).map_err(|error| Fault::io("parse", "the status", error))
    }

    /// Fails if the status reports replicas whose checksums differ at the same entry.
    pub(crate) async fn check_replicas(&self) -> Result<(), Fault> {
        divergence(&self.api_status().await?).map_or(Ok(()), |warning| Err(Fault::new(warning)))
    }

    /// Returns each node's role in the group of the first datasource.
    pub(crate) async fn roles(&self) -> Result<Vec<NodeRole>, Fault> {
        let status = self.api_status().await?;
        let voters = first_group(&status).and_then(|group| group["voters"].as_array());
        let role = |node: &BenchNodeEntry| {
            if leader_of(&status) == Some(node.id) {
                NodeRole::Leader
            } else if voters.is_some_and(|voters| voters.contains(&node.id.into())) {
                NodeRole::Follower
            } else {
                NodeRole::NoReplica
            }
        };
        Ok(self.file.nodes.iter().map(role).collect())
    }

    /// Kills the datasource's leader with SIGKILL, which is the worst case for the survivors.
    /// Returns the information needed to restart it.
    ///
    /// # Errors
    /// If the cluster reports no leader.
    pub async fn kill_leader(&mut self) -> Result<KilledNode, Fault> {
        let status = self.api_status().await?;
        let place =
            leader_of(&status).and_then(|id| self.file.nodes.iter().position(|node| node.id == id));
        let place = place.filter(|place| *place < self.side.pids.len());
        let place = place.ok_or_else(|| {
            Fault::new(format!(
                "the cluster reports no leader for its first datasource: {}",
                status["groups"]
            ))
        })?;
        Ok(self.kill(place))
    }

    /// Kills a node with SIGKILL, while all others run.
    pub(crate) fn kill(&mut self, place: usize) -> KilledNode {
        let (pid, address) = (self.side.pids.remove(place), self.side.addresses.remove(place));
        child::kill(pid, &self.binary);
        child::wait_gone(pid, &self.binary);
        KilledNode { place, address, config: self.file.nodes[place].config.clone() }
    }

    /// Restarts a killed node and returns how long it took to become ready.
    ///
    /// # Errors
    /// If the node is not ready in time.
    pub async fn restart(&mut self, killed: KilledNode) -> Result<Duration, Fault> {
        let begun = Instant::now();
        let place = killed.place;
        self.launch(killed, &[])?;
        self.wait_node_ready(place).await?;
        Ok(begun.elapsed())
    }

    /// Restarts each node with a certificate for its clients.
    pub(crate) async fn serve_tls(&mut self, tls: &LoopbackCertificate) -> Result<(), Fault> {
        let settings = [
            format!("api.tls_certificate_file={}", tls.certificate_file()),
            format!("api.tls_key_file={}", tls.key_file()),
        ];
        for place in 0..self.file.nodes.len() {
            let killed = self.kill(place);
            self.launch(KilledNode { address: tls.secured(&killed.address), ..killed }, &settings)?;
            self.wait_node_ready(place).await?;
        }
        // A node that has just returned may be given no shards for a moment.
        self.wait_formed(Instant::now()).await?;
        self.side.wait_serving(2, START_MAX).await.map(drop)
    }

    /// Starts a node with settings of the form `section.key=value`.
    fn launch(&mut self, killed: KilledNode, settings: &[String]) -> Result<(), Fault> {
        let mut words =
            vec!["node".to_owned(), "--config".to_owned(), killed.config.display().to_string()];
        words.extend(settings.iter().map(|setting| format!("--set={setting}")));
        let environment = self.preload.as_deref().map(Preload::environment).unwrap_or_default();
        let log = self.folder.path().join("again.log");
        let node = child::start_with(&self.binary, &words, &environment, &log)?;
        let place = killed.place;
        self.side.pids.insert(place, node.id());
        self.own.push(node);
        self.side.addresses.insert(place, killed.address);
        Ok(())
    }

    async fn wait_node_ready(&self, place: usize) -> Result<(), Fault> {
        let begun = Instant::now();
        while let Err(fault) = self.side.get(place, "/readyz").await {
            if !processes::is_running(self.side.pids[place]) {
                let log = std::fs::read_to_string(self.folder.path().join("again.log"));
                let log = log.unwrap_or_default();
                let why = log.lines().rfind(|line| line.starts_with("error")).unwrap_or_default();
                return Err(
                    Fault::new(format!("{:?} has exited", self.side.addresses[place])).advise(why)
                );
            }
            if begun.elapsed() > START_MAX {
                return Err(fault.at(format!("the node is not ready after {START_MAX:?}")));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// A node that was killed.
#[derive(Debug)]
pub struct KilledNode {
    /// The node's index in the cluster.
    place: usize,
    address: Arc<Address>,
    pub(crate) config: PathBuf,
}

/// The node that leads the group of the first datasource, which holds the workspace that the bench
/// writes to.
fn leader_of(status: &Value) -> Option<u64> {
    first_group(status)?["leader"].as_u64()
}

fn divergence(status: &Value) -> Option<&str> {
    let place =
        status["warning_kinds"].as_array()?.iter().position(|it| it == "replicas_differ")?;
    status["warnings"][place].as_str()
}

fn first_group(status: &Value) -> Option<&Value> {
    let name = &status["datasources"][0]["name"];
    status["groups"].as_array()?.iter().find(|group| group["name"] == *name)
}

/// Returns whether every group has all its voters and every pool uses the erasure code that is
/// expected for this cluster size.
fn is_formed(status: &Value, nodes: usize) -> bool {
    let codes = BTreeMap::from([(1, "1+0"), (2, "1+1"), (6, "4+2"), (12, "8+3")]);
    let code = codes.get(&nodes.min(12)).copied().unwrap_or("2+1");
    let groups = status["groups"].as_array().cloned().unwrap_or_default();
    let has_voters = |group: &Value| {
        group["voters"].as_array().is_some_and(|voters| voters.len() >= nodes.min(3))
    };
    let pools = status["pools"].as_array().cloned().unwrap_or_default();
    let is_placed = |pool: &Value| {
        pool["incomplete"] == 0 && (pool["code"] == code || pool["automatic"] == false)
    };
    groups.len() >= 3
        && groups.iter().all(has_voters)
        && !pools.is_empty()
        && pools.iter().all(is_placed)
}

impl Drop for BenchCluster {
    fn drop(&mut self) {
        // Kill the nodes first, or they would start a slow graceful shutdown.
        for pid in self.side.pids.iter().chain(self.file.nodes.iter().map(|node| &node.pid)) {
            child::kill(*pid, &self.binary);
        }
        for process in self.own.iter_mut().chain(&mut self.dev) {
            let _already_dead = process.kill();
            let _status = process.wait();
        }
        for node in &self.file.nodes {
            child::wait_gone(node.pid, &self.binary);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{divergence, is_formed, leader_of};

    #[test]
    fn only_differing_replicas_fail_a_row() {
        let status = |kind| json!({"warnings": ["a", "b"], "warning_kinds": ["node_silent", kind]});
        assert_eq!(divergence(&status("replicas_differ")), Some("b"));
        assert_eq!(divergence(&status("no_leader")), None);
    }

    #[test]
    fn the_leader_of_the_first_datasource_is_found() {
        let groups = json!([{"name": "system", "leader": 1}, {"name": "files", "leader": 3}]);
        assert_eq!(
            leader_of(
                &json!({"groups": groups, "datasources": [{"name": "files"}, {"name": "other"}]})
            ),
            Some(3)
        );
        assert_eq!(leader_of(&json!({"groups": []})), None);
    }

    #[test]
    fn a_formed_cluster_has_all_voters_and_the_expected_erasure_code() {
        let status = |voters: &[u8], code: &str| {
            let group = json!({"voters": voters});
            json!({"groups": [group, group, group], "pools": [{"incomplete": 0, "code": code}]})
        };
        assert!(is_formed(&status(&[1, 2, 3], "2+1"), 3));
        assert!(!is_formed(&status(&[1], "2+1"), 3));
        assert!(!is_formed(&status(&[1, 2, 3], "1+0"), 3));
        assert!(is_formed(&status(&[1, 2, 3], "4+2"), 6) && is_formed(&status(&[1], "1+0"), 1));
        assert!(!is_formed(&json!({}), 3));
    }
}
