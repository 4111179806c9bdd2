//! Runs the client programs that `cargo xtask test` installs.

use std::process::Stdio;
use std::time::Duration;

use skep_chaos_tests::skipped::skip;
use tokio::process::Command;
use tokio::time::timeout;

/// The time after which a program counts as hung.
const LIMIT: Duration = Duration::from_secs(600);

/// Returns the command for an installed program.
pub(crate) fn program(name: &str) -> Command {
    let mut command = Command::new(name);
    command.envs(std::env::var_os("SKEP_TOOLS_PATH").map(|path| ("PATH", path)));
    command.env("LC_ALL", "C.UTF-8").stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Returns true if a shell command succeeds. Otherwise counts the test as skipped.
pub(crate) async fn has(test: &str, probe: &str) -> bool {
    let works = attempt(program("sh").args(["-c", probe])).await.is_ok();
    if !works {
        skip(test, &format!("`{probe}` fails"));
    }
    works
}

/// Runs a command that must succeed, and returns its output.
pub(crate) async fn run(command: &mut Command) -> String {
    attempt(command).await.unwrap_or_else(|output| panic!("{command:?} failed:\n{output}"))
}

/// Runs a command, and returns its standard output followed by its standard error.
pub(crate) async fn attempt(command: &mut Command) -> Result<String, String> {
    let ran = timeout(LIMIT, command.output()).await.expect("the program ends").unwrap();
    let output = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
    if ran.status.success() { Ok(output) } else { Err(output) }
}
