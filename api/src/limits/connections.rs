//! The bounds on clients' connections, their sockets, and the framing of HTTP.

use std::time::Duration;

/// The timeout for a request's headers, which is also the timeout for idle connections.
pub const HEAD_WAIT: Duration = Duration::from_secs(30);
/// The timeout for a client that has stopped reading its response.
pub const SEND_WAIT: Duration = Duration::from_secs(60);
/// The number of unsent bytes in the kernel at which writes to a client's socket block.
pub const SOCKET_UNSENT_BYTES: u32 = 64 * 1024;
/// The size up to which a socket's send or receive buffer is not charged.
pub const SOCKET_BUFFER_BYTES: usize = 128 * 1024;
/// The size of a read after which the next one may enlarge the socket's receive buffer.
pub const SOCKET_BULK_READ_BYTES: usize = 512;
/// The total by which the buffers of all clients' sockets may exceed [`SOCKET_BUFFER_BYTES`].
pub const SOCKET_BUFFERS_BYTES: usize = 256 << 20;
/// The approximate number of unacknowledged bytes that a closed socket may leave to the kernel.
pub const SOCKET_CLOSING_BYTES: usize = 4 * 1024;
/// The timeout for a connection on which no open request makes progress.
pub const REQUEST_SILENCE: Duration = Duration::from_secs(600);
/// The time that a connection gets to close gracefully.
pub const CLOSE_WAIT: Duration = Duration::from_secs(2);
/// The assumed speed of the slowest client, which reads what an idle connection has sent it.
pub const SLOW_CLIENT_BYTES_PER_SECOND: usize = 8 * 1024;
/// The timeout for a TLS handshake.
pub const HANDSHAKE_WAIT: Duration = Duration::from_secs(10);
/// The maximum wait for a connection's first request during shutdown.
pub const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(1);
/// The maximum wait for open requests during shutdown.
pub const DRAIN_WAIT: Duration = Duration::from_secs(30);
/// The maximum number of open connections.
pub const CONNECTIONS: usize = 4_096;
/// The number of connections per address that are exempt from the fairness rule.
pub const CONNECTIONS_MODEST: usize = 16;
/// The HTTP/2 flow-control window of one stream.
pub const STREAM_WINDOW_BYTES: u32 = 512 * 1024;
/// The HTTP/2 flow-control window of one connection.
pub const CONNECTION_WINDOW_BYTES: u32 = 1024 * 1024;
/// The maximum number of concurrent streams per HTTP/2 connection.
pub const STREAMS_PER_CONNECTION: u32 = 128;
/// The maximum estimated memory of all open HTTP/2 requests and their unread bodies.
pub const STREAMS_BYTES: usize = 256 << 20;
/// The part of that memory per address that is exempt from the fairness rule.
pub const STREAMS_BYTES_MODEST: usize = 1 << 20;
/// The maximum size of a request's headers.
pub const HEAD_BYTES: usize = 64 * 1024;
/// The maximum number of fields in the head of an HTTP/2 request. Each cookie can be a field.
pub const HEAD_FIELDS: usize = 256;
/// The number of HTTP/2 heads that a connection can send before it may be paused.
pub const HEADS_UNPACED: usize = 2;
/// The number of bytes that an HTTP/2 connection can send before it may be paused.
pub const BYTES_UNPACED: usize = 8 * 1024;
/// The number of bytes, including those of TLS, in the opening of a connection.
pub const OPENING_BYTES: usize = 16 * 1024;
/// The number of bytes after which a connection yields before it reads more.
pub const BYTES_PER_POLL: usize = 128 * 1024;
/// The number of bytes that a connection beyond its share can read between two pauses.
pub const BYTES_PER_TURN: usize = 16 * 1024;
/// The number of frames after which an HTTP/2 connection yields before it reads more.
pub const FRAMES_PER_POLL: usize = 32;
/// The maximum size of the response heads that one HTTP/2 connection has yet to send.
pub const HEADS_UNSENT_BYTES: u32 = 32 * 1024;
/// The maximum number of fields in the trailers of an HTTP/2 request.
pub const TRAILER_FIELDS: usize = 8;
/// The maximum size of the trailers of an HTTP/2 request, as they are sent.
pub const TRAILER_BYTES: usize = 1024;
