//! Protobuf messages on a byte stream, each after its length in four big-endian bytes.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::{Buf, Bytes, BytesMut};
use futures_util::future::poll_immediate;
use futures_util::{Stream, StreamExt};
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::consensus::limits;
use crate::metrics::PEER_SENDS_TOTAL;

const PREFIX_BYTES: usize = size_of::<u32>();

/// The reading half of a connection.
pub(super) struct MessageReader<R> {
    source: R,
    buffer: BytesMut,
    /// A count that is reset whenever bytes arrive.
    pub(super) silent_checks: Arc<AtomicU32>,
}

impl<R: AsyncRead + Unpin> MessageReader<R> {
    pub(super) fn new(source: R) -> Self {
        Self { source, buffer: BytesMut::new(), silent_checks: Arc::default() }
    }

    /// Reads the next message. The end of the stream is an error.
    pub(super) async fn read<M: Message + Default>(&mut self) -> io::Result<M> {
        self.fill(PREFIX_BYTES).await?;
        let length = usize::try_from(self.buffer.get_u32()).unwrap_or(usize::MAX);
        if length > limits::MESSAGE_BYTES_MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the message is too large"));
        }
        self.fill(length).await?;
        // Without the copy, a field that somebody keeps would keep the whole buffer alive.
        let encoded = Bytes::copy_from_slice(&self.buffer[..length]);
        self.buffer.advance(length);
        if length > limits::LINE_CALL_BYTES_MAX {
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
        M::decode(encoded).map_err(io::Error::other)
    }

    async fn fill(&mut self, length: usize) -> io::Result<()> {
        while self.buffer.len() < length {
            self.buffer.reserve(limits::LINE_READ_BYTES);
            if self.source.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.silent_checks.store(0, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Writes messages until their stream ends. Those that are ready together share a write, and one
/// that `comes_in_bursts` first lets other tasks add theirs.
pub(super) async fn write_messages<M: Message>(
    mut sink: impl AsyncWrite + Unpin,
    messages: impl Stream<Item = M> + Unpin,
    comes_in_bursts: fn(&M) -> bool,
) -> io::Result<()> {
    let (mut messages, mut buffer) = (messages.fuse(), Vec::new());
    let sends = metrics::counter!(PEER_SENDS_TOTAL);
    while let Some(first) = messages.next().await {
        encode(&first, &mut buffer)?;
        if comes_in_bursts(&first) {
            tokio::task::yield_now().await;
        }
        while buffer.len() < limits::LINE_CALL_BYTES_MAX
            && let Some(Some(next)) = poll_immediate(messages.next()).await
        {
            encode(&next, &mut buffer)?;
        }
        sink.write_all(&buffer).await?;
        sink.flush().await?;
        sends.increment(1);
        buffer.clear();
        buffer.shrink_to(2 * limits::LINE_CALL_BYTES_MAX);
    }
    sink.shutdown().await
}

fn encode(message: &impl Message, buffer: &mut Vec<u8>) -> io::Result<()> {
    let start = buffer.len();
    buffer.extend_from_slice(&[0; PREFIX_BYTES]);
    message.encode(buffer).map_err(io::Error::other)?;
    let length = u32::try_from(buffer.len() - start - PREFIX_BYTES).map_err(io::Error::other)?;
    buffer[start..][..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(())
}

#[cfg(test)]
mod tests {
    use futures_util::stream;

    use super::*;

    #[tokio::test]
    async fn messages_arrive_whole_however_the_bytes_are_cut() {
        let sent = [0, 1, 127, 128, 70_000, 0, 5].map(|length| "x".repeat(length));
        for piece_bytes in [3, 5, 4_096, 1 << 20] {
            let (near, far) = tokio::io::duplex(piece_bytes);
            let reading = async {
                let (mut reader, mut received) = (MessageReader::new(far), Vec::new());
                while let Ok(message) = reader.read::<String>().await {
                    received.push(message);
                }
                received
            };
            let writing = write_messages(near, stream::iter(sent.clone()), String::is_empty);
            let (written, received) = tokio::join!(writing, reading);
            written.unwrap();
            assert_eq!(received, sent);
        }
    }

    #[tokio::test]
    async fn a_truncated_or_oversized_message_is_an_error() {
        let mut bytes = Vec::new();
        encode(&"a message".to_owned(), &mut bytes).unwrap();
        for length in 0..bytes.len() {
            let error = MessageReader::new(&bytes[..length]).read::<String>().await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
        let error = MessageReader::new(&[0xff_u8; 8][..]).read::<String>().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
