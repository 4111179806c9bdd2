//! Charges a client's network for the kernel buffers of its socket.
//!
//! The kernel enlarges a socket's buffers to many megabytes while data flows, as a distant client
//! needs. A client can then stall, and leave them full.
//!
//! Invariants:
//! - A send buffer is measured whenever half of [`limits::SOCKET_BUFFER_BYTES`] has passed through.
//! - A receive buffer can grow only during a read, and is measured after each such read.
//! - If the budget cannot pay for a buffer's growth, it is fixed at the size that was paid for.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use skep_admission::budget::{Budget, BudgetPermit, network_of};
use skep_admission::receive_buffer;
use socket2::SockRef;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;

use crate::limits;

/// One of the two buffers of a socket.
#[derive(Clone, Copy)]
pub(in crate::server) enum BufferSide {
    Receive,
    Send,
}

/// The charge for one buffer. Dropping it returns the bytes to the budget.
pub(in crate::server) struct SocketBuffer {
    side: BufferSide,
    budget: Budget<IpAddr>,
    network: IpAddr,
    /// The size that is free or paid for. `None` once the buffer has been fixed at that size.
    allowed_bytes: Option<usize>,
    /// The number of bytes that were written since the last measurement, or read by the last read.
    passed_bytes: usize,
    permits: Vec<BudgetPermit<IpAddr>>,
}

impl SocketBuffer {
    pub(in crate::server) fn new(side: BufferSide, budget: Budget<IpAddr>, peer: IpAddr) -> Self {
        let (network, allowed_bytes) = (network_of(peer), Some(limits::SOCKET_BUFFER_BYTES));
        Self { side, budget, network, allowed_bytes, passed_bytes: 0, permits: Vec::new() }
    }

    /// Reads from a socket whose receive buffer is locked. If the client is sending a large body,
    /// the buffer may grow meanwhile.
    pub(in crate::server) fn poll_read(
        &mut self,
        stream: &mut TcpStream,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let may_grow =
            self.allowed_bytes.is_some() && self.passed_bytes >= limits::SOCKET_BULK_READ_BYTES;
        if may_grow {
            ready!(stream.poll_read_ready(context))?;
            receive_buffer::unlock(stream);
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut *stream).poll_read(context, buffer);
        if may_grow {
            receive_buffer::lock(stream);
            self.charge(stream);
        }
        read.map_ok(|()| self.passed_bytes = buffer.filled().len() - before)
    }

    /// Records a write, and charges for the growth that it may have caused.
    pub(in crate::server) fn record_sent(&mut self, stream: &TcpStream, bytes: usize) {
        self.passed_bytes += bytes;
        if self.passed_bytes >= limits::SOCKET_BUFFER_BYTES / 2 {
            self.passed_bytes = 0;
            self.charge(stream);
        }
    }

    fn charge(&mut self, stream: &TcpStream) {
        let Some(allowed) = self.allowed_bytes else { return };
        let socket = SockRef::from(stream);
        let size = match self.side {
            BufferSide::Receive => socket.recv_buffer_size(),
            BufferSide::Send => socket.send_buffer_size(),
        };
        let Some(size) = size.ok().filter(|size| *size > allowed) else { return };
        let size = size.next_multiple_of(limits::SOCKET_BUFFER_BYTES);
        if let Some(permit) = self.budget.try_take(&self.network, size - allowed) {
            self.permits.push(permit);
            self.allowed_bytes = Some(size);
            return;
        }
        self.allowed_bytes = None;
        // Linux doubles the size that it is given.
        let _fixed_or_gone = match self.side {
            BufferSide::Receive => socket.set_recv_buffer_size(allowed / 2),
            BufferSide::Send => socket.set_send_buffer_size(allowed / 2),
        };
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use futures_util::FutureExt;
    use tokio::net::TcpListener;

    use super::{Budget, BufferSide, SockRef, SocketBuffer, TcpStream, limits};

    #[tokio::test]
    async fn a_buffer_keeps_its_growth_only_if_the_budget_pays_for_it() {
        const FREE: usize = limits::SOCKET_BUFFER_BYTES;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        for side in [BufferSide::Receive, BufferSide::Send] {
            let stream = TcpStream::connect(address).await.expect("it listens");
            let (socket, budget) = (SockRef::from(&stream), Budget::new(2 * FREE, 0));
            let mut buffer = SocketBuffer::new(side, budget.clone(), address.ip());
            for grown in [2 * FREE, 3 * FREE] {
                socket.set_recv_buffer_size(grown / 2).expect("a valid size");
                socket.set_send_buffer_size(grown / 2).expect("a valid size");
                buffer.charge(&stream);
                let size = match side {
                    BufferSide::Receive => socket.recv_buffer_size(),
                    BufferSide::Send => socket.send_buffer_size(),
                };
                assert_eq!(size.expect("it is open"), 2 * FREE);
                assert!(budget.emptied().now_or_never().is_none());
            }
            drop(buffer);
            assert!(budget.emptied().now_or_never().is_some());
        }
    }
}
