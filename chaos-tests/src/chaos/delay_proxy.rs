//! A proxy on a node's RPC port that adds a round-trip time, since many kernels lack `netem`.
//!
//! It is the runner's own program, started in the node's network namespace. Packet filters
//! therefore see the same addresses and ports as without it.

use std::io;
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::text;

/// The environment variable that turns the runner into a proxy. It holds a [`Route`].
const ROUTE_VARIABLE: &str = "SKEP_CHAOS_PROXY";
const PIECE_BYTES: usize = 64 << 10;
/// The pieces under way in one direction, before the sender has to wait.
const PIECES_MAX: usize = 256;

/// The two ends of a proxy, and the time that it adds.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(super) struct Route {
    pub(super) listen: SocketAddr,
    pub(super) target: SocketAddr,
    pub(super) round_trip: Duration,
}

/// The process of a proxy. It ends when it is dropped, or when the runner dies.
#[derive(Debug)]
pub(super) struct DelayProxy(Child);

impl DelayProxy {
    /// Starts a proxy through `launcher`, a command that runs its arguments.
    pub(super) fn start(mut launcher: Command, route: Route) -> Result<Self, String> {
        launcher.arg(std::env::current_exe().map_err(text)?).stdin(Stdio::piped());
        launcher.env(ROUTE_VARIABLE, serde_json::to_string(&route).map_err(text)?);
        launcher.spawn().map(Self).map_err(text)
    }
}

impl Drop for DelayProxy {
    fn drop(&mut self) {
        let _already_dead = self.0.kill();
        let _status = self.0.wait();
    }
}

/// Serves until a failure if this process was started as a proxy, and otherwise returns at once.
///
/// # Errors
/// Fails if the proxy cannot accept connections.
pub async fn serve_if_asked() -> io::Result<()> {
    let Ok(route) = std::env::var(ROUTE_VARIABLE) else { return Ok(()) };
    let route: Route = serde_json::from_str(&route)?;
    std::thread::spawn(|| {
        let _runner_has_ended = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0);
    });
    let listener = TcpListener::bind(route.listen).await?;
    loop {
        // After a failure, both nodes see the connection close.
        tokio::spawn(connect(listener.accept().await?.0, route));
    }
}

async fn connect(mut caller: TcpStream, route: Route) -> io::Result<()> {
    let mut node = TcpStream::connect(route.target).await?;
    caller.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let (from_caller, to_caller) = caller.split();
    let (from_node, to_node) = node.split();
    let one_way = route.round_trip / 2;
    let calls = relay(from_caller, to_node, one_way);
    tokio::try_join!(calls, relay(from_node, to_caller, one_way)).map(drop)
}

/// Copies one direction. It reads on while earlier bytes wait, so that delays do not add up.
async fn relay(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: Duration) -> io::Result<()> {
    let (sender, mut pieces) = mpsc::channel::<(Instant, Vec<u8>)>(PIECES_MAX);
    let reading = async move {
        let mut buffer = vec![0; PIECE_BYTES];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            let piece = (Instant::now() + delay, buffer[..length].to_vec());
            sender.send(piece).await.map_err(io::Error::other)?;
        }
        io::Result::Ok(())
    };
    let writing = async {
        while let Some((due, bytes)) = pieces.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(reading, writing).map(drop)
}
