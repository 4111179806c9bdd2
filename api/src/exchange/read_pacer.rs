//! Measures all work of a connection, and pauses it while its payer has used more than its share.
//!
//! The payer is the client's network, or the account once a user or a link's visitor has used the
//! connection. Its opening has a separate share, so that a user in a greedy network can sign in.
//!
//! Invariant: the socket is used only within [`ReadPacer::run`], which measures each poll and
//! limits the bytes that it reads. It therefore does not matter which layer the bytes keep busy.
//!
//! An HTTP/2 connection pauses as a whole. The polls of other connections include their handlers,
//! which must not be paused, so only their socket stops (`socket/paced_socket.rs`). The tasks of
//! HTTP/2 requests are measured too ([`ReadPacer::run_stream`]).

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use skep_admission::budget::id_of_network;
use skep_admission::client_connection::ClientConnection;
use skep_admission::fair_share::{ConnectionMeter, FairShares, StrangerWork};
use skep_placement::ids::RecordId;

use crate::limits;

/// The pacing of one connection. Its streams report what they read.
pub(crate) struct ReadPacer {
    pub(crate) client: ClientConnection,
    /// The client's address. It is not set, and nothing is paced, while the connection carries the
    /// requests of a trusted proxy's many clients.
    peer: OnceLock<IpAddr>,
    shares: FairShares,
    is_http2: AtomicBool,
    is_past_opening: AtomicBool,
    /// The number of frames that the current poll has read.
    frames: AtomicUsize,
    /// The number of bytes that the current poll may read in all. If it is 0, the poll may not
    /// write either.
    allowed_bytes: AtomicUsize,
    /// The number of bytes that the current poll has read.
    polled_bytes: AtomicUsize,
    total_bytes: AtomicUsize,
    /// The number of HTTP/2 requests that have begun.
    streams: AtomicUsize,
    /// True if the socket has refused a read or a write since the last poll began.
    has_refused: AtomicBool,
}

/// The owner of the share that a connection is charged to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Payer {
    Network(StrangerWork),
    Visitors(RecordId),
    Account(RecordId),
}

impl ReadPacer {
    pub(crate) fn new(
        client: ClientConnection,
        peer: Option<IpAddr>,
        shares: FairShares,
    ) -> Arc<Self> {
        Arc::new(Self {
            client,
            peer: peer.map_or_else(OnceLock::new, OnceLock::from),
            shares,
            is_http2: AtomicBool::new(false),
            is_past_opening: AtomicBool::new(false),
            frames: AtomicUsize::new(0),
            allowed_bytes: AtomicUsize::new(0),
            polled_bytes: AtomicUsize::new(0),
            total_bytes: AtomicUsize::new(0),
            streams: AtomicUsize::new(0),
            has_refused: AtomicBool::new(false),
        })
    }

    /// Starts to pace a proxy's connection, because it now serves this one client until it closes.
    pub(crate) fn dedicate_to(&self, client: IpAddr) {
        if self.peer.set(client).is_ok() {
            self.total_bytes.store(0, Relaxed);
        }
    }

    fn is_paced(&self) -> bool {
        self.peer.get().is_some()
    }

    /// Runs the work that uses the connection's socket. The work must try the socket again whenever
    /// it is polled, because a socket that refuses keeps no waker.
    ///
    /// # Cancel safety
    /// The work can be run again.
    pub(crate) async fn run<F: Future + ?Sized>(&self, mut work: Pin<&mut F>) -> F::Output {
        let Some(&peer) = self.peer.get() else { return work.await };
        let mut charged: Option<(Payer, ConnectionMeter)> = None;
        let mut pause = pin!(None);
        poll_fn(|context| {
            let payer = self.payer();
            if charged.take_if(|(known, _)| *known != payer).is_some() {
                pause.set(None);
            }
            let (_, meter) = charged.get_or_insert_with(|| (payer, self.meter(peer, payer)));
            let is_whole = self.is_http2.load(Relaxed) && self.is_past_opening.load(Relaxed);
            let mut allowed = limits::BYTES_PER_POLL;
            if pause.is_some() || meter.is_in_debt() {
                allowed = 0;
                if pause.is_none() && (is_whole || self.has_refused.load(Relaxed)) {
                    pause.set(Some(self.settle(meter.clone(), payer)));
                }
            }
            match pause.as_mut().as_pin_mut().map(|waiting| waiting.poll(context)) {
                Some(Poll::Ready(())) => {
                    pause.set(None);
                    allowed = limits::BYTES_PER_TURN;
                }
                Some(Poll::Pending) if is_whole => return Poll::Pending,
                Some(Poll::Pending) | None => {}
            }
            self.begin_poll(allowed);
            let polled = meter.measure(|| work.as_mut().poll(context));
            if pause.is_none() && self.has_refused.load(Relaxed) {
                context.waker().wake_by_ref();
            }
            polled
        })
        .await
    }

