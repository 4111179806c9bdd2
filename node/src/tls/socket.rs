//! The socket below a TLS connection between nodes.

use tokio::io::BufReader;
use tokio::net::TcpStream;

const READ_BUFFER_BYTES: usize = 128 << 10;

/// A TCP connection with a read buffer.
pub type BufferedSocket = BufReader<TcpStream>;

/// Adds a read buffer, because rustls would otherwise make a system call for every few KiB.
pub fn buffered(socket: TcpStream) -> BufferedSocket {
    BufReader::with_capacity(READ_BUFFER_BYTES, socket)
}
