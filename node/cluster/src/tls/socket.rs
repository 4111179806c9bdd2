//! The socket below a TLS connection between nodes.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use skep_admission::receive_buffer;
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::net::TcpStream;

const READ_BUFFER_BYTES: usize = 128 << 10;

/// The most bytes that a shard connection encrypts for one system call.
pub const SHARD_WRITE_BYTES: usize = 256 << 10;

/// The number of bytes that a peer can send without a certificate. A join takes fewer.
pub(crate) const STRANGER_BYTES_MAX: usize = 32 << 10;

/// A TCP connection with a read buffer.
#[derive(Debug)]
pub struct BufferedSocket {
    socket: BufReader<TcpStream>,
    /// The number of bytes after which reads fail, or `None` if the peer is trusted.
    left_bytes: Option<usize>,
}

/// Adds a read buffer, because rustls would otherwise make a system call for every few KiB.
pub fn buffered(socket: TcpStream) -> BufferedSocket {
    BufferedSocket { socket: BufReader::with_capacity(READ_BUFFER_BYTES, socket), left_bytes: None }
}

impl BufferedSocket {
    /// Makes reads fail after [`STRANGER_BYTES_MAX`], unless the peer is trusted by then.
    pub(crate) fn of_stranger(self) -> Self {
        Self { left_bytes: Some(STRANGER_BYTES_MAX), ..self }
    }

    /// Lifts that limit and the lock on the kernel's buffer, because the peer has shown a
    /// certificate of this cluster.
    pub(crate) fn trust(&mut self) {
        self.left_bytes = None;
        receive_buffer::unlock(self.socket.get_ref());
    }
}

impl AsyncRead for BufferedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.left_bytes == Some(0) {
            return Poll::Ready(Err(io::Error::other("too many bytes without a certificate")));
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
        if let Some(left) = &mut self.left_bytes {
            *left = left.saturating_sub(buffer.filled().len() - before);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for BufferedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
