//! A cluster that is set up step by step, as an operator would, instead of by `skep dev`.
//!
//! Each node has its own configuration. The first runs `skep init`, the others `skep join`, and all
//! then run `skep node`. A node may serve HTTPS with a self-signed certificate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use reqwest::Version;
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::sync::MutexGuard;

use crate::client::Client;
use crate::cluster::{ONE_AT_A_TIME, PASSWORD};
use crate::https::HttpsClient;
use crate::processes::{CommandOutput, encryption_flag, free_ports, signal, skep_binary, skep_for};
use crate::wait::wait_for;

/// How long a node may take to be ready.
const READY_LIMIT: Duration = Duration::from_secs(90);
/// The distance from a node's API port to its RPC port.
const RPC_OFFSET: u16 = 50;

/// A cluster whose nodes are added one at a time. Dropping it kills them.
#[derive(Debug)]
pub struct ManualCluster {
    nodes: Vec<ManualNode>,
    certificate: String,
    first_port: u16,
    folder: TempDir,
    _turn: MutexGuard<'static, ()>,
}

#[derive(Debug)]
struct ManualNode {
    config: PathBuf,
    base: String,
    process: Option<Child>,
}

impl ManualCluster {
    /// Creates an empty cluster and finds free ports for `nodes_max` nodes.
    pub async fn new(nodes_max: u16) -> Self {
        let turn = ONE_AT_A_TIME.lock().await;
        let folder = TempDir::new().expect("a temporary folder");
        let names = ["127.0.0.1", "files.example.org"].map(str::to_owned);
        let made = rcgen::generate_simple_self_signed(names).expect("a certificate");
        let certificate = made.cert.pem();
        fs::write(folder.path().join("api.pem"), &certificate).expect("a file");
        fs::write(folder.path().join("api.key"), made.signing_key.serialize_pem()).expect("a file");
        fs::write(folder.path().join("password"), PASSWORD).expect("a file");
        let first_port = free_ports(RPC_OFFSET + nodes_max);
        Self { nodes: Vec::new(), certificate, first_port, folder, _turn: turn }
    }

    /// Writes the configuration of a new node and returns the node's index.
    pub fn configure(&mut self, is_https: bool) -> usize {
        let index = self.nodes.len();
        let root = self.folder.path();
        let port = self.first_port + u16::try_from(index).expect("few nodes");
        let own = root.join(format!("n{}", index + 1));
        fs::create_dir(&own).expect("a folder");
        let tls = format!(
            "tls_certificate_file = \"{0}/api.pem\"\ntls_key_file = \"{0}/api.key\"\n",
            root.display()
        );
        let tls = if is_https { tls.as_str() } else { "" };
        let text = format!(
            "[node]\nname = \"n{name}\"\ndata_dir = \"{own}/node\"\n\
             master_key_file = \"{own}/master.key\"\n[api]\nlisten = \"127.0.0.1:{port}\"\n\
             {tls}[rpc]\nlisten = \"127.0.0.1:{rpc}\"\n[[device]]\npath = \"{own}/d1\"\n[memory]\n\
             budget_mib = 96\nblock_cache_mib = 32\nwrite_buffer_mib = 32\n[limits]\n\
             device_reserve_mib = 512\n",
            name = index + 1,
            own = own.display(),
            rpc = port + RPC_OFFSET,
        );
        let config = own.join("skep.toml");
        fs::write(&config, text).expect("a file");
        self.nodes.push(ManualNode {
            config,
            base: format!("{}://127.0.0.1:{port}", if is_https { "https" } else { "http" }),
            process: None,
        });
        index
    }

    /// Copies a node's configuration with a different folder, for a join that should fail.
    pub fn configure_elsewhere(&self, index: usize) -> PathBuf {
        let text = fs::read_to_string(&self.nodes[index].config).expect("it was written");
        let own = self.root().join(format!("n{}/", index + 1)).display().to_string();
        let other = self.root().join(format!("n{}-again", index + 1));
        fs::create_dir(&other).expect("a folder");
        let config = other.join("skep.toml");
        fs::write(&config, text.replace(&own, &format!("{}/", other.display()))).expect("a file");
        config
    }

    /// Runs `skep init` on a node.
    pub fn init(&self, index: usize) -> CommandOutput {
        let password = self.folder.path().join("password").display().to_string();
        let words = ["init", "--admin-password-file", &password];
        let encryption = encryption_flag().map(|flag| [flag, "--throwaway"]);
        self.skep(index, &[words.as_slice(), encryption.as_slice().as_flattened()].concat())
    }

