//! A client's socket, below TLS, that reads and writes only when its [`ReadPacer`] allows it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::forward::forward;
use crate::exchange::read_pacer::ReadPacer;
use crate::limits;

/// A socket that must be polled within [`ReadPacer::run`].
pub(in crate::server) struct PacedSocket<S> {
    socket: S,
    pacer: Arc<ReadPacer>,
}

impl<S> PacedSocket<S> {
    pub(in crate::server) fn new(socket: S, pacer: Arc<ReadPacer>) -> Self {
        Self { socket, pacer }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PacedSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (allowed, before) = (ready!(self.pacer.poll_readable()), buffer.filled().len());
        // Shortening a buffer means clearing it first, so a large allowance is not kept exactly.
        if allowed <= limits::BYTES_PER_TURN && allowed < buffer.remaining() {
            let mut part = ReadBuf::new(buffer.initialize_unfilled_to(allowed));
            ready!(Pin::new(&mut self.socket).poll_read(context, &mut part))?;
            let bytes = part.filled().len();
            buffer.advance(bytes);
        } else {
            ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
        }
        self.pacer.record_bytes(buffer.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PacedSocket<S> {
    forward!(writes to socket after |paced| ready!(paced.pacer.poll_writable()));
    forward!(poll_flush, poll_shutdown to socket);
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::pin::pin;
    use std::time::Duration;

    use futures_util::FutureExt;
    use skep_admission::fair_share::{ConnectionMeter, FairShares, StrangerWork};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, repeat, sink};

    use super::{Arc, PacedSocket, ReadPacer, limits};
    use skep_admission::budget::id_of_network;
    use skep_admission::client_connection::ClientConnection;

    const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

    fn pacer_in_debt_for(work: StrangerWork) -> Arc<ReadPacer> {
        let shares = FairShares::default();
        let meter = ConnectionMeter::of_network(&shares, id_of_network(PEER), work);
        meter.charge(Duration::from_secs(3_600));
        ReadPacer::new(ClientConnection::default(), Some(PEER), shares)
    }

    /// Polls an endless read a few times, and returns the number of bytes that it got.
    fn read_at_once(pacer: &Arc<ReadPacer>) -> usize {
        let (mut socket, mut total) = (PacedSocket::new(repeat(b' '), Arc::clone(pacer)), 0);
        {
            let mut reading = pin!(async {
                while total < 100 * limits::BYTES_PER_POLL {
                    total += socket.read(&mut [0; 16_384]).await.expect("it never ends");
                }
            });
            (0..3).for_each(|_| assert!(pacer.run(reading.as_mut()).now_or_never().is_none()));
        }
        total
    }

    #[tokio::test]
    async fn a_greedy_network_gets_only_the_opening_of_a_connection() {
        let pacer = pacer_in_debt_for(StrangerWork::Serving);
        assert_eq!(read_at_once(&pacer), limits::BYTES_PER_POLL);
        let mut socket = PacedSocket::new(sink(), Arc::clone(&pacer));
        assert!(pacer.run(pin!(socket.write(b"a"))).now_or_never().is_none());
        pacer.client.sign_in(skep_placement::ids::RecordId([2; 16]));
        assert_eq!(read_at_once(&pacer), 3 * limits::BYTES_PER_POLL);
    }

    #[tokio::test]
    async fn the_tunnel_of_a_proxy_is_paced_whoever_has_used_the_connection_before() {
        let shares = FairShares::default();
        ConnectionMeter::of_network(&shares, id_of_network(PEER), StrangerWork::Serving)
            .charge(Duration::from_secs(3_600));
        let pacer = ReadPacer::new(ClientConnection::default(), None, shares);
        pacer.client.sign_in(skep_placement::ids::RecordId([2; 16]));
        pacer.client.forward_for(PEER);
        pacer.dedicate_to(PEER);
        assert_eq!(read_at_once(&pacer), limits::BYTES_PER_POLL);
    }

    #[tokio::test]
    async fn the_visitor_of_a_link_does_not_wait_for_other_strangers() {
        let pacer = pacer_in_debt_for(StrangerWork::Serving);
        pacer.client.visit(skep_placement::ids::RecordId([2; 16]));
        assert_eq!(read_at_once(&pacer), 3 * limits::BYTES_PER_POLL);
    }

    #[tokio::test]
    async fn the_tasks_of_http2_requests_are_charged_and_paused_too() {
        let pacer = ReadPacer::new(ClientConnection::default(), Some(PEER), FairShares::default());
        pacer.client.sign_in(skep_placement::ids::RecordId([2; 16]));
        let work = || async { std::thread::park_timeout(Duration::from_millis(500)) };
        let threads = 8 * std::thread::available_parallelism().map_or(1, usize::from);
        std::thread::scope(|scope| {
            for _ in 0..threads {
                let (pacer, runtime) = (&pacer, tokio::runtime::Handle::current());
                scope.spawn(move || {
                    let _entered = runtime.enter();
                    pacer.run_stream(work()).now_or_never()
                });
            }
        });
        assert!(pacer.run_stream(async {}).now_or_never().is_none());
    }

    #[tokio::test]
    async fn a_flood_of_openings_is_paused_but_goes_on() {
        let pacer = pacer_in_debt_for(StrangerWork::Opening);
        assert_eq!(read_at_once(&pacer), 0);
        let mut socket = PacedSocket::new(repeat(7), Arc::clone(&pacer));
        assert_eq!(pacer.run(pin!(socket.read_u8())).await.expect("a byte"), 7);
    }
}
