//! The node processes. They run the same binary, exit with this process and are never restarted.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use skep_cluster::encryption::AtRest;
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_SECRET};
use tokio::process::{Child, Command};

use super::plan::{DevPlan, NodePlan};
use super::{DevError, DevOptions};
use crate::form::HomeLayout;

/// Prefixes of the environment variables that would contradict the cluster's plan.
const PLANNED_SETTINGS: [&str; 7] = [
    "SKEP_NODE_",
    "SKEP_API_LISTEN",
    "SKEP_API_ADVERTISE",
    "SKEP_API_TLS_",
    "SKEP_RPC_",
    "SKEP_DEVICE",
    "SKEP_CONFIG",
];

/// The timeout for one set-up command, such as `skep init`.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// The pause before a busy node is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The nodes that were started.
#[derive(Debug, Default)]
pub(super) struct Children {
    running: Vec<ChildNode>,
}

#[derive(Debug)]
struct ChildNode {
    plan: NodePlan,
    pid: u32,
    /// The process, or `None` once it has exited.
    child: Option<Child>,
}

/// A node process that has exited.
#[derive(Debug)]
pub(super) struct ExitedNode {
    name: String,
    pid: u32,
    status: Option<ExitStatus>,
    last_line: String,
    pub(super) config_file: PathBuf,
}

impl ExitedNode {
    pub(super) fn message(&self) -> String {
        let how = self
            .status
            .map_or_else(|| "for an unknown reason".to_owned(), |status| format!("with {status}"));
        let said = if self.last_line.is_empty() {
            String::new()
        } else {
            format!("; last log line: {}", self.last_line)
        };
        format!("{} (process {}) exited {how}{said}", self.name, self.pid)
    }
}

impl ChildNode {
    fn ended(&self, status: Option<ExitStatus>) -> ExitedNode {
        let log = std::fs::read_to_string(&self.plan.log_file).unwrap_or_default();
        let last_line = log.lines().last().unwrap_or_default().to_owned();
        ExitedNode {
            name: self.plan.name.clone(),
            pid: self.pid,
            status,
            last_line,
            config_file: self.plan.config_file.clone(),
        }
    }
}

impl Children {
    /// Starts a node.
    pub(super) fn start(&mut self, node: &NodePlan) -> Result<(), DevError> {
        let mut command = skep(&["node", "--config"])?;
        command.arg(&node.config_file).arg("--end-with").arg(std::process::id().to_string());
        let log = OpenOptions::new()
            .append(true)
            .create(true)
            .open(&node.log_file)
            .map_err(FileError::at("open", &node.log_file))?;
        let copy = log.try_clone().map_err(FileError::at("open", &node.log_file))?;
        let child = command.stdout(Stdio::from(log)).stderr(Stdio::from(copy)).spawn();
        let child = child.map_err(|error| {
            DevError::Refused(format!("{} cannot be started: {error}", node.name))
        })?;
        let pid = child.id().unwrap_or_default();
        self.running.retain(|other| other.plan.name != node.name);
        self.running.push(ChildNode { plan: node.clone(), pid, child: Some(child) });
        Ok(())
    }

    pub(super) fn pid_of(&self, name: &str) -> Option<u32> {
        self.running.iter().find(|node| node.plan.name == name).map(|node| node.pid)
    }

    /// Returns a node that has already exited, if any.
    pub(super) fn first_ended(&mut self) -> Option<ExitedNode> {
        for node in &mut self.running {
            if let Some(Ok(Some(status))) = node.child.as_mut().map(Child::try_wait) {
                node.child = None;
                return Some(node.ended(Some(status)));
            }
        }
        None
    }

    /// Waits for the next node to exit.
    ///
    /// # Cancel safety
    /// Cancel safe: no exit is missed.
    pub(super) async fn next_ended(&mut self) -> ExitedNode {
        let mut waits: Vec<_> = Vec::new();
        for (place, node) in self.running.iter_mut().enumerate() {
            if let Some(child) = node.child.as_mut() {
                waits.push(Box::pin(async move { (place, child.wait().await.ok()) }));
            }
        }
        if waits.is_empty() {
            return std::future::pending().await;
        }
        let (first, _index, others) = futures_util::future::select_all(waits).await;
        drop(others);
        let (place, status) = first;
        self.running[place].child = None;
        self.running[place].ended(status)
    }

    /// Sends SIGTERM to all nodes and waits. Returns the names of those that had to be killed.
    pub(super) async fn stop(mut self, patience: Duration) -> Vec<String> {
        for node in &self.running {
            if node.child.is_some() {
                end(node.pid);
            }
        }
        let deadline = tokio::time::Instant::now() + patience;
        let mut killed = Vec::new();
        for node in &mut self.running {
            let Some(child) = node.child.as_mut() else { continue };
            if tokio::time::timeout_at(deadline, child.wait()).await.is_err() {
                killed.push(node.plan.name.clone());
                if let Err(error) = child.kill().await {
                    tracing::warn!(%error, "a node could not be killed");
                }
            }
        }
        killed
    }
}

