//! Runs the binary under test. Only processes started here are signalled, and only by pid.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// The binary under test.
///
/// # Panics
/// If it was not built: `cargo xtask test` builds it first.
pub fn skep_binary() -> PathBuf {
    if let Some(named) = std::env::var_os("SKEP_BIN") {
        return PathBuf::from(named);
    }
    let own = std::env::current_exe().expect("a process knows its file");
    let build = own.ancestors().find(|folder| folder.ends_with("build"));
    let binary = build.unwrap_or(&own).with_file_name("skep");
    assert!(
        binary.exists(),
        "{} is missing: run the tests with `cargo xtask test`, which builds it",
        binary.display()
    );
    binary
}

/// The exit status and output of a finished command.
#[derive(Clone, Debug)]
pub struct CommandOutput {
    /// True if the exit status was 0.
    pub is_success: bool,
    /// The captured standard output.
    pub out: String,
    /// The captured standard error.
    pub err: String,
}

impl CommandOutput {
    /// Returns the standard output of a successful command.
    ///
    /// # Errors
    /// Returns both output streams if the command failed.
    pub fn into_stdout(self) -> Result<String, String> {
        if self.is_success { Ok(self.out) } else { Err(format!("{}{}", self.out, self.err)) }
    }
}

/// Runs `skep` with the given arguments and waits for it to exit.
pub fn skep(arguments: &[&str]) -> CommandOutput {
    let output = Command::new(skep_binary())
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("the binary starts");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    CommandOutput {
        is_success: output.status.success(),
        out: text(&output.stdout),
        err: text(&output.stderr),
    }
}

/// Runs `skep` with a node's configuration file.
pub fn skep_for(config: &Path, arguments: &[&str]) -> CommandOutput {
    let config = config.display().to_string();
    skep(&[arguments, &["--config", &config]].concat())
}

/// Runs a tool of the system. Returns its output, or its error output if it fails.
pub(crate) fn run_tool(command: &mut Command) -> Result<String, String> {
    run_program(command.env("PATH", "/usr/sbin:/sbin:/usr/bin:/bin"))
}

/// Like [`run_tool`], for a program that is found on the user's `PATH`.
pub(crate) fn run_program(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        false => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}

/// Lists the binary's failpoints. The list is empty if it was built without them.
///
/// # Panics
/// If the command fails.
pub fn failpoints() -> Vec<String> {
    let output = skep(&["debug", "failpoints"]).into_stdout().expect("the binary answers");
    output.lines().map(str::to_owned).collect()
}

/// Returns the first of `count` consecutive free ports.
pub fn free_ports(count: u16) -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    // Stay below 32,768. Linux assigns higher ports to outgoing connections, so a connection could
    // take a node's port while the node restarts.
    let start = 20_000 + u16::try_from(std::process::id() % 100).expect("below 100") * 100;
    loop {
        let port = start + NEXT.fetch_add(count + 1, Ordering::Relaxed) % 2_000;
        if (port..port + count).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok()) {
            return port;
        }
    }
}

/// Waits until killed processes have released their ports, files and locks.
pub fn wait_until_gone(pids: &[i32], limit: Duration) {
    let started = Instant::now();
    while pids.iter().any(|pid| is_running(*pid)) && started.elapsed() < limit {
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Returns whether a process has not yet fully exited. An exiting process has an empty command line
/// but still holds its files. A zombie has fully exited only once its other threads are gone.
pub fn is_running(pid: i32) -> bool {
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else { return false };
    let has_ended =
        stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with(['Z', 'X']));
    if has_ended && fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count) <= 1 {
        return false;
    }
    // The pid may have been reused.
    fs::read_to_string(format!("/proc/{pid}/cmdline"))
        .is_ok_and(|line| line.is_empty() || line.contains("skep"))
}

/// Returns whether the pid still belongs to a Skep process, to guard against pid reuse.
pub fn is_skep(pid: i32) -> bool {
    fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains("skep"))
}

/// Signals a process that was started here.
pub fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        let _already_dead = kill_process(pid, signal);
    }
}

/// Returns the flag that encrypts a test's new cluster, if `SKEP_TEST_ENCRYPT` is set.
pub(crate) fn encryption_flag() -> Option<&'static str> {
    std::env::var_os("SKEP_TEST_ENCRYPT").map(|_set| "--encrypt")
}
