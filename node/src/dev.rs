//! `skep dev`: runs a cluster of node processes on loopback, for evaluation and testing.
//!
//! One folder holds the plan (ports and the administrator password), a subfolder per node and,
//! while the cluster is ready, `cluster.json` for scripts.
//!
//! Invariants: the nodes exit when this process exits for any reason; a killed node is not
//! restarted; an interrupted set-up is completed by the next start.

mod children;
mod plan;
mod settled;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::FlockOperation;
use serde::Serialize;
use skep_cluster::encryption::AtRest;
use skep_cluster::identity::require_member;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_SECRET};
use tokio::signal::unix::{Signal, SignalKind, signal};
use zeroize::Zeroizing;

use crate::form::HomeLayout;
use crate::readyz::{self, Readiness};
use children::Children;
use plan::{DevPlan, NodePlan};

/// The name of the file that describes the running cluster to scripts.
pub const CLUSTER_FILE: &str = "cluster.json";

/// How long the nodes may take to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(180);
/// How long the nodes may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(40);
const PROBE_PAUSE: Duration = Duration::from_millis(100);
/// How long voters and pools may take to adapt to the number of nodes.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
const SETTLE_PAUSE: Duration = Duration::from_millis(300);
/// How long to wait for exiting nodes to release their ports.
const PORTS_TIMEOUT: Duration = Duration::from_secs(20);

/// The options of `skep dev`.
#[derive(Clone, Debug)]
pub struct DevOptions {
    /// The number of nodes.
    pub nodes: u16,
    /// The folder for all of the cluster's files.
    pub dir: PathBuf,
    /// The API port of the first node. The other nodes use the following ports.
    pub port: u16,
    /// The password of the user admin, or `None` to use the stored one or generate one.
    pub admin_password: Option<Zeroizing<String>>,
    /// The number of zones to spread the nodes over.
    pub zones: u16,
    /// The number of devices per node.
    pub devices_per_node: u16,
    /// The profile: `auto` or `K+M`.
    pub profile: String,
    /// The grace period of deleted contents, or `None` for the default. Applies only to a new
    /// cluster.
    pub collect_after_seconds: Option<u64>,
    /// How long a device may be silent before it is rebuilt, or `None` for the default.
    pub rebuild_after_seconds: Option<u64>,
    /// The way in which a new cluster stores the homes of its users.
    pub homes: HomeLayout,
    /// The way in which a new cluster stores its files.
    pub at_rest: AtRest,
}

/// An error that prevents the cluster from running.
#[derive(Debug, thiserror::Error)]
pub enum DevError {
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// Any other failure, with a message for the user.
    #[error("{0}")]
    Refused(String),
}

/// A callback that shows progress messages to the user.
pub type ProgressFn<'a> = &'a (dyn Fn(&str) + 'a);

#[derive(Serialize)]
struct ClusterFile<'a> {
    nodes: Vec<ClusterNode<'a>>,
    admin: AdminCredentials<'a>,
}

#[derive(Serialize)]
struct ClusterNode<'a> {
    id: u64,
    name: &'a str,
    api: String,
    rpc: String,
    pid: u32,
    config: &'a Path,
    data: Vec<&'a Path>,
}

#[derive(Serialize)]
struct AdminCredentials<'a> {
    login: &'a str,
    password: &'a str,
}

/// Listeners for SIGTERM and SIGINT.
struct ShutdownSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl ShutdownSignals {
    fn follow() -> Result<Self, DevError> {
        let refused = |error: std::io::Error| {
            DevError::Refused(format!("cannot install signal handlers: {error}"))
        };
        Ok(Self {
            terminate: signal(SignalKind::terminate()).map_err(refused)?,
            interrupt: signal(SignalKind::interrupt()).map_err(refused)?,
        })
    }

    async fn recv(&mut self) {
        tokio::select! {
            _signal = self.terminate.recv() => {}
            _signal = self.interrupt.recv() => {}
        }
    }
}

