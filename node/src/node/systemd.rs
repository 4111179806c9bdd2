//! Tells systemd when the node is ready and when it stops. Source: sd_notify(3).

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::port::ReadinessTracker;

/// After this time the start counts as complete anyway. When all nodes were down, the first cannot
/// become ready before the operator has started the next.
const START_WAIT: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_millis(100);

/// Reports the progress of the start until the node is ready.
pub(super) async fn report_start(readiness: ReadinessTracker, stop: CancellationToken) {
    let (started, mut sent) = (Instant::now(), String::new());
    while stop.run_until_cancelled(sleep(INTERVAL)).await.is_some() {
        let reasons = readiness.reasons().join("; ").replace('\n', " ");
        if reasons.is_empty() {
            return notify("READY=1\nSTATUS=serving");
        }
        let complete = if started.elapsed() >= START_WAIT { "READY=1\n" } else { "" };
        let message = format!("{complete}STATUS=not ready: {reasons}");
        if message != sent {
            notify(&message);
            sent = message;
        }
    }
}

/// Sends a message if systemd has asked for them.
pub(super) fn notify(message: &str) {
    if let Some(name) = std::env::var_os("NOTIFY_SOCKET")
        && let Err(error) = send(&name, message)
    {
        tracing::warn!(%error, "cannot notify systemd");
    }
}

fn send(name: &OsStr, message: &str) -> io::Result<()> {
    let address = match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(Duration::from_secs(1)))?;
    socket.send_to_addr(message.as_bytes(), &address).map(drop)
}
