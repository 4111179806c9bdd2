//! Limits what HTTP/2 header blocks cost before there is a request that could be charged for them.
//!
//! - A block that [`HeaderBlocks`] refuses never reaches the decoder. The connection is closed.
//! - An unfinished block is charged to the peer, because the decoder keeps its fields in memory.
//! - The time that a stranger's connection takes is charged to its network ([`ReadPacer`]).

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use skep_raft::fair_share::Meter;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::header_blocks::HeaderBlocks;
use super::unsent_heads::UnsentHeads;
use crate::budget::{Budget, BudgetPermit, network_of};
use crate::client_connection::ClientConnection;
use crate::limits;

/// The estimated memory of an unfinished block: its fields, and the frames of an unfinished field.
const UNFINISHED_BLOCK_BYTES: usize = 4 * limits::HEAD_BYTES;

/// A stream that checks header blocks before it passes them on.
pub(super) struct HeaderGuard<S> {
    stream: S,
    blocks: HeaderBlocks,
    budget: Budget<IpAddr>,
    network: IpAddr,
    unfinished: Option<BudgetPermit<IpAddr>>,
    pacer: Arc<ReadPacer>,
    unsent: Arc<UnsentHeads>,
}

/// Pauses a stranger's connection between reads while its network has used more than its share.
///
/// The first few requests are exempt, so that a user in the same network can authenticate. From
/// then on the connection is never paused, because it may be a proxy's and carry many users.
pub(super) struct ReadPacer {
    client: ClientConnection,
    meter: Meter,
    has_many_blocks: AtomicBool,
    /// True if the current poll of the connection has already read from the stream.
    has_read: AtomicBool,
}

impl ReadPacer {
    pub(super) fn new(client: ClientConnection, meter: Meter) -> Arc<Self> {
        let (has_many_blocks, has_read) = Default::default();
        Arc::new(Self { client, meter, has_many_blocks, has_read })
    }

    /// Runs the connection that reads from this pacer's [`HeaderGuard`].
    ///
    /// # Cancel safety
    /// The connection can be run again.
    pub(super) async fn run<F: Future>(&self, mut connection: Pin<&mut F>) -> F::Output {
        let mut pause = pin!(None);
        poll_fn(|context| {
            if !self.is_pacing() {
                pause.set(None);
                return connection.as_mut().poll(context);
            }
            if pause.is_none() {
                pause.set(Some(self.meter.settle_in_full()));
            }
            if let Some(waiting) = pause.as_mut().as_pin_mut() {
                ready!(waiting.poll(context));
            }
            pause.set(None);
            self.has_read.store(false, Relaxed);
            self.meter.measure(|| connection.as_mut().poll(context))
        })
        .await
    }

    fn is_pacing(&self) -> bool {
        self.has_many_blocks.load(Relaxed) && self.client.account().is_none()
    }
}

impl<S> HeaderGuard<S> {
    pub(super) fn new(
        stream: S,
        budget: Budget<IpAddr>,
        peer: IpAddr,
        pacer: Arc<ReadPacer>,
    ) -> Self {
        let (blocks, network) = (HeaderBlocks::default(), network_of(peer));
        Self {
            stream,
            blocks,
            budget,
            network,
            unfinished: None,
            pacer,
            unsent: UnsentHeads::new(),
        }
    }

    /// Returns the room for response heads, which each flush of this stream frees.
    pub(super) fn unsent_heads(&self) -> Arc<UnsentHeads> {
        Arc::clone(&self.unsent)
    }

    fn check(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.blocks.scan(bytes).map_err(io::Error::other)?;
        if self.blocks.begun() > limits::HEADS_UNPACED {
            self.pacer.has_many_blocks.store(true, Relaxed);
        }
        if !self.blocks.is_continued() {
            self.unfinished = None;
        } else if self.unfinished.is_none() {
            let permit = self.budget.try_take_or_reclaim(&self.network, UNFINISHED_BLOCK_BYTES);
            let permit = permit.ok_or(io::ErrorKind::OutOfMemory)?;
            self.unfinished = Some(permit.lent_to(Some(&self.pacer.client)));
        }
        Ok(())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for HeaderGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.pacer.is_pacing() && self.pacer.has_read.load(Relaxed) {
            // The pacer can pause only between polls, so end this one.
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.pacer.has_read.store(true, Relaxed);
        let checked = self.check(&buffer.filled()[before..]);
        Poll::Ready(checked.inspect_err(|_refused| buffer.set_filled(before)))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HeaderGuard<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        self.unsent.flushed();
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use skep_placement::ids::RecordId;
    use skep_raft::fair_share::FairShares;
    use tokio::io::AsyncReadExt;

    use super::super::header_blocks::tests::{frame, opening};
    use super::{
        Arc, Budget, ClientConnection, HeaderGuard, IpAddr, Meter, ReadPacer,
        UNFINISHED_BLOCK_BYTES, limits, pin,
    };

    fn guard<S>(stream: S, budget: &Budget<IpAddr>) -> HeaderGuard<S> {
        let meter = Meter::of_network(&FairShares::default(), RecordId([1; 16]));
        let pacer = ReadPacer::new(ClientConnection::default(), meter);
        HeaderGuard::new(stream, budget.clone(), IpAddr::from([192, 0, 2, 1]), pacer)
    }

    #[tokio::test]
    async fn a_block_is_charged_while_it_is_unfinished() {
        let budget = Budget::new(2 * UNFINISHED_BLOCK_BYTES, 0);
        let unfinished = opening(&[frame(1, 0, 1, &[0x82])]);
        let mut first = guard((), &budget);
        first.check(&unfinished).expect("there is room");
        assert!(guard((), &budget).check(&unfinished).is_err());
        first.check(&frame(9, 4, 1, &[])).expect("the block ends");
        assert!(budget.emptied().now_or_never().is_some());
    }

    #[tokio::test]
    async fn only_a_busy_stranger_is_limited_to_one_read_per_poll() {
        let many = limits::HEADS_UNPACED + 1;
        for (heads, is_user, is_paced) in
            [(many - 1, false, false), (many, true, false), (many, false, true)]
        {
            let heads: Vec<_> = (1..).take(heads).map(|id| frame(1, 5, id, &[0x82])).collect();
            let (heads, more) = (opening(&heads), frame(0xf0, 0, 0, &[]));
            let mut guard = guard(heads.chain(&more[..]), &Budget::new(1, 0));
            let (pacer, mut read) = (Arc::clone(&guard.pacer), Vec::with_capacity(4_096));
            if is_user {
                pacer.client.sign_in(RecordId([2; 16]));
            }
            let mut reading = pin!(guard.read_to_end(&mut read));
            assert_eq!(pacer.run(reading.as_mut()).now_or_never().is_none(), is_paced);
            if is_paced {
                let bytes = pacer.run(reading).await.expect("all is passed on");
                assert_eq!(bytes, heads.len() + more.len());
            }
        }
    }
}
