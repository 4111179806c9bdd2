//! Detects requests whose target contains a fragment.
//!
//! The HTTP parser silently strips fragments, so `DELETE /a/#b` would delete `/a/`.
//!
//! [`FragmentScanner`] passes all bytes through, and inspects only the first line after each
//! response, where a request starts. That line might be body data instead. A request is therefore
//! flagged only if its method and target match the line's text before the `#`.
//!
//! Source: RFC 9112, section 3.2.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use http::Request;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::forward::forward;

/// The hash of the text before the `#` in the last request line that had one. 0 means no hash.
#[derive(Clone, Debug, Default)]
pub(in crate::server) struct Fragments(Arc<AtomicU64>);

impl Fragments {
    /// Returns true if the target of `request` had a fragment, and clears the stored hash.
    pub(in crate::server) fn had_fragment<B>(&self, request: &Request<B>) -> bool {
        let found = self.0.swap(0, Ordering::Relaxed);
        let line = || format!("{} {}", request.method(), request.uri());
        found != 0 && found == line().bytes().fold(0, extend_hash)
    }
}

/// Adds a byte to a hash, as FNV-1a does. A collision can only refuse a request that the same
/// client could also have had refused by sending its text. The result is never 0.
fn extend_hash(hash: u64, byte: u8) -> u64 {
    (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3) | (1 << 63)
}

/// A stream that scans request lines for fragments.
#[derive(Debug)]
pub(in crate::server) struct FragmentScanner<S> {
    stream: S,
    fragments: Fragments,
    /// The scan state of the current line, or `None` once the end of its target is reached.
    line: Option<LineScan>,
}

#[derive(Clone, Debug, Default)]
struct LineScan {
    hash: u64,
    spaces: usize,
}

impl<S> FragmentScanner<S> {
    pub(in crate::server) fn new(stream: S) -> (Self, Fragments) {
        let fragments = Fragments::default();
        (Self { stream, fragments: fragments.clone(), line: Some(LineScan::default()) }, fragments)
    }

    /// Expects a request line next. An earlier line may have been a body that followed an
    /// interim response, and must not count against the request of a proxy's next client.
    fn restart(&mut self) {
        self.fragments.0.store(0, Ordering::Relaxed);
        self.line = Some(LineScan::default());
    }

    fn scan(&mut self, bytes: &[u8]) {
        let Some(line) = &mut self.line else { return };
        for byte in bytes {
            match byte {
                b'#' if line.spaces == 1 => {
                    self.fragments.0.store(line.hash, Ordering::Relaxed);
                    self.line = None;
                    return;
                }
                // Some clients send an empty line before a request.
                b'\r' | b'\n' if line.spaces == 0 => *line = LineScan::default(),
                b' ' if line.spaces == 0 => line.spaces = 1,
                b' ' | b'\r' | b'\n' => {
                    self.line = None;
                    return;
                }
                _ => {}
            }
            if !matches!(byte, b'\r' | b'\n') {
                line.hash = extend_hash(line.hash, *byte);
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for FragmentScanner<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.scan(buffer.filled().get(before..).unwrap_or_default());
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for FragmentScanner<S> {
    forward!(writes to stream after |scanner| scanner.restart());
    forward!(poll_flush, poll_shutdown to stream);
}

#[cfg(test)]
mod tests {
    use http::Request;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::FragmentScanner;

    /// Sends `pieces` as a client, and returns true if a `DELETE /a/` is found to have a fragment.
    async fn had_fragment(pieces: &[&str]) -> bool {
        let (mut client, server) = duplex(1_024);
        let (mut scanner, fragments) = FragmentScanner::new(server);
        let mut read = [0; 256];
        for piece in pieces {
            client.write_all(piece.as_bytes()).await.expect("it is open");
            let count = scanner.read(&mut read).await.expect("it is open");
            assert_eq!(read.get(..count), Some(piece.as_bytes()), "all is passed on");
        }
        let request = Request::builder().method("DELETE").uri("/a/").body(()).expect("a request");
        let had = fragments.had_fragment(&request);
        assert!(!fragments.had_fragment(&request), "it counts once");
        had
    }

    #[tokio::test]
    async fn fragments_are_detected_only_in_the_request_target() {
        assert!(had_fragment(&["DELETE /a/#b HTTP/1.1\r\n\r\n"]).await);
        assert!(had_fragment(&["\r\nDEL", "ETE /a", "/", "#b HTTP/1.1\r\n"]).await);
        for other in [
            "DELETE /a/ HTTP/1.1\r\nX: #\r\n\r\n",
            "DELETE /b/#b HTTP/1.1\r\n\r\n",
            "PUT /a/#b HTTP/1.1\r\n\r\n",
            "a text #\r\n",
        ] {
            assert!(!had_fragment(&[other]).await, "{other}");
        }
        assert!(
            !had_fragment(&["PUT /x HTTP/1.1\r\n\r\n", "DELETE /a/#b HTTP/1.1\r\n"]).await,
            "the body of another request"
        );
    }

    #[tokio::test]
    async fn scanning_restarts_after_each_response() {
        let (mut client, server) = duplex(1_024);
        let (mut scanner, fragments) = FragmentScanner::new(server);
        let request = Request::builder().method("DELETE").uri("/a/").body(()).expect("a request");
        for (line, has) in [
            ("DELETE /a/ HTTP/1.1\r\n", false),
            ("DELETE /a/#b HTTP/1.1\r\n", true),
            ("DELETE /a/ HTTP/1.1\r\n", false),
        ] {
            client.write_all(line.as_bytes()).await.expect("it is open");
            scanner.read_exact(&mut vec![0; line.len()]).await.expect("it is open");
            assert_eq!(fragments.had_fragment(&request), has, "{line}");
            scanner.write_all(b"answer").await.expect("it is open");
        }
    }
}
