//! A client's TCP socket, which limits the memory that the kernel holds for it.
//!
//! All sockets of a host share one pool of kernel memory, including those between the nodes. By
//! default, each can hold megabytes for a client that stalls, even after it is closed.
//!
//! Invariants:
//! - A socket holds little more than [`limits::SOCKET_UNSENT_BYTES`] unsent bytes.
//! - Large buffers are charged to a budget ([`SocketBuffer`]).
//! - A socket keeps its slot and its charge until the client has acknowledged all but a few
//!   kilobytes. If it is closed earlier, it is reset.
//! - A socket that lingers discards what still arrives, for [`limits::LINGER_WAIT`] at most.
//!   Meanwhile it keeps its slot and its charge, and its work counts against its client's share.
//!
//! Source: RFC 9112, section 9.6, for closing in stages.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec};
use skep_admission::budget::Budget;
use skep_admission::receive_buffer;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::socket_buffers::{BufferSide, SocketBuffer};
use crate::exchange::read_pacer::ReadPacer;
use crate::limits;

/// The socket of an open connection. Dropping it passes the socket on to its [`Closer`].
pub(in crate::server) struct ClientSocket(Option<(ChargedStream, oneshot::Sender<ChargedStream>)>);

/// The owner of a socket's last queued bytes. Dropping it discards them.
pub(in crate::server) struct Closer {
    dropped: oneshot::Receiver<ChargedStream>,
}

struct ChargedStream {
    stream: TcpStream,
    receiving: SocketBuffer,
    sending: SocketBuffer,
}

impl ClientSocket {
    pub(in crate::server) fn new(
        stream: TcpStream,
        buffers: &Budget<IpAddr>,
        peer: IpAddr,
    ) -> (Self, Closer) {
        receive_buffer::lock(&stream);
        let limit = |()| limit_unsent(&stream, limits::SOCKET_UNSENT_BYTES);
        if let Err(error) = stream.set_nodelay(true).and_then(limit) {
            tracing::debug!(%error, "could not configure a client's socket");
        }
        let [receiving, sending] = [BufferSide::Receive, BufferSide::Send]
            .map(|side| SocketBuffer::new(side, buffers.clone(), peer));
        let (sender, dropped) = oneshot::channel();
        let socket = Self(Some((ChargedStream { stream, receiving, sending }, sender)));
        (socket, Closer { dropped })
    }

    fn open(&mut self) -> &mut ChargedStream {
        &mut self.0.as_mut().expect("it is taken only when the socket is dropped").0
    }

    fn stream(&mut self) -> Pin<&mut TcpStream> {
        Pin::new(&mut self.open().stream)
    }

    fn record_sent(&mut self, bytes: usize) -> usize {
        let open = self.open();
        open.sending.record_sent(&open.stream, bytes);
        bytes
    }
}

impl Drop for ClientSocket {
    fn drop(&mut self) {
        let Some((open, closer)) = self.0.take() else { return };
        if has_queued(&open.stream) {
            let _set_or_gone = SockRef::from(&open.stream).set_linger(Some(Duration::ZERO));
        }
        let _passed_on_or_closed = closer.send(open);
    }
}

impl Closer {
    /// Gives the client up to `wait` to read the rest, if the socket has been dropped. Once
    /// `ending` is cancelled, the rest is left to the kernel, so that the node can stop. With a
    /// pacer, the socket then lingers.
    pub(in crate::server) async fn close(
        mut self,
        wait: Duration,
        ending: &CancellationToken,
        pacer: Option<&ReadPacer>,
    ) {
        let Ok(mut open) = self.dropped.try_recv() else { return };
        let stream = &mut open.stream;
        if timeout(wait, ending.run_until_cancelled(wait_until_sent(stream))).await.is_err() {
            return;
        }
        let _set_or_gone = SockRef::from(&*stream).set_linger(None);
        let Some(pacer) = pacer else { return };
        let _shut_or_gone = stream.shutdown().await;
        // A socket that is closed with unread bytes is reset, and a client that is still sending a
        // refused body would never see the response.
        let discarding = pin!(poll_fn(|context| open.poll_discard(context, pacer)));
        let discarded = ending.run_until_cancelled(pacer.run(discarding));
        let _closed_or_not = timeout(limits::LINGER_WAIT, discarded).await;
    }
}

impl ChargedStream {
    /// Reads until the client has closed too. It keeps no buffer between polls.
    fn poll_discard(&mut self, context: &mut Context<'_>, pacer: &ReadPacer) -> Poll<()> {
        let mut space = [MaybeUninit::<u8>::uninit(); limits::BYTES_PER_TURN];
        loop {
            let allowed = ready!(pacer.poll_readable()).min(space.len());
            let mut buffer = ReadBuf::uninit(&mut space[..allowed]);
            let read = ready!(self.receiving.poll_read(&mut self.stream, context, &mut buffer));
            if read.is_err() || buffer.filled().is_empty() {
                return Poll::Ready(());
            }
            pacer.record_bytes(buffer.filled().len());
        }
    }
}

async fn wait_until_sent(stream: &TcpStream) {
    let check = || if has_queued(stream) { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) };
    if check().is_err() {
        let _sent_or_gone = stream.async_io(Interest::WRITABLE, check).await;
    }
}

