//! Both ends of a line that has a connection to itself.
//!
//! One task at each end reads, dispatches and writes. A gRPC stream passes each message through
//! several tasks, and remains for nodes of release 0.1.0. The calls and their checks are the same.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, stream};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::framing::{MessageReader, write_messages};
use super::router::serve_line;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::options::{LineConnection, PeerIdentity};
use crate::wire::raft::v1::{Call, CallReply, call, call_reply};

const PING_NUMBER: u64 = u64::MAX;

/// Sends `calls` and passes the replies to `accept`, until the line breaks. Returns the reason.
pub(super) async fn drive(
    connection: Box<dyn LineConnection>,
    calls: mpsc::Receiver<Call>,
    pings: &mpsc::Sender<Call>,
    accept: impl Fn(CallReply) -> Result<(), Status>,
) -> Status {
    let (source, sink) = tokio::io::split(connection);
    let mut reader = MessageReader::new(source);
    let silent_checks = Arc::clone(&reader.silent_checks);
    let reading = async {
        loop {
            let accepted = match reader.read::<CallReply>().await {
                // A ping does not carry this process's progress, so it must not add to it.
                Ok(reply) if reply.number == PING_NUMBER => Ok(()),
                Ok(reply) => accept(reply),
                Err(error) => Err(broken(error)),
            };
            if let Err(status) = accepted {
                return status;
            }
        }
    };
    let writing = write_messages(sink, ReceiverStream::new(calls), comes_in_bursts).boxed();
    // The peer refuses an empty call, which shows that it is alive.
    let ping = || drop(pings.try_send(Call { number: PING_NUMBER, ..Call::default() }));
    tokio::select! {
        biased;
        status = reading => status,
        Err(error) = writing => broken(error),
        () = wait_for_silence(&silent_checks, limits::LINE_PING_INTERVAL, ping) => {
            Status::unavailable("the other node has stopped answering")
        }
    }
}

/// Serves calls until the caller hangs up or falls silent, or this node ends its lines.
pub(crate) fn serve(
    context: Arc<Context>,
    caller: PeerIdentity,
    connection: impl LineConnection,
) -> BoxFuture<'static, ()> {
    let (source, sink) = tokio::io::split(connection);
    let reader = MessageReader::new(source);
    let silent_checks = Arc::clone(&reader.silent_checks);
    let calls = stream::unfold(reader, |mut reader| async move {
        let call = reader.read::<Call>().await.ok()?;
        Some((call, reader))
    });
    let replies = serve_line(context, Some(caller), calls);
    let writing = write_messages(sink, replies, answers_append).boxed();
    Box::pin(async move {
        tokio::select! {
            biased;
            // The caller logs why a line has ended.
            _ended = writing => {}
            () = wait_for_silence(&silent_checks, limits::LINE_CALLER_INTERVAL, || ()) => {}
        }
    })
}

/// Calls `ping` after each silent interval, and returns after several in a row. It counts intervals
/// instead of time, so that a process that was paused does not blame its peers.
async fn wait_for_silence(silent_checks: &AtomicU32, interval: Duration, ping: impl Fn()) {
    loop {
        tokio::time::sleep(interval).await;
        match silent_checks.fetch_add(1, Ordering::Relaxed) {
            0 => {}
            limits::LINE_SILENT_INTERVALS_MAX.. => return,
            _ => ping(),
        }
    }
}

/// Returns true for heartbeats, which share a timer, and for lookups, which share a read round.
fn comes_in_bursts(call: &Call) -> bool {
    match &call.what {
        Some(call::What::Append(append)) => append.entries.is_empty(),
        Some(call::What::Lookup(_)) => true,
        _ => false,
    }
}

fn answers_append(reply: &CallReply) -> bool {
    matches!(reply.what, Some(call_reply::What::Append(_)))
}

fn broken(error: std::io::Error) -> Status {
    Status::unavailable(format!("the stream to the other node is closed: {error}"))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn a_line_ends_only_after_unanswered_pings() {
        let (silent_checks, pings) = (AtomicU32::new(0), Cell::new(0));
        let answer_five = || {
            if pings.replace(pings.get() + 1) < 5 {
                silent_checks.store(0, Ordering::Relaxed);
            }
        };
        wait_for_silence(&silent_checks, Duration::ZERO, answer_five).await;
        assert_eq!(pings.get(), 5 + limits::LINE_SILENT_INTERVALS_MAX - 1);
    }

    #[tokio::test]
    async fn lookups_share_a_write_although_the_first_wakes_the_line() {
        let (near, far) = tokio::io::duplex(4_096);
        let (sender, calls) = mpsc::channel(8);
        let mut line = Box::pin(drive(Box::new(near), calls, &sender, |_reply| Ok(())));
        let mut reader = MessageReader::new(far);
        let lookup = Call { what: Some(call::What::Lookup("a".into())), ..Call::default() };
        let written = [1, 7].map(|added| {
            (0..added).for_each(|_| sender.try_send(lookup.clone()).unwrap());
            assert!(line.as_mut().now_or_never().is_none());
            std::iter::from_fn(|| reader.read::<Call>().now_or_never()?.ok()).count()
        });
        assert_eq!(written, [0, 8]);
    }
}
