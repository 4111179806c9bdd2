//! Limits what HTTP/2 header blocks cost before there is a request that could be charged for them.
//!
//! - A block that [`HeaderBlocks`] refuses never reaches the decoder. The connection is closed.
//! - An unfinished block is charged to the peer, because the decoder keeps its fields in memory.
//! - So are the tables in which the decoder queues frames and streams ([`QueueTables`]).
//! - The time to decode the frames is charged to the peer or its user ([`ReadPacer`]).

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use skep_admission::budget::{Budget, BudgetPermit, network_of};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::header_blocks::HeaderBlocks;
use super::queue_tables::QueueTables;
use super::unsent_heads::UnsentHeads;
use crate::exchange::read_pacer::ReadPacer;
use crate::limits;
use crate::server::activity::Activity;
use crate::server::socket::forward::forward;

/// The estimated memory of an unfinished block: its fields, and the frames of an unfinished field.
const UNFINISHED_BLOCK_BYTES: usize = 4 * limits::HEAD_BYTES;

/// A stream that checks header blocks before it passes them on.
pub(in crate::server) struct HeaderGuard<S> {
    stream: S,
    blocks: HeaderBlocks,
    budget: Budget<IpAddr>,
    network: IpAddr,
    unfinished: Option<BudgetPermit<IpAddr>>,
    tables: QueueTables,
    pacer: Arc<ReadPacer>,
    unsent: Arc<UnsentHeads>,
    /// The number of bytes that were read from an HTTP/2 client.
    read_bytes: usize,
    /// The read that went beyond the opening. It is passed on only after the first pause, or else
    /// each new connection could have a whole buffer of heads decoded.
    withheld: Bytes,
}

impl<S> HeaderGuard<S> {
    pub(in crate::server) fn new(
        stream: S,
        budget: Budget<IpAddr>,
        peer: IpAddr,
        pacer: Arc<ReadPacer>,
        activity: Arc<Activity>,
    ) -> Self {
        let (blocks, network) = (HeaderBlocks::default(), network_of(peer));
        Self {
            stream,
            blocks,
            tables: QueueTables::new(budget.clone(), peer, pacer.client.clone(), activity),
            budget,
            network,
            unfinished: None,
            pacer,
            unsent: UnsentHeads::new(),
            read_bytes: 0,
            withheld: Bytes::new(),
        }
    }

    /// Returns the room for response heads, which each flush of this stream frees.
    pub(in crate::server) fn unsent_heads(&self) -> Arc<UnsentHeads> {
        Arc::clone(&self.unsent)
    }

    fn check(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.blocks.scan(bytes).map_err(io::Error::other)?;
        self.tables.charge(self.blocks.arrived())?;
        if !self.blocks.is_continued() {
            self.unfinished = None;
        } else if self.unfinished.is_none() {
            let permit = self.budget.try_take_or_reclaim(&self.network, UNFINISHED_BLOCK_BYTES);
            let permit = permit.ok_or(io::ErrorKind::OutOfMemory)?;
            self.unfinished = Some(permit.lent_to(Some(&self.pacer.client)));
        }
        Ok(())
    }

    /// Counts a read of HTTP/2 frames. Returns true if it is the one that exceeds the opening.
    fn ends_opening(&mut self, bytes: usize) -> bool {
        self.read_bytes = self.read_bytes.saturating_add(bytes);
        (self.blocks.begun() > limits::HEADS_UNPACED || self.read_bytes > limits::BYTES_UNPACED)
            && self.pacer.end_opening()
    }
}

/// Ends the current poll of the connection, and asks for the next one.
fn yield_now<T>(context: &Context<'_>) -> Poll<T> {
    context.waker().wake_by_ref();
    Poll::Pending
}