/// Sends SIGTERM to a child. The child has not been reaped, so its pid cannot have been reused.
fn end(pid: u32) {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    if let Some(pid) = pid
        && let Err(error) = kill_process(pid, Signal::TERM)
    {
        tracing::warn!(%error, "cannot send SIGTERM to a node");
    }
}

/// Builds a command that runs this binary without node-specific environment variables.
fn skep(arguments: &[&str]) -> Result<Command, DevError> {
    let binary = std::env::current_exe().map_err(|error| {
        DevError::Refused(format!("cannot determine the path of this program: {error}"))
    })?;
    let mut command = Command::new(binary);
    command.args(arguments).stdin(Stdio::null());
    for (name, _value) in std::env::vars_os() {
        let name = name.to_string_lossy().into_owned();
        if PLANNED_SETTINGS.iter().any(|prefix| name.starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    Ok(command)
}

/// Creates the cluster on its first node.
pub(super) async fn init(
    node: &NodePlan,
    plan: &DevPlan,
    options: &DevOptions,
) -> Result<(), DevError> {
    let password_file = node.config_file.with_file_name("admin-password");
    durable_file::write(&password_file, plan.admin_password.as_bytes(), MODE_SECRET)?;
    let mut command = skep(&["init", "--throwaway", "--config"])?;
    command
        .arg(&node.config_file)
        .arg("--admin-password-file")
        .arg(&password_file)
        .args(["--profile", &plan.profile])
        .args((options.at_rest == AtRest::Encrypted).then_some("--encrypt"))
        .args((options.homes == HomeLayout::Spread).then_some("--spread"));
    let done = finish(&node.name, command).await;
    std::fs::remove_file(&password_file).map_err(FileError::at("remove", &password_file))?;
    done.map(|_said| ())
}

/// Joins `node` to the cluster of `first`.
pub(super) async fn join(first: &NodePlan, node: &NodePlan) -> Result<(), DevError> {
    let token = join_token(first).await?;
    let token_file = node.config_file.with_file_name("join-token");
    durable_file::write(&token_file, &token, MODE_SECRET)?;
    let mut command = skep(&["join", "--config"])?;
    command.arg(&node.config_file).arg("--token-file").arg(&token_file);
    let done = finish(&node.name, command).await;
    std::fs::remove_file(&token_file).map_err(FileError::at("remove", &token_file))?;
    done.map(|_said| ())
}

/// Creates a join token. A node that is busy or is electing a leader is asked again.
async fn join_token(node: &NodePlan) -> Result<Vec<u8>, DevError> {
    let begun = tokio::time::Instant::now();
    loop {
        let mut command = skep(&["join-token", "--config"])?;
        command.arg(&node.config_file);
        match finish(&node.name, command).await {
            Err(DevError::Refused(why))
                if (why.contains("try again") || why.contains("trying again"))
                    && begun.elapsed() < STEP_TIMEOUT =>
            {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            made => return made,
        }
    }
}

/// The state of the cluster as a node sees it, as JSON.
pub(super) async fn status(node: &NodePlan) -> Result<Vec<u8>, DevError> {
    let mut command = skep(&["status", "--json", "--config"])?;
    command.arg(&node.config_file);
    finish(&node.name, command).await
}

/// Runs a short command to completion and returns its standard output.
async fn finish(name: &str, mut command: Command) -> Result<Vec<u8>, DevError> {
    let what = format!("{:?}", command.as_std().get_args().next().unwrap_or_default());
    let running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).output();
    let output = match tokio::time::timeout(STEP_TIMEOUT, running).await {
        Ok(Ok(output)) => output,
        Ok(Err(error)) => {
            return Err(DevError::Refused(format!("{what} of {name} cannot be started: {error}")));
        }
        Err(_elapsed) => {
            return Err(DevError::Refused(format!(
                "{what} of {name} took longer than {STEP_TIMEOUT:?}"
            )));
        }
    };
    if output.status.success() {
        return Ok(output.stdout);
    }
    let mut said = Vec::new();
    // The reason for the failure may be in either stream.
    said.write_all(&output.stdout)
        .and_then(|()| said.write_all(&output.stderr))
        .expect("writing to a vector cannot fail");
    Err(DevError::Refused(format!(
        "{what} of {name} failed with {}: {}",
        output.status,
        String::from_utf8_lossy(&said).trim()
    )))
}
