//! Parses users' files in a child process, which is this binary run as `skep convert`.
//!
//! Invariant: whatever a file contains, it costs a bounded amount of memory and time, and cannot
//! crash the node. The kernel enforces the limits. The child holds none of the node's keys.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use skep_api::converter::ConverterTask;
use skep_api::error_code::{ErrorCode, Failure};
use skep_api::ports::ByteStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// The limits of the child and of a program that it runs: bytes of heap, seconds of CPU time, and
/// no core dump.
const LIMITS: [(Resource, u64); 3] =
    [(Resource::Data, 512 << 20), (Resource::Cpu, 20), (Resource::Core, 0)];

/// The time after which a child is killed, even if it has CPU time left.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// The maximum size of a result.
pub(crate) const RESULT_BYTES_MAX: usize = 8 << 20;

/// Implements [`skep_api::ports::NodePort::run_converter`].
pub(crate) async fn convert(task: ConverterTask, source: ByteStream) -> Result<Bytes, Failure> {
    let child = spawn(&task).map_err(unavailable)?;
    let finished = timeout(WAIT_MAX, exchange(child, source)).await;
    finished.map_err(|elapsed| unavailable(elapsed.into()))?
}

/// Runs in the child: limits the process, and converts standard input to standard output.
pub(crate) fn serve(task: ConverterTask) -> io::Result<()> {
    for (resource, most) in LIMITS {
        limit(resource, most)?;
    }
    let mut source = Vec::new();
    io::stdin().read_to_end(&mut source)?;
    let forbid_files_and_sockets = || limit(Resource::Nofile, 0);
    io::stdout().write_all(&task.run(source, forbid_files_and_sockets)?)?;
    io::stdout().flush()
}

fn limit(resource: Resource, most: u64) -> io::Result<()> {
    let most = Some(most.min(getrlimit(resource).maximum.unwrap_or(most)));
    Ok(setrlimit(resource, Rlimit { current: most, maximum: most })?)
}

/// Returns the path with which this process starts a child of its own version.
pub(crate) fn own_binary() -> io::Result<PathBuf> {
    // Use `/proc/self/exe`, which still leads to the running binary after an upgrade has replaced
    // its file.
    let running = PathBuf::from("/proc/self/exe");
    if running.exists() { Ok(running) } else { std::env::current_exe() }
}

fn spawn(task: &ConverterTask) -> io::Result<Child> {
    Command::new(own_binary()?)
        .arg0("skep")
        .args(["convert", &serde_json::to_string(task)?])
        .env_clear()
        // mimalloc would reserve more than the whole limit on the heap before `serve` sets it.
        .env("MIMALLOC_ARENA_RESERVE", "0")
        .envs(std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
}

/// Sends the source and collects the result. The child writes only after it has read everything.
async fn exchange(mut child: Child, mut source: ByteStream) -> Result<Bytes, Failure> {
    let mut input = child.stdin.take().expect("the input is a pipe");
    while let Some(piece) = source.try_next().await? {
        input.write_all(&piece).await.map_err(unavailable)?;
    }
    drop((input, source));
    let output = child.stdout.take().expect("the output is a pipe");
    let mut result = Vec::new();
    output.take(RESULT_BYTES_MAX as u64).read_to_end(&mut result).await.map_err(unavailable)?;
    let status = child.wait().await.map_err(unavailable)?;
    if !status.success() {
        tracing::info!(%status, "a file was not converted: it is malformed or exceeds a limit");
        result.clear();
    }
    Ok(result.into())
}

fn unavailable(error: io::Error) -> Failure {
    Failure::new(ErrorCode::Unavailable, format!("the file cannot be converted now: {error}"))
}
