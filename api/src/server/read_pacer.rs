//! Pauses a connection between reads while its payer has used more than its share of time.
//!
//! The payer is the client's network, or the account once a user has signed in on the connection.
//! Its opening is charged too but never paused, so that a user in a greedy network can sign in.
//!
//! The polls of an HTTP/2 connection are measured. Those of an HTTP/1 connection include its
//! handlers, which have their own meters and must not be paused. It is therefore charged by the
//! number of bytes that are not part of a body, and only its reads are paused.

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize};
use std::task::ready;

use futures_util::future::BoxFuture;
use skep_placement::ids::RecordId;
use skep_raft::fair_share::{ConnectionMeter, FairShares};

use super::id_of_network;
use crate::client_connection::ClientConnection;
use crate::limits;

/// The pacing of one connection. Its stream reports what it reads.
pub(super) struct ReadPacer {
    pub(super) client: ClientConnection,
    peer: IpAddr,
    /// `None` for a trusted proxy, whose connections carry the requests of many clients.
    shares: Option<FairShares>,
    is_measured: AtomicBool,
    is_past_opening: AtomicBool,
    /// The number of frames that the current poll of the connection has read.
    frames: AtomicUsize,
    /// The HTTP/1 bytes that were read, minus those that were charged or belonged to a body.
    overhead_bytes: AtomicI64,
    is_socket: AtomicBool,
}

impl ReadPacer {
    pub(super) fn new(
        client: ClientConnection,
        peer: IpAddr,
        shares: Option<FairShares>,
    ) -> Arc<Self> {
        let (is_measured, is_past_opening, frames, overhead_bytes, is_socket) = Default::default();
        Arc::new(Self {
            client,
            peer,
            shares,
            is_measured,
            is_past_opening,
            frames,
            overhead_bytes,
            is_socket,
        })
    }

    /// Runs the connection whose stream reports to this pacer.
    ///
    /// # Cancel safety
    /// The connection can be run again.
    pub(super) async fn run<F: Future>(&self, mut connection: Pin<&mut F>) -> F::Output {
        let mut payer: Option<(Option<RecordId>, ConnectionMeter)> = None;
        let mut pause = pin!(None);
        poll_fn(|context| {
            let Some(shares) = self.shares.as_ref().filter(|_| self.is_measured.load(Relaxed))
            else {
                return connection.as_mut().poll(context);
            };
            let account = self.client.account();
            if payer.take_if(|(known, _)| *known != account).is_some() {
                pause.set(None);
            }
            let (_, meter) = payer.get_or_insert_with(|| (account, self.meter(shares, account)));
            if pause.is_none() && self.is_past_opening.load(Relaxed) && meter.is_in_debt() {
                pause.set(Some(self.settle(meter.clone(), account)));
            }
            if let Some(waiting) = pause.as_mut().as_pin_mut() {
                ready!(waiting.poll(context));
                pause.set(None);
            }
            self.frames.store(0, Relaxed);
            meter.measure(|| connection.as_mut().poll(context))
        })
        .await
    }

    fn meter(&self, shares: &FairShares, account: Option<RecordId>) -> ConnectionMeter {
        match account {
            Some(id) => ConnectionMeter::of_account(shares, id),
            None => ConnectionMeter::of_network(shares, id_of_network(self.peer)),
        }
    }

    /// Records a read from an HTTP/1 connection. Returns the pause before the next read, if any.
    pub(super) fn record_http1(self: &Arc<Self>, bytes: usize) -> Option<BoxFuture<'static, ()>> {
        let (shares, bytes) = (self.shares.as_ref()?, i64::try_from(bytes).ok()?);
        let unpaid = self.overhead_bytes.fetch_add(bytes, Relaxed) + bytes;
        if unpaid < limits::OVERHEAD_BYTES_STEP {
            return None;
        }
        // If these bytes turn out to be a body, they pay for the next ones.
        self.overhead_bytes.fetch_sub(unpaid, Relaxed);
        let nanos_per_byte = match self.is_socket.load(Relaxed) {
            true => limits::SOCKET_NANOS_PER_BYTE,
            false => limits::OVERHEAD_NANOS_PER_BYTE,
        };
        let (pacer, account) = (Arc::clone(self), self.client.account());
        let meter = self.meter(shares, account);
        meter.charge(unpaid.unsigned_abs() * nanos_per_byte);
        if !meter.is_in_debt() {
            return None;
        }
        Some(Box::pin(async move { pacer.settle(meter, account).await }))
    }

    /// Records that a request has taken bytes of its body.
    pub(super) fn record_body(&self, bytes: usize) {
        self.overhead_bytes.fetch_sub(i64::try_from(bytes).unwrap_or(0), Relaxed);
    }

    /// Records that HTTP has ended. Any further bytes belong to a WebSocket.
    pub(super) fn end_http(&self) {
        self.is_socket.store(true, Relaxed);
    }

    /// Waits for the payer's debt. A network's debt no longer counts once a user has signed in.
    async fn settle(&self, meter: ConnectionMeter, account: Option<RecordId>) {
        match account {
            Some(_) => meter.settle().await,
            None => self.client.signed_in().run_until_cancelled(meter.settle()).await.unwrap_or(()),
        }
    }

    /// Records that HTTP/2 frames were read.
    pub(super) fn record_frames(&self, frames: usize) {
        if self.shares.is_some() {
            // The poll that finds the preface is not measured, so it must read no more.
            let is_measured = self.is_measured.swap(true, Relaxed);
            let frames = if is_measured { frames } else { limits::FRAMES_PER_POLL };
            self.frames.fetch_add(frames, Relaxed);
        }
    }

    /// Allows pauses from now on. Returns true if it had not been called before.
    pub(super) fn end_opening(&self) -> bool {
        !self.is_past_opening.swap(true, Relaxed)
    }

    /// Returns true if the stream must end the current poll, because pauses come between polls.
    pub(super) fn must_yield(&self) -> bool {
        self.frames.load(Relaxed) >= limits::FRAMES_PER_POLL
    }
}