/// Returns true if the kernel has unsent bytes, or more than a few unacknowledged kilobytes. It
/// shrinks the socket's limits for good, so that the socket is writable only while this is false.
fn has_queued(stream: &TcpStream) -> bool {
    let mut watched = [PollFd::new(stream, PollFlags::OUT)];
    limit_unsent(stream, 1).is_ok()
        && SockRef::from(stream).set_send_buffer_size(limits::SOCKET_CLOSING_BYTES).is_ok()
        && rustix::event::poll(&mut watched, Some(&Timespec::default())) == Ok(0)
}

#[cfg(target_os = "linux")]
fn limit_unsent(stream: &TcpStream, bytes: u32) -> io::Result<()> {
    SockRef::from(stream).set_tcp_notsent_lowat(bytes)
}

#[cfg(not(target_os = "linux"))]
fn limit_unsent(_stream: &TcpStream, _bytes: u32) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

impl AsyncRead for ClientSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let open = self.open();
        open.receiving.poll_read(&mut open.stream, context, buffer)
    }
}

impl AsyncWrite for ClientSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write(context, bytes).map_ok(|bytes| self.record_sent(bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write_vectored(context, pieces).map_ok(|bytes| self.record_sent(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(context)
    }

    /// After a shutdown, the kernel no longer reports queued bytes. So a socket that has some is
    /// not shut down here, but by its [`Closer`].
    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = self.stream();
        if has_queued(&stream) { Poll::Ready(Ok(())) } else { stream.poll_shutdown(context) }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::io::ErrorKind;

    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket};

    use super::{
        Budget, CancellationToken, ClientSocket, Closer, Duration, SockRef, TcpStream, limits,
    };

    /// Fills and closes the socket of a client that does not read. Returns the bytes written.
    async fn close_when_full() -> (TcpStream, Closer, usize) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let client = TcpSocket::new_v4().expect("a socket");
        client.set_recv_buffer_size(16 * 1024).expect("a valid size");
        let address = listener.local_addr().expect("it is bound");
        let client = client.connect(address).await.expect("it listens");
        let (server, peer) = listener.accept().await.expect("a client");
        let (mut server, closer) = ClientSocket::new(server, &Budget::new(1 << 20, 0), peer.ip());
        let mut written = server.write(&[7]).await.expect("it is open");
        while let Ok(bytes) = server.stream().try_write(&[7; 4_096]) {
            written += bytes;
        }
        server.shutdown().await.expect("it is open");
        (client, closer, written)
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_holds_few_bytes_and_is_reset() {
        let (mut client, closer, written) = close_when_full().await;
        assert!(written < 3 * limits::SOCKET_UNSENT_BYTES as usize, "{written} bytes");
        closer.close(Duration::from_millis(10), &CancellationToken::new(), None).await;
        let read = client.read_to_end(&mut Vec::new()).await;
        assert_eq!(read.expect_err("the rest is gone").kind(), ErrorKind::ConnectionReset);
    }

    #[tokio::test]
    async fn a_client_that_reads_after_the_close_gets_everything() {
        for node_stops in [false, true] {
            let (mut client, closer, written) = close_when_full().await;
            let (ending, mut all) = (CancellationToken::new(), Vec::new());
            if node_stops {
                ending.cancel();
            }
            let closed = closer.close(limits::SEND_WAIT, &ending, None);
            let ((), read) = tokio::join!(closed, client.read_to_end(&mut all));
            assert_eq!(read.expect("it ends in order"), written);
        }
    }

    async fn connect(budget: &Budget<std::net::IpAddr>) -> (TcpStream, ClientSocket) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let client = TcpStream::connect(address).await.expect("it listens");
        client.set_nodelay(true).expect("it is open");
        let (server, peer) = listener.accept().await.expect("a client");
        (client, ClientSocket::new(server, budget, peer.ip()).0)
    }

    #[tokio::test]
    async fn small_segments_do_not_enlarge_a_buffer_that_nobody_reads() {
        for reads in [0, 2] {
            let (mut client, mut server) = connect(&Budget::new(1 << 30, 0)).await;
            for _ in 0..reads {
                client.write_all(&[7; 4_096]).await.expect("it is open");
                server.read_exact(&mut [0; 4_096]).await.expect("it is open");
            }
            let socket = SockRef::from(&server.open().stream);
            let size = socket.recv_buffer_size().expect("it is open");
            for _ in 0..20_000 {
                // With delayed acknowledgements, the client's kernel would merge the segments.
                socket.set_tcp_quickack(true).expect("it is open");
                let _sent_or_full = client.try_write(&[7; 100]);
            }
            assert_eq!(socket.recv_buffer_size().expect("it is open"), size, "{reads} reads");
        }
    }

    #[tokio::test]
    async fn an_upload_enlarges_the_buffer_and_pays_for_it() {
        let budget = Budget::new(1 << 30, 0);
        let (mut client, mut server) = connect(&budget).await;
        let (sent, mut received) = (vec![7; 32 << 20], vec![0; 32 << 20]);
        tokio::try_join!(client.write_all(&sent), server.read_exact(&mut received))
            .expect("it is open");
        assert!(budget.emptied().now_or_never().is_none());
    }
}
