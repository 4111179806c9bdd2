//! Child processes that exit with this process, even if it crashes.
//!
//! A child starts as this binary, sets a parent-death signal and then executes the real program.
//! Start children on the main thread, because the kernel sends the signal when the spawning thread
//! exits.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, getppid, kill_process, set_parent_process_death_signal};

use crate::fault::Fault;

/// The name of the hidden subcommand that [`exec_guarded`] implements.
pub const GUARD: &str = "guard";
/// How long killed processes may take to exit.
const GONE_MAX: Duration = Duration::from_secs(10);

/// Starts a program that exits with this process, and appends its output to `log`.
///
/// # Errors
/// If the program cannot be started.
pub fn start(program: &Path, arguments: &[String], log: &Path) -> Result<Child, Fault> {
    start_with(program, arguments, &[], log)
}

/// Like [`start`], with additional environment variables.
///
/// # Errors
/// If the program cannot be started.
pub fn start_with(
    program: &Path,
    arguments: &[String],
    environment: &[(&str, &str)],
    log: &Path,
) -> Result<Child, Fault> {
    let own = std::env::current_exe().map_err(|error| Fault::io("find", "this program", error))?;
    let file = File::options()
        .append(true)
        .create(true)
        .open(log)
        .map_err(|error| Fault::io("open", log.display(), error))?;
    let copy = file.try_clone().map_err(|error| Fault::io("open", log.display(), error))?;
    let mut command = Command::new(own);
    command.arg(GUARD).arg(std::process::id().to_string()).arg(program).args(arguments);
    command.envs(environment.iter().copied());
    let child = command.stdin(Stdio::null()).stdout(file).stderr(copy).spawn();
    child.map_err(|error| Fault::io("start", program.display(), error))
}

/// Runs a short command and returns what it printed.
pub(crate) async fn output_of(program: &Path, arguments: &[&str]) -> Result<String, Fault> {
    let mut command = tokio::process::Command::new(program);
    let ran = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).output().await;
    let ran = ran.map_err(|error| Fault::io("start", program.display(), error))?;
    if !ran.status.success() {
        let why = String::from_utf8_lossy(&ran.stderr);
        return Err(Fault::io("run", program.display(), why.trim()));
    }
    Ok(String::from_utf8_lossy(&ran.stdout).into_owned())
}

/// Implements `guard PARENT PROGRAM ARGUMENTS…` by executing the program. Returns only on failure.
pub fn exec_guarded(arguments: &[String]) -> Fault {
    let [parent, program, rest @ ..] = arguments else {
        return Fault::new("usage: guard PARENT PROGRAM ARGUMENTS");
    };
    if let Err(fault) =
        parent.parse().map_err(|error| Fault::io("parse", parent, error)).and_then(exit_with_parent)
    {
        return fault;
    }
    Fault::io("execute", program, Command::new(program).args(rest).exec())
}

/// Asks the kernel to send SIGTERM to this process when its parent exits.
///
/// # Errors
/// If the parent has already exited.
pub fn exit_with_parent(parent: u32) -> Result<(), Fault> {
    set_parent_process_death_signal(Some(Signal::TERM))
        .map_err(|error| Fault::io("set", "the parent-death signal", error))?;
    let is_child =
        getppid().is_some_and(|pid| u32::try_from(pid.as_raw_nonzero().get()) == Ok(parent));
    if is_child { Ok(()) } else { Err(Fault::new("the parent has already exited")) }
}

/// Sends SIGKILL to a process if it is still running `program`.
pub fn kill(pid: u32, program: &Path) {
    send(Signal::KILL, pid, program);
}

/// Sends a signal to a process if it is still running `program`.
pub(crate) fn send(signal: Signal, pid: u32, program: &Path) {
    if runs(pid, program)
        && let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw)
    {
        let _already_gone = kill_process(pid, signal);
    }
}

/// Waits until a killed process is gone.
pub fn wait_gone(pid: u32, program: &Path) {
    let begun = Instant::now();
    while (runs(pid, program) || is_ending(pid)) && begun.elapsed() < GONE_MAX {
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// Returns true if a process has lost its memory, but a thread of it may still hold file locks.
fn is_ending(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let is_over = status.contains("State:\tZ") && status.contains("Threads:\t1\n");
    !status.is_empty() && !status.contains("VmRSS:") && !is_over
}

/// Returns whether a process is running `program`, to guard against pid reuse.
fn runs(pid: u32, program: &Path) -> bool {
    let Ok(line) = std::fs::read(format!("/proc/{pid}/cmdline")) else { return false };
    let first = line.split(|byte| *byte == 0).next().unwrap_or_default();
    let name = |path: &Path| path.file_name().map(|name| name.as_encoded_bytes().to_vec());
    !first.is_empty()
        && name(Path::new(&String::from_utf8_lossy(first).into_owned())) == name(program)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    #[test]
    fn a_pid_matches_only_its_own_program() {
        let own = std::env::current_exe().unwrap();
        assert!(super::runs(std::process::id(), &own));
        assert!(!super::runs(std::process::id(), Path::new("/usr/bin/another")));
        assert!(!super::runs(u32::MAX, &own));
    }
}