impl<S: AsyncRead + Unpin> AsyncRead for HeaderGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.blocks.is_http1() {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        }
        if self.pacer.must_yield() {
            return yield_now(context);
        }
        if !self.withheld.is_empty() {
            let mut piece = std::mem::take(&mut self.withheld);
            if piece.len() > buffer.remaining() {
                self.withheld = piece.split_off(buffer.remaining());
            }
            buffer.put_slice(&piece);
            self.pacer.record_frames(limits::FRAMES_PER_POLL);
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.check(&buffer.filled()[before..]).inspect_err(|_refused| buffer.set_filled(before))?;
        if self.blocks.is_http2() {
            let frames = self.blocks.take_frames();
            self.pacer.record_frames(frames);
            let unpaced = limits::BYTES_UNPACED.saturating_sub(self.read_bytes);
            if self.ends_opening(buffer.filled().len() - before) {
                // Pass on the head of an upload, so that its user can sign in before a pause.
                let passed = if self.blocks.begun() > limits::HEADS_UNPACED { 0 } else { unpaced };
                self.withheld = Bytes::copy_from_slice(&buffer.filled()[before + passed..]);
                buffer.set_filled(before + passed);
                self.pacer.record_frames(limits::FRAMES_PER_POLL);
                if passed == 0 {
                    return yield_now(context);
                }
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HeaderGuard<S> {
    forward!(writes to stream);
    forward!(poll_shutdown to stream);

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        if !self.blocks.is_http1() {
            self.unsent.flushed();
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::time::Duration;

    use futures_util::FutureExt;
    use skep_admission::fair_share::{ConnectionMeter, FairShares, StrangerWork};
    use skep_placement::ids::RecordId;
    use tokio::io::AsyncReadExt;

    use super::super::header_blocks::tests::{frame, opening};
    use super::{Arc, Budget, HeaderGuard, IpAddr, ReadPacer, UNFINISHED_BLOCK_BYTES, limits};
    use crate::server::activity::{Activity, ProgressTimeouts};
    use skep_admission::budget::id_of_network;
    use skep_admission::client_connection::ClientConnection;

    const PEER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const USER: RecordId = RecordId([2; 16]);

    fn activity() -> Arc<Activity> {
        Arc::new(Activity::new(ProgressTimeouts { idle: Duration::MAX, open: Duration::MAX }))
    }

    fn guard<S>(stream: S, budget: &Budget<IpAddr>) -> HeaderGuard<S> {
        let pacer = ReadPacer::new(ClientConnection::default(), None, FairShares::default());
        HeaderGuard::new(stream, budget.clone(), PEER, pacer, activity())
    }

    fn heads(count: usize) -> Vec<u8> {
        opening(&(1..).take(count).map(|id| frame(1, 5, id, &[0x82])).collect::<Vec<_>>())
    }

    /// Returns true if all of `sent` is passed on without a pause.
    fn passes_at_once(sent: &[u8], user: Option<RecordId>, shares: Option<&FairShares>) -> bool {
        let (peer, shares) = (shares.and(Some(PEER)), shares.cloned().unwrap_or_default());
        let pacer = ReadPacer::new(ClientConnection::default(), peer, shares);
        user.inspect(|user| pacer.client.sign_in(*user));
        let mut guard =
            HeaderGuard::new(sent, Budget::new(1 << 30, 0), PEER, Arc::clone(&pacer), activity());
        let mut read = Vec::with_capacity(sent.len());
        let has_ended = {
            let mut reading = pin!(guard.read_to_end(&mut read));
            (0..10).any(|_| pacer.run(reading.as_mut()).now_or_never().is_some())
        };
        // Only a read that exceeds the opening by its size is passed on in part.
        let unpaced = sent.get(..limits::BYTES_UNPACED).unwrap_or_default();
        assert!(read == if has_ended { sent } else { unpaced }, "a pause comes before decoding");
        has_ended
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
    async fn only_the_opening_of_a_greedy_client_is_decoded_without_a_pause() {
        let (few, many) = (heads(limits::HEADS_UNPACED), heads(limits::HEADS_UNPACED + 1));
        let junk = opening(&[frame(0xf0, 0, 0, &[0; limits::BYTES_UNPACED])]);
        let http1 = [&b"PUT / HTTP/1.1\r\n\r\n"[..], &junk].concat();
        for (greedy, other) in [(None, Some(USER)), (Some(USER), None)] {
            let shares = FairShares::default();
            let meter = match greedy {
                Some(user) => ConnectionMeter::of_account(&shares, user),
                None => {
                    ConnectionMeter::of_network(&shares, id_of_network(PEER), StrangerWork::Serving)
                }
            };
            meter.charge(Duration::from_secs(3_600));
            for sent in [&few, &http1] {
                assert!(passes_at_once(sent, greedy, Some(&shares)));
            }
            for sent in [&many, &junk] {
                assert!(!passes_at_once(sent, greedy, Some(&shares)));
                assert!(passes_at_once(sent, other, Some(&shares)));
                assert!(passes_at_once(sent, greedy, None), "a trusted proxy is never paused");
            }
        }
    }
}