/// Runs the cluster until this process receives SIGTERM or SIGINT. Must run on the main thread,
/// because the nodes are terminated when the thread that spawned them exits.
///
/// # Errors
/// [`DevError`]. No node is left running.
pub async fn run(options: &DevOptions, report: ProgressFn<'_>) -> Result<(), DevError> {
    durable_file::create_folder(&options.dir)?;
    let dir = options.dir.canonicalize().map_err(FileError::at("find", &options.dir))?;
    let _lock = lock(&dir)?;
    let mut signals = ShutdownSignals::follow()?;
    let plan = DevPlan::of(&dir, options)?;
    let mut children = Children::default();
    let started = tokio::select! {
        started = start(&dir, &plan, options, &mut children, report) => started.map(|()| true),
        () = signals.recv() => Ok(false),
    };
    let run = match started {
        Ok(true) => {
            watch(&mut children, &mut signals, report).await;
            Ok(())
        }
        Ok(false) => Ok(()),
        Err(error) => Err(error),
    };
    report("stopping the nodes");
    let stubborn = children.stop(STOP_TIMEOUT).await;
    for name in stubborn {
        report(&format!("{name} did not stop within {STOP_TIMEOUT:?} and was killed"));
    }
    remove_cluster_file(&dir)?;
    run
}

fn lock(dir: &Path) -> Result<File, DevError> {
    let path = dir.join("dev.lock");
    let file = File::create(&path).map_err(FileError::at("open", &path))?;
    match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(DevError::Refused(format!(
            "another `skep dev` is running in {}: stop it first",
            dir.display()
        ))),
        Err(error) => Err(FileError::at("lock", &path)(error.into()).into()),
    }
}

/// Removes `cluster.json`, which must exist only while the cluster is ready.
fn remove_cluster_file(dir: &Path) -> Result<(), DevError> {
    let path = dir.join(CLUSTER_FILE);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(FileError::at("remove", &path)(error).into())
        }
        _gone => Ok(()),
    }
}

async fn start(
    dir: &Path,
    plan: &DevPlan,
    options: &DevOptions,
    children: &mut Children,
    report: ProgressFn<'_>,
) -> Result<(), DevError> {
    remove_cluster_file(dir)?;
    wait_until_ports_are_free(plan, report).await?;
    let is_new = |node: &NodePlan| require_member(&node.data_folder).is_err();
    let Some(first) = plan.nodes.first() else {
        return Err(DevError::Refused("a cluster needs at least one node".to_owned()));
    };
    let is_growing = plan.nodes.iter().any(is_new);
    if is_new(first) {
        report("creating a new cluster");
        children::init(first, plan, options).await?;
    } else if options.at_rest == AtRest::Encrypted
        && matches!(AtRest::of(&first.data_folder), Ok(AtRest::Plain))
    {
        return Err(DevError::Refused(format!(
            "the cluster in {} is not encrypted, and --encrypt applies only to a new one",
            dir.display()
        )));
    }
    // Start all existing members together, because one alone has no quorum.
    for node in plan.nodes.iter().filter(|node| !is_new(node)) {
        children.start(node)?;
    }
    for node in plan.nodes.iter().filter(|node| is_new(node)) {
        wait_until_ready(first, children).await?;
        report(&format!("{} is joining", node.name));
        children::join(first, node).await?;
        children.start(node)?;
        // Join one node at a time, because each join changes the voters.
        wait_until_ready(node, children).await?;
    }
    for node in &plan.nodes {
        wait_until_ready(node, children).await?;
        report(&format!("{} is ready at {}", node.name, node.api_url()));
    }
    let first_unsettled = |status: &[u8]| {
        let unsettled = settled::first_unsettled(status, plan.nodes.len());
        unsettled.or_else(|| settled::unplaced(status).filter(|_what| is_growing))
    };
    wait_until_settled(first, first_unsettled, report).await?;
    write_cluster_file(dir, plan, children)?;
    report(&format!(
        "all nodes are ready; admin's password is in {}",
        dir.join(CLUSTER_FILE).display()
    ));
    Ok(())
}

