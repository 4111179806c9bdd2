//! RPC between the nodes of the limit program. A request is a kind byte, a length and a payload; a
//! response is a length and a payload. Each connection carries one call at a time.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::tls::server_name;

/// The type of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerCallKind {
    /// Stores a shard and returns its offset.
    PutShard,
    /// Reads shard data at an offset and length.
    GetShard,
    /// Appends records to the log and returns once a quorum has them.
    Propose,
    /// Confirms leadership and returns the highest committed number.
    ReadId,
    /// Appends to a follower's log.
    Append,
    /// Checks that a follower is alive.
    Confirm,
    /// Returns a file's record to a node without the log.
    Lookup,
}

const KINDS: [PeerCallKind; 7] = [
    PeerCallKind::PutShard,
    PeerCallKind::GetShard,
    PeerCallKind::Propose,
    PeerCallKind::ReadId,
    PeerCallKind::Append,
    PeerCallKind::Confirm,
    PeerCallKind::Lookup,
];
/// Payloads up to this size are sent in the same write as their header.
const JOINED_BYTES_MAX: usize = 16 << 10;
const FRAME_BYTES_MAX: usize = 64 << 20;

/// A connection pool for another node.
pub(super) struct Peer {
    address: SocketAddr,
    connector: TlsConnector,
    idle: Mutex<Vec<TlsStream<BufReader<TcpStream>>>>,
    dead: AtomicBool,
}

impl std::fmt::Debug for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "peer at {}", self.address)
    }
}

impl Peer {
    pub(super) fn new(address: SocketAddr, connector: TlsConnector) -> Self {
        Self { address, connector, idle: Mutex::new(Vec::new()), dead: AtomicBool::new(false) }
    }

    /// Returns false permanently once any call has failed.
    pub(super) fn is_alive(&self) -> bool {
        !self.dead.load(Ordering::Relaxed)
    }

    /// Sends a request and waits for the response.
    pub(super) async fn call(&self, kind: PeerCallKind, payload: &Bytes) -> io::Result<Bytes> {
        let answer = self.try_call(kind, payload).await;
        if answer.is_err() {
            self.dead.store(true, Ordering::Relaxed);
        }
        answer
    }

    async fn try_call(&self, kind: PeerCallKind, payload: &Bytes) -> io::Result<Bytes> {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let mut stream = match idle {
            Some(stream) => stream,
            None => self.dial().await?,
        };
        let code = KINDS
            .iter()
            .position(|known| *known == kind)
            .and_then(|place| u8::try_from(place).ok())
            .expect("seven kinds");
        write(&mut stream, &[code], payload).await?;
        let mut length = [0; 4];
        stream.read_exact(&mut length).await?;
        let answer = read_body(&mut stream, length).await?;
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(stream);
        Ok(answer)
    }

    async fn dial(&self) -> io::Result<TlsStream<BufReader<TcpStream>>> {
        let stream = TcpStream::connect(self.address).await?;
        stream.set_nodelay(true)?;
        self.connector.connect(server_name(), buffered(stream)).await
    }
}

/// Adds a read buffer, because rustls would otherwise make one system call per record.
pub(super) fn buffered(stream: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(128 << 10, stream)
}

/// Reads the next request, or returns `None` if the peer has disconnected.
pub(super) async fn read_call<S: AsyncRead + Unpin>(
    stream: &mut S,
) -> io::Result<Option<(PeerCallKind, Bytes)>> {
    let mut head = [0; 5];
    if stream.read(&mut head[..1]).await? == 0 {
        return Ok(None);
    }
    stream.read_exact(&mut head[1..]).await?;
    let [code, length @ ..] = head;
    let kind = KINDS.get(usize::from(code)).copied().ok_or(io::ErrorKind::InvalidData)?;
    Ok(Some((kind, read_body(stream, length).await?)))
}

/// Answers a call.
pub(super) async fn write_answer<S: AsyncWrite + Unpin>(
    stream: &mut S,
    answer: &Bytes,
) -> io::Result<()> {
    write(stream, &[], answer).await
}

async fn write<S: AsyncWrite + Unpin>(
    stream: &mut S,
    head: &[u8],
    payload: &Bytes,
) -> io::Result<()> {
    let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
    let mut first = Vec::with_capacity(16 + payload.len().min(JOINED_BYTES_MAX));
    first.extend_from_slice(head);
    first.extend_from_slice(&length.to_be_bytes());
    if payload.len() <= JOINED_BYTES_MAX {
        first.extend_from_slice(payload);
        stream.write_all(&first).await?;
    } else {
        stream.write_all(&first).await?;
        stream.write_all(payload).await?;
    }
    stream.flush().await
}

async fn read_body<S: AsyncRead + Unpin>(stream: &mut S, length: [u8; 4]) -> io::Result<Bytes> {
    let length = usize::try_from(u32::from_be_bytes(length)).map_err(io::Error::other)?;
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = BytesMut::with_capacity(length);
    let mut limited = stream.take(u64::try_from(length).map_err(io::Error::other)?);
    while bytes.len() < length {
        if limited.read_buf(&mut bytes).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(bytes.freeze())
}