    /// Answers an HTTP/2 request, which has a task of its own. It waits for the connection's debt
    /// first, and charges the connection for all work that the request's own meter does not see.
    pub(crate) async fn run_stream<F: Future>(&self, answer: F) -> F::Output {
        let mut answer = pin!(answer);
        let Some(&peer) = self.peer.get() else { return answer.await };
        let is_opening = self.streams.fetch_add(1, Relaxed) < limits::HEADS_UNPACED;
        let payer = match self.payer() {
            Payer::Network(_) if is_opening => Payer::Network(StrangerWork::Opening),
            payer => payer,
        };
        let meter = self.meter(peer, payer);
        self.settle(meter.clone(), payer).await;
        poll_fn(|context| meter.measure(|| answer.as_mut().poll(context))).await
    }

    fn begin_poll(&self, allowed_bytes: usize) {
        self.allowed_bytes.store(allowed_bytes, Relaxed);
        self.polled_bytes.store(0, Relaxed);
        self.frames.store(0, Relaxed);
        self.has_refused.store(false, Relaxed);
    }

    fn payer(&self) -> Payer {
        if let Some(account) = self.client.account() {
            return Payer::Account(account);
        }
        let is_opening = !self.is_past_opening.load(Relaxed)
            && self.total_bytes.load(Relaxed) < limits::OPENING_BYTES;
        let work = if is_opening { StrangerWork::Opening } else { StrangerWork::Serving };
        self.client.visitors().map_or(Payer::Network(work), Payer::Visitors)
    }

    fn meter(&self, peer: IpAddr, payer: Payer) -> ConnectionMeter {
        let shares = &self.shares;
        match payer {
            Payer::Account(account) | Payer::Visitors(account) => {
                ConnectionMeter::of_account(shares, account)
            }
            Payer::Network(work) => ConnectionMeter::of_network(shares, id_of_network(peer), work),
        }
    }

    /// Waits for the payer's debt. The debt of strangers ends when a user signs in.
    async fn settle(&self, meter: ConnectionMeter, payer: Payer) {
        match payer {
            Payer::Account(_) => meter.settle().await,
            Payer::Network(_) | Payer::Visitors(_) => {
                self.client.signed_in().run_until_cancelled(meter.settle()).await;
            }
        }
    }

    /// Returns the number of bytes that the socket may read now, or `Pending` if it must wait.
    pub(crate) fn poll_readable(&self) -> Poll<usize> {
        if !self.is_paced() {
            return Poll::Ready(usize::MAX);
        }
        let allowed = self.allowed_bytes.load(Relaxed);
        let left = allowed.saturating_sub(self.polled_bytes.load(Relaxed));
        if left > 0 { Poll::Ready(left) } else { self.refuse() }
    }

    /// Returns `Pending` if the socket must wait before it writes.
    pub(crate) fn poll_writable(&self) -> Poll<()> {
        let is_stopped = self.is_paced() && self.allowed_bytes.load(Relaxed) == 0;
        if is_stopped { self.refuse() } else { Poll::Ready(()) }
    }

    fn refuse<T>(&self) -> Poll<T> {
        self.has_refused.store(true, Relaxed);
        Poll::Pending
    }

    /// Records a read from the socket.
    pub(crate) fn record_bytes(&self, bytes: usize) {
        self.polled_bytes.fetch_add(bytes, Relaxed);
        self.total_bytes.fetch_add(bytes, Relaxed);
    }

    /// Records that HTTP/2 frames were read.
    pub(crate) fn record_frames(&self, frames: usize) {
        if self.is_paced() {
            self.is_http2.store(true, Relaxed);
            self.frames.fetch_add(frames, Relaxed);
        }
    }

    /// Ends the opening of an HTTP/2 connection. Returns true if it had not been called before.
    pub(crate) fn end_opening(&self) -> bool {
        !self.is_past_opening.swap(true, Relaxed)
    }

    /// Returns true if the stream must end the current poll, because pauses come between polls.
    pub(crate) fn must_yield(&self) -> bool {
        self.frames.load(Relaxed) >= limits::FRAMES_PER_POLL
    }
}