/// Waits until the ports are free. The nodes of a killed `skep dev` take a moment to exit.
async fn wait_until_ports_are_free(plan: &DevPlan, report: ProgressFn<'_>) -> Result<(), DevError> {
    let deadline = tokio::time::Instant::now() + PORTS_TIMEOUT;
    let mut is_reported = false;
    while let Err(error) = plan.check_ports() {
        if tokio::time::Instant::now() >= deadline {
            return Err(error);
        }
        if !is_reported {
            report(&format!("waiting for a port: {error}"));
            is_reported = true;
        }
        tokio::time::sleep(PROBE_PAUSE).await;
    }
    Ok(())
}

async fn wait_until_ready(node: &NodePlan, children: &mut Children) -> Result<(), DevError> {
    let deadline = tokio::time::Instant::now() + READY_TIMEOUT;
    let lacks_only_devices = format!("[\"{}\"]", crate::node::DEVICES_FAILED);
    loop {
        if let Some(ended) = children.first_ended() {
            return Err(DevError::Refused(ended.message()));
        }
        let why = match readyz::ask(([127, 0, 0, 1], node.api_port).into(), false).await {
            Ok(Readiness::Ready) => return Ok(()),
            // Such a node has started, and the operator needs it to mend its devices.
            Ok(Readiness::NotReady(why)) if why.contains(&lacks_only_devices) => return Ok(()),
            Ok(Readiness::NotReady(why)) | Err(why) => why,
        };
        if tokio::time::Instant::now() >= deadline {
            let log = node.log_file.display();
            return Err(DevError::Refused(format!(
                "{} is not ready after {READY_TIMEOUT:?}: {why}; its log is {log}",
                node.name
            )));
        }
        tokio::time::sleep(PROBE_PAUSE).await;
    }
}

/// Waits until voters and pools match the number of nodes, so that even the first writes get full
/// redundancy.
async fn wait_until_settled(
    first: &NodePlan,
    first_unsettled: impl Fn(&[u8]) -> Option<String>,
    report: ProgressFn<'_>,
) -> Result<(), DevError> {
    let deadline = tokio::time::Instant::now() + SETTLE_TIMEOUT;
    loop {
        let unsettled = match children::status(first).await {
            Ok(status) => first_unsettled(&status),
            // An election may be in progress.
            Err(error) => Some(error.to_string()),
        };
        let Some(what) = unsettled else { return Ok(()) };
        if tokio::time::Instant::now() >= deadline {
            report(&format!(
                "the cluster is serving, but {what}; `skep status` shows the progress"
            ));
            return Ok(());
        }
        tokio::time::sleep(SETTLE_PAUSE).await;
    }
}

fn write_cluster_file(dir: &Path, plan: &DevPlan, children: &Children) -> Result<(), DevError> {
    let mut nodes = Vec::with_capacity(plan.nodes.len());
    for node in &plan.nodes {
        let identity = require_member(&node.data_folder)
            .map_err(|error| DevError::Refused(error.to_string()))?;
        nodes.push(ClusterNode {
            id: identity.node.0,
            name: &node.name,
            api: node.api_url(),
            rpc: format!("127.0.0.1:{}", node.rpc_port),
            pid: children.pid_of(&node.name).unwrap_or_default(),
            config: &node.config_file,
            data: node.devices.iter().map(PathBuf::as_path).collect(),
        });
    }
    let file = ClusterFile {
        nodes,
        admin: AdminCredentials { login: "admin", password: &plan.admin_password },
    };
    let text =
        serde_json::to_vec_pretty(&file).map_err(|error| DevError::Refused(error.to_string()))?;
    Ok(durable_file::write(&dir.join(CLUSTER_FILE), &text, MODE_SECRET)?)
}

/// Reports nodes that exit, until this process receives a shutdown signal.
async fn watch(children: &mut Children, signals: &mut ShutdownSignals, report: ProgressFn<'_>) {
    loop {
        tokio::select! {
            () = signals.recv() => return,
            ended = children.next_ended() => report(&format!(
                "{}; start it again with: skep node --config {}",
                ended.message(),
                ended.config_file.display()
            )),
        }
    }
}
