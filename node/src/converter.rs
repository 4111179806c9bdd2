//! Parses users' files in a child process, which is this binary run as `skep convert`.
//!
//! Invariant: whatever a file contains, it costs a bounded amount of memory and time, and cannot
//! crash the node. The kernel enforces the limits. The child holds none of the node's keys.

mod child;
mod ending;

use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt;
use skep_api::converter::ConverterTask;
use skep_cluster::config::MemoryPlan;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::Semaphore;
use tokio::time::timeout;

pub(crate) use self::child::serve;
use self::ending::{ConverterEnding, ConverterMessages};

/// The children that fit into the memory. Thumbnails, texts and workbooks share them.
static CHILDREN: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(MemoryPlan::of_this_process().converters()));

/// The time after which a child is killed, even if it has CPU time left.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// The maximum size of a result.
pub(crate) const RESULT_BYTES_MAX: usize = 8 << 20;

/// Implements [`skep_api::node_port::NodePort::convert`].
pub(crate) async fn convert(task: ConverterTask, source: ByteStream) -> Result<Bytes, Failure> {
    let _turn = CHILDREN.acquire().await.expect("the semaphore is never closed");
    let child = spawn(&task).map_err(unavailable)?;
    let finished = timeout(WAIT_MAX, exchange(child, source)).await;
    finished.map_err(|elapsed| unavailable(elapsed.into()))?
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
        .env(child::HEAP_VARIABLE, MemoryPlan::of_this_process().converter_bytes().to_string())
        .envs(std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
}

/// Sends the source and collects the result, which is empty if the file is at fault.
async fn exchange(mut child: Child, source: ByteStream) -> Result<Bytes, Failure> {
    // The child writes only after it has read everything, or as it fails.
    send(child.stdin.take().expect("the input is a pipe"), source).await?;
    let result = receive(child.stdout.take().expect("the output is a pipe"));
    let messages = ConverterMessages::read(child.stderr.take().expect("the errors are a pipe"));
    let (result, messages) = tokio::try_join!(result, messages).map_err(unavailable)?;
    let status = child.wait().await.map_err(unavailable)?;
    let summary = messages.summary();
    // A renderer that lacks memory may still succeed, with an incomplete picture.
    if messages.report_lack_of_memory() && MemoryPlan::of_this_process().has_small_converters() {
        let why = "the server has too little memory for this file; an administrator can restart \
                   it with 1 GiB or more";
        tracing::warn!(%status, messages = ?summary, "{why}");
        // Avoid 5xx: clients would retry in vain.
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    let fits = result.len() < RESULT_BYTES_MAX;
    match ConverterEnding::of(status) {
        ConverterEnding::Finished if fits && (!result.is_empty() || summary.is_empty()) => {
            Ok(result.into())
        }
        ConverterEnding::Interrupted if fits => {
            tracing::warn!(
                %status,
                messages = ?summary,
                "a converter was interrupted; if SIGKILL recurs, memory is short: give the node \
                 more, or lower the sizes in [memory]"
            );
            Err(unavailable(io::Error::other("the converter was interrupted; try again")))
        }
        _unsuitable => {
            tracing::info!(%status, messages = ?summary, "a file was not converted");
            Ok(Bytes::new())
        }
    }
}

async fn send(mut input: ChildStdin, mut source: ByteStream) -> Result<(), Failure> {
    while let Some(piece) = source.try_next().await? {
        match input.write_all(&piece).await {
            // The child has ended, and its status says why.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => break,
            written => written.map_err(unavailable)?,
        }
    }
    Ok(())
}

/// Closes the pipe at the maximum, which ends a child that writes more.
async fn receive(output: ChildStdout) -> io::Result<Vec<u8>> {
    let mut result = Vec::new();
    output.take(RESULT_BYTES_MAX as u64).read_to_end(&mut result).await?;
    Ok(result)
}

fn unavailable(error: io::Error) -> Failure {
    Failure::new(ErrorCode::Unavailable, format!("the file cannot be converted now: {error}"))
}