    /// Runs `skep join` on a node.
    pub fn join(&self, index: usize, token: &str) -> CommandOutput {
        self.join_as(&self.nodes[index].config, token)
    }

    /// Runs `skep join` with the given configuration file.
    pub fn join_as(&self, config: &Path, token: &str) -> CommandOutput {
        let file = self.folder.path().join("token");
        fs::write(&file, token).expect("a file");
        skep_for(config, &["join", "--token-file", &file.display().to_string()])
    }

    /// Runs `skep` with these arguments and a node's configuration.
    pub fn skep(&self, index: usize, arguments: &[&str]) -> CommandOutput {
        skep_for(&self.nodes[index].config, arguments)
    }

    /// Runs `skep status --json` on a node.
    ///
    /// # Errors
    /// Returns the command's output if it fails.
    pub fn status(&self, index: usize) -> Result<serde_json::Value, String> {
        serde_json::from_str(&self.skep(index, &["status", "--json"]).into_stdout()?)
            .map_err(|error| error.to_string())
    }

    /// Starts a node and waits until it is ready.
    ///
    /// # Panics
    /// If the node is not ready in time. The message contains the path of its log.
    pub async fn start(&mut self, index: usize) {
        let mut command = Command::new(skep_binary());
        command.arg("node").arg("--config").arg(&self.nodes[index].config);
        self.spawn(index, command);
        self.wait_ready(index).await;
    }

    /// Runs a command as a node's process.
    pub fn spawn(&mut self, index: usize, mut command: Command) {
        let path = self.log_file(index);
        let log = fs::File::options().append(true).create(true).open(&path).expect("a log");
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a handle"))
            .stderr(log)
            .spawn()
            .expect("the binary starts");
        self.nodes[index].process = Some(child);
    }

    /// Waits until a node is ready.
    pub async fn wait_ready(&self, index: usize) {
        let path = self.log_file(index);
        let what = format!("node {} to be ready; its log is {}", index + 1, path.display());
        wait_for(&what, READY_LIMIT, async || {
            let (status, text) = match self.nodes[index].base.starts_with("https") {
                true => self
                    .https(index, Version::HTTP_2)
                    .get("/readyz")
                    .await
                    .map(|answer| (answer.status, answer.text()))?,
                false => self.client(index).open("/readyz").await?,
            };
            if status.is_success() { Ok(()) } else { Err(format!("{status}: {text}")) }
        })
        .await;
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, index: usize) {
        if let Some(mut process) = self.nodes[index].process.take() {
            process.kill().expect("the child was started here");
            process.wait().expect("a killed child exits");
        }
    }

    /// Stops a node with SIGTERM, and waits for its end.
    pub fn stop(&mut self, index: usize) {
        if let Some(mut process) = self.nodes[index].process.take() {
            signal(i32::try_from(process.id()).expect("process ids fit"), Signal::TERM);
            process.wait().expect("the child was started here");
        }
    }

    /// Kills a node and deletes all its files.
    pub fn destroy(&mut self, index: usize) {
        self.kill(index);
        let folder = self.root().join(format!("n{}", index + 1));
        fs::remove_dir_all(folder).expect("the node has a folder");
    }

    /// Returns the folder with a node's `skep.toml`, `master.key`, data folder `node` and device
    /// `d1`.
    pub fn folder(&self, index: usize) -> PathBuf {
        self.root().join(format!("n{}", index + 1))
    }

    /// URL of a node's API.
    pub fn base(&self, index: usize) -> &str {
        &self.nodes[index].base
    }

    /// Returns an admin client for a node.
    pub fn client(&self, index: usize) -> Client {
        Client::new(&self.nodes[index].base, "admin", PASSWORD)
    }

    /// Returns an HTTPS client for a node that uses the given HTTP version.
    pub fn https(&self, index: usize, version: Version) -> HttpsClient {
        let address =
            self.nodes[index].base.strip_prefix("https://").expect("this node speaks HTTPS");
        HttpsClient::new(address, &self.certificate, version)
    }

    /// The log of a node.
    pub fn log_file(&self, index: usize) -> PathBuf {
        self.root().join(format!("n{}.log", index + 1))
    }

    /// Returns the folder that contains all of the cluster's files.
    pub fn root(&self) -> &Path {
        self.folder.path()
    }
}

impl Drop for ManualCluster {
    fn drop(&mut self) {
        for index in 0..self.nodes.len() {
            self.kill(index);
        }
    }
}
