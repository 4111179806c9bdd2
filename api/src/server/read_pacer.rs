//! Pauses an HTTP/2 connection between reads while its payer has used more than its share of time.
//!
//! The payer is the client's network, or the account once a user has signed in on the connection.
//! Its opening is charged too but never paused, so that a user in a greedy network can sign in.
//! HTTP/1 is not measured here, because such a connection waits for each response.

use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::ready;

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
}

impl ReadPacer {
    pub(super) fn new(
        client: ClientConnection,
        peer: IpAddr,
        shares: Option<FairShares>,
    ) -> Arc<Self> {
        let (is_measured, is_past_opening, frames) = Default::default();
        Arc::new(Self { client, peer, shares, is_measured, is_past_opening, frames })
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
            let (_, meter) = payer.get_or_insert_with(|| match account {
                Some(id) => (account, ConnectionMeter::of_account(shares, id)),
                None => (None, ConnectionMeter::of_network(shares, id_of_network(self.peer))),
            });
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
