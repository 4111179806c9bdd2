//! A cluster of real processes on loopback, started by `skep dev`.
//!
//! Only processes started here are signalled, and only by pid. One cluster runs at a time, because
//! elections and timeouts are sensitive to the machine's load.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde::Deserialize;
use tempfile::TempDir;
use tokio::sync::{Mutex, MutexGuard};

use crate::client::Client;
use crate::processes::{
    CommandOutput, encryption_flag, free_ports, is_running, is_skep, signal, skep_binary, skep_for,
    wait_until_gone,
};
use crate::wait::{INTERVAL, wait_for};

/// How long a cluster may take until every node is ready.
const READY_LIMIT: Duration = Duration::from_secs(90);
/// How long killed processes may take to exit.
const GONE_LIMIT: Duration = Duration::from_secs(10);
/// How long a node may take to shut down gracefully.
const STOP_LIMIT: Duration = Duration::from_secs(30);
/// Lines of each log that a failed test shows.
const LOG_LINES_SHOWN: usize = 40;
/// Ensures that only one cluster runs at a time.
pub static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());
/// Password of the admin in all tests.
pub const PASSWORD: &str = "correct horse battery staple";

/// The file that `skep dev` writes once every node is ready.
#[derive(Clone, Debug, Deserialize)]
pub struct TestClusterFile {
    /// The nodes in the order of their ids.
    pub nodes: Vec<TestNodeEntry>,
}

/// A node as listed in the [`TestClusterFile`].
#[derive(Clone, Debug, Deserialize)]
pub struct TestNodeEntry {
    /// The node id.
    pub id: u64,
    /// URL of its API.
    pub api: String,
    /// The process id at the time the file was written.
    pub pid: i32,
    /// The path of the configuration file.
    pub config: PathBuf,
    /// The node's data and device folders.
    pub data: Vec<PathBuf>,
}

/// Options for starting a cluster.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// The number of nodes.
    pub nodes: usize,
    /// Extra arguments for `skep dev`.
    pub arguments: Vec<String>,
    /// The cluster's folder, or `None` for a temporary folder.
    pub folder: Option<PathBuf>,
    /// Environment variables for all processes.
    pub environment: Vec<(String, String)>,
}

impl ClusterOptions {
    /// Returns the default options for the given number of nodes.
    pub fn nodes(nodes: usize) -> Self {
        Self { nodes, arguments: Vec::new(), folder: None, environment: Vec::new() }
    }
}

/// A running cluster. Dropping it kills all nodes.
#[derive(Debug)]
pub struct Cluster {
    options: ClusterOptions,
    folder: PathBuf,
    _temporary: Option<TempDir>,
    port: u16,
    dev: Child,
    /// Nodes that the test restarted itself, by index.
    own: Vec<(usize, Child)>,
    _turn: MutexGuard<'static, ()>,
    /// The node list that `skep dev` wrote.
    pub file: TestClusterFile,
}

impl Cluster {
    /// Starts a cluster and waits until every node is ready.
    ///
    /// # Panics
    /// If it does not get ready; its log is in the folder.
    pub async fn start(options: ClusterOptions) -> Self {
        let turn = ONE_AT_A_TIME.lock().await;
        let temporary =
            options.folder.is_none().then(|| TempDir::new().expect("a temporary folder"));
        let folder = options
            .folder
            .clone()
            .or_else(|| temporary.as_ref().map(|own| own.path().join("cluster")))
            .expect("the folder is either given or temporary");
        let port = free_ports(u16::try_from(options.nodes).expect("few nodes"));
        let dev = spawn_dev(&options, &folder, port);
        let file = TestClusterFile { nodes: Vec::new() };
        let mut cluster = Self {
            options,
            folder,
            _temporary: temporary,
            port,
            dev,
            own: Vec::new(),
            _turn: turn,
            file,
        };
        cluster.wait_ready().await;
        cluster
    }

    /// Kills all nodes and restarts them from their stored state.
    pub async fn restart_all(&mut self) {
        self.kill_all();
        self.start_all().await;
    }

    /// Starts everything again after [`Self::kill_all`].
    pub async fn start_all(&mut self) {
        self.dev = spawn_dev(&self.options, &self.folder, self.port);
        self.wait_ready().await;
    }

    /// Sets the environment variables of all processes started after this call.
    pub fn set_environment(&mut self, environment: &[(&str, &str)]) {
        self.options.environment = environment
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
    }

    async fn wait_ready(&mut self) {
        if let Err(why) = self.ready(READY_LIMIT).await {
            panic!("{why}");
        }
    }

    /// Restarts all nodes and waits up to `limit` for them.
    ///
    /// # Errors
    /// Fails if the nodes are not ready in time.
    pub async fn try_start_all(&mut self, limit: Duration) -> Result<(), String> {
        self.dev = spawn_dev(&self.options, &self.folder, self.port);
        self.ready(limit).await
    }

    async fn ready(&mut self, limit: Duration) -> Result<(), String> {
        let path = self.folder.join("cluster.json");
        let started = Instant::now();
        loop {
            if let Ok(file) = fs::read(&path) {
                self.file = serde_json::from_slice(&file)
                    .map_err(|error| format!("{}: {error}", path.display()))?;
                return Ok(());
            }
            let ended = self.dev.try_wait().map_err(|error| error.to_string())?;
            if ended.is_some() || started.elapsed() > limit {
                let log = fs::read_to_string(self.folder.with_extension("log")).unwrap_or_default();
                return Err(format!(
                    "cluster not ready after {:?}; skep dev exit status: {ended:?}; log:\n{log}",
                    started.elapsed()
                ));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns an admin client for the node at a zero-based index.
    pub fn client(&self, index: usize) -> Client {
        Client::new(&self.file.nodes[index].api, "admin", PASSWORD)
    }

    /// Returns an admin client for each node.
    pub fn clients(&self) -> Vec<Client> {
        (0..self.file.nodes.len()).map(|index| self.client(index)).collect()
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, index: usize) {
        if let Some(found) = self.own.iter().position(|(own, _)| *own == index) {
            let (_, mut child) = self.own.remove(found);
            child.kill().expect("the child was started here");
            child.wait().expect("a killed child exits");
            return;
        }
        signal(self.file.nodes[index].pid, Signal::KILL);
        wait_until_gone(&[self.file.nodes[index].pid], GONE_LIMIT);
    }

    /// Kills several nodes with SIGKILL.
    pub fn kill_nodes(&mut self, indexes: &[usize]) {
        indexes.iter().for_each(|index| self.kill(*index));
    }

    /// Shuts a node down gracefully and waits for it to exit.
    ///
    /// # Panics
    /// If it does not exit in time.
    pub async fn stop(&mut self, index: usize) {
        let pid = self.pid(index);
        signal(pid, Signal::TERM);
        self.wait_ended(index, STOP_LIMIT).await;
    }

    /// Waits for a node to exit on its own.
    ///
    /// # Panics
    /// If it does not exit in time.
    pub async fn wait_ended(&mut self, index: usize, limit: Duration) {
        let pid = self.pid(index);
        wait_for("a node to exit", limit, async || {
            let ended = match self.own.iter_mut().find(|(own, _)| *own == index) {
                Some((_, child)) => child.try_wait().is_ok_and(|status| status.is_some()),
                None => !is_running(pid),
            };
            if ended { Ok(()) } else { Err(format!("process {pid} still runs")) }
        })
        .await;
    }

    /// Restarts a stopped node and waits until it is ready.
    pub async fn start_again(&mut self, index: usize) {
        self.start_unready(index);
        self.wait_node_ready(index).await;
    }

    fn spawn_node(&self, index: usize, environment: &[(&str, &str)]) -> Child {
        let log = fs::File::options()
            .append(true)
            .create(true)
            .open(self.folder.with_extension(format!("n{index}.log")))
            .expect("a log");
        let mut command = Command::new(skep_binary());
        command
            .arg("node")
            .arg("--config")
            .arg(&self.file.nodes[index].config)
            .stdin(Stdio::null());
        command.envs(
            self.options.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())),
        );
        command
            .stdout(log.try_clone().expect("a handle"))
            .stderr(log)
            .envs(environment.iter().copied());
        command.spawn().expect("the binary starts")
    }

    /// Starts a node with a failpoint armed, without waiting for anything.
    pub fn start_armed(&mut self, index: usize, armed: &str) {
        self.forget_ended(index);
        let child = self.spawn_node(index, &[("SKEP_FAILPOINTS", armed)]);
        self.own.push((index, child));
    }

    /// Prints the last lines of all logs, because the folder is deleted after the test.
    #[expect(clippy::print_stderr, reason = "a failed test prints its nodes' logs")]
    fn print_logs(&mut self) {
        let names = (1..=self.options.nodes)
            .map(|node| self.folder.join(format!("n{node}")).join("log.txt"));
        let again = (0..self.options.nodes)
            .map(|index| self.folder.with_extension(format!("n{index}.log")));
        for log in names.chain(again).chain([self.folder.with_extension("log")]) {
            if let Ok(text) = fs::read_to_string(&log) {
                eprintln!("== the end of {}\n{}", log.display(), end_of(&text, LOG_LINES_SHOWN));
            }
        }
        for (index, child) in &mut self.own {
            eprintln!(
                "== node {index}, restarted as process {}: {:?}",
                child.id(),
                child.try_wait()
            );
        }
    }

    /// Starts a node without waiting for anything.
    pub fn start_unready(&mut self, index: usize) {
        self.forget_ended(index);
        let child = self.spawn_node(index, &[]);
        self.own.push((index, child));
    }

    /// Forgets an exited process, so that its successor is found under the same index.
    fn forget_ended(&mut self, index: usize) {
        self.own.retain_mut(|(own, child)| {
            *own != index || child.try_wait().is_ok_and(|status| status.is_none())
        });
    }

    /// Returns whether a restarted node has exited.
    pub fn has_ended(&mut self, index: usize) -> bool {
        let found = self.own.iter_mut().find(|(own, _)| *own == index);
        found.is_none_or(|(_, child)| child.try_wait().is_ok_and(|status| status.is_some()))
    }

    /// Waits until a node reports that it is ready, or that it lacks only its devices.
    pub async fn wait_node_ready(&self, index: usize) {
        let client = self.client(index);
        wait_for("the node to be ready", READY_LIMIT, async || {
            match client.open("/readyz").await? {
                (status, _) if status.is_success() => Ok(()),
                (_, text) if text.contains(r#"["all devices of this node have failed"]"#) => Ok(()),
                (status, text) => Err(format!("{status}: {text}")),
            }
        })
        .await;
    }

    /// Runs `skep` with these arguments and a node's configuration.
    pub fn skep(&self, index: usize, arguments: &[&str]) -> CommandOutput {
        skep_for(&self.file.nodes[index].config, arguments)
    }

    /// Runs `skep status --json` on a node.
    ///
    /// # Errors
    /// Returns the command's output if it fails.
    pub fn status(&self, index: usize) -> Result<serde_json::Value, String> {
        let output = self.skep(index, &["status", "--json"]).into_stdout()?;
        serde_json::from_str(&output).map_err(|error| error.to_string())
    }

    /// Returns the index of a group's leader according to node `asked`.
    pub fn leader(&self, asked: usize, group: &str) -> Option<usize> {
        let status = self.status(asked).ok()?;
        let groups = status["groups"].as_array()?;
        let group = groups.iter().find(|row| row["name"] == group)?;
        self.index_of(group["leader"].as_u64()?)
    }

    /// Returns the index of the node with the given id.
    pub fn index_of(&self, id: u64) -> Option<usize> {
        self.file.nodes.iter().position(|node| node.id == id)
    }

    /// Suspends a node to simulate a hung machine: connections stay open but get no response.
    pub fn freeze(&self, index: usize) {
        signal(self.pid(index), Signal::STOP);
    }

    /// Resumes a frozen node.
    pub fn thaw(&self, index: usize) {
        signal(self.pid(index), Signal::CONT);
    }

    /// Returns a node's current process id.
    pub fn pid(&self, index: usize) -> i32 {
        let own = self.own.iter().find(|(own, _)| *own == index).map(|(_, child)| child.id());
        own.map_or(self.file.nodes[index].pid, |id| {
            i32::try_from(id).expect("process ids are small")
        })
    }

    /// Everything that the nodes and `skep dev` have written to their logs.
    pub fn logs(&self) -> String {
        let names = (1..=self.file.nodes.len().max(self.options.nodes))
            .map(|node| self.folder.join(format!("n{node}")).join("log.txt"));
        let again = (0..self.options.nodes)
            .map(|index| self.folder.with_extension(format!("n{index}.log")));
        let files = names.chain(again).chain([self.folder.with_extension("log")]);
        files
            .filter_map(|file| fs::read(file).ok())
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .collect()
    }

    /// Waits until no chunk needs repair.
    pub async fn wait_repaired(&self, index: usize, limit: Duration) {
        wait_for("full redundancy", limit, async || {
            let status = self.status(index)?;
            let datasources = status["datasources"].as_array().cloned().unwrap_or_default();
            let all_there =
                !datasources.is_empty() && datasources.iter().all(|row| row["available"] == true);
            match (all_there, status["repair_queue"].as_u64(), status["below_profile"].as_u64()) {
                (true, Some(0), Some(0)) => Ok(()),
                _still => Err(format!("{status}")),
            }
        })
        .await;
    }

    /// Kills all processes with SIGKILL.
    pub fn kill_all(&mut self) {
        for (_, child) in &mut self.own {
            let _already_dead = child.kill();
            let _status = child.wait();
        }
        self.own.clear();
        let pids: Vec<i32> = self.file.nodes.iter().map(|node| node.pid).collect();
        // Kill the nodes first. If `skep dev` died first, they would start a slow graceful
        // shutdown.
        for pid in &pids {
            if is_skep(*pid) {
                signal(*pid, Signal::KILL);
            }
        }
        let _already_dead = self.dev.kill();
        let _status = self.dev.wait();
        wait_until_gone(&pids, GONE_LIMIT);
        let _absent = fs::remove_file(self.folder.join("cluster.json"));
    }

    /// Returns the cluster's folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_logs();
        }
        self.kill_all();
    }
}

/// Returns the last `lines` lines of a text.
fn end_of(text: &str, lines: usize) -> String {
    let from = text.lines().count().saturating_sub(lines);
    text.lines().skip(from).collect::<Vec<_>>().join("\n")
}

fn spawn_dev(options: &ClusterOptions, folder: &Path, port: u16) -> Child {
    if let Some(parent) = folder.parent() {
        fs::create_dir_all(parent).expect("the folder can be made");
    }
    let _absent = fs::remove_file(folder.join("cluster.json"));
    let log = fs::File::create(folder.with_extension("log")).expect("a log beside the folder");
    let mut command = Command::new(skep_binary());
    command.args([
        "dev",
        "--nodes",
        &options.nodes.to_string(),
        "--port",
        &port.to_string(),
        "--admin-password",
        PASSWORD,
        "--dir",
    ]);
    command.arg(folder).args(&options.arguments).args(encryption_flag()).stdin(Stdio::null());
    command.envs(options.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    command
        .stdout(log.try_clone().expect("a handle"))
        .stderr(log)
        .spawn()
        .expect("the binary starts")
}
